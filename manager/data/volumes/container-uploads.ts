// Finds files that were copied into a standalone container, but are not stored for its replacement.
import { posix } from 'node:path'
import type { StandaloneContainer, Task } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { asObject, tryParseJson } from '../../../runtime/json.ts'
import { unstoredUpload } from '../../../services/docker/containers/stored-files.ts'
import { COMPOSE_LABEL } from '../../../services/model/compose-project.ts'
import { isWithin, normalPath } from '../../../services/model/host-path.ts'
import { taskName } from '../../../services/model/task.ts'
import type { AgentStreamDeps } from '../../nodes/dispatcher/streams.ts'
import { requestEngine } from '../../nodes/engines/engine-query.ts'
import { mountTargets } from './mounted.ts'

const RESPONSE_MS = 20_000
/** Each file takes one request to the engine. */
const FILES_MAX = 200
/** Allows for a client with a wrong clock. */
const SKEW_MS = 3_600_000

/** @throws StatusError FailedPrecondition if a replacement may lack such files */
export async function requireStoredUploads(
  deps: AgentStreamDeps,
  { spec, meta }: StandaloneContainer,
  task: Task,
): Promise<void> {
  const unstored = spec && unstoredUpload(spec)
  if (unstored)
    throw new StatusError(
      'FailedPrecondition',
      `the files that were copied to ${unstored.path} in container ${taskName(task)} would be lost when it is recreated; mount them instead, or remove the container`,
    )
  if (spec?.uploads || !spec?.annotations?.labels[COMPOSE_LABEL]) return
  const loss = await inlineFileLoss(deps, task, meta?.createdAtMs ?? 0)
  if (loss !== '')
    throw new StatusError(
      'FailedPrecondition',
      `container ${taskName(task)} ${loss}, because an earlier version of Skein did not store Compose's inline secrets and configs; first run: docker compose up -d --force-recreate SERVICE`,
    )
}

/** Describes what a container from 0.4 would lose, or returns '' if it has no inline files. */
async function inlineFileLoss(
  deps: AgentStreamDeps,
  task: Task,
  createdAtMs: number,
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
  const changes = await request('GET', 'changes').catch(() => undefined)
  if (changes?.status === 404) return ''
  const files = ownFiles(changes?.json, task)
  if (changes?.status !== 200 || files.length > FILES_MAX) return 'may lose files'
  for (const path of files) {
    const { status, headers } = await request('HEAD', `archive?path=${encodeURIComponent(path)}`)
    if (status === 404) continue
    const stat = headers['x-docker-container-path-stat']
    if (!stat) return `may lose ${path}`
    if (isFromCompose(stat, createdAtMs)) return `would lose ${path}`
  }
  return ''
}

/** Omits parent directories, mount points and Python's numerous cache files. */
function ownFiles(changes: unknown, { engine }: Task): readonly string[] {
  const paths = Array.isArray(changes) ? changes.map(each => String(asObject(each)['Path'])) : []
  const parents = new Set(paths.map(path => posix.dirname(path)))
  const mounts = engine ? mountTargets(engine.config).map(normalPath) : []
  return paths
    .filter(path => !parents.has(path) && !path.endsWith('.pyc'))
    .filter(path => !mounts.some(target => isWithin(path, target)))
}

/**
 * Compose dates a file when it creates the container, and Go's archive/tar rounds that to a second.
 * The files that a program writes have nanoseconds.
 */
function isFromCompose(stat: string, createdAtMs: number): boolean {
  const mtime = String(asObject(tryParseJson(Buffer.from(stat, 'base64').toString()))['mtime'])
  return !mtime.includes('.') && Math.abs(Date.parse(mtime) - createdAtMs) < SKEW_MS
}
