import type { AgentInstance, AgentMessage, ManagerMessage } from '../proto/index.ts'
import { Backoff } from '../runtime/backoff.ts'
import { sleep } from '../runtime/clock.ts'
import type { Duplex } from '../runtime/duplex.ts'
import { StatusError, hasCode, toStatusError } from '../runtime/errors.ts'
import { type Random, newId, randomBelow } from '../runtime/random.ts'
import { DirectRoute, reportClone } from './detour.ts'
import type { AgentSessionDeps, AgentSessionResult, SessionAttempt } from './session-types.ts'
import { AgentSession } from './session.ts'

/** The backoff is reset once a session has been open for this long. */
const SETTLED_MS = 1_000
/** Maximum number of consecutive redirects to the leader that are followed without backoff. */
const MAX_HOPS = 3
const HOP_MS = 50

export interface SessionLoopDeps extends AgentSessionDeps {
  readonly random: Random
  /** Called when an established session has closed. */
  closed(): void
  /** Whether the node's data directory was recently used on another machine. */
  isMoved?(): boolean
  /** Called once if the leader rejects this host as a clone. No further session is opened. */
  rejectedAsClone?(error: StatusError): void
}

export interface SessionStatus {
  readonly connected: boolean
  readonly address: string
  readonly sessionId: string
  /** The reason why there is no session, or an empty string while a session is open. */
  readonly error: string
  /** The leader's address, if the manager at `address` relays the session. */
  readonly relayedTo?: string | undefined
  /** The leader's explanation, while this node waits for other nodes after a restore. */
  readonly peerWait?: string
}

const NO_SESSION: SessionStatus = { connected: false, address: '', sessionId: '', error: '' }

/** Keeps a session with the leader open for as long as the agent is running. */
export class SessionLoop {
  readonly #deps: SessionLoopDeps
  readonly #stop = new AbortController()
  readonly #backoff: Backoff
  #duplex: Duplex<ManagerMessage, AgentMessage> | undefined
  #session: AgentSession | undefined
  #status: SessionStatus = NO_SESSION
  /**
   * The window over which agents should spread their reconnections, as last reported by a manager.
   */
  #returnWithinMs = 0
  #running: Promise<void> | undefined
  /** Addresses of the managers that did not respond, since the last direct session. */
  readonly #unreachable = new Set<string>()
  readonly #direct: DirectRoute
  /** The stream of a relayed session that the next session will replace. */
  #handedOver: Duplex<ManagerMessage, AgentMessage> | undefined
  readonly #instanceId: string
  readonly #startedMs: number
  #attempts = 0
  #isWorkRequested = false

  constructor(deps: SessionLoopDeps) {
    this.#deps = deps
    this.#backoff = new Backoff(deps.random, { firstMs: 100, maxMs: 1_000 })
    this.#direct = new DirectRoute(deps)
    this.#instanceId = newId(deps.random)
    this.#startedMs = deps.clock.monotonic()
  }

  status(): SessionStatus {
    return this.#status
  }

  start(): void {
    this.#running ??= this.#run()
  }

  /**
   * Notifies the manager of the shutdown and closes the session. Resolves when the loop has
   * stopped.
   */
  async stop(reason: string): Promise<void> {
    const duplex = this.#status.connected ? this.#duplex : this.#handedOver
    duplex?.send({ message: 'goodBye', goodBye: { reason } })
    this.#stop.abort(new StatusError('Cancelled', reason))
    this.#session?.finish('closed')
    await this.#running
    this.#closeHandedOver()
  }

