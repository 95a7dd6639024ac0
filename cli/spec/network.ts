import { type Port, v1 } from '../../proto/index.ts'
import { make } from '../../proto/codec.ts'
import { serviceOfMode } from '../../services/service/joined.ts'
import { isIpv6Text } from '../../services/net/ipv6.ts'
import { Failure } from '../failure.ts'
import { parsePublish } from '../flags/port.ts'
import { type NetworkFlag, parseAddresses, parseNetwork } from '../flags/reference.ts'
import { draftOf, type SpecDraft, type TaskDraft } from './draft.ts'
import type { Flags } from './flags.ts'
import type { References } from './references.ts'

/**
 * Whether the name is a network mode (`host`, `none`, or another service's network namespace)
 * rather than a cluster network.
 */
function isMode(name: string): boolean {
  return name === 'host' || name === 'none' || serviceOfMode(name) !== undefined
}

export function applyNetworks(task: TaskDraft, flags: Flags, references: References): void {
  for (const name of flags.removed('network')) {
    if (isMode(name)) {
      if (task.container !== null) task.container.networkMode = ''
      continue
    }
    const { id } = references.network(name)
    const kept = task.networks.filter(network => network.target !== id)
    if (kept.length === task.networks.length) {
      throw new Failure(`--network-rm: the service is not attached to network ${name}`)
    }
    task.networks = kept
  }
  for (const text of flags.added('network')) {
    const flag = parseNetwork(text)
    if (isMode(flag.target)) {
      if (task.container !== null) task.container.networkMode = flag.target
      continue
    }
    attach(task, flag, references)
  }
  for (const text of flags.list('address')) {
    const { network, addresses } = parseAddresses(text)
    const { id } = references.network(network)
    const attached = task.networks.find(entry => entry.target === id)
    if (attached === undefined) {
      const given = make(v1.NetworkAttachmentSpec, { target: id, ...addressLists(addresses) })
      task.networks.push(draftOf(given))
    } else Object.assign(attached, addressLists(addresses))
  }
}

/** Splits the slots' static addresses into IPv4 and IPv6 lists. */
function addressLists(given: readonly string[]): { addresses: string[]; ipv6Addresses: string[] } {
  return {
    addresses: given.filter(address => !isIpv6Text(address)),
    ipv6Addresses: given.filter(isIpv6Text),
  }
}

function attach(task: TaskDraft, flag: NetworkFlag, references: References): void {
  const { id } = references.network(flag.target)
  if (task.networks.some(network => network.target === id)) {
    throw new Failure(`service is already attached to network ${flag.target}`)
  }
  const given = { ...flag, ...addressLists(flag.addresses), target: id }
  task.networks.push(draftOf(make(v1.NetworkAttachmentSpec, given)))
}

export function applyEndpoint(spec: SpecDraft, flags: Flags): void {
  const endpoint = (spec.endpoint ??= draftOf(make(v1.EndpointSpec, {})))
  endpoint.mode = flags.choice('endpointMode', ['vip', 'dnsrr']) ?? endpoint.mode
  for (const text of flags.removed('publish')) {
    const gone = parsePublish(text, '--publish-rm')
    const kept = endpoint.ports.filter(port => !gone.some(other => sameTarget(port, other)))
    if (kept.length === endpoint.ports.length) {
      throw new Failure(`--publish-rm: ${text} is not published`)
    }
    endpoint.ports = kept
  }
  for (const port of flags.added('publish').flatMap(text => parsePublish(text))) {
    const at = endpoint.ports.findIndex(
      other => sameTarget(other, port) && other.published === port.published,
    )
    // Publishing an existing port again replaces its entry, which allows `client_ip` to be changed.
    endpoint.ports.splice(at === -1 ? endpoint.ports.length : at, 1, draftOf(port))
  }
}

/**
 * Whether the user-specified port `given` matches `port`. The published port is ignored, and the
 * host address is compared only if `given` has one.
 */
function sameTarget(port: Port, given: Port): boolean {
  return (
    port.target === given.target &&
    port.protocol === given.protocol &&
    port.mode === given.mode &&
    (given.hostIp === '' || port.hostIp === given.hostIp)
  )
}
