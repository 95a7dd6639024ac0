import type { Backend } from './backend.ts'
import { bundleRoute } from './bundles.ts'
import { containerRoutes } from './containers/routes.ts'
import { eventRoutes } from './system/events.ts'
import { imageRoutes } from './images/routes.ts'
import { RemovedTaskCache } from './swarm/leaving-tasks.ts'
import { logRoutes } from './swarm/logs.ts'
import { networkRoutes } from './swarm/networks.ts'
import { nodeRoutes } from './swarm/nodes.ts'
import { configRoutes, secretRoutes } from './swarm/secrets-configs.ts'
import { orLocalEngine } from './engines/local-engine.ts'
import { parseCall } from './parse.ts'
import { unsupportedRoutes } from './unsupported.ts'
import type { DockerRoute } from './router.ts'
import { serviceRoutes } from './swarm/services.ts'
import { requireManager } from './swarm/state.ts'
import { swarmRoutes } from './swarm/cluster.ts'
import { systemRoutes } from './system/routes.ts'
import { taskRoutes } from './swarm/tasks.ts'
import { volumeRoutes } from './volumes/routes.ts'

/**
 * Returns all Docker Engine API routes that this node serves. The first matching route handles a
 * request.
 */
export function dockerRoutes(backend: Backend): readonly DockerRoute[] {
  const leaving = new RemovedTaskCache(backend.clock)
  const containers = containerRoutes(backend)
  const swarmObjectRoutes = [
    ...nodeRoutes(backend),
    ...serviceRoutes(backend, leaving),
    ...taskRoutes(backend, leaving),
    ...logRoutes(backend),
    ...secretRoutes(backend),
    ...configRoutes(backend),
    bundleRoute(backend),
  ]
  const engineObjectRoutes = [
    ...networkRoutes(backend),
    ...containers,
    ...imageRoutes(backend, containers),
    ...volumeRoutes(backend),
  ]
  return [
    ...systemRoutes(backend),
    ...swarmRoutes(backend),
    ...swarmObjectRoutes.map(route => onManagers(backend, route)),
    ...orLocalEngine(backend, [
      ...eventRoutes(backend),
      ...engineObjectRoutes.map(route => onManagers(backend, route)),
      ...unsupportedRoutes(backend),
    ]),
  ]
}

/**
 * Wraps a route so that a non-manager node rejects the request with Docker's error message before
 * parsing it.
 */
function onManagers({ local }: Backend, { method, path, handle }: DockerRoute): DockerRoute {
  return {
    method,
    path,
    handle: async call => {
      requireManager(await local.info({}))
      return handle(await parseCall({ method, path }, call))
    },
  }
}
