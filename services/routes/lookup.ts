// Finds the routes for an address as people type it.
import { unescape } from 'node:querystring'
import { PathMatch, type WebRoute } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { matchingHosts } from './hosts.ts'
import { routeId } from './identity.ts'

type Matchable = Pick<WebRoute, 'host' | 'path' | 'match'>

/**
 * Returns the routes of a host, or the one route that receives the requests for a host and path.
 * A host's own routes take precedence over those of a wildcard, and then the longest path does.
 * @param address `HOST`, `HOST/PATH`, a URL or a route ID
 * @throws StatusError InvalidArgument if the address has no valid host name
 */
export function routesAt<T extends { readonly route: Matchable }>(
  all: readonly T[],
  address: string,
): readonly T[] {
  const named = all.filter(
    ({ route }) => route.match !== PathMatch.MATCH_SEGMENTS && routeId(route) === address,
  )
  if (named.length > 0) return named
  const { host, path } = parseAddress(address)
  for (const pattern of matchingHosts(host)) {
    const ofHost = all.filter(({ route }) => route.host === pattern)
    const best =
      path &&
      bestMatch(
        ofHost.map(({ route }) => route),
        path,
      )
    const found = path === undefined ? ofHost : ofHost.filter(({ route }) => route === best)
    if (found.length > 0) return found
  }
  return []
}

export function parseAddress(address: string): { readonly host: string; readonly path?: string } {
  const text = address.trim().replace(/^(https?|wss?):\/\//i, '')
  const url = URL.canParse(`http://${text}`) ? new URL(`http://${text}`) : undefined
  if (!url)
    throw new StatusError(
      'InvalidArgument',
      `invalid address ${JSON.stringify(address.slice(0, 100))}: expected a host name and an optional path, such as shop.example.com/api`,
    )
  const host = url.hostname.replace(/\.$/, '')
  return text.includes('/') ? { host, path: url.pathname } : { host }
}

/** Returns the route that receives the requests for a path, among the routes of one host. */
export function bestMatch<R extends Matchable>(routes: readonly R[], path: string): R | undefined {
  const rank = (route: R): number =>
    route.match === PathMatch.MATCH_EXACT ? Number.MAX_SAFE_INTEGER : route.path.length
  return routes.filter(route => matchesPath(route, path)).sort((a, b) => rank(b) - rank(a))[0]
}

function matchesPath(route: Matchable, path: string): boolean {
  // Like the proxy, compare the paths after percent-decoding.
  const [own, asked] = [unescape(route.path), unescape(path)]
  if (route.match === PathMatch.MATCH_EXACT) return asked === own
  if (route.match === PathMatch.MATCH_CHARACTERS) return asked.startsWith(own)
  return `${asked}/`.startsWith(own.replace(/\/?$/, '/'))
}
