// The Docker API for authenticated users. It has the same routes as the local sockets, but each
// route is checked against its authorization rule, and calls to the managers carry the user's
// identity.
import { PermissionLease } from '../../../manager/access/lease.ts'
import type { Store } from '../../../manager/state/store/types.ts'
import type { Caller } from '../../../proto/service.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { BoundedMap } from '../../../runtime/collections.ts'
import { StatusError } from '../../../runtime/errors.ts'
import type { Audit } from '../audit/audit.ts'
import { auditedRoutes } from '../audit/routes.ts'
import { type Backend, type BackendDeps, backend } from '../docker/backend.ts'
import type { DockerApiCall } from '../docker/call.ts'
import { parseCall } from '../docker/parse.ts'
import type { DockerRouter, DockerRoute } from '../docker/router.ts'
import { dockerRoutes } from '../docker/routes.ts'
import type { HttpResponse } from '../http/response.ts'
import { Router } from '../http/router.ts'
import { routeRuleOf } from '../rpc/rules.ts'
import { filterEngineEvent } from './docker-events.ts'
import { authorizeFields } from './docker-fields.ts'
import { whileAuthorized } from './docker-streams.ts'
import { ROUTE_TARGETS } from './docker-targets.ts'
import { withUsableBuilder } from './image-targets.ts'

/** Maximum number of routers that are cached for later requests from the same user. */
const MAX_CACHED_ROUTERS = 32

export interface RemoteDockerApiDeps {
  readonly backend: BackendDeps
  /** @throws StatusError if this node is not a manager */
  readonly store: () => Store
  readonly hasLeader: () => boolean
  readonly clock: Clock
  readonly audit: Audit
}

export class RemoteDockerApi {
  readonly #deps: RemoteDockerApiDeps
  readonly #routers = new BoundedMap<string, DockerRouter>(MAX_CACHED_ROUTERS)

  constructor(deps: RemoteDockerApiDeps) {
    this.#deps = deps
  }

  async response(call: DockerApiCall, caller: Caller): Promise<HttpResponse> {
    const { route, params } = this.routerOf(caller).find(call.method, call.path)
    return route.handle(call.with({ params }))
  }

  routerOf(caller: Caller): DockerRouter {
    const { credentialId = '', via = '' } = caller.person ?? {}
    const key = `${credentialId} ${via} ${caller.address.replace(/:\d+$/, '')}`
    const router = this.#routers.get(key) ?? new Router(this.#routesOf(caller))
    this.#routers.set(key, router)
    return router
  }

  #routesOf(caller: Caller): readonly DockerRoute[] {
    const { backend: deps, store, clock } = this.#deps
    const own: Backend = backend({
      ...deps,
      local: membersOnly(deps.local),
      caller: () => caller,
      filterEvent: line =>
        filterEngineEvent({ store: store(), clock, control: own.control }, caller, line),
    })
    const authorized = dockerRoutes(own).map(route => ({
      ...route,
      handle: (call: DockerApiCall) => this.#handle(route, call, caller, own),
    }))
    const { person, address: from } = caller
    const via = person?.via ?? 'docker'
    return auditedRoutes(authorized, this.#deps.audit, { who: person?.name ?? '', from, via })
  }

  async #handle(
    route: DockerRoute,
    given: DockerApiCall,
    caller: Caller,
    own: Backend,
  ): Promise<HttpResponse> {
    const rule = routeRuleOf(route)
    const { store, clock } = this.#deps
    if (rule === 'anyone') {
      const { person } = new PermissionLease({ store: store(), clock }, caller)
      return withUsableBuilder(await route.handle(given), person)
    }
    if (rule === 'nobody')
      throw new StatusError(
        'PermissionDenied',
        `permission denied: ${route.method} ${route.path} is not available to remote users, regardless of role`,
      )
    const [permission, target] = rule
    const call = await parseCall(route, given)
    // Requests that the managers serve need no leader check here, because the managers return no
    // data when there is no leader.
    const hasLeader =
      target === 'managers' || target === 'new container' ? undefined : this.#deps.hasLeader
    const lease = new PermissionLease({ store: store(), clock, hasLeader }, caller)
    const context = { person: lease.person, right: permission, call, store: store(), backend: own }
    const result = await authorizeFields(route, context, ROUTE_TARGETS[target])
    return whileAuthorized(lease, call, clock, async () => {
      const response = await route.handle(result.call)
      return result.narrow(response)
    })
  }
}

/**
 * Rejects requests if this node is not in a cluster. In that state the routes would use the local
 * engine directly, and remote users must not have access to it.
 */
function membersOnly(local: BackendDeps['local']): BackendDeps['local'] {
  return {
    ...local,
    info: async (request, caller) => {
      const info = await local.info(request, caller)
      if (info.state === 'active') return info
      throw new StatusError(
        'Unavailable',
        'this node is not a manager; send the request to a manager',
      )
    },
  }
}
