// Shows the local engine's containers with Swarm's labels and the cluster's network names and IDs.
import { asObject } from '../../../../runtime/json.ts'
import {
  type ContainerLabels,
  matchesSwarmLabels,
  shownLabels,
} from '../../../../services/docker/containers/labels.ts'
import type { Json } from '../../../../services/docker/json.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { ok, okList } from '../../http/response.ts'
import { isOnNetwork, isTask } from '../containers/list.ts'
import { type DockerRoute, route } from '../router.ts'
import { type LocalEngineNetwork, type NodeView, splitFilters } from './view.ts'

export function localContainerRoutes(view: NodeView): readonly DockerRoute[] {
  return [
    route('GET', '/containers/json', async call => {
      const { filters, query } = splitFilters(call, ['is-task', 'network'])
      // The limit applies after all filters. As in the engine, it includes stopped containers.
      const limit = Number(call.text('limit')) || 0
      if (limit > 0) {
        query.delete('limit')
        query.set('all', '1')
      }
      const listed = await view.read<readonly Json[]>(call, call.path, query)
      const networks = await view.networks(call)
      const rows = listed.flatMap(each => {
        const row = shownRow(each, networks)
        const isWanted =
          matchesSwarmLabels(filters, row['Labels'] as ContainerLabels) &&
          isTask(row, filters) &&
          (isOnNetwork(row, filters) || isOnNetwork(each, filters))
        return isWanted ? [row] : []
      })
      return okList(limit > 0 ? rows.slice(0, limit) : rows)
    }),
    route('GET', '/containers/{id+}/json', async call => {
      const container = await view.read<Json>(call, call.path, call.query)
      const config = asObject(container['Config'])
      return ok({
        ...withClusterNetworks(container, await view.networks(call)),
        Config: { ...config, Labels: withSwarmLabels(config['Labels']) },
      })
    }),
    route('GET', '/system/df', async call => {
      const usage = await view.read<Json>(call, call.path, call.query)
      const [rows, networks] = [usage['Containers'], await view.networks(call)]
      if (!Array.isArray(rows)) return ok(usage)
      return ok({ ...usage, Containers: rows.map((row: Json) => shownRow(row, networks)) })
    }),
  ]
}

/** Unlike the cluster socket, this socket also keeps all of Skein's labels. */
export function withSwarmLabels(labels: unknown): ContainerLabels {
  const given = asObject(labels) as ContainerLabels
  return { ...given, ...shownLabels(given) }
}

function shownRow(row: Json, networks: readonly LocalEngineNetwork[]): Json {
  return { ...withClusterNetworks(row, networks), Labels: withSwarmLabels(row['Labels']) }
}

/** Engines refer to a container's networks by name, or by ID if it was created with one. */
function withClusterNetworks(container: Json, networks: readonly LocalEngineNetwork[]): Json {
  const clusterNetwork = (reference: unknown): LocalEngineNetwork['partOf'] =>
    networks.find(({ id, name }) => name === reference || id === reference)?.partOf
  const [host, settings] = [
    asObject(container['HostConfig']),
    asObject(container['NetworkSettings']),
  ]
  const endpoints = Object.entries(asObject(settings['Networks'])).map(([name, endpoint]) => {
    const network = clusterNetwork(name)
    return network
      ? [nameOf(network), { ...asObject(endpoint), NetworkID: network.id }]
      : [name, endpoint]
  })
  const first = clusterNetwork(host['NetworkMode'])
  return {
    ...container,
    HostConfig: { ...host, ...(first && { NetworkMode: nameOf(first) }) },
    NetworkSettings: { ...settings, Networks: Object.fromEntries(endpoints) as Json },
  }
}
