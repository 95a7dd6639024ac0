// Declares how each field of a route affects authorization. Host names are authorized separately
// (manager/access/routes.ts).
import type * as P from '../../proto/index.ts'
import { routeId } from '../routes/identity.ts'
import { parseMiddlewareReference } from '../routes/labels/shared.ts'
import { each, HIDDEN, list, message, plain, storedValue } from './field.ts'
import { HEADER_VALUES } from './hidden-values.ts'

const userName = (entry: string): string => entry.split(':', 1)[0] ?? ''

const USERS = list<string>(
  {
    hide: entry => `${userName(entry)}:${HIDDEN}`,
    restore: (entry, stored) =>
      entry.endsWith(`:${HIDDEN}`)
        ? storedValue(stored, `the password of user ${userName(entry)}`)
        : entry,
  },
  userName,
)

export const ROUTE = message<P.WebRoute>({
  ...plain('host path match port h2c stripPath redirectHost tls allowHttp'),
  ...plain('allow stickyCookie fromLabels closed backendTls'),
  cors: message<P.CorsPolicy>(plain('origins methods headers expose credentials maxAgeSeconds')),
  rewrites: list(message<P.PathRewrite>(plain('prefix exact target keepsRest status'))),
  middlewares: list<string>({
    references(reference) {
      const { stack } = parseMiddlewareReference(reference)
      return stack === undefined ? [] : [{ kind: 'stack', name: stack }]
    },
  }),
  ...each('requestHeaders responseHeaders', HEADER_VALUES),
  certificate: list(
    message<P.RouteSecret>({
      secretId: { references: id => [{ kind: 'secret', id }] },
      ...plain('secretName'),
    }),
  ),
  basicAuth: message<P.BasicAuth>({ users: USERS, ...plain('realm') }),
  forwardAuth: {
    ...message<P.ForwardAuth>(plain('service port path responseHeaders inStack cookies')),
    references: ({ service, inStack }) => (inStack ? [] : [{ kind: 'service', name: service }]),
  },
})

export const ROUTES = list(ROUTE, routeId)
