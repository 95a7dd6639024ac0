// Finds files in a standalone container's writable layer that its replacement would not have.
import type { StandaloneContainer, Task } from '../../../proto/index.ts'
import { inlineFileLoss } from '../../../services/docker/containers/inline-files.ts'
import { unstoredUpload } from '../../../services/docker/containers/stored-files.ts'
import { writtenFileLoss } from '../../../services/docker/containers/written-files.ts'
import { COMPOSE_LABEL, recreateCommand } from '../../../services/project/compose-project.ts'
import { taskName } from '../../../services/task/task.ts'
import type { AgentStreamDeps } from '../../nodes/dispatcher/streams.ts'
import { requestEngine } from '../../nodes/engines/engine-query.ts'

const RESPONSE_MS = 20_000

/** Describes the copied files that a replacement may lack, or returns '' if there are none. */
export async function uploadLoss(
  deps: AgentStreamDeps,
  { spec, meta }: StandaloneContainer,
  task: Task,
): Promise<string> {
  const unstored = spec && unstoredUpload(spec)
  if (unstored)
    return `the files that were copied to ${unstored.path} in container ${taskName(task)} would be lost when it is recreated; mount them instead, or remove the container`
  if (spec?.uploads || !spec?.annotations?.labels[COMPOSE_LABEL]) return ''
  const loss = await queryLayer(deps, task, inlineFileLoss, meta?.createdAtMs)
  return (
    loss &&
    `container ${taskName(task)} ${loss}, because an earlier version of Skein did not store Compose's inline secrets and configs; first run: ${recreateCommand(spec.annotations.labels)}`
  )
}

/** Describes the data that the container has stored outside its mounts, or returns ''. */
export async function writtenLoss(deps: AgentStreamDeps, task: Task): Promise<string> {
  const loss = await queryLayer(deps, task, writtenFileLoss)
  return (
    loss &&
    `container ${taskName(task)} ${loss}, because a move recreates it and keeps only its volumes; copy out what you need, remove the container, and create it again after the move`
  )
}

/** Describes what the container would lose, or returns '' if `findLoss` finds nothing. */
async function queryLayer(
  deps: AgentStreamDeps,
  task: Task,
  findLoss: typeof inlineFileLoss,
  createdAtMs = 0,
): Promise<string> {
  const id = task.status?.container?.containerId
  if (!id) return ''
  const request = (method: string, path: string): ReturnType<typeof requestEngine> =>
    requestEngine(
      deps,
      task.nodeId,
      { method, path: `/containers/${id}/${path}`, headers: {} },
      RESPONSE_MS,
    )
  const changes = await request('GET', 'changes')
  if (changes.status === 404) return ''
  if (changes.status !== 200) return 'may lose files'
  const stat = async (path: string): Promise<string | undefined> => {
    const { status, headers } = await request('HEAD', `archive?path=${encodeURIComponent(path)}`)
    return status === 404 ? undefined : (headers['x-docker-container-path-stat'] ?? '')
  }
  return findLoss(task, { createdAtMs, changes: changes.json, stat })
}
