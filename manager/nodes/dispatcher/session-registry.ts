import { StatusError } from '../../../runtime/errors.ts'
import { IO } from '../../../runtime/instruments.ts'
import type { LoopDeps } from '../../controller/loop.ts'
import { duration, incrementCounter } from '../../metrics/instruments.ts'
import { TableAckTracker } from './table-acks.ts'
import type { NodeContact } from './node-health.ts'
import type { DispatcherSession } from './session.ts'
import { UsedNetworks } from './used-networks.ts'

/**
 * Tracks the current session and last contact of each node during this leadership term. A session
 * that has been unregistered is ignored, even if its stream still delivers messages.
 */
export class SessionRegistry {
  readonly #deps: Pick<LoopDeps, 'clock' | 'registry'>
  readonly #sessions = new Map<string, DispatcherSession>()
  readonly #contacts = new Map<string, NodeContact>()
  /** Table versions that have been sent to nodes but not acknowledged yet. */
  readonly tableAcks = new TableAckTracker()
  readonly used = new UsedNetworks()

  constructor(deps: Pick<LoopDeps, 'clock' | 'registry'>) {
    this.#deps = deps
  }

  get(nodeId: string): DispatcherSession | undefined {
    return this.#sessions.get(nodeId)
  }

  has(session: DispatcherSession): boolean {
    return this.#sessions.get(session.nodeId) === session
  }

  sessions(): Iterable<DispatcherSession> {
    return this.#sessions.values()
  }

  nodeIds(): readonly string[] {
    return [...this.#sessions.keys()]
  }

  contact(nodeId: string): NodeContact | undefined {
    return this.#contacts.get(nodeId)
  }

  /** Registers the session as its node's current session and closes the previous one. */
  enter(session: DispatcherSession): void {
    const { clock } = this.#deps
    const before = this.#sessions.get(session.nodeId)
    const sinceMs = this.#contacts.get(session.nodeId)?.sinceMs ?? clock.monotonic()
    this.#sessions.set(session.nodeId, session)
    session.wasCurrent = true
    if (before)
      this.#end(before, new StatusError('Aborted', 'a newer session replaced this one'), 'replaced')
    this.#contacts.set(session.nodeId, {
      connected: true,
      isRegistering: true,
      heardMs: clock.monotonic(),
      periodMs: 0,
      lostMs: undefined,
      goodBye: false,
      sinceMs,
    })
  }

  /** Starts the heartbeat timeout of a node whose session has opened. */
  recordWelcome(nodeId: string, periodMs: number): void {
    const contact = this.#contacts.get(nodeId)
    const heardMs = this.#deps.clock.monotonic()
    if (contact) this.#contacts.set(nodeId, { ...contact, isRegistering: false, heardMs, periodMs })
  }

  /** Records the heartbeat period that was sent to the node. */
  setHeartbeatPeriod(nodeId: string, periodMs: number): void {
    const contact = this.#contacts.get(nodeId)
    if (contact && contact.periodMs !== periodMs)
      this.#contacts.set(nodeId, { ...contact, periodMs })
  }

  /** Records that a message of any kind was received from the node. */
  recordMessage(nodeId: string, isHeartbeat: boolean): void {
    const { clock, registry } = this.#deps
    const contact = this.#contacts.get(nodeId)
    const nowMs = clock.monotonic()
    const periodMs = contact?.periodMs ?? 0
    if (isHeartbeat && contact) {
      const lateMs = nowMs - contact.heardMs - periodMs
      const result = lateMs > periodMs / 2 ? 'late' : 'ok'
      incrementCounter(registry, 'skein_dispatcher_heartbeats_total', { result })
      duration(registry, 'skein_dispatcher_heartbeat_lateness_seconds', IO).observe(
        Math.max(0, lateMs) / 1_000,
      )
    }
    this.#contacts.set(nodeId, {
      connected: true,
      isRegistering: contact?.isRegistering ?? false,
      heardMs: nowMs,
      periodMs,
      lostMs: undefined,
      goodBye: contact?.goodBye ?? false,
      sinceMs: contact?.sinceMs,
    })
  }

  /**
   * Records that the agent is shutting down gracefully, so that its node becomes DISCONNECTED
   * rather than SUSPECT.
   */
  recordShutdown(nodeId: string): void {
    const contact = this.#contacts.get(nodeId)
    if (contact) this.#contacts.set(nodeId, { ...contact, goodBye: true })
  }

  /**
   * Removes the session after its stream has closed. Returns false if the session was already
   * unregistered.
   */
  unregister(session: DispatcherSession, error: StatusError | undefined): boolean {
    session.close()
    if (!this.has(session)) return false
    const { clock, registry } = this.#deps
    this.#sessions.delete(session.nodeId)
    const contact = this.#contacts.get(session.nodeId)
    this.#contacts.set(session.nodeId, {
      connected: false,
      heardMs: contact && !contact.isRegistering ? contact.heardMs : clock.monotonic(),
      periodMs: contact?.periodMs ?? 0,
      lostMs: clock.monotonic(),
      goodBye: contact?.goodBye ?? false,
      isRelayLost:
        (session.relayedBy !== undefined || session.isBypassed) && !session.isClosedByAgent,
    })
    incrementCounter(registry, 'skein_dispatcher_session_ends_total', {
      reason: error ? 'error' : 'client',
    })
    return true
  }

  /** Closes the session of a node that stopped sending heartbeats while its stream stayed open. */
  expireSession(nodeId: string): void {
    const session = this.#sessions.get(nodeId)
    const contact = this.#contacts.get(nodeId)
    if (!session || !contact) return
    this.#sessions.delete(nodeId)
    this.#contacts.set(nodeId, {
      ...contact,
      connected: false,
      lostMs: contact.heardMs,
      sinceMs: undefined,
    })
    this.#end(
      session,
      new StatusError('DeadlineExceeded', 'timed out waiting for a heartbeat'),
      'timeout',
    )
  }

  /** Discards the record of a node that was removed from the cluster and closes its session. */
  remove(nodeId: string): void {
    this.#contacts.delete(nodeId)
    const session = this.#sessions.get(nodeId)
    if (!session) return
    // Unregister the session first, because closing a registered session would create a new record
    // for the node.
    this.#sessions.delete(nodeId)
    const error = new StatusError('NotFound', 'this node was removed from the cluster')
    this.#end(session, error, 'removed')
  }

  /** Closes all sessions and discards all records when this manager loses leadership. */
  clear(error: StatusError): void {
    for (const session of this.#sessions.values()) this.#end(session, error, 'leader_change')
    this.#sessions.clear()
    this.#contacts.clear()
  }

  #end(session: DispatcherSession, error: StatusError, reason: string): void {
    incrementCounter(this.#deps.registry, 'skein_dispatcher_session_ends_total', { reason })
    session.end(error)
  }
}
