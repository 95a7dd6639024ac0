import { PathMatch, RouteTls, type ServiceSpec, type WebRoute } from '../../../proto/index.ts'
import { TLS_MODES } from '../../routes/enum-names.ts'
import { publishedTargets, withDefaultPort } from '../../routes/address.ts'
import { STICKY_COOKIE } from '../../routes/normalize.ts'
import type { WriteContext } from './context.ts'
import { type ComposeMapping, userMap } from './values.ts'

/** Builds `x-skein.routes`. Derived routes are omitted, because their labels are exported. */
export function routeEntries(spec: ServiceSpec, context: WriteContext): readonly ComposeMapping[] {
  const targets = publishedTargets(spec.endpoint?.ports ?? [])
  return spec.routes
    .filter(route => !route.fromLabels)
    .map(route => entryOf(route, targets, context))
}

function entryOf(
  route: WebRoute,
  targets: readonly number[],
  { names, secrets }: WriteContext,
): ComposeMapping {
  const { tls, basicAuth, forwardAuth, stickyCookie, cors } = route
  return {
    host: route.host,
    path: route.path === '/' ? undefined : route.path,
    exact: route.match === PathMatch.MATCH_EXACT,
    // Port 0 is written only if omitting it would select a published port.
    port: withDefaultPort(route, targets).port === 0 ? undefined : route.port,
    h2c: route.h2c,
    backend_tls: route.backendTls,
    strip_path: route.stripPath,
    redirect: route.redirectHost,
    tls: tls === RouteTls.TLS_AUTO || tls === RouteTls.TLS_SECRET ? undefined : TLS_MODES[tls],
    certificate: route.certificate.map(({ secretName }) => secrets.key(secretName)),
    allow_http: route.allowHttp,
    headers: { request: userMap(route.requestHeaders), response: userMap(route.responseHeaders) },
    allow: route.allow,
    basic_auth: basicAuth ? { users: basicAuth.users, realm: basicAuth.realm } : undefined,
    forward_auth: forwardAuth
      ? {
          service: names.service(forwardAuth.service),
          port: forwardAuth.port || undefined,
          path: forwardAuth.path,
          response_headers: forwardAuth.responseHeaders,
          cookies: forwardAuth.cookies,
        }
      : undefined,
    cors: cors
      ? {
          origins: cors.origins,
          methods: cors.methods,
          headers: cors.headers,
          expose: cors.expose,
          credentials: cors.credentials,
          max_age: cors.maxAgeSeconds || undefined,
        }
      : undefined,
    sticky: stickyCookie === STICKY_COOKIE || stickyCookie,
  }
}
