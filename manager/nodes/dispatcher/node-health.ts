import { type Node, NodeState } from '../../../proto/index.ts'
import { joinAddress } from '../../../runtime/address.ts'
import { hasExclusiveVolume } from '../../../services/data/fencing.ts'
import { connectedState, isConnected, nodeAddress } from '../../../services/node/node.ts'
import type { ReadTx } from '../../state/store/types.ts'

export interface HealthConfig {
  /** Interval between a node's heartbeats. */
  readonly heartbeatMs: number
  /**
   * Grace period between a node's connection closing, or its agent shutting down, and the node
   * being marked DOWN. It is long enough for a daemon to restart.
   */
  readonly graceMs: number
  /** How long nodes have to register with a new leader. */
  readonly registrationMs: number
  /** Period over which nodes spread their reconnections to a new leader. */
  readonly returnMs: number
}

/**
 * The port to probe on hosts that have no known manager address. If nothing is listening, the
 * connection is refused, which also shows that the host is up.
 */
const PORT = 2377

const DEFAULT_HEARTBEAT_MS = 1_000
/** The interval at which an agent samples its load. */
const ALONE_HEARTBEAT_MS = 5_000
const DEFAULT_GRACE_MS = 10_000
/**
 * Base time for nodes to register with a new leader. The full timeout also includes one heartbeat
 * period, plus the reconnection period multiplied by RETURNS.
 */
const REGISTRATION_MS = 5_000
export const RECONNECT_PERIODS = 2
/**
 * If no node registers with a new leader for this long, the nodes that have not yet registered are
 * considered lost.
 */
const PAUSE_MS = 3_000
/**
 * Upper limit on how far the registration deadline is extended while nodes are still registering.
 */
const MAX_EXTENSION_MS = 60_000
/** Number of missed heartbeats after which a node is marked DOWN. */
export const HEARTBEATS_MISSED = 3
/**
 * A session that closes after this many heartbeat periods without a message indicates a lost node,
 * rather than a daemon that has exited.
 */
const SILENT_PERIODS = 2

/**
 * Maximum number of heartbeats across the cluster in one base heartbeat period. Larger clusters use
 * a longer period to stay within this limit. Handling this many heartbeats per second uses 5% of a
 * CPU core on a manager.
 */
const HEARTBEATS_MAX = 250
/**
 * Upper limit on the heartbeat period, as a multiple of the base period. An agent needs three
 * periods to detect an unresponsive leader, and must reach the next leader before the leases on its
 * exclusive volumes expire.
 */
const PERIODS_MAX = 8
/**
 * Minimum number of nodes that must become unreachable at the same time for task eviction to be
 * paused.
 */
const MASS_MIN = 2
/**
 * Nodes that become unreachable within this time window are treated as having failed
 * simultaneously.
 */
export const MASS_WINDOW_MS = 15_000
/** How long task eviction is paused after many nodes become unreachable at the same time. */
export const MASS_PAUSE_MS = 30_000

/**
 * Number of nodes that can reconnect to a new leader simultaneously. Each additional node costs the
 * leader about RECONNECT_COST_MS, mostly for connection setup.
 */
export const CONCURRENT_RECONNECTS = 20
const RECONNECT_COST_MS = 5

/**
 * Returns the period over which nodes spread their reconnections to a new leader, given the cluster
 * size.
 */
export function returnWithinMs(nodes: number): number {
  return Math.max(0, nodes - CONCURRENT_RECONNECTS) * RECONNECT_COST_MS
}

/** Returns the heartbeat period for a cluster with the given number of nodes. */
export function heartbeatPeriod(baseMs: number, nodes: number): number {
  return Math.round(baseMs * Math.min(PERIODS_MAX, Math.max(1, nodes / HEARTBEATS_MAX)))
}

/** Heartbeat settings from the cluster's spec, or the defaults. */
export function healthConfig(tx: ReadTx): HealthConfig {
  const spec = tx.list('cluster')[0]?.spec
  const nodes = tx.list('node').length
  const heartbeatMs = heartbeatPeriod(spec?.heartbeatMs || DEFAULT_HEARTBEAT_MS, nodes)
  const returnMs = returnWithinMs(nodes)
  return {
    heartbeatMs,
    graceMs: spec?.nodeDownGraceMs || DEFAULT_GRACE_MS,
    registrationMs: REGISTRATION_MS + heartbeatMs + RECONNECT_PERIODS * returnMs,
    returnMs,
  }
}

