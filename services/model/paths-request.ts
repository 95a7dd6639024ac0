// The request with which managers ask a node about paths of its host. It travels as an engine
// call, and the node's daemon responds itself.

export const PATHS_ROUTE = '/_skein/paths?'
export const PATHS_PER_REQUEST = 64

/** @param options.withState also tell empty directories and network file systems from others */
export function pathsRequest(
  paths: readonly string[],
  { withState = false }: { readonly withState?: boolean } = {},
): string {
  const query = new URLSearchParams()
  for (const path of paths.slice(0, PATHS_PER_REQUEST)) query.append('path', path)
  if (withState) query.set('state', '1')
  return `${PATHS_ROUTE}${query.toString()}`
}
