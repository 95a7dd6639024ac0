import { asObject, asString } from '../../../runtime/json.ts'
import type { Node, Port, StandaloneContainer, Task } from '../../../proto/index.ts'
import { protocolName } from '../../format/ports.ts'
import { nodeAddress } from '../../node/node.ts'
import {
  requestedEndpoint,
  containerEndpoints,
  type ContainerEndpoint,
  type ContainerNetworkLookup,
} from './networks.ts'
import { type ContainerLabels, shownLabels } from './labels.ts'
import { withoutLinkVariables } from './link-variables.ts'
import { hostIpsOf, userMounts } from './row.ts'
import type { Json } from '../json.ts'
import { clusterNetworks, constraintsOf, macOf, readRun } from './read-run.ts'
import { clientBody } from './client-body.ts'

/** The cluster's information about an inspected container. */
export interface ContainerInspectContext {
  /** The container's task, or undefined if the container was created outside the cluster. */
  readonly task: Task | undefined
  /** The standalone container, or undefined if the container belongs to a service. */
  readonly container: StandaloneContainer | undefined
  readonly networks: ContainerNetworkLookup
  /** Clients before API 1.45 expect the aliases to include the short ID and the hostname. */
  readonly hasIdAliases: boolean
}

/**
 * Builds the `docker inspect` output for a container from the engine's object and the container's
 * node. A standalone container is shown as the user requested it, so that recreating it from the
 * output yields the same container.
 */
export function inspectedContainer(object: Json, node: Node, known: ContainerInspectContext): Json {
  const settings = asObject(object['NetworkSettings'])
  const endpoints = containerEndpoints(settings['Networks'], known.task, known.networks)
  const config = asObject(object['Config'])
  const shown = {
    ...object,
    Config: { ...config, Labels: shownLabels(asObject(config['Labels']) as ContainerLabels) },
    NetworkSettings: {
      ...settings,
      Networks: Object.fromEntries(endpoints.map(each => [each.name, each.json])),
    },
    Mounts: userMounts(object['Mounts'], known.task),
    Node: hostOf(node),
  }
  return asRequested(shown, endpoints, node, known)
}

function asRequested(
  object: Json,
  endpoints: readonly ContainerEndpoint[],
  node: Node,
  known: ContainerInspectContext,
): Json {
  const spec = known.container?.spec
  if (!spec) return object
  const body = clientBody(spec)
  const engines = asObject(object['Config'])
  const env = engines['Env']
  const config = { ...engines, ...(Array.isArray(env) && { Env: withoutLinkVariables(env, spec) }) }
  const settings = asObject(object['NetworkSettings'])
  const isRunning = asObject(object['State'])['Running'] === true
  const named = endpoints.map(each => [each.name, namedEndpoint(each, object, known)] as const)
  return {
    ...object,
    Config: usersConfig(body, config, isRunning ? endpoints.map(macAt) : []),
    HostConfig: {
      ...asObject(object['HostConfig']),
      ...usersHost(body),
      ...usersLinks(body, object),
      ...(spec.asked.length === 0 && {
        PortBindings: portBindings(spec.ports, ({ hostIp }) => [hostIp || '0.0.0.0']),
      }),
    },
    NetworkSettings: {
      ...settings,
      Networks: Object.fromEntries(named),
      Ports: {
        ...asObject(settings['Ports']),
        ...(isRunning &&
          portBindings(known.task?.endpoint?.ports ?? [], port => hostIpsOf(port, node))),
      },
    },
  }
}

const macAt = ({ json }: ContainerEndpoint): unknown => json['MacAddress']

/**
 * Builds the container config as the user specified it.
 * @param macs the container's current MAC addresses. A requested address that is not in this list
 * had no effect and is omitted.
 */
