import type { AgentMessage, HeartbeatAck, ManagerMessage } from '../proto/index.ts'
import type { Duplex } from '../runtime/duplex.ts'
import { StatusError, hasCode, messageOf } from '../runtime/errors.ts'
import { DetourSearch } from './detour.ts'
import type { SessionFailure } from './metrics.ts'
import { RoutePieces } from './proxy/pieces.ts'
import type { AgentSessionDeps, AgentSessionResult, SessionAttempt } from './session-types.ts'

/** Asks the leader to prove that it has a quorum. Periodic heartbeats are numbered from 1. */
export const QUORUM_HEARTBEAT = {
  sequence: 0,
  needsNoAck: false,
  needsQuorum: true,
  load: null,
} as const

/** Base timeout for a manager's response to the hello message. */
const WELCOME_MS = 5_000
/**
 * The timeout for the hello response is extended by this factor times the cluster's reconnection
 * window. Without the extension, nodes would time out and reconnect, adding load to a leader that
 * is already busy.
 */
const RECONNECT_WINDOW_FACTOR = 10
/**
 * Base timeout after a manager has acknowledged the hello message. The manager repeats that
 * acknowledgement, so this timeout expires only if the manager has failed.
 */
const QUEUED_WELCOME_MS = 10_000
const MAX_WELCOME_MS = 60_000
/** A session is closed after this many heartbeat periods without any message from the manager. */
const MISSED_PERIODS = 3
/**
 * If the heartbeat period is at least this long, only every other heartbeat needs an
 * acknowledgement. This halves the number of acknowledgements that the leader of a large cluster
 * sends, but gives the leader only one period to respond instead of two.
 */
const LONG_PERIOD_MS = 4_000
/**
 * Maximum number of unsent messages. A larger backlog means that the manager has stopped reading.
 */
const MAX_BACKLOG = 5_000
const PROTOCOL = 1
const MIN_HEARTBEAT_MS = 50
/**
 * If a timer fires this late, the process must have stalled (it was suspended or starved of CPU).
 */
const STALL_MS = 100
/**
 * After a stall (see STALL_MS), the agent processes its pending messages for this long before it
 * considers the manager unresponsive.
 */
const CATCH_UP_MS = 250
/**
 * Maximum number of times that the catch-up period (CATCH_UP_MS) is repeated while timers keep
 * firing late.
 */
const MAX_CATCH_UPS = 20

/**
 * If a manager has not responded to the hello message after this long, the agent looks for a
 * detour. The leader acknowledges the message within a second.
 */
const HELLO_DETOUR_MS = 1_500
/** The same delay for a heartbeat, as a fraction of the heartbeat period. */
const HEARTBEAT_DETOUR = 0.75

/**
 * A single session with one manager, starting with the hello message. Handles the welcome message
 * and heartbeats, and forwards all other messages to the callbacks.
 */
export class AgentSession {
  readonly #duplex: Duplex<ManagerMessage, AgentMessage>
  readonly #address: string
  readonly #deps: AgentSessionDeps
  readonly #attempt: SessionAttempt
  readonly #detours: DetourSearch
  #sessionId = ''
  #isHandedOver = false
  readonly #routePieces = new RoutePieces()
  #cancelTimer: (() => void) | undefined
  #openedMs: number | undefined
  #heartbeatMs = 0
  #returnWithinMs = 0
  #sequence = 0
  #sentMs = 0
  /** Whether the last heartbeat was acknowledged. */
  #isAcknowledged = false
  /**
   * True if the last heartbeat did not require an acknowledgement, so the absence of a response is
   * not a failure.
   */
  #neededNoAck = false
  /** Time at which the last message of any kind was received. */
  #lastReceivedMs = 0
  #heartbeatDueMs = 0
  #catchUps = 0
  #resolve: ((ended: AgentSessionResult) => void) | undefined

  constructor(
    duplex: Duplex<ManagerMessage, AgentMessage>,
    attempt: SessionAttempt,
    deps: AgentSessionDeps,
  ) {
    this.#returnWithinMs = attempt.returnWithinMs
    this.#duplex = duplex
    this.#address = attempt.address
    this.#deps = deps
    this.#attempt = attempt
    this.#detours = new DetourSearch(deps, attempt.address)
  }

