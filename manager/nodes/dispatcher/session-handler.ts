import { detach } from '../../../runtime/detach.ts'
import type { Duplex } from '../../../runtime/duplex.ts'
import { StatusError, toStatusError } from '../../../runtime/errors.ts'
import { newId } from '../../../runtime/random.ts'
import { RateLimit } from '../../../runtime/rate-limit.ts'
import type {
  AgentMessage,
  Heartbeat,
  LoadReport,
  ManagerMessage,
  Node,
  NodeDescription,
  SessionProbe,
} from '../../../proto/index.ts'
import type { LoopDeps } from '../../controller/loop.ts'
import { SharedWrites } from '../../state/store/shared-writes.ts'
import type { Store } from '../../state/store/types.ts'
import type { Assigner } from './assigner.ts'
import { type ClaimDeps, checkClaim } from './clones.ts'
import type { HealthLoop } from './health-loop.ts'
import type { HealthConfig } from './node-health.ts'
import {
  type SessionHello,
  descriptionOf,
  sendWelcome,
  register,
  SESSION_RATE_LIMIT,
  admitSession,
} from './registration.ts'
import type { SessionRegistry } from './session-registry.ts'
import { type AgentPeer, DispatcherSession } from './session.ts'
import { keepAgentWaiting, untilAdmitted } from './slow-registration.ts'
import type { StatusQueue } from './status-queue.ts'
import type { StreamRendezvous } from './streams.ts'
import { requireNoRestoreHold } from '../restore-hold.ts'
import { SurvivorBarrier } from './survivors.ts'

const HELLO_LIMIT_MS = 5_000

/** The dispatcher's state for one leadership term. */
export interface DispatcherTerm {
  /** When the term began (monotonic ms). */
  readonly sinceMs: number
  readonly config: () => HealthConfig
  readonly assigner: Assigner
  readonly health: HealthLoop
  readonly queue: StatusQueue
  readonly unwatch: () => void
  managers: readonly string[]
}

/** Handles the messages that agents send during a session, from `hello` to `goodBye`. */
export class SessionHandler {
  readonly #deps: LoopDeps
  readonly #registry: Pick<Store, 'view' | 'update'>
  readonly #registrations: SharedWrites
  readonly #roster: SessionRegistry
  readonly #rendezvous: StreamRendezvous
  readonly #limit: RateLimit
  readonly #survivors: SurvivorBarrier
  /** Returns undefined while this manager is not the leader. Streams may briefly outlive a term. */
  readonly #term: () => DispatcherTerm | undefined

