import { RouteTls, type WebRoute } from '../../proto/index.ts'
import { TLS_MODES } from './enum-names.ts'
import { pluralize } from '../format/counted.ts'

/**
 * Summarizes what a route does, such as `port 8080, basic auth (2 users)`. The summary contains no
 * header values or password hashes.
 */
export function routeSummary(route: WebRoute): string {
  const { port, redirectHost, tls, certificate, basicAuth, forwardAuth } = route
  const target = port === 0 ? 'the exposed port' : `port ${port}`
  const headers = Object.keys({ ...route.requestHeaders, ...route.responseHeaders })
  return [
    redirectHost === '' ? target : `redirect to ${redirectHost}`,
    route.h2c && 'h2c',
    route.backendTls && 'backend tls',
    route.cors && `cors ${route.cors.origins.join(' ')}`,
    route.rewrites.length > 0 && pluralize(route.rewrites.length, 'path rewrite'),
    route.stripPath && 'strip path',
    tls === RouteTls.TLS_SECRET
      ? `certificate ${certificate.map(({ secretName }) => secretName).join(' ')}`
      : tls !== RouteTls.TLS_AUTO && `tls ${TLS_MODES[tls]}`,
    route.allowHttp && 'allow http',
    route.allow.length > 0 && `allow ${route.allow.join(' ')}`,
    basicAuth && `basic auth (${pluralize(basicAuth.users.length, 'user')})`,
    forwardAuth && `forward auth ${forwardAuth.service}`,
    headers.length > 0 && `headers ${headers.join(' ')}`,
    route.stickyCookie !== '' && 'sticky',
    route.fromLabels && 'from labels',
    route.closed !== '' && `closed: ${route.closed}`,
  ]
    .filter(Boolean)
    .join(', ')
}
