import type { PathKind } from '../../runtime/host-files.ts'
import type { HostPaths, PathFacts } from '../../runtime/host-paths.ts'
import { PATHS_PER_REQUEST, PATHS_ROUTE } from '../../services/model/paths-request.ts'

/**
 * The response as JSON, without paths that do not exist: `{"/srv/data": "directory"}`, or PathFacts
 * for each path if the request asks for states.
 */
export async function pathsAnswer(request: string, host: HostPaths): Promise<string> {
  const query = new URLSearchParams(request.slice(PATHS_ROUTE.length))
  const found: Record<string, PathFacts | PathKind> = {}
  for (const path of query.getAll('path').slice(0, PATHS_PER_REQUEST)) {
    if (!path.startsWith('/')) continue
    const seen = await (query.has('state') ? host.facts(path) : host.kind(path))
    if ((typeof seen === 'string' ? seen : seen.state) !== '') found[path] = seen
  }
  return JSON.stringify(found)
}
