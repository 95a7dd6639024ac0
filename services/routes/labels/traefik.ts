// Derives routes from the labels of Traefik 2 and 3.
import { make } from '../../../proto/codec.ts'
import { PathMatch, RouteTls, v1, type WebRoute } from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { ANY_HOST, routeId } from '../identity.ts'
import { STICKY_COOKIE } from '../normalize.ts'
import { applyMiddlewares } from './middlewares.ts'
import { parseRule } from './rule.ts'
import {
  isTrue,
  listOf,
  sectionOf,
  type TraefikOptions,
  type TraefikSection,
  withoutProvider,
} from './sections.ts'

export interface DerivedRoutes {
  readonly routes: readonly WebRoute[]
  /** Describes the settings that have no effect. */
  readonly warnings: readonly string[]
}

/** One alternative of a router's rule. */
interface Candidate {
  readonly route: WebRoute
  /** As in Traefik, the default is the length of the rule. */
  readonly priority: number
  readonly hasExplicitPriority: boolean
  /** Whether the router accepts only plain HTTP, and redirects it to HTTPS. */
  readonly isRedirect: boolean
}

const PLAIN_ENTRY = /^(http|web)$/i
const SECURE_ENTRY = /^(https|web-?secured?)$/i

/** @throws Error with the name of the label, if a router cannot be translated */
export function traefikRoutes(labels: Readonly<Record<string, string>>): DerivedRoutes {
  const keys = new Map(Object.keys(labels).map(key => [key.trim().toLowerCase(), key]))
  const enable = keys.get('traefik.enable')
  if (enable !== undefined && !isTrue(labels[enable])) return { routes: [], warnings: [] }
  const routers = sectionOf(labels, 'routers')
  const old = [...keys.keys()].find(key => /^traefik\.([^.]+\.)?frontend\.rule$/.test(key))
  if (old !== undefined && routers.size === 0)
    throw new Error(`label ${old}: the syntax of Traefik 1 is not supported; use x-skein.routes`)
  const warnings = new Set<string>()
  if ([...keys.keys()].some(key => /^traefik\.(tcp|udp)\./.test(key)))
    warnings.add('TCP and UDP routers are ignored; publish their ports instead')
  if (enable !== undefined && routers.size === 0 && ![...keys.keys()].some(isMiddleware))
    warnings.add('traefik.enable has no effect without a router rule')
  const [services, middlewares] = [sectionOf(labels, 'services'), sectionOf(labels, 'middlewares')]
  const candidates = [...routers].flatMap(([name, router]) => {
    if (router.get('service')?.endsWith('@internal')) {
      warnings.add(`router ${name} is ignored, because it refers to a part of Traefik`)
      return []
    }
    return routesOf(name, router, services).map(given => {
      const { route, ignored } = applyMiddlewares(given, each => middlewares.get(each))
      for (const type of ignored) warnings.add(`the ${type} middleware is ignored`)
      const explicit = Number(router.get('priority')) || 0
      return {
        route,
        priority: explicit || (router.get('rule')?.length ?? 0),
        hasExplicitPriority: explicit !== 0,
        isRedirect: given.tls === RouteTls.TLS_OFF && route.tls !== RouteTls.TLS_OFF,
      }
    })
  })
  const byId = Map.groupBy(candidates, ({ route }) => routeId(route))
  return { routes: withoutShadowed([...byId.values()].flatMap(merged)), warnings: [...warnings] }
}

function isMiddleware(key: string): boolean {
  return /^traefik\.http\.middlewares\./i.test(key)
}

function routesOf(name: string, router: TraefikOptions, services: TraefikSection): WebRoute[] {
  const common = {
    ...schemesOf(router),
    ...serversOf(router, services),
    middlewares: listOf(router.get('middlewares')).map(withoutProvider),
    fromLabels: true,
  }
  try {
    const rule = router.get('rule')
    if (rule === undefined) throw new Error('the router has no rule')
    return parseRule(rule).map(match => make(v1.WebRoute, { ...match, ...common }))
  } catch (error) {
    throw new Error(`label traefik.http.routers.${name}.rule: ${messageOf(error)}`, {
      cause: error,
    })
  }
}