function usersConfig(body: Json, config: Json, macs: readonly unknown[]): Json {
  const { MacAddress: engines, ...rest } = config
  const [env, constraints] = [config['Env'], constraintsOf(body)]
  const mac = clusterNetworks(body).length > 0 ? macOf(body) : engines
  return {
    ...rest,
    Image: body['Image'] ?? config['Image'],
    ...(constraints.length > 0 && { Env: [...(Array.isArray(env) ? env : []), ...constraints] }),
    ...(asString(mac) !== '' && (macs.length === 0 || macs.includes(mac)) && { MacAddress: mac }),
  }
}

/** Restores the user's values for the HostConfig fields that the agent or the cluster overrides. */
function usersHost(body: Json): Json {
  const host = asObject(body['HostConfig'])
  const mode = host['NetworkMode'] ?? ''
  const isOnCluster = clusterNetworks(body).length > 0
  const lists = ['Dns', 'DnsOptions', 'DnsSearch', 'ExtraHosts', 'PortBindings']
  return {
    ...Object.fromEntries(lists.map(key => [key, host[key] ?? null])),
    PublishAllPorts: host['PublishAllPorts'] === true,
    // An undefined value is omitted from the JSON. This matches the engine, which omits this field
    // if there are no mounts.
    Mounts: host['Mounts'] ?? undefined,
    ...(isOnCluster && { NetworkMode: mode === '' || mode === 'default' ? 'bridge' : mode }),
  }
}

/**
 * Returns the links that the cluster resolves for a container on an engine's bridge network, such
 * as `/db:/web/database`.
 */
function usersLinks(body: Json, object: Json): Json {
  const { links } = readRun(body)
  const isEngines = asObject(object['HostConfig'])['Links'] !== null
  if (isEngines || links.length === 0 || clusterNetworks(body).length > 0) return {}
  return { Links: links.map(([other, alias]) => `/${other}:${asString(object['Name'])}/${alias}`) }
}

/**
 * Adds the container's current DNS names. The engine only has the names that were set when the
 * container was created.
 */
function namedEndpoint(
  endpoint: ContainerEndpoint,
  object: Json,
  { hasIdAliases }: ContainerInspectContext,
): Json {
  const { requested: asked, json } = endpoint
  if (!asked) return json
  const isRunning = asObject(object['State'])['Running'] === true
  const id = asString(object['Id']).slice(0, 12)
  const own = [id, asString(asObject(object['Config'])['Hostname'])].filter(Boolean)
  const aliases = [...new Set([...asked.aliases, ...(hasIdAliases ? own : [])])]
  const names = [asString(object['Name']).replace(/^\//, ''), ...asked.aliases, ...own]
  return {
    ...requestedEndpoint(endpoint),
    Links: asked.links.length > 0 ? asked.links : null,
    Aliases: aliases.length > 0 ? aliases : null,
    DriverOpts: Object.keys(asked.driverOptions).length > 0 ? asked.driverOptions : null,
    ...(!isRunning && { MacAddress: asked.mac }),
    ...(Array.isArray(json['DNSNames']) && { DNSNames: [...new Set(names)] }),
  }
}

/**
 * Formats published ports as Docker Engine does: `{"80/tcp": [{"HostIp": "0.0.0.0", "HostPort":
 * "8080"}]}`.
 */
function portBindings(ports: readonly Port[], hostIps: (port: Port) => readonly string[]): Json {
  const bindings: Record<string, Json[]> = {}
  for (const port of ports)
    (bindings[`${port.target}/${protocolName(port.protocol)}`] ??= []).push(
      ...hostIps(port).map(HostIp => ({ HostIp, HostPort: String(port.published) })),
    )
  return bindings
}

/** Describes the container's node in the classic Swarm format. */
function hostOf(node: Node): Json {
  const { id, description } = node
  return {
    ID: id,
    Name: description?.hostname ?? '',
    IP: description?.dataPathAddress || nodeAddress(node),
    Addr: nodeAddress(node),
    Cpus: Math.round((description?.resources?.nanoCpus ?? 0) / 1e9),
    Memory: description?.resources?.memoryBytes ?? 0,
    Labels: description?.engine?.labels ?? {},
  }
}
