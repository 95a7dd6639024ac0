// Converts routes to and from JSON. They are a Skein extension to the Docker API, and remain
// unchanged if a client omits them.
import type { WebRoute, WebRouteInit } from '../../../proto/index.ts'
import { PATH_MATCHES, TLS_MODES } from '../../routes/enum-names.ts'
import type { JsonFieldReader } from '../fields.ts'
import { type Json, omitEmpty } from '../json.ts'

/** Builds one entry of the `Spec.Routes` field of a service. */
export function routeObject(route: WebRoute): Json {
  const { basicAuth, forwardAuth, cors } = route
  return {
    Host: route.host,
    Path: route.path,
    Match: PATH_MATCHES[route.match] ?? '',
    TLS: TLS_MODES[route.tls] ?? '',
    ...omitEmpty({
      Port: route.port,
      H2C: route.h2c,
      BackendTLS: route.backendTls,
      CORS: cors && {
        Origins: cors.origins,
        Methods: cors.methods,
        Headers: cors.headers,
        Expose: cors.expose,
        Credentials: cors.credentials,
        MaxAgeSeconds: cors.maxAgeSeconds,
      },
      Rewrites: route.rewrites.map(each => ({
        Prefix: each.prefix,
        Exact: each.exact,
        Target: each.target,
        KeepsRest: each.keepsRest,
        Status: each.status,
      })),
      StripPath: route.stripPath,
      Redirect: route.redirectHost,
      Certificate: route.certificate.map(each => ({
        SecretID: each.secretId,
        SecretName: each.secretName,
      })),
      AllowHTTP: route.allowHttp,
      RequestHeaders: route.requestHeaders,
      ResponseHeaders: route.responseHeaders,
      Allow: route.allow,
      BasicAuth: basicAuth && { Users: basicAuth.users, ...omitEmpty({ Realm: basicAuth.realm }) },
      ForwardAuth: forwardAuth && {
        Service: forwardAuth.service,
        Path: forwardAuth.path,
        ...omitEmpty({
          Port: forwardAuth.port,
          ResponseHeaders: forwardAuth.responseHeaders,
          Cookies: forwardAuth.cookies,
        }),
      },
      StickyCookie: route.stickyCookie,
      FromLabels: route.fromLabels,
      Middlewares: route.middlewares,
      Closed: route.closed,
    }),
  }
}

export function readRoute(fields: JsonFieldReader): WebRouteInit {
  return {
    host: fields.text('Host'),
    path: fields.text('Path'),
    match: fields.word('Match', PATH_MATCHES) ?? 0,
    tls: fields.word('TLS', TLS_MODES) ?? 0,
    port: fields.count('Port'),
    h2c: fields.flag('H2C'),
    backendTls: fields.flag('BackendTLS'),
    cors: fields.object('CORS', given => ({
      origins: given.texts('Origins'),
      methods: given.texts('Methods'),
      headers: given.texts('Headers'),
      expose: given.texts('Expose'),
      credentials: given.flag('Credentials'),
      maxAgeSeconds: given.count('MaxAgeSeconds'),
    })),
    rewrites: fields.objects('Rewrites', given => ({
      prefix: given.text('Prefix'),
      exact: given.flag('Exact'),
      target: given.text('Target'),
      keepsRest: given.flag('KeepsRest'),
      status: given.count('Status'),
    })),
    stripPath: fields.flag('StripPath'),
    redirectHost: fields.text('Redirect'),
    certificate: fields.objects('Certificate', given => ({
      secretId: given.text('SecretID'),
      secretName: given.text('SecretName'),
    })),
    allowHttp: fields.flag('AllowHTTP'),
    requestHeaders: fields.map('RequestHeaders'),
    responseHeaders: fields.map('ResponseHeaders'),
    allow: fields.texts('Allow'),
    basicAuth: fields.object('BasicAuth', given => ({
      users: given.texts('Users'),
      realm: given.text('Realm'),
    })),
    forwardAuth: fields.object('ForwardAuth', given => ({
      service: given.text('Service'),
      port: given.count('Port'),
      path: given.text('Path'),
      responseHeaders: given.texts('ResponseHeaders'),
      cookies: given.texts('Cookies'),
    })),
    stickyCookie: fields.text('StickyCookie'),
    fromLabels: fields.flag('FromLabels'),
    middlewares: fields.texts('Middlewares'),
    closed: fields.text('Closed'),
  }
}
