import { sleep } from '../../../runtime/clock.ts'
import type { Duplex } from '../../../runtime/duplex.ts'
import { StatusError, leaderUnavailable } from '../../../runtime/errors.ts'
import { equal } from '../../../runtime/equal.ts'
import { newId } from '../../../runtime/random.ts'
import {
  type AgentMessage,
  type Cluster,
  type ManagerMessage,
  type Node,
  NodeState,
  Reachability,
  type StreamFrame,
  type StreamRequest,
  type Task,
} from '../../../proto/index.ts'
import { nodeName } from '../../../services/kinds/object-names.ts'
import type { LoopDeps, LeaderLoop } from '../../controller/loop.ts'
import { readGauges } from '../../metrics/instruments.ts'
import type { TrafficSource } from '../../../services/task/withdrawal.ts'
import type { StoreChange, ReadTx, Store } from '../../state/store/types.ts'
import { isServed, nodesLackingPorts, senders } from './acknowledged.ts'
import { Assigner } from './assigner.ts'
import { HealthLoop } from './health-loop.ts'
import {
  type HealthConfig,
  CONCURRENT_RECONNECTS,
  RECONNECT_PERIODS,
  sessionConfig,
} from './node-health.ts'
import { OpenStreams } from './open-streams.ts'
import { SessionHandler, type DispatcherTerm } from './session-handler.ts'
import { rootsFor } from './registration.ts'
import type { AgentPeer } from './session.ts'
import { SessionRegistry } from './session-registry.ts'
import { StatusQueue } from './status-queue.ts'
import { StreamRendezvous, type DispatcherFrameStream } from './streams.ts'

/** How often a new leader counts the nodes that have not reconnected yet. */
const RETURN_CHECK_MS = 50

/**
 * The leader's side of all agent streams. It handles node registration, node health, assignments
 * and status reports. It can be restarted after it has been stopped.
 */
export class Dispatcher implements LeaderLoop {
  readonly name = 'dispatcher'
  readonly #deps: LoopDeps
  readonly #roster: SessionRegistry
  readonly #rendezvous: StreamRendezvous
  readonly #streams = new OpenStreams()
  readonly #reception: SessionHandler
  #term: DispatcherTerm | undefined
  #cancelGauges: (() => void) | undefined

