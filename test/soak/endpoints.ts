// Lists all of Skein's routes and RPCs, read from Skein's own route tables.
import { SOCKETS, routesOf } from '../../daemon/api/console/site.ts'
import { backend } from '../../daemon/api/docker/backend.ts'
import { localRoutes } from '../../daemon/api/docker/per-node/routes.ts'
import type { DockerRoute } from '../../daemon/api/docker/router.ts'
import { dockerRoutes } from '../../daemon/api/docker/routes.ts'
import { LOGIN_ROUTES } from '../../daemon/api/https/server.ts'
import { HTTP_PATHS } from '../../daemon/api/monitoring/server.ts'
import { METHODS } from '../../daemon/api/rpc/rules.ts'
import { systemClock } from '../../runtime/clock.ts'

/** The proxy has no fixed routes, so these are the cases that the soak test must cover. */
const PROXY_CASES = [
  'page',
  'basic auth',
  'missing password',
  'forward auth',
  'redirect to HTTPS',
  'unknown host',
  'route change',
]

/**
 * Returns the Docker API routes on the cluster socket, and the routes that exist only on the
 * node-local socket.
 */
export function dockerTables(): Readonly<Record<'docker' | 'node', readonly DockerRoute[]>> {
  // The handlers are never called, so a stub backend is enough.
  const unused = backend({ clock: systemClock, local: {}, nodeId: () => '' } as never)
  return { docker: dockerRoutes(unused), node: localRoutes(unused, [], () => []) }
}

/**
 * Returns all endpoint names, such as `docker GET /nodes/{id}`, `rpc Control.getNode` and `console
 * WS /api/logs`.
 */
export function allEndpoints(): readonly string[] {
  const pages = routesOf({ calls: {}, clock: systemClock, directory: '' } as never)
  return [
    ...Object.entries(dockerTables()).flatMap(([api, routes]) =>
      routes.map(({ method, path }) => `${api} ${method} ${path}`),
    ),
    ...Object.keys(METHODS).map(name => `rpc ${name}`),
    ...Object.keys({ ...pages, ...LOGIN_ROUTES, ...SOCKETS }).map(route => `console ${route}`),
    ...HTTP_PATHS.map(path => `metrics GET ${path}`),
    ...PROXY_CASES.map(name => `proxy ${name}`),
  ]
}
