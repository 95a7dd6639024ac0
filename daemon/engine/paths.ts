import { hash } from 'node:crypto'
import { type PathKind, systemHostFiles } from '../../runtime/host-files.ts'
import type { HostPaths, PathFacts } from '../../runtime/host-paths.ts'
import { PATHS_PER_REQUEST, PATHS_ROUTE } from '../../services/data/paths-request.ts'
import { FILE_MAX_BYTES } from '../../services/docker/containers/stored-files.ts'

/**
 * Builds the JSON response to a host path query, such as `{"/srv/data": "directory"}`. If the query
 * has the `state` parameter, each value is a PathFacts object instead. Paths that do not exist are
 * omitted.
 */
export async function hostPathsResponse(request: string, host: HostPaths): Promise<string> {
  const query = new URLSearchParams(request.slice(PATHS_ROUTE.length))
  const found: Record<string, PathFacts | PathKind | { digest: string }> = {}
  for (const path of query.getAll('path').slice(0, PATHS_PER_REQUEST)) {
    if (!path.startsWith('/')) continue
    if (query.has('digest')) {
      const file = await systemHostFiles.read(await host.locate(path), FILE_MAX_BYTES)
      if (file) found[path] = { digest: hash('sha256', file.data) }
      continue
    }
    const seen = await (query.has('state') ? host.facts(path) : host.kind(path))
    if ((typeof seen === 'string' ? seen : seen.state) !== '') found[path] = seen
  }
  return JSON.stringify(found)
}
