// As in Swarm, a manager shows all cluster networks and a worker shows those that it takes part in.
// Both also show the engine's own networks, and only local containers as members.
import type { Network } from '../../../../proto/index.ts'
import { ignoreCodes } from '../../../../runtime/errors.ts'
import { asObject } from '../../../../runtime/json.ts'
import type { Json } from '../../../../services/docker/json.ts'
import { requestedNetworkObject } from '../../../../services/docker/swarm/write-network.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { type HttpResponse, ok, okList } from '../../http/response.ts'
import type { DockerApiCall } from '../call.ts'
import { type DockerRoute, route } from '../router.ts'
import {
  NETWORK_FILTERS,
  isBuiltInNetwork,
  matchesNetworkFilters,
  wantedNetworks,
} from '../swarm/networks.ts'
import type { LocalEngineNetwork, NodeView } from './view.ts'

const CHANGES = [
  ['DELETE', '/networks/{id}'],
  ['POST', '/networks/{id}/connect'],
  ['POST', '/networks/{id}/disconnect'],
] as const
/** A shorter reference is more likely to be the name of a cluster network than an ID prefix. */
const SHORT_ID_LENGTH = 12

export function localNetworkRoutes(view: NodeView): readonly DockerRoute[] {
  return [
    route('GET', '/networks', call => list(view, call)),
    route('GET', '/networks/{id}', call => inspect(view, call)),
    ...CHANGES.map(([method, pattern]) =>
      route(method, pattern, async call => {
        // The managers record the built-in networks of the containers that they manage.
        const isRecorded = isBuiltInNetwork(call.id) && (await view.isManager())
        return !isRecorded && isEngineOwned(call.id, await view.networks(call))
          ? view.forward(call)
          : view.handleInCluster(call, pattern)
      }),
    ),
  ]
}

async function list(view: NodeView, call: DockerApiCall): Promise<HttpResponse> {
  const filters = call.filters(NETWORK_FILTERS)
  const rows = await view.read<readonly Json[]>(call, call.path, call.query)
  const networks = await view.networks(call)
  const own = rows.filter(row => isEngineOwned(String(row['Id']), networks))
  // A worker has a cluster network only while the network is in use.
  const wanted = (await view.isManager())
    ? await wantedNetworks(view.backend, filters)
    : clusterNetworks(networks).filter(
        network => matchesNetworkFilters(network, filters) && !filters.booleanValue('dangling'),
      )
  return okList([...wanted.map(requestedNetworkObject), ...own])
}

async function inspect(view: NodeView, call: DockerApiCall): Promise<HttpResponse> {
  const networks = await view.networks(call)
  if (call.text('scope') !== 'swarm' && isEngineOwned(call.id, networks)) return view.forward(call)
  const object = (await view.isManager())
    ? await view.readCluster<Json>(call, '/networks/{id}').catch(ignoreCodes('NotFound'))
    : findOnWorker(call.id, clusterNetworks(networks))
  if (!object) return view.forward(call)
  const parts = await Promise.all(
    networks
      .filter(({ partOf }) => partOf?.id === object['Id'])
      .map(({ id }) => view.read<Json>(call, `/networks/${id}`).catch(ignoreCodes('NotFound'))),
  )
  const members = parts.flatMap(part => Object.entries(asObject(part?.['Containers'])))
  return ok({ ...object, Containers: Object.fromEntries(members) })
}

function findOnWorker(reference: string, networks: readonly Network[]): Json | undefined {
  const [byPrefix, another] = networks.filter(({ id }) => id.startsWith(reference))
  const network = networks.find(each => nameOf(each) === reference) ?? (!another && byPrefix)
  return network ? requestedNetworkObject(network) : undefined
}

/** A cluster network has one part for each of its subnets. */
function clusterNetworks(networks: readonly LocalEngineNetwork[]): readonly Network[] {
  const parts = networks.flatMap(({ partOf }) => partOf ?? [])
  return [...new Map(parts.map(network => [network.id, network])).values()]
}

function isEngineOwned(reference: string, networks: readonly LocalEngineNetwork[]): boolean {
  const isId = reference.length >= SHORT_ID_LENGTH
  return networks.some(
    ({ id, name, partOf }) => !partOf && (name === reference || (isId && id.startsWith(reference))),
  )
}
