// Finds the data that a container has stored outside its mounts.
import type { Task } from '../../../proto/index.ts'
import { asObject, tryParseJson } from '../../../runtime/json.ts'
import { type ContainerLayer, FILES_MAX, ownFiles } from './inline-files.ts'

/** Temporary files, caches, logs, shell history, and the mount point of `--init`. */
const DISPOSABLE =
  /^\/(?:(?:var\/)?(?:tmp|run)|var\/(?:cache|log|lock))\/|\/\.(?:cache|npm|mongodb)\/|(?:\.(?:pid|log)|\/\.\w+_history|\/docker-init)$/
const MODIFIED = 0
const DELETED = 2
/** Go's fs.ModeType. A regular file has none of these bits. */
const MODE_TYPE = 0x8f28_0000

/** Returns the paths that may be data, among the engine's list of a container's changes. */
export function writtenPaths(task: Task, listed: unknown): readonly string[] {
  const changes = Array.isArray(listed) ? listed.map(each => asObject(each)) : []
  const kinds = new Map(changes.map(each => [each['Path'], each['Kind']]))
  return (
    ownFiles(changes, task)
      .filter(path => !DISPOSABLE.test(path) && kinds.get(path) !== DELETED)
      // Entrypoints adjust the image's configuration at every start.
      .filter(path => !(path.startsWith('/etc/') && kinds.get(path) === MODIFIED))
  )
}

/** Describes what a recreated container would lose, or returns '' if it has stored nothing. */
export async function writtenFileLoss(task: Task, layer: ContainerLayer): Promise<string> {
  const files = writtenPaths(task, layer.changes)
  const hasUploads = Boolean(task.engine?.uploads?.archives.length)
  for (const path of files.slice(0, FILES_MAX)) {
    const stat = await layer.stat(path)
    if (stat === undefined) continue
    if (stat === '') return `may lose ${path}`
    const { size, mode, mtime } = asObject(tryParseJson(Buffer.from(stat, 'base64').toString()))
    // Stored uploads are repeated. Unlike written files, they have times in whole seconds.
    if (hasUploads && !String(mtime).includes('.')) continue
    if (Number(size) > 0 && (Number(mode) & MODE_TYPE) === 0) return `would lose ${path}`
  }
  return files.length > FILES_MAX ? 'may lose files' : ''
}