  constructor(
    deps: LoopDeps,
    registry: Pick<Store, 'update'>,
    roster: SessionRegistry,
    rendezvous: StreamRendezvous,
    term: () => DispatcherTerm | undefined,
  ) {
    this.#deps = deps
    this.#registry = {
      view: read => deps.store.view(read),
      update: (change, options) => registry.update(change, options),
    }
    this.#registrations = new SharedWrites(registry, { jointAuthor: 'dispatcher' })
    this.#roster = roster
    this.#rendezvous = rendezvous
    this.#limit = new RateLimit(deps.clock, SESSION_RATE_LIMIT)
    this.#survivors = new SurvivorBarrier(this.#registry, deps.clock)
    this.#term = term
  }

  /**
   * Serves one agent's session stream until it closes.
   * @param onEnd called when the stream closes, unless it never became the node's session
   */
  serve(peer: AgentPeer, stream: Duplex<AgentMessage, ManagerMessage>, onEnd: () => void): void {
    if (!this.#term()) {
      stream.end(new StatusError('FailedPrecondition', 'this manager is not the leader'))
      return
    }
    const session = new DispatcherSession(
      newId(this.#deps.random),
      peer,
      stream,
      this.#roster.tableAcks,
    )
    const cancel = this.#deps.clock.after(HELLO_LIMIT_MS, () =>
      stream.end(
        new StatusError(
          'DeadlineExceeded',
          `the agent did not send a hello message within ${HELLO_LIMIT_MS / 1_000} s`,
        ),
      ),
    )
    let hasHello = false
    stream.onMessage(message => {
      if (hasHello) {
        this.#receive(session, message)
        return
      }
      hasHello = true
      cancel()
      if (message.hello)
        detach(this.#deps.log, 'session registration', this.#greet(session, message.hello))
      else if (message.probe) this.#probed(session, message.probe)
      else
        stream.end(
          new StatusError(
            'InvalidArgument',
            'the first message of a session must be a hello message',
          ),
        )
    })
    stream.onEnd(error => {
      cancel()
      this.#ended(session, error)
      if (session.wasCurrent) onEnd()
    })
  }

  async #greet(session: DispatcherSession, hello: SessionHello): Promise<void> {
    const { store, log } = this.#deps
    try {
      const description = descriptionOf(hello)
      session.takesRoutes = hello.takesRoutes
      session.knownRoutes = hello.knownRoutes
      session.knownTables = hello.knownTables ?? undefined
      session.instance = hello.instance ?? undefined
      admitSession(this.#limit, session.nodeId)
      if (store.view(tx => tx.get('node', session.nodeId))?.status?.leftBehind) {
        // The report is as long as the node's tables, so ordinary sessions omit it.
        if (!hello.work)
          throw new StatusError('Unavailable', "the restored managers need this node's task list", {
            reason: 'needs-work',
          })
        await requireNoRestoreHold(this.#registry, session.nodeId, hello.work)
        await this.#survivors.requirePeers(session.nodeId, hello.work.peerIds)
      }
      const node = await this.#registerPatiently(session, description)
      if (!node || !this.#roster.has(session)) return
      session.open = true
      const cluster = store.view(tx => tx.list('cluster')[0])
      const nodes = (): number => store.view(tx => tx.list('node').length)
      const managers = this.#term()?.managers ?? []
      const heartbeatMs = this.#term()?.config().heartbeatMs ?? 0
      this.#roster.recordWelcome(session.nodeId, heartbeatMs)
      sendWelcome(session, {
        cluster,
        node,
        heartbeatMs,
        managers,
        nodes,
        nowMs: this.#deps.clock.now(),
      })
      this.#term()?.health.arrived(session.nodeId, session.address)
      this.#term()?.assigner.mark(session.nodeId)
    } catch (error) {
      log.warn('rejected agent session', {
        node_id: session.nodeId,
        error: toStatusError(error).message,
      })
      session.end(toStatusError(error))
      this.#ended(session, toStatusError(error))
    }
  }

  #probed(stream: DispatcherSession, { sessionId, clone }: SessionProbe): void {
    const { nodeId } = stream
    const term = this.#term()
    if (clone) term?.health.cloneSeen(nodeId, stream.address)
    const session = this.#roster.get(nodeId)
    const isCurrent = session?.id === sessionId
    if (isCurrent) session.isBypassed = true
    if (isCurrent) this.#roster.recordMessage(nodeId, false)
    // While a large cluster reconnects, a slow response does not mean that a link is broken.
    const isBusy =
      term === undefined || (term.config().returnMs > 0 && term.health.areReconnecting())
    if (isCurrent || (sessionId === '' && !isBusy)) stream.send({ probeAck: {} })
    stream.stream.end()
  }

  #receive(session: DispatcherSession, message: AgentMessage): void {
    const term = this.#term()
    if (!term || !this.#roster.has(session)) return
    // This message comes from the relaying manager, so it is not a heartbeat.
    if (message.agentClosed) {
      session.isClosedByAgent = true
      return
    }
    session.isBypassed = false
    const isHeartbeat = message.heartbeat !== null && message.heartbeat !== undefined
    this.#roster.recordMessage(session.nodeId, isHeartbeat)
    switch (message.message) {
      case 'heartbeat':
        if (message.heartbeat.load) this.#recordLoad(session, message.heartbeat.load)
        if (message.heartbeat.needsQuorum) this.#answerWithQuorum(term, session, message.heartbeat)
        else this.#answer(term, session, message.heartbeat)
        break
      case 'report': {
        const { sequence, tasks } = message.report
        const ack = (): void => session.send({ reportAck: { sequence } })
        if (!term.queue.put(session.nodeId, tasks, ack))
          session.end(
            new StatusError('ResourceExhausted', 'the status report queue for this node is full'),
          )
        break
      }
      case 'description':
        session.described = this.#register(session, message.description)
        break
      case 'applied':
        session.setApplied(message.applied.revision)
        break
      case 'goodBye':
        this.#roster.recordShutdown(session.nodeId)
        session.stream.end()
        this.#ended(session, undefined)
        break
      case 'instance':
        session.instance = message.instance
        session.responses += 1
        break
      case 'hello':
        session.end(
          new StatusError('InvalidArgument', 'received a second hello message in the same session'),
        )
        break
      case 'probe':
      case undefined:
        break
    }
  }

  #recordLoad(session: DispatcherSession, report: LoadReport): void {
    this.#deps.store.view(tx => tx.loads?.record(tx, session, report))
  }

  /**
   * A leader that is cut off keeps acknowledging ordinary heartbeats until it steps down. This
   * response also proves that every later leader has the node's last description.
   */
  #answerWithQuorum(term: DispatcherTerm, session: DispatcherSession, heartbeat: Heartbeat): void {
    Promise.all([session.described, this.#deps.confirmLeadership?.()])
      .then(() => {
        if (this.#roster.has(session)) this.#answer(term, session, heartbeat)
      })
      .catch((error: unknown) => session.end(toStatusError(error)))
  }

  #answer(
    term: DispatcherTerm,
    session: DispatcherSession,
    { sequence, needsNoAck }: Heartbeat,
  ): void {
    const { heartbeatMs, returnMs: returnWithinMs } = term.config()
    if (needsNoAck && this.#roster.contact(session.nodeId)?.periodMs === heartbeatMs) return
    this.#roster.setHeartbeatPeriod(session.nodeId, heartbeatMs)
    const tablesVersion = term.assigner.versionOf(session)
    session.send({ heartbeatAck: { sequence, heartbeatMs, tablesVersion, returnWithinMs } })
  }

  /**
   * Registers the node. If that is slow, sends the agent a `received` message so that it keeps
   * waiting.
   * @returns undefined if the stream closed before the session could become the node's session
   */
  async #registerPatiently(
    session: DispatcherSession,
    description: NodeDescription,
  ): Promise<Node | undefined> {
    const cancel = keepAgentWaiting(this.#deps.clock, session)
    try {
      const term = this.#term()
      if (term) await checkClaim(this.#claimDeps(term), session)
      if (this.#term() !== term) throw new StatusError('Unavailable', 'the leader has changed')
      if (session.hasEnded) return undefined
      this.#roster.enter(session)
      const registration = this.#register(session, description)
      session.described = registration
      return await untilAdmitted(this.#deps, session.nodeId, description, registration)
    } finally {
      cancel()
    }
  }

  /** Stores the description, and closes the session if that fails. */
  #register(session: DispatcherSession, description: NodeDescription): Promise<Node> {
    const stored = register(this.#registrations, this.#deps.clock, session, description)
    stored.catch((error: unknown) => session.end(toStatusError(error)))
    return stored
  }

  #claimDeps({ sinceMs, health }: DispatcherTerm): ClaimDeps {
    const { clock, store } = this.#deps
    return {
      clock,
      roster: this.#roster,
      leadingSinceMs: sinceMs,
      node: id => store.view(tx => tx.get('node', id)),
      cloneSeen: (id, address) => health.cloneSeen(id, address),
    }
  }

  #ended(session: DispatcherSession, error: StatusError | undefined): void {
    this.#deps.store.view(tx => tx.loads?.disconnected(session))
    if (!this.#roster.unregister(session, error)) return
    this.#rendezvous.fail(
      new StatusError('Unavailable', `the connection to node ${session.nodeId} was lost`),
      session.nodeId,
    )
    this.#term()?.health.trigger()
  }
}