/**
 * Returns the settings for the agents' sessions. If the leader is the only node, its agent runs in
 * the same process and cannot fail separately. Its heartbeats then only carry load reports, unless
 * they renew a volume lease.
 */
export function sessionConfig(tx: ReadTx): HealthConfig {
  const config = healthConfig(tx)
  const nodes = tx.list('node')
  const [node] = nodes
  if (nodes.length > 1 || !node?.manager?.leader) return config
  if (node.volumeLeases.length > 0 || tx.list('task').some(hasExclusiveVolume)) return config
  return { ...config, heartbeatMs: Math.max(config.heartbeatMs, ALONE_HEARTBEAT_MS) }
}

/**
 * The dispatcher's record of one node's connection during the current leadership term. Times are
 * monotonic ms.
 */
export interface NodeContact {
  /** Whether a session is open. */
  readonly connected: boolean
  /** Whether the agent is waiting for its welcome message, before which it sends no heartbeats. */
  readonly isRegistering?: boolean
  /** When the last message was received on the session. */
  readonly heardMs: number
  /** The heartbeat period that was last sent to the agent. */
  readonly periodMs: number
  /**
   * When the session ended. Undefined if the session is still open or the node has not had a
   * session yet.
   */
  readonly lostMs: number | undefined
  /** Whether the agent announced its shutdown before the session closed. */
  readonly goodBye: boolean
  /** Whether the session ended because its route failed, rather than its agent. */
  readonly isRelayLost?: boolean
  /** Since when the node has been connected without interruption. */
  readonly sinceMs?: number | undefined
}

export interface NodeHealthVerdict {
  readonly state: NodeState
  readonly message: string
  /** The reason that the node is DOWN, used as a metric label. */
  readonly reason?: 'heartbeat' | 'disconnected' | 'not_registered' | 'good_bye'
}

/**
 * Determines a node's state from its session record, and the time (monotonic ms) at which that
 * state may change even if no event occurs.
 *
 * @param leadingSinceMs when this manager became leader (monotonic ms)
 * @param hostResponds whether the host responded to a probe even though its agent has not
 * registered
 */
export function evaluateHealth(
  node: Node,
  contact: NodeContact | undefined,
  nowMs: number,
  leadingSinceMs: number,
  config: HealthConfig,
  hostResponds = false,
): { readonly verdict: NodeHealthVerdict | undefined; readonly dueMs: number | undefined } {
  const state = node.status?.state ?? NodeState.UNKNOWN
  if (contact?.isRegistering) return { verdict: undefined, dueMs: undefined }
  if (contact?.connected) {
    const deadMs = contact.heardMs + HEARTBEATS_MISSED * periodOf(contact, config)
    // A connected node can be SUSPECT if it was marked as such while task eviction was paused, even
    // though it never actually disconnected.
    const back = state === NodeState.SUSPECT ? connectedState(node.description) : undefined
    if (nowMs < deadMs) return { verdict: back, dueMs: deadMs }
    return down(state, 'heartbeat failure', 'heartbeat')
  }
  if (state === NodeState.DOWN) return { verdict: undefined, dueMs: undefined }
  if (contact?.lostMs !== undefined) {
    const [waiting, message, reason] = contact.goodBye
      ? [NodeState.DISCONNECTED, 'the agent shut down', 'good_bye' as const]
      : [NodeState.SUSPECT, 'the connection to the agent was lost', 'disconnected' as const]
    const dueMs = graceEndMs(contact, contact.lostMs, config)
    if (nowMs >= dueMs) return down(state, `${message} and the node did not reconnect`, reason)
    return { verdict: state === waiting ? undefined : { state: waiting, message }, dueMs }
  }
  // The node has not opened a session since this manager became leader.
  const dueMs = registrationEndMs(leadingSinceMs, config, hostResponds)
  if (nowMs >= dueMs)
    return down(state, 'did not register with the new leader in time', 'not_registered')
  // Delay marking the node as UNKNOWN. In a large cluster most nodes register during the delay, so
  // their status is written once instead of twice.
  const unknownMs = leadingSinceMs + 2 * config.returnMs
  if (nowMs < unknownMs) return { verdict: undefined, dueMs: unknownMs }
  const message = 'Node moved to "unknown" state due to leadership change in cluster'
  const wasUp = isConnected(node)
  return { verdict: wasUp ? { state: NodeState.UNKNOWN, message } : undefined, dueMs }
}

