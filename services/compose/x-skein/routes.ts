import {
  type AnnotationsInit,
  type BasicAuthInit,
  type CorsPolicyInit,
  type ForwardAuthInit,
  PathMatch,
  type RouteSecretInit,
  v1,
  type WebRoute,
  type WebRouteInit,
} from '../../../proto/index.ts'
import { publishedTargets, withDefaultPort, parseAddress } from '../../routes/address.ts'
import { normalizeRoute, withCorsDefaults } from '../../routes/normalize.ts'
import {
  corsMaxAgeOf,
  parseAuthAddress,
  parseRoute,
  stickyCookieOf,
  TLS_CHOICES,
} from '../../routes/syntax.ts'
import type { ComposeContext } from '../context.ts'
import { keys } from '../key-support.ts'
import type { ComposeReader } from '../reader/reader.ts'
import { serviceName } from '../stack.ts'
import { routeEntries } from '../write/routes.ts'
import type { ComposeExtension } from './extension.ts'
import { make } from '../../../proto/codec.ts'
import { EXPOSE_LABEL, portlessRouteIds } from '../../routes/derive.ts'

const ROUTE = keys(
  `host path exact port h2c strip_path redirect tls certificate allow_http headers allow basic_auth
   forward_auth sticky backend_tls cors`,
)
const HEADERS = keys('request response')
const BASIC_AUTH = keys('users realm')
const FORWARD_AUTH = keys('service port path response_headers cookies')
const CORS = keys('origins methods headers expose credentials max_age')
const PORT_MAX = 65_535

/** The host names and paths whose requests the proxy forwards to the service. */
export const routes: ComposeExtension = {
  keys: {
    'routes[]': ROUTE,
    'routes[].headers': HEADERS,
    'routes[].basic_auth': BASIC_AUTH,
    'routes[].forward_auth': FORWARD_AUTH,
    'routes[].cors': CORS,
  },
  read(value, spec, context, service) {
    const published = make(v1.EndpointSpec, spec.endpoint ?? {}).ports
    const declared = [...exposedPorts(service.get('expose')), ...publishedTargets(published)]
    const read = (item: ComposeReader): WebRoute => {
      const route = readRoute(item, context)
      return item.peek('port')?.isEmpty === false ? route : withDefaultPort(route, declared)
    }
    return { ...spec, routes: value.asList().flatMap(item => item.attempt([], () => [read(item)])) }
  },
  write: routeEntries,
}

/** Returns the keys of the top-level secrets that hold the certificates of routes. */
export function certificateKeys(services: ComposeReader | undefined): readonly string[] {
  return (services?.entries() ?? [])
    .flatMap(([, service]) => service.peek('x-skein')?.peek('routes')?.asList() ?? [])
    .flatMap(route => route.peek('certificate')?.oneOrMore() ?? [])
}

function readRoute(item: ComposeReader, context: ComposeContext): WebRoute {
  if (item.isMap) return withCorsDefaults(normalizeRoute(longForm(item.only(ROUTE), context)))
  const route = item.parsed(parseRoute)
  // These options refer to other objects, whose names in a compose file are relative to the stack.
  if (route.certificate.length > 0 || route.forwardAuth)
    item.fail('write a route with certificate or forward_auth as a mapping: { host: …, … }')
  return route
}

