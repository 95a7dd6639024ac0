// Mounts the files that were stored with a standalone container (`docker run -v FILE`). Another
// node may have an outdated file at the same path, so the container gets its own copy there.
import type { Task } from '../../proto/index.ts'
import type { HostFiles } from '../../runtime/host-files.ts'
import type { HostPaths } from '../../runtime/host-paths.ts'
import { asObject, type JsonObject } from '../../runtime/json.ts'
import { normalPath } from '../../services/model/host-path.ts'
import type { FileMount } from '../executor/files.ts'
import type { TaskFile } from '../executor/task-file.ts'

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