  async #run(): Promise<void> {
    const { clock, log, random, remotes } = this.#deps
    const { signal } = this.#stop
    let avoid: string | undefined
    let hops = 0
    while (!signal.aborted) {
      const address = remotes.pick(avoid)
      if (address === undefined) {
        log.error('no manager address is known')
        await sleep(clock, SETTLED_MS, signal).catch(() => undefined)
        continue
      }
      const outcome = await this.#runSession(address)
      if (signal.aborted) return
      if (this.#handedOver) continue
      if (outcome.error?.reason === 'clone') {
        this.#status = { ...NO_SESSION, error: outcome.error.message }
        this.#deps.rejectedAsClone?.(outcome.error)
        return reportClone(this.#deps, signal)
      }
      if (outcome.error?.reason === 'needs-work') this.#isWorkRequested = true
      if (outcome.error?.reason === 'awaiting-peers') {
        this.#status = { ...this.#status, peerWait: outcome.error.message }
        // Trying a lost manager's address would delay this node while its peers connect.
        remotes.follow(address)
      }
      this.#noteReachability(address, outcome)
      const leader = leaderOf(outcome.error)
      const openMs = outcome.openedMs === undefined ? 0 : clock.monotonic() - outcome.openedMs
      remotes.observe(address, openMs > 0)
      if (openMs >= SETTLED_MS) {
        this.#backoff.reset()
        hops = 0
      }
      this.#deps.metrics.sessionFailed(outcome.reason)
      log.warn('session ended', {
        manager: address,
        reason: outcome.reason,
        error: outcome.error?.message ?? '',
        leader: leader ?? '',
      })
      avoid = address
      const next = leader ?? this.#nextHop(outcome)
      if (next !== undefined) remotes.follow(next)
      hops = next === undefined ? 0 : hops + 1
      const delayMs =
        hops > 0 && hops <= MAX_HOPS
          ? randomBelow(random, HOP_MS)
          : Math.max(this.#backoff.nextMs(), random.next() * outcome.returnWithinMs)
      await sleep(clock, delayMs, signal).catch(() => undefined)
    }
  }

  #noteReachability(address: string, { reason, openedMs }: AgentSessionResult): void {
    if (reason === 'heartbeat' || (openedMs === undefined && reason !== 'refused'))
      this.#unreachable.add(address)
    else this.#unreachable.delete(address)
    const known = this.#deps.remotes.addresses()
    for (const each of this.#unreachable) if (!known.includes(each)) this.#unreachable.delete(each)
  }

  /** Returns the address to try after a detour was found. */
  #nextHop({ detour }: AgentSessionResult): string | undefined {
    if (!detour) return undefined
    const { via, leader } = detour
    return this.#unreachable.has(leader) ? via : leader
  }

  #instance(): AgentInstance {
    return {
      id: this.#instanceId,
      attempt: this.#attempts,
      ageMs: Math.round(this.#deps.clock.monotonic() - this.#startedMs),
      moved: this.#deps.isMoved?.() ?? false,
    }
  }

  #welcomed(address: string, sessionId: string, relayedTo: string | undefined): void {
    this.#status = { connected: true, address, sessionId, error: '', relayedTo }
    this.#isWorkRequested = false
    this.#closeHandedOver()
    if (relayedTo === undefined) return this.#unreachable.clear()
    this.#direct.watch(relayedTo, () => {
      this.#unreachable.delete(relayedTo)
      this.#deps.remotes.follow(relayedTo)
      this.#handedOver = this.#duplex
      this.#session?.handOver()
    })
  }

  #closeHandedOver(): void {
    this.#handedOver?.end()
    this.#handedOver = undefined
  }

  /** Runs one session until it closes. */
  async #runSession(address: string): Promise<AgentSessionResult> {
    let duplex: Duplex<ManagerMessage, AgentMessage>
    try {
      duplex = this.#deps.connect(address)
    } catch (error) {
      this.#closeHandedOver()
      return {
        reason: 'connect',
        error: toStatusError(error),
        openedMs: undefined,
        returnWithinMs: 0,
      }
    }
    this.#duplex = duplex
    this.#attempts += 1
    const attempt: SessionAttempt = {
      address,
      returnWithinMs: this.#returnWithinMs,
      unreachable: [...this.#unreachable],
      work: this.#isWorkRequested ? this.#deps.work?.() : undefined,
      instance: () => this.#instance(),
      welcomed: (sessionId, relayedTo) => this.#welcomed(address, sessionId, relayedTo),
    }
    const session = new AgentSession(duplex, attempt, this.#deps)
    this.#session = session
    const outcome = await session.run()
    this.#direct.cancel()
    if (this.#handedOver !== duplex) this.#closeHandedOver()
    this.#returnWithinMs = outcome.returnWithinMs
    this.#session = undefined
    this.#duplex = undefined
    const why = outcome.error === undefined ? '' : `${address}: ${outcome.error.message}`
    this.#status = { ...NO_SESSION, error: why || this.#status.error }
    this.#deps.metrics.connected(false)
    if (outcome.openedMs !== undefined) this.#deps.closed()
    // Stagger reconnections only if the manager closed the session, because only then do all agents
    // reconnect at the same time.
    const isSpread = outcome.reason === 'closed' && !this.#deps.isUrgent()
    return isSpread ? outcome : { ...outcome, returnWithinMs: 0 }
  }
}

/**
 * Extracts the leader's address from the error that a follower returns when it rejects a session.
 */
export function leaderOf(error: StatusError | undefined): string | undefined {
  return hasCode(error, 'FailedPrecondition') ? error.leader : undefined
}