  /** Starts the session. Resolves when it has ended. */
  run(): Promise<AgentSessionResult> {
    return new Promise(resolve => {
      this.#resolve = resolve
      this.#awaitWelcome(WELCOME_MS)
      this.#detours.start(HELLO_DETOUR_MS + this.#returnWithinMs, '', () =>
        this.finish(
          'welcome',
          new StatusError('DeadlineExceeded', 'the manager is not responding'),
        ),
      )
      this.#duplex.onEnd(error => this.finish(this.#endReason(error), error))
      this.#duplex.onMessage(message => this.#receive(message))
      const description = this.#deps.description()
      const knownRoutes = this.#deps.knownRoutes?.()
      // Revisions are reset with each session, so no revision is known yet.
      const hello = {
        description,
        protocol: PROTOCOL,
        knownRevision: 0,
        takesPatches: true,
        takesReceived: true,
        knownTables: this.#deps.knownTables() ?? null,
        takesRoutes: knownRoutes !== undefined,
        knownRoutes: knownRoutes ?? '',
        unreachable: this.#attempt.unreachable,
        instance: this.#attempt.instance(),
        reportsWork: true,
        ...(this.#attempt.work && { work: this.#attempt.work }),
      }
      this.#duplex.send({ message: 'hello', hello })
    })
  }

