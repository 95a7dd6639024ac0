import type { Log } from '../../../runtime/log.ts'
import { StatusError, toStatusError } from '../../../runtime/errors.ts'
import type { Devices } from '../kernel/apply.ts'
import type { NetworkMetrics } from '../metrics.ts'
import { type DataPlanePlan, usesTunnel } from '../plan/plan.ts'
import type { NetworkState } from '../types.ts'
import { WIREGUARD_DEVICE } from './config.ts'
import type { Tunnel } from './tunnel.ts'

export interface TunnelSetupDeps {
  readonly tunnel: Tunnel
  readonly metrics: NetworkMetrics
  readonly log: Log
}

export interface TunnelSetupResult {
  /** Encrypted networks that have no working tunnel, each mapped to the error that explains why. */
  readonly disconnected: ReadonlyMap<string, StatusError>
  /**
   * Whether any peer has yet to complete a handshake, in which case another reconciliation pass is
   * needed soon.
   */
  readonly isCalling: boolean
  /** Why the tunnel could not be set up. */
  readonly problem?: string
}

const TUNNEL_READY: TunnelSetupResult = { disconnected: new Map(), isCalling: false }

/**
 * Sets up the WireGuard device before other devices are bound to it, and removes it when no device
 * is still bound to it.
 * @param isDrift whether the plan is unchanged since the last pass, in which case any difference
 * was caused by another program
 */
export async function ensureTunnel(
  { tunnel, metrics, log }: TunnelSetupDeps,
  state: NetworkState,
  { networks, tunnel: plan }: DataPlanePlan,
  { links, addresses }: Devices,
  isDrift: boolean,
): Promise<TunnelSetupResult> {
  const link = links.get(WIREGUARD_DEVICE)
  const isBound = [...links.values()].some(({ vxlan }) => vxlan?.device === WIREGUARD_DEVICE)
  try {
    if (plan === undefined) {
      if (link !== undefined && !isBound) await tunnel.remove()
      return TUNNEL_READY
    }
    const own = state.peers.get(state.nodeId)?.wireguardPublicKey ?? ''
    const { changed, isCalling } = await tunnel.apply(plan, link, own)
    const present = (addresses.get(WIREGUARD_DEVICE) ?? [])
      .filter(({ address }) => !address.includes(':'))
      .map(({ address, prefix }) => `${address}/${prefix}`)
    await tunnel.holdNatAddress(plan, present)
    if (isDrift && changed.length > 0) {
      metrics.repaired('wireguard', changed.length)
      log.warn('network: tunnel configuration drifted from the desired state', {
        differences: changed,
      })
    }
    return { ...TUNNEL_READY, isCalling }
  } catch (error) {
    const { code, message } = toStatusError(error)
    const reason = `cannot send encrypted traffic because the WireGuard tunnel is unavailable: ${message}`
    const disconnected = new Map(
      networks
        .filter(usesTunnel)
        .map(({ id, name }) => [
          id,
          new StatusError(code, `network ${name}: ${reason}`, { cause: error }),
        ]),
    )
    return { ...TUNNEL_READY, disconnected, problem: message }
  }
}
