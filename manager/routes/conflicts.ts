// Finds conflicts between the routes of different workloads.
import { RouteTls, type WebRoute } from '../../proto/index.ts'
import { addTo } from '../../runtime/collections.ts'
import { matchingHosts } from '../../services/routes/hosts.ts'
import { routeId } from '../../services/routes/identity.ts'
import { bestMatch } from '../../services/routes/lookup.ts'
import { areRivals, type RouteClaim } from './claims.ts'

/** Browsers give up after this many redirects. */
const REDIRECTS_MAX = 20

interface ClaimedRoute {
  readonly claim: RouteClaim
  readonly route: WebRoute
}

/** An index of the cluster's routes. Build it once for all the workloads of a transaction. */
export class RouteConflicts {
  readonly #byId = new Map<string, RouteClaim[]>()
  /** The routes of the latest specs, by host. */
  readonly #byHost = new Map<string, WebRoute[]>()
  /** The routes that choose an issuer for their host's certificate, by host. */
  readonly #tlsChoices = new Map<string, ClaimedRoute[]>()
  readonly #redirects: WebRoute[] = []
  #loops: ReadonlyMap<WebRoute, string> | undefined

  constructor(claims: readonly RouteClaim[]) {
    for (const claim of claims) {
      for (const id of new Set([...claim.routes, ...claim.heldRoutes].map(routeId)))
        addTo(this.#byId, id, claim)
      for (const route of claim.routes) {
        addTo(this.#byHost, route.host, route)
        if (tlsChoiceOf(route) !== '') addTo(this.#tlsChoices, route.host, { claim, route })
        if (route.redirectHost !== '') this.#redirects.push(route)
      }
    }
  }

  /** Returns why one of the indexed routes cannot be accepted, or undefined if it can. */
  find(claim: RouteClaim, route: WebRoute): string | undefined {
    return this.#ownerConflict(claim, route) ?? this.#tlsConflict(claim, route) ?? this.#loop(route)
  }

  #ownerConflict(claim: RouteClaim, route: WebRoute): string | undefined {
    const id = routeId(route)
    // Within a stack, a route that only a held revision still has passes on in a handover.
    const yields = ({ owner, routes }: RouteClaim): boolean =>
      owner === claim.owner && !routes.some(other => routeId(other) === id)
    const rival = this.#byId.get(id)?.find(other => areRivals(claim, other) && !yields(other))
    if (!rival) return undefined
    const used = `route ${id} is already in use by ${rival.kind} ${rival.name}`
    if (rival.kind === 'container')
      return `${used}; remove that container (stopping it does not release the route), or use another host name or path`
    // Removing the route first would interrupt it.
    const remedy =
      rival.owner === claim.owner
        ? 'move it in one deploy (with --prune if you renamed the service)'
        : 'remove it from that service first'
    return rival.routes.some(other => routeId(other) === id)
      ? `${used}; ${remedy}, or use another host name or path`
      : `${used} until the rollout that removes it has started replacing tasks; add the route after that`
  }

  #tlsConflict(claim: RouteClaim, route: WebRoute): string | undefined {
    const choice = tlsChoiceOf(route)
    if (choice === '') return undefined
    const other = this.#tlsChoices
      .get(route.host)
      ?.find(
        each =>
          (each.claim === claim || areRivals(claim, each.claim)) &&
          tlsChoiceOf(each.route) !== choice,
      )
    if (!other) return undefined
    return `route ${routeId(route)} uses ${choice}, but route ${routeId(other.route)} of ${other.claim.kind} ${other.claim.name} uses ${tlsChoiceOf(other.route)}; a host name has one certificate, so specify it on only one of the routes`
  }

  #loop(route: WebRoute): string | undefined {
    if (route.redirectHost === '') return undefined
    // A loop may exist only for the longer path of another route, so follow every redirect.
    this.#loops ??= new Map(this.#redirects.flatMap(start => this.#loopFrom(start)))
    return this.#loops.get(route)
  }

  /** Follows a request for the path of `start`. Returns each route of a loop with a message. */
  #loopFrom(start: WebRoute): readonly (readonly [WebRoute, string])[] {
    const visited: WebRoute[] = []
    let route: WebRoute | undefined = start
    while (route?.redirectHost && visited.length < REDIRECTS_MAX) {
      if (visited.includes(route)) {
        const loop = visited.slice(visited.indexOf(route))
        const text = `redirect loop: ${[...loop, route].map(routeId).join(' → ')}; redirect to a host name whose route has no redirect`
        return loop.map(each => [each, text])
      }
      visited.push(route)
      route = this.#match(route.redirectHost, start.path)
    }
    return []
  }

  #match(name: string, path: string): WebRoute | undefined {
    for (const host of matchingHosts(name)) {
      const route = bestMatch(this.#byHost.get(host) ?? [], path)
      if (route) return route
    }
    return undefined
  }
}

/** Describes the issuer that a route requires, or returns '' if it accepts any. */
function tlsChoiceOf({ tls, certificate }: WebRoute): string {
  if (tls === RouteTls.TLS_CLUSTER) return "a certificate from the cluster's authority"
  const names = certificate.map(({ secretName }) => secretName).toSorted()
  return tls === RouteTls.TLS_SECRET ? `the certificate in secret ${names.join(' and ')}` : ''
}
