// Relates a host and path to the wider route that receives its requests.
import { PathMatch, type WebRoute } from '../../proto/index.ts'
import { matchingHosts } from './hosts.ts'
import { routeId } from './identity.ts'
import { bestMatch } from './lookup.ts'

/** Returns a function that finds the route that receives the requests for a host and path. */
export function receiverAmong<T extends { readonly route: WebRoute }>(
  all: readonly T[],
): (address: WebRoute) => T | undefined {
  const byId = new Map(all.map(each => [routeId(each.route), each]))
  const prefixes = Map.groupBy(
    all.map(({ route }) => route).filter(({ match }) => match !== PathMatch.MATCH_EXACT),
    ({ host }) => host,
  )
  return address => {
    const same = byId.get(routeId(address))
    if (same) return same
    const [wider] = matchingHosts(address.host).flatMap(
      host => bestMatch(prefixes.get(host) ?? [], address.path) ?? [],
    )
    return wider && byId.get(routeId(wider))
  }
}

/** Restricts a route to a part of its requests, whose paths reach the tasks as before. */
export function narrowed(route: WebRoute, { host, path, match }: WebRoute): WebRoute {
  const part = { ...route, host, path, match }
  if (!route.stripPath || route.path === path) return part
  const target = path.slice(route.path.length).replace(/^\/?/, '/')
  const strip = { prefix: path, exact: false, target, keepsRest: true, status: 0 }
  return { ...part, stripPath: false, rewrites: [...route.rewrites, strip] }
}