/**
 * Returns when a disconnected node's grace period ends. The kernel closes a dead process's
 * connections immediately, so a prompt close means that the host is up, its containers are running
 * and the daemon will probably restart. Such a node gets the full grace period. If heartbeats
 * stopped before the connection broke, the host is probably lost and only the heartbeat timeout
 * applies. The reconnection period is added because an agent cannot distinguish a broken connection
 * from a leader failure, and delays its reconnection in both cases.
 */
function graceEndMs(contact: NodeContact, lostMs: number, config: HealthConfig): number {
  return hadMissedHeartbeats(contact, lostMs, config)
    ? contact.heardMs + HEARTBEATS_MISSED * periodOf(contact, config)
    : lostMs + config.graceMs + config.returnMs
}

/** Whether heartbeats had already stopped before the connection broke. */
export function hadMissedHeartbeats(
  contact: NodeContact,
  lostMs: number,
  config: HealthConfig,
): boolean {
  return lostMs - contact.heardMs >= SILENT_PERIODS * periodOf(contact, config)
}

/** Returns the longest heartbeat period that the node may currently be using. */
function periodOf({ periodMs }: NodeContact, { heartbeatMs }: HealthConfig): number {
  return Math.max(periodMs, heartbeatMs)
}

/**
 * Returns the deadline for registering with a new leader. A reachable host gets the longer grace
 * period because its daemon is probably restarting; it is often the former leader.
 */
export function registrationEndMs(
  leadingSinceMs: number,
  { registrationMs, graceMs }: HealthConfig,
  hostResponds: boolean,
): number {
  return leadingSinceMs + (hostResponds ? Math.max(registrationMs, graceMs) : registrationMs)
}

/**
 * Returns the start of the window in which nodes must register with a new leader. In a large
 * cluster the leader may be too busy to handle all registrations promptly, so the start is
 * postponed for as long as registrations keep arriving.
 * @param arrivedMs time of the last registration (monotonic ms)
 */
export function servingSinceMs(
  leadingSinceMs: number,
  arrivedMs: number,
  { registrationMs, returnMs }: HealthConfig,
): number {
  if (returnMs === 0) return leadingSinceMs
  const laterMs = arrivedMs + PAUSE_MS - registrationMs
  return Math.max(leadingSinceMs, Math.min(laterMs, leadingSinceMs + MAX_EXTENSION_MS))
}

/**
 * Returns the time at which the period for reconnecting to a new leader is considered over, unless
 * another node registers before then.
 */
export function reconnectsEndMs(leadingSinceMs: number, arrivedMs: number): number {
  return Math.min(arrivedMs + PAUSE_MS, leadingSinceMs + MAX_EXTENSION_MS)
}

/**
 * Returns the address (host:port) at which to probe the node's host, or undefined if the node has
 * no address.
 */
export function probeAddress(node: Node): string | undefined {
  if (node.manager?.address) return node.manager.address
  const host = nodeAddress(node)
  return host ? joinAddress(host, PORT) : undefined
}

function down(
  state: NodeState,
  message: string,
  reason: NonNullable<NodeHealthVerdict['reason']>,
): { verdict: NodeHealthVerdict | undefined; dueMs: undefined } {
  const verdict = { state: NodeState.DOWN, message, reason }
  return { verdict: state === NodeState.DOWN ? undefined : verdict, dueMs: undefined }
}

/** An unreachable node and the time at which it became unreachable (monotonic ms). */
export interface LostNode {
  readonly nodeId: string
  readonly atMs: number
}

/**
 * Returns the time until which task eviction is paused, or undefined if it is not paused. Eviction
 * is paused for a limited time if more than a third of the nodes (and at least two) become
 * unreachable at once, because the problem is then probably on this manager's side. Losing one node
 * out of three does not pause eviction.
 * @param total the number of nodes not marked DOWN, including those that have just become
 * unreachable
 */
export function evictionPausedUntil(
  vanished: readonly LostNode[],
  total: number,
  nowMs: number,
): number | undefined {
  const together = vanished
    .filter(v => nowMs - v.atMs < MASS_PAUSE_MS)
    .sort((a, b) => a.atMs - b.atMs)
  let best = { count: 0, sinceMs: 0 }
  let end = 0
  for (const [at, { atMs }] of together.entries()) {
    while ((together[end]?.atMs ?? Infinity) - atMs <= MASS_WINDOW_MS) end += 1
    if (end - at > best.count) best = { count: end - at, sinceMs: atMs }
  }
  if (best.count < MASS_MIN || best.count * 3 <= total) return undefined
  const until = best.sinceMs + MASS_PAUSE_MS
  return until > nowMs ? until : undefined
}
