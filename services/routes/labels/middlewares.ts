// Applies Traefik middlewares to a route. A middleware that cannot be applied closes the route,
// because it may be what protects the application.
import { RouteTls, type WebRoute } from '../../../proto/index.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { withHeaders } from './headers.ts'
import { withRedirectRegex, withReplacedPath } from './rewrites.ts'
import { isTrue, listOf, type TraefikOptions, withoutProvider } from './sections.ts'

/** Returns a middleware's options, or undefined if the middleware is not defined. */
export type MiddlewareLookup = (name: string) => TraefikOptions | undefined

type Middleware = (route: WebRoute, options: TraefikOptions) => WebRoute

/** Limits how many middlewares one route can expand to, since chains can refer to each other. */
const STEPS_MAX = 100
/** Middlewares that neither protect an application nor change what it receives. */
const IGNORED: ReadonlySet<string> = new Set(['buffering', 'compress', 'retry', 'contenttype'])

const MIDDLEWARES: ReadonlyMap<string, Middleware> = new Map([
  ['basicauth', withBasicAuth],
  ['forwardauth', withForwardAuth],
  ['headers', withHeaders],
  ['ipallowlist', withAllowList],
  ['ipwhitelist', withAllowList],
  ['redirectregex', withRedirectRegex],
  ['redirectscheme', withHttpsRedirect],
  ['replacepathregex', withReplacedPath],
  ['stripprefix', withStrippedPrefix],
])

export interface AppliedMiddlewares {
  /** The route. Its `middlewares` lists the names that are not defined. */
  readonly route: WebRoute
  /** The types of the middlewares that have no effect. */
  readonly ignored: readonly string[]
}

/** Applies the route's `middlewares`. */
export function applyMiddlewares(given: WebRoute, lookUp: MiddlewareLookup): AppliedMiddlewares {
  const queue = [...given.middlewares]
  const [missing, ignored]: [string[], string[]] = [[], []]
  let route = given
  for (let step = 0, name; (name = queue.shift()) !== undefined; step++) {
    const definition = lookUp(name)
    try {
      if (step >= STEPS_MAX) throw new Error(`a route can have at most ${STEPS_MAX} middlewares`)
      if (!definition) {
        missing.push(name)
        continue
      }
      const { type, options } = typeOf(definition)
      if (type === 'chain')
        queue.unshift(...listOf(options.get('middlewares')).map(withoutProvider))
      else if (IGNORED.has(type)) ignored.push(type)
      else route = (MIDDLEWARES.get(type) ?? unsupported(`the type ${type}`))(route, options)
    } catch (error) {
      const closed = `middleware ${name}: ${messageOf(error)}`
      return { route: { ...given, middlewares: [], closed }, ignored }
    }
  }
  return { route: { ...route, middlewares: missing }, ignored }
}

function typeOf(definition: TraefikOptions): {
  readonly type: string
  readonly options: TraefikOptions
} {
  const [type = '', other] = new Set([...definition.keys()].map(key => key.split('.', 1)[0]))
  if (other !== undefined) throw new Error(`it has two types, ${type} and ${other}`)
  const options = [...definition].map(
    ([key, value]) => [key.slice(type.length + 1), value] as const,
  )
  return { type, options: new Map(options) }
}

function unsupported(what: string): never {
  throw new Error(`${what} is not supported`)
}

function requireKnown(options: TraefikOptions, type: string, known: string): void {
  for (const option of options.keys())
    if (!known.split(' ').includes(option)) unsupported(`the option ${type}.${option}`)
}

function withBasicAuth(route: WebRoute, options: TraefikOptions): WebRoute {
  requireKnown(options, 'basicauth', 'users realm removeheader')
  if (route.basicAuth) unsupported('a second basicauth middleware')
  const basicAuth = { users: listOf(options.get('users')), realm: options.get('realm') ?? '' }
  if (basicAuth.users.length === 0) throw new Error('basicauth.users is empty')
  const removed = isTrue(options.get('removeheader')) && { authorization: '' }
  return { ...route, basicAuth, requestHeaders: { ...route.requestHeaders, ...removed } }
}

function withForwardAuth(route: WebRoute, options: TraefikOptions): WebRoute {
  const known =
    'address authresponseheaders trustforwardheader maxresponsebodysize addauthcookiestoresponse'
  requireKnown(options, 'forwardauth', known)
  if (route.forwardAuth) unsupported('a second forwardauth middleware')
  const [, service, port = '80', path = '/'] =
    /^http:\/\/([\w.-]+)(?::(\d{1,5}))?(\/.*)?$/.exec(options.get('address') ?? '') ?? []
  if (service === undefined)
    throw new Error('forwardauth.address must have the form http://SERVICE:PORT/PATH')
  const cookies = listOf(options.get('addauthcookiestoresponse'))
  const responseHeaders = listOf(options.get('authresponseheaders')?.toLowerCase())
  return {
    ...route,
    forwardAuth: { service, port: Number(port), path, responseHeaders, cookies, inStack: true },
  }
}

function withAllowList(route: WebRoute, options: TraefikOptions): WebRoute {
  requireKnown(options, 'ipallowlist', 'sourcerange')
  if (route.allow.length > 0) unsupported('a second address list')
  const allow = listOf(options.get('sourcerange'))
  if (allow.length === 0) throw new Error('the address list is empty')
  return { ...route, allow }
}

function withHttpsRedirect(route: WebRoute, options: TraefikOptions): WebRoute {
  if (options.get('scheme') !== 'https') unsupported('a redirect to a scheme other than https')
  return { ...route, allowHttp: false, tls: RouteTls.TLS_AUTO }
}

function withStrippedPrefix(route: WebRoute, options: TraefikOptions): WebRoute {
  const trimmed = (path: string): string => path.replace(/\/$/, '')
  const prefixes = listOf(options.get('prefixes')).map(trimmed)
  const path = trimmed(route.path)
  const related = prefixes.find(prefix => path.startsWith(prefix) || prefix.startsWith(path))
  if (related === undefined) return route
  if (related !== path) unsupported(`stripping ${related} from requests for ${route.path}`)
  return { ...route, stripPath: true }
}
