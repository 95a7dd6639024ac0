// Converts a route as users write it to its stored form. Nothing here rejects a route: text that
// cannot be converted is left unchanged, so that validation can report it.
import { make } from '../../proto/codec.ts'
import { RouteTls, v1, type WebRoute, type WebRouteInit } from '../../proto/index.ts'
import { normalizeHost, normalizePath } from './address.ts'

/** The name of the cookie of a sticky route, unless the route specifies another. */
export const STICKY_COOKIE = 'skein-task'

const CORS_METHODS = ['GET', 'HEAD', 'POST', 'PUT', 'PATCH', 'DELETE']
const CORS_HEADERS = ['Content-Type', 'Authorization']

const SCHEME = /^https?:\/\//i

/** Fills in a route's defaults and converts its values to canonical form. Idempotent. */
export function normalizeRoute(init: WebRouteInit | WebRoute): WebRoute {
  const route = make(v1.WebRoute, init as WebRouteInit)
  const { host, path } = splitAddress(route)
  const { basicAuth, forwardAuth, certificate, tls, cors } = route
  return {
    ...route,
    host: normalizeHost(host),
    path: normalizePath(path, route.match),
    redirectHost: normalizeHost(
      route.redirectHost
        .trim()
        .replace(SCHEME, '')
        .replace(/(?<=.)\/$/, ''),
    ),
    tls: certificate.length > 0 && tls === RouteTls.TLS_AUTO ? RouteTls.TLS_SECRET : tls,
    requestHeaders: normalizeHeaders(route.requestHeaders),
    responseHeaders: normalizeHeaders(route.responseHeaders),
    allow: route.allow.map(normalizeCidr),
    cors: cors && {
      ...cors,
      origins: cors.origins.map(origin =>
        origin
          .trim()
          .toLowerCase()
          .replace(/(?<=[^/])\/$/, ''),
      ),
    },
    basicAuth: basicAuth && { ...basicAuth, users: basicAuth.users.flatMap(linesOf) },
    forwardAuth: forwardAuth && {
      ...forwardAuth,
      path: forwardAuth.path || '/',
      responseHeaders: forwardAuth.responseHeaders.map(name => name.trim().toLowerCase()),
    },
  }
}

/**
 * Fills in the defaults of Skein's own `cors` option. This is separate from normalizeRoute(),
 * because Traefik's labels have no such defaults.
 */
export function withCorsDefaults(route: WebRoute): WebRoute {
  const { cors } = route
  if (!cors) return route
  const methods = cors.methods.length > 0 ? cors.methods : CORS_METHODS
  const headers = cors.headers.length > 0 ? cors.headers : CORS_HEADERS
  return { ...route, cors: { ...cors, methods, headers } }
}

/** Accepts a URL, or a host name followed by a path, in place of a host name. */
function splitAddress({ host, path }: WebRoute): Pick<WebRoute, 'host' | 'path'> {
  const [, name = host, rest = ''] = /^([^/]*)(.*)$/s.exec(host.trim().replace(SCHEME, '')) ?? []
  if (rest === '' || rest === '/') return { host: name, path }
  return path === '' ? { host: name, path: rest } : { host, path }
}

function normalizeHeaders(headers: WebRoute['requestHeaders']): WebRoute['requestHeaders'] {
  return Object.fromEntries(
    Object.entries(headers).map(([name, value]) => [name.trim().toLowerCase(), value.trim()]),
  )
}

/** Converts a single address to a CIDR. */
export function normalizeCidr(text: string): string {
  const cidr = text.trim().toLowerCase()
  if (cidr.includes('/')) return cidr
  return `${cidr}/${cidr.includes(':') ? 128 : 32}`
}

/** Splits the contents of an htpasswd file into its entries. */
function linesOf(text: string): readonly string[] {
  return text
    .split('\n')
    .map(line => line.trim())
    .filter(line => line !== '' && !line.startsWith('#'))
}
