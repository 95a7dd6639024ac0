import { make } from '../../../proto/codec.ts'
import { type Network, type Task, v1 } from '../../../proto/index.ts'
import { specName } from '../../kinds/object-names.ts'
import {
  containerName,
  hasProcess,
  isStandalone,
  isTerminal,
  isDesired,
  observedState,
} from '../../task/task.ts'
import { ipv6SubnetOf, prefixFor, subnetsOf } from '../../net/subnets.ts'
import { type Json, metaOf, omitEmpty, timestamp } from '../json.ts'

/**
 * Converts a network to Docker's JSON format, which uses `Id` rather than `ID` for networks. `VNI`,
 * `MTU`, `Gateways` and `BlockedBy` are Skein extensions.
 */
export function networkObject(network: Network): Json {
  const { spec } = network
  const subnets = subnetsOf({ ...network, gateway: shownGateway(network) })
  const ipv6 = ipv6SubnetOf(network)
  const ipam = [
    ...(subnets.length > 0 ? subnets : (spec?.ipam ?? [])),
    ...(ipv6 ? [ipv6] : (spec?.ipv6Ipam ?? [])),
  ]
  return {
    Name: specName(spec),
    Id: network.id,
    Created: timestamp(network.meta?.createdAtMs ?? 0),
    Scope: scopeOf(network),
    Driver: driverOf(network),
    EnableIPv4: true,
    EnableIPv6: spec?.ipv6 ?? false,
    IPAM: {
      Driver: 'default',
      Options: null,
      Config: ipam.map(config => ({
        Subnet: config.subnet,
        ...omitEmpty({
          Gateway: config.gateway,
          IPRange: config.range,
          AuxiliaryAddresses: config.reserved,
        }),
      })),
    },
    Internal: spec?.internal ?? false,
    Attachable: spec?.attachable ?? false,
    Ingress: spec?.ingress ?? false,
    ConfigFrom: { Network: spec?.configFrom ?? '' },
    ConfigOnly: false,
    Containers: scopeOf(network) === 'local' ? {} : null,
    Options: {
      ...(network.encrypted || spec?.encrypted === true ? { encrypted: '' } : {}),
      ...spec?.driverOptions,
    },
    Labels: spec?.annotations?.labels ?? {},
    ...omitEmpty({
      VNI: network.vni,
      MTU: network.mtu,
      Gateways: network.gateways.map(gateway => ({
        NodeID: gateway.nodeId,
        Address: gateway.address,
      })),
      BlockedBy: network.blockedBy,
    }),
  }
}

/**
 * Like networkObject(), for Docker clients. Options that a client has set are returned without the
 * cluster's default encryption, which a declarative client would try to remove.
 */
export function requestedNetworkObject(network: Network): Json {
  const { driverOptions = {}, encrypted } = network.spec ?? {}
  const isExact = Object.keys(driverOptions).length > 0 && !encrypted
  return { ...networkObject(network), ...(isExact && { Options: driverOptions }) }
}

/**
 * A default bridge network created by an earlier release has no reserved gateway, so one node's
 * gateway is shown instead.
 */
function shownGateway({ gateway, gateways, spec }: Network): string {
  const isDefaultBridge = spec?.askedDriver && spec.ipam.length === 0
  return gateway || (isDefaultBridge && gateways[0]?.address) || ''
}

/**
 * Returns the containers attached to a network, keyed by container ID. As in Swarm, an empty list
 * is omitted. As in Docker Engine, a standalone container is listed only while it is running,
 * because clients remove a network immediately after removing its containers.
 */
export function membersOf(network: Network, tasks: readonly Task[]): Json {
  const members = tasks.flatMap(task => {
    const attachment = task.networks.find(({ networkId }) => networkId === network.id)
    const id = task.status?.container?.containerId ?? ''
    if (!attachment || id === '' || !isOn(task)) return []
    const member = {
      Name: isStandalone(task) ? task.serviceName : containerName(task),
      EndpointID: task.id,
      MacAddress: attachment.mac,
      IPv4Address: withPrefix(attachment.address, network),
      IPv6Address: attachment.ipv6Address && withPrefix(attachment.ipv6Address, network),
    }
    return [[id, member] as const]
  })
  return members.length > 0 || scopeOf(network) === 'local'
    ? { Containers: Object.fromEntries(members) }
    : {}
}

function isOn(task: Task): boolean {
  if (isTerminal(observedState(task))) return false
  return !isStandalone(task) || (hasProcess(task) && isDesired(task))
}

/**
 * Returns the network driver that the user specified, so a network that was created as a bridge is
 * reported as a bridge.
 */
export function driverOf({ spec }: Network): string {
  return spec?.askedDriver || spec?.driver || 'overlay'
}

/** Docker clients expect a bridge network to have local scope. */
export function scopeOf({ spec }: Network): 'local' | 'swarm' {
  return spec?.askedDriver ? 'local' : 'swarm'
}

/**
 * Converts the network of a task's attachment, which uses swarmkit's format rather than the
 * `network inspect` format.
 */
export function attachedNetworkObject(network: Network): Json {
  const { spec } = network
  return {
    ID: network.id,
    ...metaOf(network.meta),
    Spec: {
      Name: specName(spec),
      Labels: spec?.annotations?.labels ?? {},
      DriverConfiguration: { Name: driverOf(network) },
      ...omitEmpty({
        Internal: spec?.internal,
        Attachable: spec?.attachable,
        Ingress: spec?.ingress,
      }),
      Scope: 'swarm',
    },
    DriverState: { Name: driverOf(network) },
    IPAMOptions: {
      Driver: { Name: 'default' },
      Configs: subnetsOf(network).map(({ subnet, gateway }) => ({
        Subnet: subnet,
        ...omitEmpty({ Gateway: gateway }),
      })),
    },
  }
}

/**
 * Appends the network's prefix length to an address. Clients ignore addresses that have no prefix
 * length.
 */
export function withPrefix(address: string, network: Network | undefined): string {
  if (address.includes('/')) return address
  return `${address}/${network === undefined ? 32 : prefixFor(network, address)}`
}

/**
 * Builds the JSON of a predefined engine network such as `host`. Its name is also used as its ID.
 */
export function engineNetworkObject(name: string, scope: 'local' | 'swarm'): Json {
  const driver = name === 'none' ? 'null' : name
  const network = make(v1.Network, { id: name, spec: { annotations: { name }, driver } })
  return { ...networkObject(network), Scope: scope, Containers: {} }
}
