import type {
  AgentMessage,
  Assignments,
  HeartbeatAck,
  KnownTables,
  ManagerMessage,
  Node,
  NodeDescription,
  RootCertificates,
  StreamRequest,
} from '../proto/index.ts'
import type { Clock } from '../runtime/clock.ts'
import type { Duplex } from '../runtime/duplex.ts'
import { StatusError, hasCode, messageOf } from '../runtime/errors.ts'
import type { Log } from '../runtime/log.ts'
import type { AgentMetrics, SessionFailure } from './metrics.ts'
import type { Remotes } from './remotes.ts'
import type { SpareConnections } from './spare-connections.ts'

/** Maximum time for a manager's answer to the first message (Swarm row DP-15) … */
const WELCOME_MS = 5_000
/**
 * … and this many times as long as the cluster's nodes need to return. Nodes that give up and
 * connect again make a busy leader busier.
 */
const RETURNS = 10
/**
 * Maximum time for the welcome of a manager that has the first message. Its connection still ends
 * when its host fails.
 */
const TURN_MS = 60_000
/** Number of heartbeat periods without any message after which a session ends (row DP-03). */
const MISSED_PERIODS = 3
/**
 * From this period on, a heartbeat needs no answer when the one before it got one. The leader of so
 * large a cluster sends half as many, and has one period for an answer instead of two.
 */
const LONG_PERIOD_MS = 4_000
/** Maximum number of unsent messages. More means that the manager does not read. */
const MAX_BACKLOG = 5_000
const PROTOCOL = 1
const MIN_HEARTBEAT_MS = 50
/** A timer that fires this late shows that this process was suspended or starved … */
const STALL_MS = 100
/** … and must read its waiting messages for this long before it gives the manager up … */
const CATCH_UP_MS = 250
/** … again and again while timers are late, but not for ever. */
const MAX_CATCH_UPS = 20

export interface SessionDeps {
  readonly clock: Clock
  readonly log: Log
  readonly metrics: AgentMetrics
  readonly remotes: Remotes
  readonly spares: Pick<SpareConnections, 'sized' | 'managersChanged'>
  /** The node's description for the first message. */
  description(): NodeDescription
  /** The endpoint tables that the session need not repeat. */
  knownTables(): KnownTables | undefined
  /** Whether the node's tasks depend on its lease, which messages of the leader renew. */
  isUrgent(): boolean
  /** Called when the session is open. `send` works until it ends. */
  opened(send: (message: AgentMessage) => void): void
  /**
   * Applies assignments. Returns false when earlier ones are missing: the session then ends, and
   * the next one starts with a complete set.
   */
  assignments(assignments: Assignments): boolean
  /** Called when the manager has acknowledged a heartbeat. */
  acknowledged(tablesVersion: number): void
  reported(sequence: number): void
  stream(request: StreamRequest, address: string): void
  node(node: Node): void
  roots(roots: RootCertificates): void
}

/** The result of a session. */
export interface Ended {
  readonly reason: SessionFailure
  readonly error: StatusError | undefined
  /** Monotonic time of the welcome. Undefined: there was none. */
  readonly openedMs: number | undefined
  /** Time over which the manager's agents spread their next sessions. */
  readonly returnWithinMs: number
}

/**
 * One session with one manager, from the hello to its end. Handles the welcome and heartbeats, and
 * passes on all other messages.
 */
export class Session {
  readonly #duplex: Duplex<ManagerMessage, AgentMessage>
  readonly #address: string
  readonly #deps: SessionDeps
  readonly #onWelcome: (sessionId: string) => void
  #cancelTimer: (() => void) | undefined
  #openedMs: number | undefined
  #heartbeatMs = 0
  #returnWithinMs = 0
  #sequence = 0
  #sentMs = 0
  /** Whether the last heartbeat was acknowledged. */
  #isAnswered = false
  /** Whether the last heartbeat needed no answer, so that silence means nothing yet. */
  #neededNoAck = false
  /** Time of the last message of any kind. */
  #heardMs = 0
  #heartbeatDueMs = 0
  #catchUps = 0
  #resolve: ((ended: Ended) => void) | undefined

  /** @param returnWithinMs as the last session learned it */
  constructor(
    duplex: Duplex<ManagerMessage, AgentMessage>,
    address: string,
    deps: SessionDeps,
    returnWithinMs: number,
    onWelcome: (sessionId: string) => void,
  ) {
    this.#returnWithinMs = returnWithinMs
    this.#duplex = duplex
    this.#address = address
    this.#deps = deps
    this.#onWelcome = onWelcome
  }

