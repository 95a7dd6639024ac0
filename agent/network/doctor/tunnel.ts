// Checks that this node could send encrypted traffic to every other, before any network depends on
// it.
import pLimit from 'p-limit'
import { make } from '../../../proto/codec.ts'
import { type NetworkReport, type TunnelCheck, v1 } from '../../../proto/index.ts'
import { sleep } from '../../../runtime/clock.ts'
import type { NetworkState } from '../types.ts'
import { ping, probeMtu } from './ping.ts'
import type { DoctorDeps } from './types.ts'

/** Long enough for WireGuard to repeat a handshake, and shorter than the manager waits. */
const HANDSHAKE_MS = 6_000
const POLL_MS = 200
/** WireGuard discards a session at this age, and renews a working one before. */
const SESSION_MS = 180_000
const CONCURRENCY = 16

type TunnelCheckDeps = Pick<DoctorDeps, 'clock' | 'commands' | 'tunnel'>

/** Returns the state with which a pass opens the tunnel to the peers of a check. */
export function withCheckedPeers(state: NetworkState, { peers }: TunnelCheck): NetworkState {
  const checked = peers.map(peer => [peer.nodeId, make(v1.NodePeer, peer)] as const)
  return { ...state, checksTunnel: true, peers: new Map([...checked, ...state.peers]) }
}

/**
 * Waits for a handshake with each peer, which takes a packet in each direction, and measures the
 * links' MTU. The MTU is 0 if the link does not carry pings.
 * @param problem returns why the last pass could not open the tunnel
 */
export async function checkTunnel(
  deps: TunnelCheckDeps,
  { nodeId, address: source }: NetworkState,
  { peers: all, linkMtu: bytes }: TunnelCheck,
  problem: () => string | undefined,
): Promise<NetworkReport> {
  const peers = all.filter(peer => peer.nodeId !== nodeId)
  const keys = peers.map(({ wireguardPublicKey }) => wireguardPublicKey)
  const [connected, mtus] = await Promise.all([
    connectedKeys(deps, keys),
    pLimit(CONCURRENCY).map(peers, async ({ address: target }) => {
      const { received } = await ping(deps.commands, { source, target, bytes })
      return received > 0 ? bytes : probeMtu(deps.commands, { source, target }, bytes)
    }),
  ])
  const probes = peers.map(({ nodeId: peerId, wireguardPublicKey }, at) => ({
    peerId,
    wantedMtu: bytes,
    mtu: mtus[at] ?? 0,
    isEncrypted: connected.has(wireguardPublicKey),
  }))
  const cause = probes.every(({ isEncrypted }) => isEncrypted) ? undefined : problem()
  return make(v1.NetworkReport, { probes, problems: cause === undefined ? [] : [cause] })
}

async function connectedKeys(
  { clock, tunnel }: TunnelCheckDeps,
  keys: readonly string[],
): Promise<ReadonlySet<string>> {
  const untilMs = clock.monotonic() + HANDSHAKE_MS
  for (;;) {
    // The device does not exist until the pass has created it.
    const state = await tunnel.state().catch(() => undefined)
    const connected = keys.filter(key => {
      const handshakeS = state?.peers.get(key)?.handshakeS ?? 0
      return handshakeS > 0 && clock.now() - handshakeS * 1_000 < SESSION_MS
    })
    if (connected.length === keys.length || clock.monotonic() >= untilMs) return new Set(connected)
    await sleep(clock, POLL_MS)
  }
}
