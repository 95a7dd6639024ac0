// The one-line syntax of a route, which flags, labels and compose files share.
import {
  type ForwardAuthInit,
  PathMatch,
  RouteTls,
  type WebRoute,
  type WebRouteInit,
} from '../../proto/index.ts'
import { splitCsv } from '../format/csv.ts'
import { nearest } from '../format/suggest.ts'
import { parseAddress, portOf, reject } from './address.ts'
import { normalizeRoute, STICKY_COOKIE, withCorsDefaults } from './normalize.ts'

/** The values of `tls`. A route with a certificate needs none. */
export const TLS_CHOICES: Readonly<Record<string, RouteTls>> = {
  auto: RouteTls.TLS_AUTO,
  cluster: RouteTls.TLS_CLUSTER,
  off: RouteTls.TLS_OFF,
}

/** Returns the fields that an option sets. `value` is '' if the option has none. */
type OptionReader = (value: string, route: WebRouteInit) => WebRouteInit

const OPTIONS: Readonly<Record<string, OptionReader>> = {
  host: value => parseAddress(value),
  path: path => ({ path }),
  port: value => ({ port: portOf(value) }),
  exact: value => ({ match: isOn(value) ? PathMatch.MATCH_EXACT : PathMatch.MATCH_SEGMENTS }),
  h2c: value => ({ h2c: isOn(value) }),
  backend_tls: value => ({ backendTls: isOn(value) }),
  strip_path: value => ({ stripPath: isOn(value) }),
  redirect: value => ({ redirectHost: value || reject('redirect requires a host name') }),
  tls: value => ({ tls: tlsOf(value) }),
  certificate: (secretName, { certificate }) => ({
    certificate: [...(certificate ?? []), { secretName }],
  }),
  allow_http: value => ({ allowHttp: isOn(value) }),
  allow: (cidr, { allow }) => ({ allow: [...(allow ?? []), cidr] }),
  request_header: (value, route) => ({
    requestHeaders: { ...route.requestHeaders, ...headerOf(value) },
  }),
  response_header: (value, route) => ({
    responseHeaders: { ...route.responseHeaders, ...headerOf(value) },
  }),
  basic_auth: (user, { basicAuth }) => ({
    basicAuth: { ...basicAuth, users: [...(basicAuth?.users ?? []), user] },
  }),
  realm: (realm, { basicAuth }) => ({ basicAuth: { ...basicAuth, realm } }),
  forward_auth: (value, { forwardAuth }) => ({
    forwardAuth: { ...forwardAuth, ...parseAuthAddress(value) },
  }),
  forward_auth_header: (name, { forwardAuth }) => ({
    forwardAuth: {
      ...forwardAuth,
      responseHeaders: [...(forwardAuth?.responseHeaders ?? []), name],
    },
  }),
  forward_auth_cookie: (name, { forwardAuth }) => ({
    forwardAuth: { ...forwardAuth, cookies: [...(forwardAuth?.cookies ?? []), name] },
  }),
  cors_origin: corsList('origins'),
  cors_method: corsList('methods'),
  cors_header: corsList('headers'),
  cors_expose: corsList('expose'),
  cors_credentials: (value, { cors }) => ({ cors: { ...cors, credentials: isOn(value) } }),
  cors_max_age: (value, { cors }) => ({ cors: { ...cors, maxAgeSeconds: corsMaxAgeOf(value) } }),
  sticky: value => ({ stickyCookie: stickyCookieOf(value || 'true') }),
}

/**
 * Parses `HOST[/PATH][:PORT]`, optionally followed by options (`shop.example.com,tls=off`), or only
 * options (`host=shop.example.com,port=8080`). The result is normalized, but not validated.
 * @throws StatusError InvalidArgument
 */
export function parseRoute(text: string): WebRoute {
  let route: WebRouteInit = {}
  for (const [i, field] of splitCsv(text.trim()).entries()) {
    const { key, value } = optionOf(field)
    const read = Object.hasOwn(OPTIONS, key) ? OPTIONS[key] : undefined
    const isAddress = i === 0 && !/^\s*[\w-]+=/.test(field)
    route = {
      ...route,
      ...(isAddress ? parseAddress(field) : (read ?? unknownOption(key))(value, route)),
    }
  }
  return withCorsDefaults(normalizeRoute(route))
}

/**
 * Parses either one route with options, or any number of addresses that are separated by commas or
 * white space.
 * @throws StatusError InvalidArgument
 */
export function parseRouteList(text: string): readonly WebRoute[] {
  const isOption = (field: string): boolean =>
    /^\s*"?[\w-]+=/.test(field) || Object.hasOwn(OPTIONS, optionOf(field).key)
  if (text.split(',').some(isOption)) return [parseRoute(text)]
  return (text.match(/[^\s,]+/g) ?? []).map(address => normalizeRoute(parseAddress(address)))
}

/** Parses `SERVICE[:PORT][/PATH]`. @throws StatusError InvalidArgument */
export function parseAuthAddress(text: string): ForwardAuthInit {
  const [, service = '', port, path = ''] =
    /^(?:http:\/\/)?([^/]*?)(?::(\d+))?(\/.*)?$/s.exec(text.trim()) ?? []
  return { service, port: port === undefined ? 0 : portOf(port), path }
}

/** Converts the value of `sticky`, which is a boolean or a cookie name, to a cookie name. */
export function stickyCookieOf(value: string): string {
  if (/^(?:true|yes|on|1)$/i.test(value)) return STICKY_COOKIE
  return /^(?:false|no|off|0)$/i.test(value) ? '' : value
}

/** @throws StatusError InvalidArgument */
export function corsMaxAgeOf(value: string): number {
  if (!/^\d{1,9}$/.test(value))
    reject(`the CORS max age must be a number of seconds, got "${value}"`)
  return Number(value)
}

function corsList(key: 'origins' | 'methods' | 'headers' | 'expose'): OptionReader {
  return (value, { cors }) => ({ cors: { ...cors, [key]: [...(cors?.[key] ?? []), value] } })
}

function optionOf(field: string): { readonly key: string; readonly value: string } {
  const [key = '', ...rest] = field.split('=')
  return { key: key.trim().toLowerCase().replaceAll('-', '_'), value: rest.join('=').trim() }
}

function unknownOption(key: string): never {
  const near = nearest(key, Object.keys(OPTIONS))
  const hint =
    near === undefined ? `use ${Object.keys(OPTIONS).join(', ')}` : `did you mean "${near}"?`
  return reject(`unknown route option "${key}"; ${hint}`)
}

function isOn(value: string): boolean {
  if (!/^(?:|true|false|1|0)$/i.test(value)) reject(`expected true or false, got "${value}"`)
  return !/^(?:false|0)$/i.test(value)
}

function tlsOf(value: string): RouteTls {
  const found = Object.entries(TLS_CHOICES).find(([name]) => name === value.toLowerCase())
  return (
    found?.[1] ??
    reject(`tls must be one of ${Object.keys(TLS_CHOICES).join(', ')}; got "${value}"`)
  )
}

function headerOf(text: string): Readonly<Record<string, string>> {
  const [, name, value = ''] = /^([^:=]*)[:=](.*)$/s.exec(text) ?? []
  return { [name ?? reject('a header must be NAME:VALUE, or NAME: to remove it')]: value }
}
