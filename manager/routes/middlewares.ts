// Applies the middlewares that a route shares with other workloads. This happens whenever the route
// table is built, so that a changed password reaches every route that uses it.
import type { Service, WebRoute } from '../../proto/index.ts'
import { messageOf } from '../../runtime/errors.ts'
import { applyMiddlewares } from '../../services/routes/labels/middlewares.ts'
import { parseMiddlewareReference, sharedMiddleware } from '../../services/routes/labels/shared.ts'
import { normalizeRoute } from '../../services/routes/normalize.ts'
import { validateRoute } from '../../services/routes/validate.ts'
import { failFor } from '../../services/spec/check.ts'
import type { ReadTx } from '../state/store/types.ts'
import {
  type MiddlewareDefinition,
  middlewareDefinitions,
  labelsOf,
} from './middleware-definitions.ts'
import { type ReferringWorkload, trusts } from '../state/name-binding.ts'
import { storedOwner } from '../state/owner.ts'
import { foldName } from '../state/store/kinds.ts'

export interface RouteWithMiddlewares {
  readonly route: WebRoute
  /** The stack whose labels specify the route's forward authentication. */
  readonly authStack: string
}

/**
 * Returns a function that applies the `middlewares` of a stack's route. A middleware may restrict
 * access, so a route that names an unknown or invalid one is closed instead of served without it.
 */
export function middlewareResolver(
  tx: ReadTx,
  specOf?: (service: Service) => Service['spec'],
): (route: WebRoute, stack: string) => RouteWithMiddlewares {
  let definitions: ReturnType<typeof middlewareDefinitions> | undefined
  const find = (name: string, stack: string | undefined): MiddlewareDefinition | undefined =>
    (definitions ??= middlewareDefinitions(tx, specOf))
      .get(name)
      ?.find(({ owner }) => foldName(owner) === foldName(stack ?? ''))
  return (given, stack) => {
    let [route, authStack] = [{ ...given, middlewares: [] } as WebRoute, stack]
    for (const reference of given.middlewares) {
      if (route.closed !== '') break
      const { name, stack: source } = parseMiddlewareReference(reference)
      // The members of a chain come from the stack that defines the chain.
      const owner = (find(name, stack) ?? find(name, source))?.owner
      const next = applied(route, name, owner ?? source, each => find(each, owner)?.options)
      if (next.forwardAuth && !route.forwardAuth) authStack = owner ?? stack
      route = next
    }
    return { route, authStack }
  }
}

function applied(
  before: WebRoute,
  name: string,
  source: string | undefined,
  lookUp: Parameters<typeof applyMiddlewares>[1],
): WebRoute {
  const { route: result } = applyMiddlewares({ ...before, middlewares: [name] }, lookUp)
  const [unknown] = result.middlewares
  if (unknown !== undefined) return { ...before, closed: unknownReason(unknown, source) }
  // Only the route's own labels decide whether it needs a certificate.
  const isRedirected = before.tls !== result.tls
  if (isRedirected)
    return {
      ...before,
      closed: `middleware ${name} redirects to HTTPS, but no router serves HTTPS`,
    }
  try {
    const route = normalizeRoute(result)
    validateRoute(route, 'route', failFor(`middleware ${name}`))
    return route
  } catch (error) {
    return { ...before, closed: messageOf(error) }
  }
}

function unknownReason(name: string, source: string | undefined): string {
  if (name.includes('@'))
    return `middleware ${name} is defined in Traefik's own configuration; define it in labels, or remove it from the router`
  return source === undefined
    ? `middleware ${name} is not defined by this stack; define it, specify the stack that does (${sharedMiddleware(name, 'STACK')}), or remove it from the router`
    : `middleware ${name} is not defined by stack ${source}; define it there, or remove it from the router`
}

/**
 * Warns about each middleware that other users control, unless the labels specify its stack. Such a
 * reference may have been recorded before the other stack had a role.
 */
export function sharedMiddlewareWarnings(
  tx: ReadTx,
  workload: ReferringWorkload | undefined,
): readonly string[] {
  if (!workload?.spec) return []
  const { spec } = workload
  return [...new Set(spec.routes.flatMap(route => route.middlewares))].flatMap(reference => {
    const { name, stack } = parseMiddlewareReference(reference)
    if (stack === undefined || trusts(tx.list('role'), storedOwner(workload), stack)) return []
    if (Object.values(labelsOf(spec)).some(value => foldName(value).includes(reference))) return []
    return `middleware ${name} comes from stack ${stack}, which other users can deploy; if that is intended, write ${reference} in the router, and otherwise define ${name} in this stack`
  })
}
