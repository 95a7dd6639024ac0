// Mounts the files that were stored with a standalone container (`docker run -v FILE`). Another
// node may have an outdated file at the same path, so the container gets its own copy there.
import { createHash } from 'node:crypto'
import { posix } from 'node:path'
import pLimit from 'p-limit'
import type { Task } from '../../proto/index.ts'
import type { HostFiles } from '../../runtime/host-files.ts'
import type { HostPaths } from '../../runtime/host-paths.ts'
import { asObject, type JsonObject } from '../../runtime/json.ts'
import { normalPath } from '../../services/data/host-path.ts'
import { pathsOfContainer } from '../../services/data/selections.ts'
import type { TaskDeps } from '../executor/docker/controller-deps.ts'
import type { FileMount } from '../executor/files.ts'
import type { TaskFile } from '../executor/task-file.ts'

/** Containers that are created together must not replace each other's copy. */
const copying = pLimit(1)

/** Returns the files whose original is not on this node. Each target is the original's path. */
export async function filesToCopy(
  { hostFiles, hostPaths }: { readonly hostFiles: HostFiles; readonly hostPaths: HostPaths },
  { engine, nodeId }: Task,
): Promise<readonly TaskFile[]> {
  const copies: TaskFile[] = []
  for (const { path, data, mode } of engine?.files ?? []) {
    const here = await hostPaths.locate(path)
    if (engine?.clientNodeId === nodeId && (await hostFiles.kind(here)) === 'file') continue
    const found = await hostFiles.read(here, data.length)
    if (found && Buffer.compare(found.data, data) === 0) continue
    copies.push({ target: path, data, mode: mode & 0o777, uid: 0, gid: 0 })
  }
  return copies
}

/** Returns a create request in which bind mounts refer to the copies instead of the originals. */
export function withCopiedFiles(body: JsonObject, copies: readonly FileMount[]): JsonObject {
  if (copies.length === 0) return body
  const sourceFor = (path: string): string =>
    copies.find(({ target }) => path.startsWith('/') && target === normalPath(path))?.source ?? path
  const rebind = (bind: unknown): string => String(bind).replace(/^[^:]+(?=:)/, sourceFor)
  const remount = (mount: JsonObject): JsonObject =>
    mount['Type'] === 'bind' ? { ...mount, Source: sourceFor(String(mount['Source'])) } : mount
  const host = asObject(body['HostConfig'])
  const { Binds: binds, Mounts: mounts } = host
  return {
    ...body,
    HostConfig: {
      ...host,
      ...(Array.isArray(binds) && { Binds: binds.map(rebind) }),
      ...(Array.isArray(mounts) && { Mounts: mounts.map(asObject).map(remount) }),
    },
  }
}

/** Returns the host paths that a standalone container mounts for writing. */
export function writtenPaths({ engine }: Task): readonly string[] {
  const paths = engine ? pathsOfContainer(engine.config) : []
  return paths.filter(({ writes }) => writes).map(({ path }) => path)
}

/**
 * Provides the copy of a writable file. It is data, so it outlives the container, and the node's
 * containers share it for as long as the original has the same content.
 */
export async function provideWritableCopy(
  deps: Pick<TaskDeps, 'files' | 'hostFiles' | 'privateFiles' | 'stateDir'>,
  file: TaskFile,
): Promise<FileMount> {
  const { files, hostFiles, privateFiles, stateDir } = deps
  const { target, data } = file
  const source = writableCopyPath(stateDir, file)
  await copying(async () => {
    if ((await hostFiles.kind(source)) === '') await privateFiles.write(source, data, file)
  })
  await files.share(source)
  return { source, target }
}

/** Returns the files that this container writes to, or that others on the node have written to. */
export async function sharedCopies(
  { hostFiles, stateDir }: Pick<TaskDeps, 'hostFiles' | 'stateDir'>,
  task: Task,
  files: readonly TaskFile[],
): Promise<readonly TaskFile[]> {
  const kinds = await Promise.all(
    files.map(file => hostFiles.kind(writableCopyPath(stateDir, file))),
  )
  return files.filter(({ target }, at) => kinds[at] !== '' || writtenPaths(task).includes(target))
}

function writableCopyPath(stateDir: string, { target, data }: TaskFile): string {
  const hash = createHash('sha256').update(`${target}\0`).update(data).digest('hex')
  // The agent's own directory is removed when the node leaves the cluster.
  return posix.join(stateDir, '../file-copies', hash, posix.basename(target))
}