/**
 * Traefik often enables TLS and the redirect to HTTPS in its own configuration, so a router is
 * served over plain HTTP only if its labels ask for that entry point.
 */
function schemesOf(router: TraefikOptions): Partial<WebRoute> {
  const entries = listOf(router.get('entrypoints'))
  const plain = entries.some(entry => PLAIN_ENTRY.test(entry))
  const secure = entries.some(entry => SECURE_ENTRY.test(entry))
  if (entries.length > 0 && !plain && !secure)
    return {
      closed: `entry point ${entries[0]} is unknown and may be private; use web or websecure`,
    }
  if (router.has('tls.options') && router.get('tls.options') !== 'default')
    return { closed: 'tls.options is not supported, and may require client certificates' }
  const hasTls = isTrue(router.get('tls')) || [...router.keys()].some(key => key.startsWith('tls.'))
  if (hasTls || !plain) return {}
  return secure ? { allowHttp: true } : { tls: RouteTls.TLS_OFF }
}

function serversOf(router: TraefikOptions, services: TraefikSection): Partial<WebRoute> {
  const named = router.get('service')
  if (named === undefined && services.size > 1)
    return { closed: 'the labels define several services, but the router selects none' }
  const [only] = services.values()
  const service = named === undefined ? only : services.get(withoutProvider(named))
  if (!service && named !== undefined && (services.size > 0 || named.includes('@')))
    return { closed: `service ${named} is not defined by these labels` }
  const option = (name: string): string | undefined => service?.get(`loadbalancer.${name}`)
  const scheme = option('server.scheme') ?? 'http'
  if (!['http', 'https', 'h2c'].includes(scheme))
    return { closed: `server.scheme=${scheme} is not supported; use http, https or h2c` }
  const port = option('server.port') ?? '0'
  if (!/^\d{1,5}$/.test(port)) return { closed: 'server.port is not a port number' }
  const isSticky = [...(service ?? [])].some(
    ([key, value]) =>
      key.startsWith('loadbalancer.sticky.cookie.') ||
      (/^loadbalancer\.sticky(\.cookie)?$/.test(key) && isTrue(value)),
  )
  const stickyCookie = isSticky ? option('sticky.cookie.name') || STICKY_COOKIE : ''
  return { port: Number(port), h2c: scheme === 'h2c', backendTls: scheme === 'https', stickyCookie }
}

/** Combines the routers for one host and path, typically one for HTTP and one for HTTPS. */
function merged(candidates: readonly Candidate[]): readonly Candidate[] {
  const ranked = candidates.toSorted((a, b) => b.priority - a.priority)
  const plain = ranked.find(({ route }) => route.tls === RouteTls.TLS_OFF)
  // A router that only redirects to HTTPS must not replace the one that has the protections.
  const secure = ranked
    .filter(({ route }) => route.tls !== RouteTls.TLS_OFF)
    .toSorted((a, b) => Number(a.isRedirect) - Number(b.isRedirect))[0]
  if (!secure || !plain) return [secure ?? plain ?? []].flat()
  // If the two differ, HTTP is redirected, so that it cannot bypass the settings of HTTPS.
  const allowHttp = equal({ ...plain.route, tls: secure.route.tls }, secure.route)
  return [{ ...secure, route: { ...secure.route, allowHttp } }]
}

/** Drops the routes that a router with a shorter path and an explicit higher priority overrides. */
function withoutShadowed(candidates: readonly Candidate[]): readonly WebRoute[] {
  const prioritized = candidates.filter(each => each.hasExplicitPriority && !each.isRedirect)
  const covers = ({ host, path, match }: WebRoute, other: WebRoute): boolean =>
    (host === other.host || host === ANY_HOST) &&
    match !== PathMatch.MATCH_EXACT &&
    other.path.startsWith(path)
  return candidates
    .filter(
      own => !prioritized.some(by => by.priority > own.priority && covers(by.route, own.route)),
    )
    .map(({ route }) => route)
}