function longForm(item: ComposeReader, context: ComposeContext): WebRouteInit {
  const address = item.given('host')?.parsed(parseAddress) ?? item.fail('"host" is required')
  const path = item.given('path')
  if (path && (address.path ?? '/') !== '/') path.fail('"host" already includes a path')
  const headers = item.get('headers')?.only(HEADERS)
  const cors = item.given('cors')
  const [basicAuth, forwardAuth] = ['basic_auth', 'forward_auth'].map(key => restriction(item, key))
  return {
    host: address.host,
    path: path?.text() ?? address.path,
    match: item.given('exact')?.boolean() ? PathMatch.MATCH_EXACT : PathMatch.MATCH_SEGMENTS,
    port: item.given('port')?.integer(0, PORT_MAX) ?? address.port,
    h2c: item.given('h2c')?.boolean(),
    backendTls: item.given('backend_tls')?.boolean(),
    cors: cors && readCors(cors),
    stripPath: item.given('strip_path')?.boolean(),
    redirectHost: item.given('redirect')?.text(),
    tls: item.given('tls')?.choice(TLS_CHOICES),
    certificate: item
      .given('certificate')
      ?.asList()
      .map(key => secretOf(key, context)),
    allowHttp: item.given('allow_http')?.boolean(),
    requestHeaders: headers?.get('request')?.record(),
    responseHeaders: headers?.get('response')?.record(),
    allow: restriction(item, 'allow')
      ?.oneOrMore()
      .flatMap(text => text.split(',')),
    basicAuth: basicAuth && readBasicAuth(basicAuth),
    forwardAuth: forwardAuth && readForwardAuth(forwardAuth, context),
    stickyCookie: stickyCookieOf(item.given('sticky')?.text() ?? ''),
  }
}

/** An empty restriction, as from an unset variable, is an error so that it cannot open the route. */
function restriction(item: ComposeReader, key: string): ComposeReader | undefined {
  if (!item.has(key)) return undefined
  return item.given(key) ?? item.fail(`"${key}" must not be empty; give it a value or remove it`)
}

function secretOf(key: ComposeReader, { secrets }: ComposeContext): RouteSecretInit {
  const secret = secrets.get(key.text())
  if (secret) return { secretName: secret.name }
  return key.fail(`secret "${key.text()}" is not declared in the top-level "secrets" section`)
}

function readCors(value: ComposeReader): CorsPolicyInit {
  if (!value.isMap) return { origins: value.oneOrMore() }
  value.only(CORS)
  return {
    origins: value.get('origins')?.oneOrMore(),
    methods: value.get('methods')?.oneOrMore(),
    headers: value.get('headers')?.oneOrMore(),
    expose: value.get('expose')?.oneOrMore(),
    credentials: value.given('credentials')?.boolean(),
    maxAgeSeconds: value.given('max_age')?.parsed(corsMaxAgeOf),
  }
}

function readBasicAuth(value: ComposeReader): BasicAuthInit {
  if (!value.isMap) return { users: value.oneOrMore() }
  value.only(BASIC_AUTH)
  return { users: value.get('users')?.oneOrMore(), realm: value.get('realm')?.text() }
}

function readForwardAuth(value: ComposeReader, context: ComposeContext): ForwardAuthInit {
  const auth = value.isMap
    ? {
        service: value.only(FORWARD_AUTH).get('service')?.text(),
        port: value.given('port')?.integer(1, PORT_MAX),
        path: value.get('path')?.text(),
        responseHeaders: value.get('response_headers')?.oneOrMore(),
        cookies: value.get('cookies')?.oneOrMore(),
      }
    : value.parsed(parseAuthAddress)
  const name = auth.service ?? ''
  return { ...auth, service: context.services?.has(name) ? serviceName(context.stack, name) : name }
}

/** Passes `expose` on to the managers, if a route from labels needs a default port. */
export function exposeLabel(
  service: ComposeReader,
  given: AnnotationsInit['labels'],
  env: readonly string[],
): Readonly<Record<string, string>> {
  const { labels } = make(v1.Annotations, { labels: given })
  if (!service.has('expose') || portlessRouteIds(labels, env).length === 0) return {}
  const ports = exposedPorts(service.get('expose'))
  return ports.length === 0 ? {} : { [EXPOSE_LABEL]: ports.join(',') }
}

/** Returns the TCP ports in `expose`. A range contributes both of its ends. */
function exposedPorts(expose: ComposeReader | undefined): readonly number[] {
  return (expose?.oneOrMore() ?? []).flatMap(
    text => /^(\d+(?:-\d+)?)(?:\/tcp)?$/i.exec(text)?.[1]?.split('-').map(Number) ?? [],
  )
}
