// Cleans up the data that a move or restore has left on this node.
import { dirname } from 'node:path'
import { v1, type VolumeLeftover, type VolumeOrder, type VolumeReport } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { setAsideName } from '../../services/data/set-aside.ts'
import { type LocalEngineVolume, requireUnused } from './engine-volumes.ts'
import { markPath } from './marks.ts'
import { STAGING_DIRECTORY } from './seed/record.ts'
import { findAside, moveAside } from './swap/aside.ts'
import { deleteData, removeVolume, runShell, type VolumeFileDeps } from './swap/files.ts'
import type { SwapDeps } from './swap/swap.ts'
import { Workspace } from './workspace.ts'

const { Kind } = v1.VolumeLeftover

/**
 * Returns the name of the volume that a request modifies. For a request to remove replaced data,
 * this is the volume that stores the saved copy.
 */
export function changedVolume(order: VolumeOrder): string {
  const isReplaced = order.kind === 'remove' && order.remove.kind === Kind.REPLACED
  return isReplaced ? setAsideName(order.volume, order.moveId) : order.volume
}

export async function cleanUpLeftover(
  deps: SwapDeps,
  volume: string,
  { moveId, kind }: Pick<VolumeLeftover, 'moveId' | 'kind'>,
): Promise<Partial<VolumeReport>> {
  const workspace = new Workspace(deps, volume, moveId)
  const aside = setAsideName(volume, moveId)
  const acts: Partial<Record<number, () => Promise<boolean | void>>> = {
    [Kind.PARTIAL]: () => workspace.abandon(),
    [Kind.ROLLBACK]: () => workspace.rollBack(),
    [Kind.WORKSPACE]: () => workspace.remove(),
    [Kind.SOURCE]: () => removeSource(deps, volume),
    [Kind.KEPT_SOURCE]: () => setSourceAside(deps, volume, aside),
    [Kind.SUPERSEDED]: () => setSourceAside(deps, volume, aside),
    [Kind.REPLACED]: () => discardReplaced(deps, volume, aside),
  }
  const act = acts[kind]
  if (!act)
    throw new StatusError('Unimplemented', 'this node does not support this type of volume cleanup')
  return { setAside: (await act()) === true }
}

/** If stopped containers still reference the volume, it is left empty instead of being removed. */
async function removeSource(deps: VolumeFileDeps, volume: string): Promise<void> {
  const source = await unmarkSource(deps, volume)
  if (!source) return
  await runShell(deps, 'rm -rf "$1"', `${dirname(source.path)}/${STAGING_DIRECTORY}`)
  await deleteData(deps, source)
  await deps.volumes.remove(volume)
}

/**
 * Sets this node's data aside, because the volume has been moved to another node or restored there.
 * @returns whether there was any data
 */
async function setSourceAside(
  deps: VolumeFileDeps,
  volume: string,
  aside: string,
): Promise<boolean> {
  const source = await unmarkSource(deps, volume)
  if (source) {
    await moveAside(deps, source, aside)
    await removeVolume(deps, source)
  }
  return (await findAside(deps, aside, volume)) !== undefined
}

/**
 * Returns a volume whose data is about to leave, and removes its mark. A cluster that is restored
 * to an earlier time must not take what is left for data.
 * @throws StatusError FailedPrecondition if a running container is using the volume
 */
async function unmarkSource(
  deps: VolumeFileDeps,
  volume: string,
): Promise<LocalEngineVolume | undefined> {
  await requireUnused(deps.volumes, volume)
  const source = await deps.volumes.inspect(volume)
  if (source) await runShell(deps, 'rm -f "$1"', markPath(source.path))
  return source
}

/** @returns true if the data could not be removed because a container references it */
async function discardReplaced(
  deps: VolumeFileDeps,
  volume: string,
  name: string,
): Promise<boolean> {
  const aside = await findAside(deps, name, volume)
  return aside !== undefined && !(await removeVolume(deps, aside))
}
