// Encodes the options of a route that the Lua script applies. A policy is a list of directives,
// separated by ",". A directive is a name followed by hexadecimal arguments, separated by ":".
import {
  type BasicAuth,
  type CorsPolicy,
  type ForwardAuth,
  PathMatch,
  type PathRewrite,
  type RouteEntry,
  type WebRoute,
} from '../../../../proto/index.ts'
import { isPort } from '../../../../services/net/port.ts'
import { addressRange } from './addresses.ts'
import { digestOf, hexOf } from './names.ts'
import { prefixLength } from './route-keys.ts'

/** Keeps each socket command far below the size of HAProxy's buffer. */
const CHUNK_LENGTH = 2000
const TOKEN = /^[\w!#$%&'*+.^`|~-]+$/
/** Any text without control characters, except for tabs. */
const HEADER_VALUE = /^[\t -~\u0080-\uFFFF]*$/
/** Changing these would make HAProxy and its peer disagree on where a message ends. */
const FRAMING_HEADER = /^(content-length|transfer-encoding)$/i

type Directive = readonly [name: string, ...values: string[]]
/** `undefined` stands for an option that is invalid. */
type Directives = readonly (Directive | undefined)[]

export interface RoutePolicy {
  /** DIGEST-CHUNKS, or '' if there is nothing to apply. The content of an ID never changes. */
  readonly id: string
  /** The entries of the policy map. */
  readonly chunks: readonly (readonly [key: string, value: string])[]
}

export const NO_POLICY: RoutePolicy = { id: '', chunks: [] }

/** Returns the key under which the servers of an authentication service are listed. */
export function authServersKey(ownerId: string, port: number, stack = ''): string {
  // One stack's fallback ports must not decide on another stack's requests.
  return digestOf(`${ownerId} ${port} ${stack}`)
}

/** Returns undefined if an option is invalid. The route must then be closed. */
export function policyOf(
  route: WebRoute,
  { authOwnerId, stack }: RouteEntry,
): RoutePolicy | undefined {
  const { basicAuth, forwardAuth, stickyCookie } = route
  const directives: Directives = [
    ...route.allow.map(allowDirective),
    ...(basicAuth ? basicAuthDirectives(basicAuth) : []),
    ...(forwardAuth ? forwardAuthDirectives(forwardAuth, authOwnerId, stack) : []),
    ...stripDirectives(route),
    ...route.rewrites.map(rewriteDirective),
    ...(route.cors ? corsDirectives(route.cors) : []),
    ...headerDirectives('request', route.requestHeaders),
    ...headerDirectives('response', route.responseHeaders),
    ...(stickyCookie ? [stickyDirective(route)] : []),
  ]
  if (directives.length === 0) return NO_POLICY
  return directives.every(directive => directive !== undefined) ? encode(directives) : undefined
}

function encode(directives: readonly Directive[]): RoutePolicy {
  const text = directives
    .map(([name, ...values]) => [name, ...values.map(value => hexOf(value))].join(':'))
    .join(',')
  const count = Math.ceil(text.length / CHUNK_LENGTH)
  const id = `${digestOf(text)}-${count}`
  const chunks = Array.from({ length: count }, (_, index) => {
    const start = index * CHUNK_LENGTH
    return [`${id}.${index + 1}`, text.slice(start, start + CHUNK_LENGTH)] as const
  })
  return { id, chunks }
}

function allowDirective(cidr: string): Directive | undefined {
  const range = addressRange(cidr)
  return range && ['allow', range.first, range.last]
}

/** A user whose hash has an unknown format is listed, but no password matches the hash. */
function basicAuthDirectives({ realm, users }: BasicAuth): Directives {
  const quoted = (realm || 'Restricted').replaceAll(/["\\]/g, '\\$&')
  return [
    HEADER_VALUE.test(realm) ? ['realm', quoted] : undefined,
    ...users.flatMap((line): Directives => {
      const [name = '', hash] = line.trim().split(':')
      return hash ? [['user', name, hash]] : []
    }),
  ]
}

function forwardAuthDirectives(auth: ForwardAuth, ownerId: string, stack: string): Directives {
  const path = auth.path || '/'
  const isValid =
    ownerId !== '' && (auth.port === 0 || isPort(auth.port)) && /^\/[!-~]*$/.test(path)
  const host = /^[\w.-]+$/.test(auth.service) ? auth.service : 'localhost'
  return [
    isValid ? ['auth', authServersKey(ownerId, auth.port, stack), host, path] : undefined,
    ...auth.cookies.map((name): Directive => ['cookie', name]),
    ...auth.responseHeaders.map((name): Directive | undefined =>
      isSettable(name) ? ['copy', name.toLowerCase()] : undefined,
    ),
  ]
}

function stripDirectives(route: WebRoute): Directives {
  const length = prefixLength(route)
  if (!route.stripPath || length === 0) return []
  const strip: Directive = ['strip', `${length}`]
  return route.match === PathMatch.MATCH_EXACT ? [strip] : [strip, ['slash']]
}

function rewriteDirective(rewrite: PathRewrite): Directive | undefined {
  const { prefix, exact, target, keepsRest, status } = rewrite
  const isValid = /^[!-~]+$/.test(target) && [0, 301, 302].includes(status)
  return isValid ? ['rewrite', prefix, `${exact}`, target, `${keepsRest}`, `${status}`] : undefined
}

function corsDirectives(cors: CorsPolicy): Directives {
  const credentials = { 'access-control-allow-credentials': cors.credentials ? 'true' : '' }
  return [
    ['origins', ...cors.origins],
    ...headerDirectives('cors', {
      ...credentials,
      'access-control-expose-headers': cors.expose.join(),
    }),
    ...headerDirectives('preflight', {
      ...credentials,
      'access-control-allow-methods': cors.methods.join(),
      'access-control-allow-headers': cors.headers.join(),
      'access-control-max-age': `${cors.maxAgeSeconds || ''}`,
    }),
  ]
}

/** The cookie is limited to the route's path, so that routes of one host can use the same name. */
function stickyDirective({ stickyCookie, path, match }: WebRoute): Directive | undefined {
  const isScoped = match !== PathMatch.MATCH_CHARACTERS && /^[\w./~-]+$/.test(path)
  return TOKEN.test(stickyCookie) ? ['sticky', stickyCookie, isScoped ? path : '/'] : undefined
}

function headerDirectives(kind: string, headers: Readonly<Record<string, string>>): Directives {
  return Object.entries(headers)
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, value]) =>
      isSettable(name) && HEADER_VALUE.test(value) ? [kind, name.toLowerCase(), value] : undefined,
    )
}

function isSettable(name: string): boolean {
  return TOKEN.test(name) && !FRAMING_HEADER.test(name)
}
