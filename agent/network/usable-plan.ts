import type { Commands } from '../tools/commands.ts'
import type { IngressRecord } from './ingress-record.ts'
import { type Devices, readRoutes } from './kernel/apply.ts'
import { hostAddresses, overlapError, underlayMtu } from './kernel/host.ts'
import { type DataPlanePlan, planNetworks } from './plan/plan.ts'
import type { NetworkState } from './types.ts'

export interface UsablePlanDeps {
  readonly commands: Commands
  readonly ingressRecord: IngressRecord
  /** The node's name, for use in user-facing messages. */
  readonly nodeName: string
}

/** Plans the node's networks, and rejects the new ones that overlap a route of the host. */
export async function usablePlan(
  deps: UsablePlanDeps,
  state: NetworkState,
  devices: Devices,
): Promise<DataPlanePlan> {
  if (state.networks.size === 0 && !state.checksTunnel) return planNetworks(state, 0)
  const linkMtu = underlayMtu(devices, state.address)
  const plan = planNetworks(state, linkMtu, hostAddresses(devices))
  const fresh = plan.networks.filter(network => !devices.links.has(network.bridge))
  if (fresh.length === 0) return plan
  const routes = await readRoutes(deps.commands)
  const rejected = new Map(plan.refused)
  const nodes = [...hostAddresses(devices), ...plan.peers]
  for (const network of fresh) {
    const error = overlapError(network, routes, deps.nodeName)
    if (error && !(await deps.ingressRecord.mayRestore(network, nodes)))
      rejected.set(network.id, error)
  }
  if (rejected.size === 0) return plan
  // Plan again, so that no published port leads to a task on a rejected network.
  const networks = new Map([...state.networks].filter(([id]) => !rejected.has(id)))
  const usable = planNetworks({ ...state, networks }, linkMtu, hostAddresses(devices))
  return { ...plan, refused: rejected, networks: usable.networks }
}
