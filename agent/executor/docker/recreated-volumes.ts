// The engine keeps the options with which a volume was created. If a deploy has changed them, the
// volume has to be removed, which the engine refuses while any container refers to it.
// @see docs/design/volumes.md#changed-driver-options
import pLimit from 'p-limit'
import { type Mount, MountType, type Task } from '../../../proto/index.ts'
import { hasCode, ignoreCodes, StatusError } from '../../../runtime/errors.ts'
import { isReplaceable, settingsOf } from '../../../services/data/volume-driver.ts'
import type { EngineAdapter } from './adapter.ts'
import { SERVICE_ID } from './labels.ts'
import { volumeBodies } from './mounts.ts'
import type { ContainerListEntry } from './summary.ts'

export interface RecreateDeps {
  readonly adapter: EngineAdapter
  archiveLog?(container: string): Promise<void>
}

const STOPPED: ReadonlySet<string> = new Set(['created', 'exited', 'dead'])

/** A task must not remove the volume and the container that another task has just created. */
const recreating = pLimit(1)

/**
 * Recreates the task's volumes that have other options on this node, if the managers permit that.
 * @throws StatusError with the reason `awaiting-writer` while a container needs the old volume
 */
export async function recreateVolumes(
  deps: RecreateDeps,
  { storage }: Task,
  mounts: readonly Mount[],
): Promise<void> {
  for (const mount of mounts)
    if (mount.type === MountType.VOLUME && storage?.recreatedVolumes.includes(mount.source))
      await recreating(() => recreate(deps, mount))
}

async function recreate(deps: RecreateDeps, mount: Mount): Promise<void> {
  const { adapter } = deps
  const name = mount.source
  const found = await adapter.inspectVolume(name).catch(ignoreCodes('NotFound'))
  if (!found || !isReplaceable(found, settingsOf(mount))) return
  const users = await adapter.usersOfVolume(name)
  const user = users.find(each => !isLeftOver(each))
  if (user) throw inUse(name, user)
  for (const { Id } of users) {
    await deps.archiveLog?.(Id)
    await adapter.removeStopped(Id).catch(retryIfInUse)
  }
  await adapter.removeVolume(name).catch(retryIfInUse)
  for (const body of volumeBodies([mount])) await adapter.createVolume(body)
}

/** A service's stopped container is kept only for its log. Any other one belongs to a user. */
function isLeftOver({ State, Labels }: ContainerListEntry): boolean {
  return STOPPED.has(State) && Boolean(Labels?.[SERVICE_ID])
}

function inUse(volume: string, { Id, State }: ContainerListEntry): StatusError {
  const action = STOPPED.has(State) ? 'be removed' : 'stop'
  const message = `container ${Id.slice(0, 12)} has to ${action}, because it mounts volume ${volume} with other driver options`
  return new StatusError('FailedPrecondition', message, { reason: 'awaiting-writer' })
}

/** A container has been created or started since the volume's users were listed. */
function retryIfInUse(error: unknown): void {
  if (!hasCode(error, 'AlreadyExists')) throw error
  throw new StatusError('Aborted', error.message, { cause: error })
}
