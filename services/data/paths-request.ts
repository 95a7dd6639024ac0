// The request that managers use to query a node about paths on its host. It is sent like an engine
// request, but the node's daemon handles it instead of the engine.

export const PATHS_ROUTE = '/_skein/paths?'
export const PATHS_PER_REQUEST = 64

/**
 * Builds a request that queries a node about paths on its host.
 * @param options.withState also report whether each path is an empty directory or is on a network
 * file system
 * @param options.withDigest instead report `{ digest }` for each small file
 */
export function pathsRequest(
  paths: readonly string[],
  {
    withState = false,
    withDigest = false,
  }: { readonly withState?: boolean; readonly withDigest?: boolean } = {},
): string {
  const query = new URLSearchParams()
  for (const path of paths.slice(0, PATHS_PER_REQUEST)) query.append('path', path)
  if (withState) query.set('state', '1')
  if (withDigest) query.set('digest', '1')
  return `${PATHS_ROUTE}${query.toString()}`
}
