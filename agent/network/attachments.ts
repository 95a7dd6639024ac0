// Resolves a task's network attachments against the result of a reconcile pass.
import type { NetworkAttachment, Task } from '../../proto/index.ts'
import { macOf } from '../../services/net/ip.ts'
import { NETWORK_ID_LABEL } from '../../services/net/label.ts'
import { type ResolvConf, taskResolvConf } from './dns/resolv-conf.ts'
import type { EngineNetwork } from './engine-network.ts'
import type { PassResult } from './pass-result.ts'
import { gatewayOf, type NetworkPlan } from './plan/plan.ts'
import { subnetOf, type SubnetPlan } from './plan/subnets.ts'
import { requireSealedTask } from './sealed/seals.ts'
import { type NetworkState, NO_NETWORKING, type TaskNetworking } from './types.ts'

/** A task's network attachment, resolved to its planned network, subnet and engine network. */
export interface ResolvedAttachment {
  readonly attachment: NetworkAttachment
  readonly plan: NetworkPlan
  readonly subnet: SubnetPlan
  readonly engineNetwork: string
}

/**
 * @returns undefined if any of the networks is not ready yet
 * @throws StatusError if the node rejected one of the networks
 */
export function resolveAttachments(
  wanted: readonly NetworkAttachment[],
  result: PassResult,
): readonly ResolvedAttachment[] | undefined {
  const ready: ResolvedAttachment[] = []
  for (const attachment of wanted) {
    const rejection = result.refused.get(attachment.networkId)
    if (rejection !== undefined) throw rejection
    const network = result.ready.get(attachment.networkId)
    const subnet = network && subnetOf(network.plan, attachment.address)
    const engineNetwork = network?.engineNetworks.get(subnet?.subnet ?? '')
    if (network !== undefined && subnet !== undefined && engineNetwork !== undefined)
      ready.push({ attachment, plan: network.plan, subnet, engineNetwork })
  }
  return ready.length === wanted.length ? ready : undefined
}

export function existInEngine(
  ready: readonly ResolvedAttachment[],
  present: readonly EngineNetwork[],
): boolean {
  return ready.every(({ plan, engineNetwork }) =>
    present.some(have => have.name === engineNetwork && have.labels[NETWORK_ID_LABEL] === plan.id),
  )
}

/** @throws StatusError if the task would be a way out of a sealed network */
export function taskNetworking(
  task: Task,
  ready: readonly ResolvedAttachment[],
  state: NetworkState | undefined,
  host: ResolvConf,
): TaskNetworking {
  requireSealedTask(
    task,
    ready.map(({ plan }) => plan),
  )
  // The ingress network comes first, because the first network provides the container's default
  // route.
  const ordered = ready.toSorted((a, b) => Number(!a.plan.ingress) - Number(!b.plan.ingress))
  const attachments = ordered.map(({ attachment, engineNetwork, plan }) => {
    const { networkId, address, ipv6Address, mac } = attachment
    const driverOptions = task.spec?.networks.find(n => n.target === networkId)?.driverOptions
    return {
      networkId,
      engineNetwork,
      address,
      mac: mac === '' ? macOf(address) : mac,
      ...(plan.ipv6 !== undefined && ipv6Address !== '' && { ipv6Address }),
      ...(driverOptions && { driverOptions }),
    }
  })
  // The ingress network has no DNS. A task that is not on any other network uses the engine's
  // resolver.
  const first = ready.find(({ plan }) => plan.ingress === undefined)
  const table = first && state?.networks.get(first.plan.id)
  if (first === undefined || table === undefined) return { ...NO_NETWORKING, attachments }
  return {
    attachments,
    dns: [first.subnet.gateway],
    resolvConf: taskResolvConf(table, first.subnet.gateway, host, task.spec?.container?.dns),
  }
}

/** Explains why networks that have no error are not ready. */
export function waitReason(
  networkIds: readonly string[],
  state: NetworkState | undefined,
  nodeName: string,
): string {
  for (const id of networkIds) {
    const table = state?.networks.get(id)
    if (table === undefined) return `the managers have not sent network ${id} to node ${nodeName}`
    if (gatewayOf(table, state?.nodeId ?? '') === undefined)
      return `network ${table.name} has no gateway address for node ${nodeName} yet`
  }
  return 'the kernel is still being programmed'
}