  /**
   * @param registry stores the node descriptions that agents report; if it rejects a description,
   * the agent's session is closed
   */
  constructor(deps: LoopDeps, registry: Pick<Store, 'update'>) {
    this.#deps = deps
    this.#roster = new SessionRegistry(deps)
    this.#rendezvous = new StreamRendezvous(deps.clock, deps.registry)
    this.#reception = new SessionHandler(
      deps,
      registry,
      this.#roster,
      this.#rendezvous,
      () => this.#term,
    )
  }

  start(): void {
    const { store, registry } = this.#deps
    this.#cancelGauges = readGauges(registry, {
      skein_dispatcher_sessions: () => this.connected().length,
    })
    // Every heartbeat needs the settings, so they are kept until the store changes.
    let known: HealthConfig | undefined
    const config = (): HealthConfig => (known ??= store.view(sessionConfig))
    const health = new HealthLoop(this.#deps, {
      config,
      contact: id => this.#roster.contact(id),
      sessionId: id => this.#roster.get(id)?.id,
      onHeartbeatTimeout: id => this.#roster.expireSession(id),
    })
    this.#term = {
      sinceMs: this.#deps.clock.monotonic(),
      config,
      assigner: new Assigner(this.#deps, this.#roster),
      health,
      queue: new StatusQueue(this.#deps),
      managers: store.view(managerAddresses),
      unwatch: store.watch(batch => {
        known = undefined
        if (batch.reset) this.#reset()
        store.view(tx => {
          for (const change of batch.changes) this.#notice(tx, change)
        })
      }),
    }
    health.trigger()
  }

  async stop(): Promise<void> {
    const term = this.#term
    if (!term) return
    this.#term = undefined
    term.unwatch()
    this.#cancelGauges?.()
    const error = leaderUnavailable('this manager is no longer the leader')
    this.#roster.clear(error)
    this.#deps.store.view(tx => tx.loads?.clear())
    this.#rendezvous.fail(error)
    await Promise.all([term.health.stop(), term.assigner.stop(), term.queue.stop()])
  }

  /** Serves one agent's session stream until it closes. */
  session(peer: AgentPeer, stream: Duplex<AgentMessage, ManagerMessage>): void {
    this.#reception.serve(peer, stream, () => this.#streams.sessionEnded(peer.nodeId))
  }

  /**
   * Resolves when most nodes of a large cluster have a session with this leader, or when the
   * reconnection period has expired and no more nodes are connecting.
   */
  async waitForReconnects(): Promise<void> {
    const { store, clock } = this.#deps
    const term = this.#term
    if (!term) return
    const endMs = clock.monotonic() + RECONNECT_PERIODS * term.config().returnMs
    const areMany = (): boolean =>
      store.view(tx => tx.list('node').filter(node => this.#isAbsent(node)).length) >
      CONCURRENT_RECONNECTS
    const isTime = (): boolean => clock.monotonic() < endMs || term.health.areReconnecting()
    while (this.#term === term && isTime() && areMany()) await sleep(clock, RETURN_CHECK_MS)
  }

  #isAbsent({ id, status }: Node): boolean {
    return status?.state !== NodeState.DOWN && this.#roster.contact(id) === undefined
  }

  /**
   * Returns the time since the node's last session ended: 0 while it is connected, or Infinity if
   * it has not connected in this term.
   */
  absentForMs(nodeId: string): number {
    const contact = this.#roster.contact(nodeId)
    if (!contact) return Infinity
    if (contact.connected) return 0
    return Math.max(1, this.#deps.clock.monotonic() - (contact.lostMs ?? contact.heardMs))
  }

  /** Returns the IDs of the connected nodes. */
  connected(): readonly string[] {
    return this.#roster.nodeIds()
  }

  /**
   * Whether every node on the task's networks has programmed the task into its kernel as a ready
   * endpoint.
   */
  isServed(task: Task): boolean {
    return this.#deps.store.view(tx => isServed(tx, this.#roster, task))
  }

  /** The nodes on the task's networks that may still send new connections to it. */
  sendersTo(task: Task, areAll = true): readonly TrafficSource[] {
    return this.#deps.store.view(tx => senders(tx, this.#roster, task, areAll))
  }

  /**
   * Returns the IDs of the connected nodes that have not applied the services' published ports.
   * Resolves once the problems that the other nodes have reported are in the store.
   */
  async nodesLackingPorts(serviceIds: readonly string[]): Promise<readonly string[]> {
    const lacking = this.#deps.store.view(tx => nodesLackingPorts(tx, this.#roster, serviceIds))
    const open = [...this.#roster.sessions()].filter(session => session.open)
    await Promise.allSettled(open.flatMap(({ described }) => described ?? []))
    return lacking
  }

  /**
   * Calls `listener` whenever all connected nodes have acknowledged a table version. Returns a
   * function that removes the listener.
   */
  onApplied(listener: () => void): () => void {
    return this.#roster.tableAcks.listen(listener)
  }

  /**
   * Requests a stream (for logs or engine calls) from a node and waits for the node to open it.
   * @throws StatusError Unavailable if the node is not connected; DeadlineExceeded if it does not
   * open the stream in time
   */
  openStream(nodeId: string, request: StreamRequest): Promise<DispatcherFrameStream> {
    const session = this.#roster.get(nodeId)
    const node = this.#deps.store.view(tx => tx.get('node', nodeId))
    const name = nodeName(node ?? { id: nodeId })
    if (!session?.open)
      return Promise.reject(new StatusError('Unavailable', `node ${name} is not connected`))
    const id = request.id || newId(this.#deps.random)
    const sendRequest = (): void => session.send({ stream: { ...request, id } })
    const opened = this.#rendezvous.expect(nodeId, id, sendRequest)
    return opened.then(stream => {
      this.#streams.add(nodeId, request, stream)
      return stream
    })
  }

  /** Accepts a stream that an agent opened in response to `openStream`. */
  attachStream(
    peer: { readonly nodeId: string },
    first: StreamFrame,
    stream: DispatcherFrameStream,
  ): void {
    this.#rendezvous.attach(peer, first, stream)
  }

  #reset(): void {
    const term = this.#term
    if (!term) return
    term.assigner.reset()
    term.health.trigger()
  }

  #notice(tx: ReadTx, change: StoreChange): void {
    const term = this.#term
    if (!term) return
    term.assigner.notice(tx, change)
    if (change.before && !change.after) tx.loads?.forget(change.kind, change.before.id)
    if (change.kind === 'node') this.#noticeNode(term, change.before, change.after)
    if (change.kind !== 'cluster') return
    this.#noticeRoots(change.before, change.after)
    this.#noticePurges(change.before, change.after)
  }

  #noticePurges(before: Cluster | undefined, after: Cluster | undefined): void {
    if (!after?.logPurges.length || equal(before?.logPurges, after.logPurges)) return
    const logPurges = { purges: after.logPurges, nowMs: this.#deps.clock.now() }
    for (const session of this.#roster.sessions()) if (session.open) session.send({ logPurges })
  }

  #noticeRoots(before: Cluster | undefined, after: Cluster | undefined): void {
    const nodes = (): number => this.#deps.store.view(tx => tx.list('node').length)
    const [known, roots] = [rootsFor(before, nodes), rootsFor(after, nodes)]
    if (equal(roots, known)) return
    for (const session of this.#roster.sessions()) if (session.open) session.send({ roots })
  }

  #noticeNode(term: DispatcherTerm, before: Node | undefined, after: Node | undefined): void {
    const id = (after ?? before)?.id ?? ''
    if (!after) {
      this.#roster.remove(id)
      this.#rendezvous.fail(new StatusError('Unavailable', `node ${id} was removed`), id)
      term.health.removed(id)
    } else if (before && affectsNodeAgent(before, after)) {
      const session = this.#roster.get(id)
      if (session?.open) session.send({ node: after })
    }
    if (before) this.#streams.nodeChanged(before, after)
    if (!before && after) term.health.joined(id)
    if (equal(before?.manager, after?.manager)) return
    const managers = this.#deps.store.view(managerAddresses)
    if (equal(managers, term.managers)) return
    term.managers = managers
    for (const session of this.#roster.sessions())
      if (session.open) session.send({ managers: { addresses: managers } })
  }
}

/**
 * Whether a change to a node object must be sent to its agent. This is the case if the spec, role,
 * volume leases or Raft membership changed.
 */
function affectsNodeAgent(before: Node, after: Node): boolean {
  return (
    before.role !== after.role ||
    before.manager?.address !== after.manager?.address ||
    before.description?.leaseReleased !== after.description?.leaseReleased ||
    !equal(before.volumeLeases, after.volumeLeases) ||
    !equal(before.spec, after.spec)
  )
}

/**
 * Returns the addresses at which agents can connect to managers. Unreachable managers are omitted.
 */
function managerAddresses(tx: ReadTx): readonly string[] {
  return tx
    .list('node')
    .flatMap(({ manager }) =>
      manager && manager.address !== '' && manager.reachability !== Reachability.UNREACHABLE
        ? [manager.address]
        : [],
    )
}
