// Validates normalized routes without cluster state. The proxy relies on these rules: each value is
// limited to the characters that it needs, and none may contain a control character.
import { type CorsPolicy, PathMatch, RouteTls, type WebRoute } from '../../proto/index.ts'
import { canonicalCidr } from '../net/ranges.ts'
import { checkBytes, type FailValidation, textBytes, within } from '../spec/check.ts'
import { LIMITS } from '../spec/limits.ts'
import { PATH_MATCHES, TLS_MODES } from './enum-names.ts'
import { hostNameProblem, hostPatternProblem } from './hosts.ts'
import { ANY_HOST, routeId } from './identity.ts'
import { validateAuth } from './validate-auth.ts'
import { checkCount, checkPort, validateHeaders } from './validate-values.ts'

/** The proxy responds to requests below this path itself. */
const RESERVED_PATH = /^\/\.well-known\/skein(?:\/|$)/

/** Validates the routes of one workload. @param at the location of the list, such as `routes` */
export function validateRoutes(
  routes: readonly WebRoute[],
  at: string,
  fail: FailValidation,
): void {
  checkCount('routes', routes.length, at, fail)
  const ids = new Set<string>()
  for (const [i, route] of routes.entries()) {
    validateRoute(route, `${at}[${i}]`, fail)
    const id = routeId(route)
    if (ids.has(id)) fail(`${at}[${i}]`, `route ${id} is specified more than once`)
    ids.add(id)
  }
}

/** Validates a route. @param at the location of the route, such as `routes[0]` */
export function validateRoute(route: WebRoute, at: string, fail: FailValidation): void {
  const check = (field: string, problem: string | undefined): void => {
    if (problem !== undefined) fail(`${at}.${field}`, problem)
  }
  check('host', hostPatternProblem(route.host))
  check('path', pathProblem(route.path))
  if (PATH_MATCHES[route.match] === undefined) check('match', `unknown value ${route.match}`)
  checkPort(route.port, `${at}.port`, fail)
  check('tls', tlsProblem(route))
  if (route.redirectHost !== '') check('redirectHost', redirectProblem(route))
  if (!/^[\w.-]{0,64}$/.test(route.stickyCookie))
    check(
      'stickyCookie',
      `"${route.stickyCookie}" is not a valid cookie name; use up to 64 letters, digits, "_", "." and "-"`,
    )
  validateHeaders(route.requestHeaders, `${at}.requestHeaders`, fail)
  validateHeaders(route.responseHeaders, `${at}.responseHeaders`, fail)
  checkCount('routeClients', route.allow.length, `${at}.allow`, fail)
  for (const [i, cidr] of route.allow.entries())
    within(fail, `${at}.allow[${i}]`, () => canonicalCidr(cidr))
  validateAuth(route, at, fail)
  if (route.cors?.origins.length === 0 && !route.fromLabels)
    check('cors', 'CORS requires an origin, such as https://example.com or *')
  if (route.cors) validateCors(route.cors, `${at}.cors`, fail)
  const needsLabels =
    route.closed !== '' ||
    route.middlewares.length > 0 ||
    route.rewrites.length > 0 ||
    route.match === PathMatch.MATCH_CHARACTERS
  if (needsLabels && !route.fromLabels)
    fail(at, 'only routes from Traefik labels can have middlewares, match by prefix or be closed')
}

export function validateCors(cors: CorsPolicy, at: string, fail: FailValidation): void {
  const names = [...cors.methods, ...cors.headers, ...cors.expose]
  checkBytes('routeHeaderBytes', textBytes([...cors.origins, ...names]), at, fail)
  for (const origin of cors.origins)
    if (!/^(?:\*|null|[a-z][a-z\d+.-]*:\/\/[\w.:[\]-]+)$/.test(origin))
      fail(
        `${at}.origins`,
        `"${origin}" is not a valid origin; use * or a URL without a path, such as https://example.com`,
      )
  for (const name of names)
    if (!/^[\w.*-]+$/.test(name)) fail(at, `"${name}" is not a valid method or header name`)
}

function pathProblem(path: string): string | undefined {
  const { most } = LIMITS.routePathBytes
  if (path.length > most) return `the path is too long (${path.length} bytes; the limit is ${most})`
  if (path.includes('*'))
    return `path "${path}" cannot contain a wildcard; /api already matches every path below /api`
  if (/[?#]/.test(path)) return `path "${path}" must not include a query or a fragment`
  if (!/^\/(?:[\w.~/@:+=,!$&()-]|%[\dA-F]{2})*$/.test(path))
    return `"${path}" is not a valid path; use letters, digits and / - _ . ~ @ : + = , ! $ & ( ), and percent-encode other characters`
  if (/\/\/|\/\.\.?(?:\/|$)|%(?:[01].|2F|5C|7F)/.test(path))
    return `path "${path}" must not contain empty, "." or ".." segments, or encoded slashes or control characters`
  return RESERVED_PATH.test(path) ? `path ${path} is reserved for the proxy` : undefined
}

function tlsProblem({ host, tls, certificate }: WebRoute): string | undefined {
  if (TLS_MODES[tls] === undefined) return `unknown value ${tls}`
  if (tls !== RouteTls.TLS_SECRET)
    return certificate.length > 0
      ? `a certificate cannot be combined with tls: ${TLS_MODES[tls]}; remove one of them`
      : undefined
  if (host === ANY_HOST)
    return 'a route for any host (*) cannot have a certificate; specify a host name'
  const isNamed = certificate.every(({ secretId, secretName }) => secretId + secretName !== '')
  return isNamed && [1, 2].includes(certificate.length)
    ? undefined
    : 'specify the certificate as one secret with the chain and the key, or as one secret for each'
}

function redirectProblem(route: WebRoute): string | undefined {
  const { host, redirectHost, h2c, stripPath, stickyCookie } = route
  if (redirectHost === host) return `${host} cannot redirect to itself`
  if (h2c || stripPath || stickyCookie !== '')
    return 'a redirect does not forward requests, so it cannot be combined with h2c, strip_path or sticky'
  if (route.backendTls) return 'a redirect does not forward requests; remove backend_tls'
  return hostNameProblem(redirectHost)
}