  #awaitWelcome(baseMs: number): void {
    const limitMs = Math.min(
      baseMs + RECONNECT_WINDOW_FACTOR * this.#returnWithinMs,
      MAX_WELCOME_MS,
    )
    this.#cancelTimer?.()
    this.#cancelTimer = this.#deps.clock.after(limitMs, () =>
      this.finish(
        'welcome',
        new StatusError('DeadlineExceeded', 'timed out waiting for the manager to respond'),
      ),
    )
  }

  /** Closes the session with the given reason. Does nothing if the session is already closed. */
  finish(reason: SessionFailure, error?: StatusError): void {
    const resolve = this.#resolve
    if (!resolve) return
    this.#resolve = undefined
    this.#cancelTimer?.()
    const detour = this.#detours.found
    this.#detours.cancel()
    if (!this.#isHandedOver) this.#duplex.end(error)
    resolve({
      reason,
      error,
      openedMs: this.#openedMs,
      returnWithinMs: this.#returnWithinMs,
      detour,
    })
  }

  /**
   * Ends the session but leaves its stream open, so that the leader sees no gap before the next
   * session replaces it. The caller must close the stream.
   */
  handOver(): void {
    this.#isHandedOver = true
    this.finish('closed')
  }

  #endReason(error: StatusError | undefined): SessionFailure {
    if (this.#openedMs !== undefined) return 'closed'
    return hasCode(error, 'Unavailable', 'DeadlineExceeded') ? 'connect' : 'refused'
  }

  #receive(received: ManagerMessage): void {
    if (this.#isHandedOver && received.stream) this.#deps.stream(received.stream, this.#address)
    if (!this.#resolve) return
    this.#detours.cancel()
    this.#lastReceivedMs = this.#deps.clock.monotonic()
    try {
      this.#handle(received)
    } catch (error) {
      const message = `failed to process a message from the manager: ${messageOf(error)}`
      this.#deps.log.error('failed to process message from manager', { error: messageOf(error) })
      this.finish('gap', new StatusError('Internal', message, { cause: error }))
    }
  }

  #handle(received: ManagerMessage): void {
    if (received.message === undefined || received.message === 'probeAck') return
    if (received.message === 'challenge')
      return this.#send({ message: 'instance', instance: this.#attempt.instance() })
    if (received.message === 'received') {
      if (this.#openedMs === undefined) this.#awaitWelcome(QUEUED_WELCOME_MS)
      return
    }
    if (this.#openedMs === undefined && received.message !== 'welcome') {
      this.finish(
        'welcome',
        new StatusError(
          'FailedPrecondition',
          "the manager's first message was not a welcome message",
        ),
      )
      return
    }
    switch (received.message) {
      case 'welcome':
        return this.#welcome(received)
      case 'heartbeatAck':
        return this.#acknowledged(received.heartbeatAck)
      case 'reportAck':
        return this.#deps.reported(received.reportAck.sequence)
      case 'routePiece':
        return this.#routePieces.add(received.routePiece)
      case 'assignments':
        if (this.#deps.assignments(this.#routePieces.completing(received.assignments))) return
        return this.finish(
          'gap',
          new StatusError('Aborted', 'missed an assignment update from the manager'),
        )
      case 'managers':
        return this.#managers(received.managers.addresses)
      case 'stream':
        return this.#deps.stream(received.stream, this.#address)
      case 'node':
        return this.#deps.node(received.node)
      case 'logPurges':
        return this.#deps.logArchive?.purge(received.logPurges)
      case 'roots':
        return this.#deps.roots(received.roots)
    }
  }

  #welcome({ welcome }: Extract<ManagerMessage, { message: 'welcome' }>): void {
    if (this.#openedMs !== undefined) return
    const { clock, metrics, log } = this.#deps
    this.#openedMs = clock.monotonic()
    this.#heartbeatMs = Math.max(MIN_HEARTBEAT_MS, welcome.heartbeatMs)
    this.#returnWithinMs = welcome.returnWithinMs
    this.#sessionId = welcome.sessionId
    this.#attempt.welcomed(welcome.sessionId, welcome.relayedTo)
    metrics.connected(true)
    log.info('session opened', {
      manager: this.#address,
      session: welcome.sessionId,
      ...(welcome.relayedTo !== undefined && { relayed_to: welcome.relayedTo }),
    })
    if (welcome.node) this.#deps.node(welcome.node)
    this.#deps.opened(message => this.#send(message))
    this.#scheduleHeartbeat()
  }

  #send(message: AgentMessage): void {
    if (!this.#resolve) return
    if (this.#duplex.backlog > MAX_BACKLOG) {
      this.finish(
        'closed',
        new StatusError('ResourceExhausted', 'the manager is not reading messages from this node'),
      )
      return
    }
    this.#duplex.send(message)
  }

  #scheduleHeartbeat(delayMs = this.#heartbeatMs): void {
    this.#cancelTimer?.()
    this.#heartbeatDueMs = this.#deps.clock.monotonic() + delayMs
    this.#cancelTimer = this.#deps.clock.after(delayMs, () => this.#heartbeat())
  }

  #heartbeat(): void {
    const nowMs = this.#deps.clock.monotonic()
    // This check runs periodically. Allow a tolerance of half a period so that a timeout is not
    // detected a full period late.
    const isUnresponsive =
      nowMs - this.#lastReceivedMs >= (MISSED_PERIODS - 0.5) * this.#heartbeatMs
    if (isUnresponsive && !this.#neededNoAck) {
      if (nowMs - this.#heartbeatDueMs > STALL_MS && this.#catchUps < MAX_CATCH_UPS) {
        this.#catchUps += 1
        // The agent could not send anything to the manager while it was stalled, so send a
        // heartbeat now.
        this.#beat(nowMs)
        this.#scheduleHeartbeat(CATCH_UP_MS)
        return
      }
      const message = `no message received from the manager for ${Math.round(nowMs - this.#lastReceivedMs)} ms`
      this.finish('heartbeat', new StatusError('DeadlineExceeded', message))
      return
    }
    this.#catchUps = 0
    this.#beat(nowMs)
    this.#scheduleHeartbeat()
  }

  #beat(nowMs: number): void {
    this.#sequence += 1
    this.#sentMs = nowMs
    const needsNoAck =
      this.#isAcknowledged && this.#heartbeatMs >= LONG_PERIOD_MS && !this.#deps.isUrgent()
    this.#isAcknowledged = false
    this.#neededNoAck = needsNoAck
    if (!needsNoAck) this.#detours.start(HEARTBEAT_DETOUR * this.#heartbeatMs, this.#sessionId)
    const load = this.#deps.load?.(this.#sequence === 1) ?? null
    this.#send({ message: 'heartbeat', heartbeat: { sequence: this.#sequence, needsNoAck, load } })
  }

  #acknowledged({ sequence, heartbeatMs, tablesVersion, returnWithinMs }: HeartbeatAck): void {
    this.#returnWithinMs = returnWithinMs || this.#returnWithinMs
    this.#deps.spares.sized(this.#returnWithinMs)
    this.#deps.acknowledged(tablesVersion)
    if (sequence === QUORUM_HEARTBEAT.sequence) return this.#deps.quorumConfirmed?.()
    this.#isAcknowledged = sequence === this.#sequence
    if (this.#isAcknowledged)
      this.#deps.metrics.heartbeat((this.#lastReceivedMs - this.#sentMs) / 1_000)
    if (heartbeatMs > 0 && heartbeatMs !== this.#heartbeatMs) {
      this.#heartbeatMs = Math.max(MIN_HEARTBEAT_MS, heartbeatMs)
      this.#scheduleHeartbeat()
    }
  }

  #managers(addresses: readonly string[]): void {
    const { remotes, spares, log } = this.#deps
    spares.managersChanged(this.#returnWithinMs)
    remotes
      .replace(addresses)
      .catch((error: unknown) =>
        log.error('failed to save manager list', { error: messageOf(error) }),
      )
  }
}
