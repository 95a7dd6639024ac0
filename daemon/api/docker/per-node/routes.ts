// Serves the Docker API as a single Swarm engine would: it shows only this node's containers,
// images and volumes, plus the cluster's services. This is intended for per-node agents such as
// cAdvisor. If they used the cluster socket, every one of them would report the whole cluster.
import type { NetworkTable } from '../../../../proto/index.ts'
import type { Json } from '../../../../services/docker/json.ts'
import { type HttpResponse, ok } from '../../http/response.ts'
import type { Backend } from '../backend.ts'
import { type DockerRoute, route, METHODS } from '../router.ts'
import { localContainerRoutes } from './containers.ts'
import { localEventsRoute } from './events.ts'
import { localNetworkRoutes } from './networks.ts'
import { NodeView } from './view.ts'

/** Paths that are otherwise forwarded unchanged to the local engine. */
const ENGINE_PATHS = [
  '/auth',
  '/build',
  '/build/{rest+}',
  '/commit',
  '/containers/{rest+}',
  '/exec/{rest+}',
  '/grpc',
  '/images/{rest+}',
  '/session',
  '/volumes',
  '/volumes/{rest+}',
] as const

/**
 * @param cluster the cluster-wide routes, used for all other paths
 * @param tables returns the agent's networks, which are available on workers and without a leader
 */
export function localRoutes(
  backend: Backend,
  cluster: readonly DockerRoute[],
  tables: () => readonly NetworkTable[],
): readonly DockerRoute[] {
  const view = new NodeView(backend, cluster, tables)
  const engines = ENGINE_PATHS.flatMap(path =>
    METHODS.map(method =>
      route(method, path, call => view.forward(call, path.replace('{rest+}', call.id))),
    ),
  )
  return [
    route('GET', '/info', async (call): Promise<HttpResponse> => {
      const engine = await view.read<Json>(call, '/info')
      const { Swarm: swarm } = await view.readCluster<Json>(call, '/info')
      // Clients look up this name among the cluster's nodes.
      const { description } = await backend.local.info({})
      return ok({ ...engine, Name: description?.hostname || engine['Name'], Swarm: swarm })
    }),
    ...localContainerRoutes(view),
    ...localNetworkRoutes(view),
    localEventsRoute(view),
    ...engines,
    ...cluster,
  ]
}
