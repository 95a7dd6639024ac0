// A move or restore recreates standalone containers, and the new ones get new anonymous volumes.
import type { Task } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { isStandalone, taskName } from '../../../services/model/task.ts'
import type { AgentStreamDeps } from '../../nodes/dispatcher/streams.ts'
import type { Store } from '../../state/store/types.ts'
import { probeStorage } from './backup/probe.ts'
import { requireNoWrittenFiles, requireStoredUploads } from './container-uploads.ts'
import { containerVolumes } from './mounted.ts'
import { tasksUsingAny } from './users.ts'

/**
 * Checks the standalone containers that mount the volumes on the node.
 * @throws StatusError FailedPrecondition if one has files that it would lose, or Unavailable
 */
export async function requireRecreatable(
  deps: AgentStreamDeps & { readonly store: Pick<Store, 'view'> },
  volumes: readonly string[],
  nodeId: string,
  operation: 'move' | 'restore',
): Promise<void> {
  const users = deps.store.view(tx => tasksUsingAny(tx, volumes, nodeId))
  for (const task of users.filter(isStandalone)) await requireRecreatableTask(deps, task, operation)
}

/** Like requireRecreatable(), for one container. */
export async function requireRecreatableTask(
  deps: AgentStreamDeps & { readonly store: Pick<Store, 'view'> },
  task: Task,
  operation: 'move' | 'restore',
): Promise<void> {
  const container = deps.store.view(tx => tx.get('container', task.containerWorkloadId))
  if (container) await requireStoredUploads(deps, container, task)
  if (operation === 'move') await requireNoWrittenFiles(deps, task)
  for (const [target, volume] of Object.entries(task.status?.anonymousVolumes?.names ?? {})) {
    if (containerVolumes(task.engine?.config).some(({ name }) => name === volume)) continue
    const probed = await probeStorage(deps, task.nodeId, { volume, directory: '' })
    const what = `the anonymous volume of container ${taskName(task)} at ${target}`
    if (!probed) throw new StatusError('Unavailable', `failed to check whether ${what} is empty`)
    if (!probed.empty)
      throw new StatusError(
        'FailedPrecondition',
        `${what} has files, which would be lost when the container is recreated; recreate it with -v ${volume}:${target}, or remove it`,
      )
  }
}