  /** Starts the session. Resolves when it has ended. */
  run(): Promise<Ended> {
    return new Promise(resolve => {
      this.#resolve = resolve
      this.#awaitWelcome(Math.min(WELCOME_MS + RETURNS * this.#returnWithinMs, TURN_MS))
      this.#duplex.onEnd(error => this.finish(this.#endReason(error), error))
      this.#duplex.onMessage(message => this.#receive(message))
      const description = this.#deps.description()
      // Revisions start over with each session, so none is known yet.
      const hello = {
        description,
        protocol: PROTOCOL,
        knownRevision: 0,
        takesPatches: true,
        takesReceived: true,
        knownTables: this.#deps.knownTables() ?? null,
      }
      this.#duplex.send({ message: 'hello', hello })
    })
  }

  #awaitWelcome(limitMs: number): void {
    this.#cancelTimer?.()
    this.#cancelTimer = this.#deps.clock.after(limitMs, () =>
      this.finish('welcome', new StatusError('DeadlineExceeded', 'the manager did not answer')),
    )
  }

  /** Ends the session for this reason. Does nothing when it has ended already. */
  finish(reason: SessionFailure, error?: StatusError): void {
    const resolve = this.#resolve
    if (!resolve) return
    this.#resolve = undefined
    this.#cancelTimer?.()
    this.#duplex.end(error)
    resolve({ reason, error, openedMs: this.#openedMs, returnWithinMs: this.#returnWithinMs })
  }

  #endReason(error: StatusError | undefined): SessionFailure {
    if (this.#openedMs !== undefined) return 'closed'
    return hasCode(error, 'Unavailable', 'DeadlineExceeded') ? 'connect' : 'refused'
  }

  #receive(received: ManagerMessage): void {
    if (!this.#resolve) return
    this.#heardMs = this.#deps.clock.monotonic()
    try {
      this.#handle(received)
    } catch (error) {
      const message = `a message of the manager could not be used: ${messageOf(error)}`
      this.#deps.log.error('message of the manager could not be used', { error: messageOf(error) })
      this.finish('gap', new StatusError('Internal', message, { cause: error }))
    }
  }

  #handle(received: ManagerMessage): void {
    if (received.message === undefined) return
    if (received.message === 'received') {
      if (this.#openedMs === undefined) this.#awaitWelcome(TURN_MS)
      return
    }
    if (this.#openedMs === undefined && received.message !== 'welcome') {
      this.finish(
        'welcome',
        new StatusError('FailedPrecondition', 'the manager sent no welcome first'),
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
      case 'assignments':
        if (this.#deps.assignments(received.assignments)) return
        return this.finish('gap', new StatusError('Aborted', 'assignments with a gap'))
      case 'managers':
        return this.#managers(received.managers.addresses)
      case 'stream':
        return this.#deps.stream(received.stream, this.#address)
      case 'node':
        return this.#deps.node(received.node)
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
    this.#onWelcome(welcome.sessionId)
    metrics.connected(true)
    log.info('session opened', { manager: this.#address, session: welcome.sessionId })
    if (welcome.node) this.#deps.node(welcome.node)
    this.#deps.opened(message => this.#send(message))
    this.#scheduleHeartbeat()
  }

  #send(message: AgentMessage): void {
    if (!this.#resolve) return
    if (this.#duplex.backlog > MAX_BACKLOG) {
      this.finish('closed', new StatusError('ResourceExhausted', 'the manager does not read'))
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
    // The check runs once in each period. Half a period of tolerance keeps it from being one period
    // late.
    const isSilent = nowMs - this.#heardMs >= (MISSED_PERIODS - 0.5) * this.#heartbeatMs
    if (isSilent && !this.#neededNoAck) {
      if (nowMs - this.#heartbeatDueMs > STALL_MS && this.#catchUps < MAX_CATCH_UPS) {
        this.#catchUps += 1
        // The manager has not heard from this process either.
        this.#beat(nowMs)
        this.#scheduleHeartbeat(CATCH_UP_MS)
        return
      }
      const message = `nothing was heard from the manager for ${Math.round(nowMs - this.#heardMs)} ms`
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
      this.#isAnswered && this.#heartbeatMs >= LONG_PERIOD_MS && !this.#deps.isUrgent()
    this.#isAnswered = false
    this.#neededNoAck = needsNoAck
    this.#send({ message: 'heartbeat', heartbeat: { sequence: this.#sequence, needsNoAck } })
  }

  #acknowledged({ sequence, heartbeatMs, tablesVersion, returnWithinMs }: HeartbeatAck): void {
    this.#returnWithinMs = returnWithinMs || this.#returnWithinMs
    this.#deps.spares.sized(this.#returnWithinMs)
    this.#deps.acknowledged(tablesVersion)
    this.#isAnswered = sequence === this.#sequence
    if (this.#isAnswered) this.#deps.metrics.heartbeat((this.#heardMs - this.#sentMs) / 1_000)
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
        log.error('list of managers cannot be written', { error: messageOf(error) }),
      )
  }
}
