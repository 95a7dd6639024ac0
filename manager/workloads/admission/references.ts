// Resolves names to IDs. All objects that a spec refers to must exist when the spec is accepted.
import type {
  ConfigReference,
  ContainerSpec,
  Network,
  SecretReference,
  ServiceSpec,
  TaskSpec,
} from '../../../proto/index.ts'
import { StatusError, objectError } from '../../../runtime/errors.ts'
import { displayName, nameOf, specName } from '../../../services/kinds/object-names.ts'
import { maxReplicas } from '../../../services/service/service.ts'
import { containsIpv6, ipv6ToNumber, parseIpv6Cidr } from '../../../services/net/ipv6.ts'
import { subnetAt, subnetsOf } from '../../../services/net/subnets.ts'
import { addressFor, ipv6AddressFor } from '../../../services/template/expand.ts'
import { withDirectoryVolumes } from '../../data/volumes/directories/mounts.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { withExactNames } from './joined.ts'
import { resolveRollout } from './order.ts'
import { withErrorContext } from './error-context.ts'
import { resolveServiceRoutes } from './routes.ts'
import { withCopyDefaults } from '../../../services/seal/service.ts'
import { cloneOf } from '../../state/copies.ts'
import { labelledStack } from '../../state/owner.ts'

/**
 * Replaces the network, secret and config names in a spec with their IDs, and derives the routes
 * that its labels declare. A service of a sealed copy gets that stack's defaults.
 * @throws StatusError NotFound or InvalidArgument, with the service and the reference in the
 * message
 */
export function resolveReferences(tx: ReadTx, given: ServiceSpec): ServiceSpec {
  const origin = cloneOf(tx, labelledStack(given.annotations))
  const spec = origin ? withCopyDefaults(given, origin.source) : given
  const { task } = withDirectoryVolumes(tx, spec)
  if (!task) return spec
  const what = `service ${specName(spec)}`
  const rollout = resolveRollout(tx, spec.rollout)
  return {
    ...spec,
    rollout,
    // A copy keeps the variables from which routes could be derived.
    routes: origin && spec.routes.length === 0 ? [] : resolveServiceRoutes(tx, spec),
    task: resolveTaskReferences(tx, task, what, maxReplicas(spec) ?? 1),
  }
}

/**
 * Like resolveReferences(), but for a task spec. `what` describes the owning object in error
 * messages.
 */
export function resolveTaskReferences(
  tx: ReadTx,
  task: TaskSpec,
  what: string,
  slots = 1,
): TaskSpec {
  const { container } = task
  return {
    ...task,
    networks: resolveNetworks(tx, task, what, slots),
    container: container && withExactNames(tx, resolvePayloads(tx, container, what)),
  }
}

function resolveNetworks(
  tx: ReadTx,
  task: TaskSpec,
  what: string,
  slots: number,
): TaskSpec['networks'] {
  const networkMode = task.container?.networkMode ?? ''
  if (networkMode !== '' && task.networks.length > 0) {
    throw invalid(what, `network mode ${networkMode} cannot be combined with other networks`)
  }
  const seen = new Set<string>()
  return task.networks.map(attachment => {
    const network = withErrorContext(what, () => tx.resolve('network', attachment.target))
    const name = displayName(network)
    if (network.spec?.ingress) {
      throw invalid(what, `cannot be attached to the ingress network ${name} explicitly`)
    }
    if (seen.has(network.id)) throw invalid(what, `network ${name} is specified more than once`)
    seen.add(network.id)
    checkAddresses(network, attachment, slots, what)
    return { ...attachment, target: network.id }
  })
}

/**
 * Checks that every slot's static address, whether listed or generated from a template, is in one
 * of the network's subnets.
 */
function checkAddresses(
  network: Network,
  attachment: TaskSpec['networks'][number],
  slots: number,
  what: string,
): void {
  const subnets = subnetsOf(network).map(({ subnet }) => subnet)
  if (subnets.length === 0) return
  checkIpv6Addresses(network, attachment, slots, what)
  for (let slot = 1; slot <= Math.max(slots, attachment.addresses.length); slot++) {
    const address = addressFor(attachment, slot)
    if (address === undefined || subnetAt(subnets, address) >= 0) continue
    throw invalid(
      what,
      `address ${address} of slot ${slot} is not in ${subnets.length > 1 ? 'a' : 'the'} subnet of network ${displayName(network)} (${subnets.join(', ')})`,
    )
  }
}

function checkIpv6Addresses(
  network: Network,
  attachment: TaskSpec['networks'][number],
  slots: number,
  what: string,
): void {
  const { ipv6Addresses } = attachment
  if (ipv6Addresses.length === 0) return
  if (network.ipv6Subnet === '')
    throw invalid(
      what,
      `cannot assign ${ipv6Addresses[0]} because IPv6 is not enabled on network ${displayName(network)}; create the network with --ipv6`,
    )
  const subnet = parseIpv6Cidr(network.ipv6Subnet)
  for (let slot = 1; slot <= Math.max(slots, ipv6Addresses.length); slot++) {
    const address = ipv6AddressFor(attachment, slot)
    if (address === undefined || containsIpv6(subnet, ipv6ToNumber(address))) continue
    throw invalid(
      what,
      `address ${address} of slot ${slot} is not in the subnet of network ${displayName(network)} (${network.ipv6Subnet})`,
    )
  }
}

function resolvePayloads(tx: ReadTx, container: ContainerSpec, what: string): ContainerSpec {
  return {
    ...container,
    secrets: container.secrets.map((reference): SecretReference => {
      const idOrName = reference.secretId || reference.secretName
      const secret = withErrorContext(what, () => tx.resolve('secret', idOrName))
      const secretName = nameOf(secret)
      return { ...reference, secretId: secret.id, secretName }
    }),
    configs: container.configs.map((reference): ConfigReference => {
      const idOrName = reference.configId || reference.configName
      const config = withErrorContext(what, () => tx.resolve('config', idOrName))
      const configName = nameOf(config)
      return { ...reference, configId: config.id, configName }
    }),
  }
}

function invalid(what: string, problem: string): StatusError {
  return objectError('InvalidArgument', what, problem)
}
