// Authorizes every user call on the manager that handles it. Permissions are checked against the
// leader's state, and responses are filtered to what the user may see. Calls from nodes and local
// sockets pass through unchanged.
import { type ServiceName, interceptHandlers } from '../../proto/handlers.ts'
import type { HandlersOf } from '../../proto/service.ts'
import { StatusError } from '../../runtime/errors.ts'
import type { Permission } from '../../services/permissions/permissions.ts'
import type { OwnedObject } from '../state/owner.ts'
import type { ReadTx } from '../state/store/types.ts'
import { type Principal, principalOf } from './principal.ts'
import { permissionDenied } from './require.ts'
import { filterChanges, filterResponse } from './response-filter.ts'
import { type StreamAuthDeps, type StreamRule, guardStream } from './streams.ts'
import { TARGETS, type AccessTarget } from './targets.ts'

/**
 * The permission that a user needs for a call, and the object that it is checked against. `nobody`
 * means that no user may make the call.
 */
export type AccessRule = readonly [Permission, AccessTarget] | 'anyone' | 'nobody'

export interface AuthorizerDeps extends StreamAuthDeps {
  /** Returns the access rule for a method such as `/skein.v1.Control/GetNode`. */
  readonly ruleOf: (path: string) => AccessRule
}

export function withAuthorization<K extends ServiceName>(
  name: K,
  handlers: HandlersOf<K>,
  deps: AuthorizerDeps,
): HandlersOf<K> {
  const { store, clock } = deps
  return interceptHandlers(name, () => handlers, {
    async unary({ path, response: type }, request, caller, next) {
      if (caller.role !== 'person') return next()
      const principal = store.view(tx =>
        principalOf(tx, caller.person?.credentialId ?? '', clock.now()),
      )
      const changed = store.view(tx => admit(tx, deps, path, request, principal) as object)
      const response = (await next(changed)) as object
      return store.view(tx =>
        filterResponse(tx, principal, type, response, subjectOf(path, request)),
      )
    },
    stream({ path, key }, request, outlet, caller, next) {
      if (caller.role !== 'person') return next()
      const rule: StreamRule = {
        authorize: (tx, principal) => admit(tx, deps, path, request, principal),
        filter: key === 'watch' ? filterChanges : undefined,
      }
      guardStream(deps, caller, outlet, rule, next)
    },
  })
}

/**
 * Authorizes a call and returns the request to pass to the handler.
 * @throws StatusError PermissionDenied, or NotFound for a hidden object
 */
function admit(
  tx: ReadTx,
  { ruleOf }: AuthorizerDeps,
  path: string,
  request: unknown,
  principal: Principal,
): unknown {
  const rule = ruleOf(path)
  if (rule === 'anyone') return request
  if (rule === 'nobody')
    throw new StatusError(
      'PermissionDenied',
      `permission denied: ${path} is not available to remote users, regardless of role`,
    )
  const [permission, target] = rule
  const method = path.replace(/^.*v1\./, '').replace('/', '.')
  if (!principal.rights.allowsAnyStack(permission))
    throw permissionDenied(principal, permission, subjectOf(path, request) || method)
  return (
    TARGETS[target]({ tx, person: principal, right: permission, method }, request as never) ??
    request
  )
}

/**
 * Describes the object that a request such as `GetService` refers to, for example `service web`.
 * Returns an empty string if there is none.
 */
function subjectOf(path: string, request: unknown): string {
  const { id, name, spec } = (request ?? {}) as Partial<OwnedObject & { id: string; name: string }>
  const [kind = 'object'] =
    /service|task|network|secret|config|volume|container|stack|node|user|role/.exec(
      path.toLowerCase(),
    ) ?? []
  const reference = id || name || spec?.annotations?.name
  return reference ? `${kind} ${reference}` : ''
}
