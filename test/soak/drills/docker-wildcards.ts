// Soak test drills for wildcard routes. The cluster's API rejects these paths with an explanation,
// while the node-local socket forwards them to the node's engine.
import { dockerTables } from '../endpoints.ts'
import { NO_CONTENT, STAND_IN_VERSION } from '../bed/stand-in-engine.ts'
import type { HttpRequest } from '../clients/http.ts'
import { dockerDrill, localSocket } from './docker-drill.ts'
import { type Drill, abandonHttp } from './drill.ts'

/**
 * `{id+}` routes match every path under these prefixes, so no request reaches the corresponding
 * `{rest+}` route.
 */
export const SHADOWED: readonly string[] = [
  'docker DELETE /containers/{rest+}',
  'docker DELETE /images/{rest+}',
  'docker DELETE /volumes/{rest+}',
  'docker GET /volumes/{rest+}',
]

export function wildcardDrills(): readonly Drill[] {
  const { docker, node } = dockerTables()
  const rejected = docker
    .map(({ method, path }) => `${method} ${path}`)
    .filter(route => route.endsWith('{rest+}') && !SHADOWED.includes(`docker ${route}`))
    .map(route => dockerDrill({ route, status: 501, id: 'unknown', client: localSocket }))
  return [...rejected, ...node.map(({ method, path }) => passedOn(method, path))]
}

/** The path and status for each route that the node-local socket does not simply forward. */
const TRANSLATED: Readonly<Record<string, readonly [path: string, status: number]>> = {
  'GET /info': ['/info', 200],
  'GET /containers/json': ['/containers/json', 200],
  'GET /containers/{id+}/json': ['/containers/unknown/json', 404],
  'GET /system/df': ['/system/df', 200],
  'GET /events': ['/events?since=1&until=2', 200],
  'GET /networks': ['/networks', 200],
  'GET /networks/{id}': ['/networks/ingress', 200],
  'DELETE /networks/{id}': ['/networks/unknown', 404],
  'POST /networks/{id}/connect': ['/networks/unknown/connect', 404],
  'POST /networks/{id}/disconnect': ['/networks/unknown/disconnect', 404],
}

function passedOn(method: string, route: string): Drill {
  const [path, status] = TRANSLATED[`${method} ${route}`] ?? [
    route.replace('{rest+}', 'unknown') + NO_CONTENT,
    204,
  ]
  const request: HttpRequest = {
    method,
    path: `/v${STAND_IN_VERSION}${path}`,
    ...(route.endsWith('connect') && { body: { Container: 'unknown' } }),
  }
  return {
    endpoints: [`node ${method} ${route}`],
    mode: 'stand-in',
    run: ({ via }) => via.nodeDocker.send(request, status),
    abandon: turn => abandonHttp(turn.via.nodeDocker, request, turn),
  }
}
