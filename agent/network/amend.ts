import { applyKernel } from './kernel/apply.ts'
import { meshPorts } from './plan/balance.ts'
import type { Commands } from '../tools/commands.ts'
import type { KernelChanges } from './kernel/diff.ts'
import type { Firewall } from './nft/firewall.ts'
import type { PortHolder } from './ports/hold.ts'
import { nftTables } from './nft/tables.ts'
import type { PassResult } from './pass-result.ts'
import { planChanges } from './kernel/plan-change.ts'
import { planNetworks, type DataPlanePlan } from './plan/plan.ts'
import { touched } from './plan/touched.ts'
import type { NetworkState } from './types.ts'
import type { Tunnel } from './wireguard/tunnel.ts'
import { meshMembers } from '../../services/net/ingress.ts'

/** State of the node after a reconcile pass that found no problems. */
export interface ReconciledState {
  readonly state: NetworkState
  readonly underlayMtu: number
  /** IP addresses of this host. */
  readonly own: readonly string[]
  readonly result: PassResult
  /** Monotonic time at which the last full pass (one that read the kernel state) finished. */
  readonly lastFullPassMs: number
}

export interface AmendDeps {
  readonly commands: Commands
  readonly firewall: Firewall
  readonly holder: PortHolder
  readonly tunnel: Tunnel
}

/**
 * Applies a new state incrementally, without reading the kernel state. Computes plans for the
 * affected part of the state before and after the change, and applies the difference between them.
 * @returns undefined if network devices must also change or if a command failed, in which case the
 * caller runs a full reconcile pass
 */
export async function amend(
  deps: AmendDeps,
  settled: ReconciledState,
  state: NetworkState,
): Promise<ReconciledState | undefined> {
  const { address, natAddress } = settled.state
  if (state.address !== address || state.natAddress !== natAddress) return undefined
  const parts = touched(settled.state, state)
  if (parts === undefined) return undefined
  const { underlayMtu, own } = settled
  const [before, after] = parts.map(part => planNetworks(part, underlayMtu, own)) as [
    DataPlanePlan,
    DataPlanePlan,
  ]
  if (after.warnings.length + after.refused.size > 0) return undefined
  const changes = planChanges(before, after)
  if (changes === undefined || !(await reservePorts(deps, state, own))) return undefined
  const isDone = await program(deps, changes, before, after).catch(() => false)
  return isDone ? { ...settled, state } : undefined
}

/** Reserves all published ports, not only the ports that the change affects. */
async function reservePorts(
  { holder }: AmendDeps,
  { networks, nodeId }: NetworkState,
  own: readonly string[],
): Promise<boolean> {
  const ports = meshPorts({ ...meshMembers(networks, nodeId), endpoints: [] }, nodeId, own)
  return (await holder.hold(ports)).size === 0
}

/**
 * @returns whether the kernel accepted every change.
 * @throws StatusError when a tool is missing or hangs
 */
async function program(
  { commands, firewall, tunnel }: AmendDeps,
  changes: KernelChanges,
  before: DataPlanePlan,
  after: DataPlanePlan,
): Promise<boolean> {
  const quick = commands.quick ?? commands
  const [, isFiltered, ...failures] = await Promise.all([
    tunnel.amend(before.tunnel, after.tunnel),
    firewall.amend(nftTables(before), nftTables(after)),
    applyKernel(quick, { ...changes, bridge: [] }),
    applyKernel(quick, { ...changes, ip: [] }),
  ])
  return isFiltered && failures.flat().length === 0
}
