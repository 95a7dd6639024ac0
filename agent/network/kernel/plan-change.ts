import { equal } from '../../../runtime/equal.ts'
import { diffPlans, type KernelChanges } from './diff.ts'
import type { NetworkPlan, DataPlanePlan } from '../plan/plan.ts'

/**
 * Returns the kernel changes needed to go from plan `before` to plan `after`.
 * @returns undefined if devices must change too; the caller must then read the kernel state first
 */
export function planChanges(
  before: DataPlanePlan,
  after: DataPlanePlan,
): KernelChanges | undefined {
  if (before.networks.length !== after.networks.length) return undefined
  if (!equal(tunnelFrameOf(before), tunnelFrameOf(after))) return undefined
  const ip = []
  const bridge = []
  for (const [at, network] of after.networks.entries()) {
    const other = before.networks[at]
    if (other === undefined || !equal(frameOf(other), frameOf(network))) return undefined
    const lines = diffPlans(other, network)
    ip.push(...lines.ip.map(text => ({ networkId: network.id, text })))
    bridge.push(...lines.bridge.map(text => ({ networkId: network.id, text })))
  }
  return { ip, bridge, sysctls: [] }
}

/** Returns the tunnel plan without the task addresses of its peers. */
function tunnelFrameOf({ tunnel }: DataPlanePlan): unknown {
  return tunnel && { ...tunnel, peers: tunnel.peers.map(peer => ({ ...peer, stations: [] })) }
}

/**
 * Returns the plan properties that determine how a network's devices and engine network are
 * created.
 */
function frameOf({ ingress, ...rest }: NetworkPlan): unknown {
  return {
    ...rest,
    stations: [],
    virtual: [],
    own: [],
    renamed: [],
    isOccupied: ingress?.occupied,
    isRetiring: ingress?.isRetiring,
  }
}
