// Resolves the bind mounts of a new container. Finds the nodes on which the mount sources exist,
// and collects the small files to store with the container.
import type { Node, Task } from '../../../../proto/index.ts'
import type { PlacementRequirement } from '../../../../services/docker/containers/placement.ts'
import type { RunRequest } from '../../../../services/docker/containers/read-run.ts'
import { FILE_MAX_BYTES } from '../../../../services/docker/containers/stored-files.ts'
import { type BoundPath, boundPaths, isSystemPath } from '../../../../services/data/host-path.ts'
import { nodeName } from '../../../../services/kinds/object-names.ts'
import { pathsRequest } from '../../../../services/data/paths-request.ts'
import type { Backend } from '../backend.ts'
import type { DockerApiCall } from '../call.ts'
import { findOnNodes } from '../engines/request.ts'

/**
 * Warning for containers that bind-mount the socket file. After a daemon restart, the mount still
 * refers to the old, closed socket. This assumes that all hosts in the cluster are installed the
 * same way.
 */
const SOCKET_WARNING =
  'skein.sock is recreated whenever the daemon starts; mount its directory instead so that the container can reach the new socket'

export interface ResolvedBinds {
  /** Placement requirements for mount sources that exist on only some nodes. */
  readonly needs: readonly PlacementRequirement[]
  readonly files: readonly { path: string; data: Uint8Array; mode: number }[]
  /**
   * Mount sources that do not exist on any node. The engine on the container's node creates them.
   */
  readonly newPaths: readonly string[]
}

/**
 * Resolves a container's bind mounts. A small file on this host is stored with the container,
 * even if other nodes have the path, because their files may be outdated.
 */
export async function bindsFor(
  backend: Backend,
  call: DockerApiCall,
  run: RunRequest,
  nodes: readonly Node[],
): Promise<ResolvedBinds> {
  const paths = boundPaths(run.binds)
  if (paths.length === 0) return { needs: [], files: [], newPaths: [] }
  const answers = await findOnNodes(backend, call, pathsRequest(paths.map(({ path }) => path)))
  const needs: PlacementRequirement[] = []
  const files: ResolvedBinds['files'][number][] = []
  const newPaths: string[] = []
  for (const { path } of paths) {
    const matching = answers.filter(({ json }) => kindAt(json, path) !== '')
    if (matching.length === 0 && answers.length > 0) newPaths.push(path)
    const isEverywhere = matching.length === nodes.length
    if (matching.length === 0 || (isEverywhere && (nodes.length === 1 || isSystemPath(path))))
      continue
    const isFile = matching.every(({ json }) => kindAt(json, path) === 'file')
    const file = isFile ? await backend.hostFiles.read(path, FILE_MAX_BYTES) : undefined
    if (file) files.push({ path, ...file })
    else if (!isEverywhere)
      needs.push({ what: path, nodeIds: new Set(matching.map(({ node }) => node.id)) })
  }
  return { needs, files, newPaths }
}

/** Returns warnings about mounts that behave differently than on a single Docker Engine. */
export async function bindWarnings(
  { control, local, keepsSockets }: Backend,
  { binds }: RunRequest,
  { newPaths, files }: Pick<ResolvedBinds, 'newPaths' | 'files'>,
  { nodeId }: Task,
): Promise<readonly string[]> {
  const isLost = !keepsSockets && binds.some(({ source }) => source.endsWith('/skein.sock'))
  const warnings = isLost ? [SOCKET_WARNING] : []
  const isCopied = ({ path, writes }: BoundPath): boolean =>
    writes && files.some(file => file.path === path)
  const copied = boundPaths(binds).filter(isCopied)
  // No warning is needed if the container runs on this host, because the files are where the user
  // expects them.
  if (newPaths.length + copied.length === 0 || nodeId === (await local.info({})).nodeId)
    return warnings
  const { node } = await control.getNode({ id: nodeId })
  const host = node ? nodeName(node) : nodeId
  if (newPaths.length > 0)
    warnings.push(
      `${newPaths.join(', ')} did not exist on any node and will be created on ${host}, where the container runs`,
    )
  for (const { path } of copied)
    warnings.push(
      `${path} was copied to ${host}; the container's changes to the copy are not written back to the original`,
    )
  return warnings
}

function kindAt(json: unknown, path: string): string {
  return (json as Record<string, string> | undefined)?.[path] ?? ''
}
