// Pure functions that build the network settings of the engine's create and connect calls for a
// standalone container.
import { asObject, type JsonObject } from '../../runtime/json.ts'
import type { Task } from '../../proto/index.ts'
import { clusterNetworks } from '../../services/docker/containers/read-run.ts'
import { endpointsOf } from '../../services/docker/containers/replacement.ts'
import { atLeast } from '../../services/docker/api-compat.ts'
import {
  ALL_NETWORKS_API,
  GATEWAY_PRIORITY_API,
  connectBodies,
  connectBody,
  endpointsConfig,
  type NetworkContext,
} from '../executor/docker/convert.ts'

/** Names that clients use for the engine's default bridge network. */
const DEFAULT_BRIDGE_NAMES: ReadonlySet<unknown> = new Set(['', 'default', 'bridge'])
/** User-specified endpoint fields that only the engine can apply. */
const ENGINE_FIELDS = ['MacAddress', 'DriverOpts'] as const

/**
 * Builds `NetworkingConfig.EndpointsConfig` and the container-wide MAC address of the create
 * request. If the engine accepts multiple networks, all of them are included, because the engine
 * honours a MAC address only in the create call. For a network that is connected later, it picks a
 * new MAC address on every start.
 */
export function networkingFields(
  task: Task,
  config: JsonObject,
  context: NetworkContext,
): JsonObject {
  const endpoints = endpointsConfig(context)
  const acceptsAll = atLeast(context.apiVersion, ALL_NETWORKS_API)
  const isOnLocalNetwork = clusterNetworks(config).length === 0
  if (isOnLocalNetwork && (endpoints === undefined || !acceptsAll)) return {}
  // Only the task's networks have been authorized, so do not let the engine resolve the network
  // names from the client's original request.
  if (endpoints === undefined) return { NetworkingConfig: { EndpointsConfig: {} } }
  const named = new Map(
    context.networking.attachments.map(each => [each.engineNetwork, each.networkId]),
  )
  const requested = requestedEndpoints(task, config)
  const priorities = gatewayPriorities([...named], requested, context.apiVersion)
  const ofCluster = Object.entries(endpoints).map(([name, endpoint]) => {
    const networkId = named.get(name) ?? ''
    const requestedEndpoint = requested.get(networkId) ?? {}
    // The agent's DNS server resolves aliases, but clients expect to find them in the container's
    // endpoint settings.
    const attachment = task.networks.find(each => each.networkId === networkId)
    const aliases = attachment?.aliases ?? endpoint.Aliases ?? []
    // On a node-local network, also pass `Links` to the engine, which resolves container links
    // there.
    const fields = attachment ? ENGINE_FIELDS : [...ENGINE_FIELDS, 'Links']
    const kept = fields.flatMap(key =>
      isEmpty(requestedEndpoint[key]) ? [] : [[key, requestedEndpoint[key]]],
    )
    const own: JsonObject = Object.fromEntries(kept)
    // The engine assigns link-local addresses, and all addresses on node-local networks.
    const addresses = withoutEmpty({
      ...asObject(requestedEndpoint['IPAMConfig']),
      ...endpoint.IPAMConfig,
    })
    const ipam = Object.keys(addresses).length > 0 && { IPAMConfig: addresses }
    const ofAgent = { ...endpoint, Aliases: aliases, ...priorities.get(name) }
    return [name, { ...ofAgent, ...ipam, ...own }] as const
  })
  const all = { ...(acceptsAll && defaultBridgeEndpoint(config)), ...Object.fromEntries(ofCluster) }
  return {
    // Newer engines reject a container-wide MAC address that differs from the endpoint's, so set
    // the address only on the endpoint.
    ...(acceptsAll && { MacAddress: undefined }),
    NetworkingConfig: { EndpointsConfig: all },
  }
}

/** Returns the networks to connect after the container has been created. */
export function laterNetworks(
  config: JsonObject,
  containerId: string,
  context: NetworkContext,
): ReturnType<typeof connectBodies> {
  if (clusterNetworks(config).length > 0 || atLeast(context.apiVersion, ALL_NETWORKS_API))
    return connectBodies(containerId, context)
  return context.networking.attachments.map(attachment => ({
    network: attachment.engineNetwork,
    body: connectBody(containerId, attachment),
  }))
}

/**
 * Returns the endpoint settings from the client's request, by network ID. A container-wide MAC
 * address applies to the first network.
 */
function requestedEndpoints(task: Task, config: JsonObject): ReadonlyMap<string, JsonObject> {
  const given = endpointsOf(config)
  const targets = task.spec?.networks ?? []
  return new Map(
    clusterNetworks(config).map((name, at) => {
      const isMain = at === 0 && asObject(config['HostConfig'])['NetworkMode'] === name
      const mac = isMain && !isEmpty(config['MacAddress']) && { MacAddress: config['MacAddress'] }
      return [targets[at]?.target ?? '', { ...mac, ...withoutEmpty(asObject(given[name])) }]
    }),
  )
}

/** Returns the container's endpoint on the engine's default bridge network, if it has one. */
function defaultBridgeEndpoint(config: JsonObject): JsonObject {
  const mode = asObject(config['HostConfig'])['NetworkMode'] ?? ''
  const given = Object.entries(endpointsOf(config)).find(([name]) => DEFAULT_BRIDGE_NAMES.has(name))
  const isMain = DEFAULT_BRIDGE_NAMES.has(mode)
  if (given === undefined && !isMain) return {}
  const mac = isMain && !isEmpty(config['MacAddress']) && { MacAddress: config['MacAddress'] }
  return { bridge: { ...mac, ...withoutEmpty(asObject(given?.[1])) } }
}

/**
 * Returns the gateway priorities if the user specified any. The network for published ports always
 * has the highest priority, because replies to clients outside the cluster are routed through it.
 */
function gatewayPriorities(
  named: readonly (readonly [name: string, networkId: string])[],
  requested: ReadonlyMap<string, JsonObject>,
  apiVersion: string,
): ReadonlyMap<string, { readonly GwPriority: number }> {
  const priorities = [...requested.values()].map(entry => Number(entry['GwPriority'] ?? 0))
  if (!atLeast(apiVersion, GATEWAY_PRIORITY_API) || priorities.every(entry => entry === 0))
    return new Map()
  const first = Math.max(0, ...priorities) + 1
  return new Map(
    named.map(([name, id]) => {
      const entry = requested.get(id)
      return [name, { GwPriority: entry === undefined ? first : Number(entry['GwPriority'] ?? 0) }]
    }),
  )
}

function withoutEmpty(of: JsonObject): JsonObject {
  return Object.fromEntries(Object.entries(of).filter(([, value]) => !isEmpty(value)))
}

function isEmpty(value: unknown): boolean {
  return value === undefined || value === null || value === ''
}
