// A move or restore recreates standalone containers. After a move, they have new anonymous volumes.
import type { Task } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { anonymousVolumes } from '../../../services/data/selections.ts'
import { isStandalone, taskName } from '../../../services/task/task.ts'
import type { AgentStreamDeps } from '../../nodes/dispatcher/streams.ts'
import type { ReadTx, Store } from '../../state/store/types.ts'
import { needsForce } from '../risks.ts'
import { probeStorage } from './backup/probe.ts'
import { uploadLoss, writtenLoss } from './container-uploads.ts'
import { tasksUsingAny } from './users.ts'

const FORCED_COMMANDS = {
  move: (volume: string) => `skein volume move --force ${volume} --to NODE`,
  restore: (volume: string) => `skein volume restore --force ${volume}`,
} as const

type ContainerDataDeps = AgentStreamDeps & { readonly store: Pick<Store, 'view'> }

/**
 * Checks the standalone containers that mount the volumes on the node.
 * @throws StatusError FailedPrecondition if one has files that it would lose, or Unavailable
 */
export async function requireRecreatable(
  deps: ContainerDataDeps,
  volumes: readonly string[],
  nodeId: string,
  operation: 'move' | 'restore',
): Promise<void> {
  const users = deps.store.view(tx => tasksUsingAny(tx, volumes, nodeId))
  const volume = volumes.length === 1 ? volumes[0] : undefined
  for (const task of users.filter(isStandalone))
    await requireRecreatableTask(deps, task, operation, volume)
}

/** Like requireRecreatable(), for one container. */
export async function requireRecreatableTask(
  deps: ContainerDataDeps,
  task: Task,
  operation: 'move' | 'restore',
  volume = 'VOLUME',
): Promise<void> {
  const container = deps.store.view(tx => tx.get('container', task.containerWorkloadId))
  const loss =
    (container && (await uploadLoss(deps, container, task))) ||
    (operation === 'move' &&
      ((await writtenLoss(deps, task)) || (await anonymousVolumeLoss(deps, task))))
  if (loss) throw needsForce(loss, FORCED_COMMANDS[operation](volume))
}

/** Returns a warning for each container that a forced operation recreates without these checks. */
export function recreationWarnings(
  tx: ReadTx,
  volumes: readonly string[],
  nodeId: string,
  operation: 'move' | 'restore',
): readonly string[] {
  const kept = operation === 'move' ? 'named volumes' : 'volumes'
  return tasksUsingAny(tx, volumes, nodeId)
    .filter(isStandalone)
    .map(
      task =>
        `container ${taskName(task)} is recreated with only its ${kept} and host paths; its other files are set aside`,
    )
}

async function anonymousVolumeLoss(deps: ContainerDataDeps, task: Task): Promise<string> {
  for (const { name: volume, mount } of anonymousVolumes(task)) {
    const { target } = mount
    const probed = await probeStorage(deps, task.nodeId, { volume, directory: '' })
    const what = `the anonymous volume of container ${taskName(task)} at ${target}`
    if (!probed) throw new StatusError('Unavailable', `failed to check whether ${what} is empty`)
    if (!probed.empty)
      return `${what} has files, which would be lost when the container is recreated; recreate it with -v ${volume}:${target}, or remove it`
  }
  return ''
}
