import { chunks } from '../../../runtime/collections.ts'
import { Loop } from '../../../runtime/loop.ts'
import { TimeSlicer } from '../../../runtime/pace.ts'
import { TaskState } from '../../../proto/index.ts'
import { observedState } from '../../../services/task/task.ts'
import { NO_ROUTES, type RouteTable } from '../../../services/routes/table.ts'
import type { LoopDeps } from '../../controller/loop.ts'
import { duration } from '../../metrics/instruments.ts'
import { equal } from '../../../runtime/equal.ts'
import { IO } from '../../../runtime/instruments.ts'
import type { StoreChange, ReadTx } from '../../state/store/types.ts'
import {
  type AssignedNetwork,
  type NetworkSource,
  type NodeAssignmentSet,
  isLive,
  nodeSet,
  withCurrentTables,
} from './assignments.ts'
import { batchDelayAfter, reportDelayMs, ASSIGNER_PAUSE } from './cadence.ts'
import { TableResumption } from './resumption.ts'
import { RouteChanges } from './route-changes.ts'
import { RouteTables } from './route-tables.ts'
import type { SessionRegistry } from './session-registry.ts'
import { SentCounts } from './sent-counts.ts'
import type { RetainedTables } from './diff.ts'
import type { DispatcherSession } from './session.ts'
import { TableChanges } from './table-changes.ts'
import { NetworkTables } from './tables.ts'
import { priorityOf } from '../../../services/service/priority.ts'

/** Combines a burst of commits into one message. */
const DEBOUNCE_MS = 1
/** Retry interval for sending changes to a busy agent. */
const BUSY_MS = 20
/** Number of nodes whose assignments are read together. Reading them takes a few milliseconds. */
const BATCH_NODES = 128

/** The assignments that are about to be sent to an agent. */
interface Outgoing {
  readonly session: DispatcherSession
  readonly set: NodeAssignmentSet
  readonly routes: RouteTable
}

/** Sends assignment changes to the connected agents. An instance lasts for one leadership term. */
export class Assigner {
  readonly #deps: LoopDeps
  readonly #roster: SessionRegistry
  readonly #tables = new NetworkTables()
  readonly #routes = new RouteTables()
  readonly #routeChanges = new RouteChanges()
  /** Nodes whose assignments may have changed, with the time of the first change (monotonic ms). */
  readonly #dirty = new Map<string, number>()
  /**
   * Nodes whose only pending changes are endpoint or route table updates, each mapped to the time
   * of its first pending change.
   */
  readonly #behind = new Map<string, number>()
  /** Networks that may have changed, with the time of the first change. */
  readonly #dirtyNetworks = new Map<string, number>()
  /**
   * The version of each network's endpoint table that was sent in the previous round of
   * assignments.
   */
  readonly #sent = new Map<string, AssignedNetwork>()
  /**
   * The version of each network's endpoint table that is being sent in the current round of
   * assignments. The versions are pinned because commits continue during a round, and sending each
   * agent the newest table would require a separate diff per agent.
   */
  readonly #fixed = new Map<string, AssignedNetwork>()
  /**
   * Nodes that were marked dirty during the current round of assignments, or since their batch was
   * read, with the time of the first change. Their new tasks may need newer endpoint tables.
   */
  readonly #late = new Map<string, number>()
  readonly #flush: Loop
  readonly #resumption: TableResumption
  /**
   * The store version at the start of the previous round of assignments. Every node that is not
   * marked dirty has been sent the endpoint tables as of this version.
   */
  #sentVersion = 0
  /** Number of messages sent in the previous round of assignments. */
  #messages = 0
  #isSending = false
  #isFirst = true

  constructor(deps: LoopDeps, roster: SessionRegistry) {
    this.#deps = deps
    this.#roster = roster
    const { store, clock, random, log } = deps
    this.#resumption = new TableResumption(store, this.#tables)
    store.view(tx => this.#tables.reset(tx))
    this.#flush = new Loop({
      name: 'assignments',
      clock,
      random,
      log,
      debounceMs: DEBOUNCE_MS,
      rest: ASSIGNER_PAUSE,
      patience: () => batchDelayAfter(this.#messages),
      pass: () => this.#pass(),
    })
  }

  async stop(): Promise<void> {
    await this.#flush.stop()
  }

  /** Marks all nodes dirty after a snapshot has replaced the store's state. */
  reset(): void {
    this.#deps.store.view(tx => this.#tables.reset(tx))
    this.#routes.reset()
    for (const id of this.#roster.nodeIds()) this.mark(id)
  }

  /**
   * Marks as dirty the nodes that are affected by a store change.
   * @param tx the state after the change
   */
  notice(tx: ReadTx, change: StoreChange): void {
    const nowMs = this.#deps.clock.monotonic()
    for (const id of this.#tables.notice(tx, change)) {
      if (!this.#dirtyNetworks.has(id)) this.#dirtyNetworks.set(id, nowMs)
      this.#flush.trigger()
    }
    if (this.#routes.notice(change)) this.#flush.trigger()
    if (change.kind === 'node' && change.after) {
      const session = this.#roster.get(change.after.id)
      if (session && this.#lacksRoutes(tx, session)) this.mark(session.nodeId)
    }
    // The set of nodes that need this network may have changed.
    if (change.kind === 'network') {
      const id = (change.after ?? change.before)?.id ?? ''
      for (const { nodeId, assigned } of this.#roster.sessions())
        if (assigned?.networks.has(id) || this.#tables.needs(nodeId, id)) this.mark(nodeId)
    }
    if (change.kind === 'service' && priorityOf(change.before) !== priorityOf(change.after))
      for (const { nodeId } of tx.tasksOfService((change.after ?? change.before)?.id ?? ''))
        this.mark(nodeId)
    if (change.kind !== 'task') return
    for (const task of [change.before, change.after])
      if (task && task.nodeId !== '' && affectsAgent(change)) this.mark(task.nodeId)
  }

  /**
   * Marks a node as dirty because its assignments may have changed. The changes are sent in the
   * next round of assignments.
   */
  mark(nodeId: string): void {
    if (!this.#roster.get(nodeId)) return
    const nowMs = this.#deps.clock.monotonic()
    if (!this.#dirty.has(nodeId)) this.#dirty.set(nodeId, nowMs)
    if (this.#isSending && !this.#late.has(nodeId)) this.#late.set(nodeId, nowMs)
    this.#flush.trigger()
  }

  /**
   * Returns the store version up to which table changes have been sent to the session, or 0 if it
   * is unknown.
   */
  versionOf({ nodeId, assigned }: DispatcherSession): number {
    if (!assigned || this.#dirty.has(nodeId) || this.#behind.has(nodeId)) return 0
    const isWaiting = this.#isSending || this.#dirtyNetworks.size > 0
    return isWaiting ? this.#sentVersion : this.#deps.store.version
  }

  async #pass(): Promise<void> {
    const sent = new SentCounts()
    this.#isSending = true
    try {
      await this.#send(sent)
    } finally {
      this.#isSending = false
      this.#messages = sent.messages
      sent.report(this.#deps.registry)
    }
    if (this.#dirty.size + this.#behind.size > 0) this.#flush.trigger(BUSY_MS)
  }

  async #send(sent: SentCounts): Promise<void> {
    const { store, clock, registry } = this.#deps
    await this.#prepareNetworks()
    this.#fixed.clear()
    this.#late.clear()
    store.view(tx => this.#markNetworks(tx))
    store.view(tx => this.#markRoutes(tx))
    const shared = new TableChanges()
    const delay = duration(registry, 'skein_dispatcher_assignment_delay_seconds', IO)
    const pace = new TimeSlicer(clock)
    const reportWithinMs = reportDelayMs(this.#dirty.size)
    for (const batch of this.#batches())
      for (const { session, set, routes } of store.view(tx => this.#read(tx, batch))) {
        const { nodeId } = session
        const sinceMs = this.#dirty.get(nodeId) ?? this.#behind.get(nodeId) ?? 0
        this.#settle(nodeId)
        if (!session.open) continue
        const changes = session.assign(set, {
          shared,
          routes: { table: routes, shared: this.#routeChanges },
          kept: session.assigned ? undefined : store.view(tx => this.#keptBy(tx, session)),
          tablesVersion: this.#sentVersion,
          reportWithinMs,
        })
        if (!changes) continue
        sent.add(changes)
        delay.observe((clock.monotonic() - sinceMs) / 1_000)
        if (pace.isDue()) await pace.pause()
      }
  }

  /**
   * Returns the nodes to process in this round of assignments. Nodes that change after this call
   * wait for the next round. The nodes of a batch are on the same network, and share its diff.
   */
  #batches(): readonly (readonly string[])[] {
    const nodeIds = new Set([...this.#dirty.keys(), ...this.#behind.keys()])
    const byNetwork = Map.groupBy(nodeIds, nodeId => [...this.#tables.neededBy(nodeId)].at(-1))
    return [...byNetwork.values()].flatMap(group => [...chunks(group, BATCH_NODES)])
  }

  /** Reads a batch's assignments from one store version. Busy agents wait for the next round. */
  #read(tx: ReadTx, nodeIds: readonly string[]): readonly Outgoing[] {
    if (nodeIds.some(id => this.#late.has(id))) this.#fixed.clear()
    const batch: Outgoing[] = []
    for (const nodeId of nodeIds) {
      this.#late.delete(nodeId)
      const session = this.#roster.get(nodeId)
      if (!session?.open) this.#settle(nodeId)
      else if (!session.isBusy)
        batch.push({ session, set: this.#setOf(tx, session), routes: this.#routesOf(tx, session) })
    }
    return batch
  }

  /** Clears a node's pending changes, unless it has changed again since its batch was read. */
  #settle(nodeId: string): void {
    this.#behind.delete(nodeId)
    const changedMs = this.#late.get(nodeId)
    if (changedMs === undefined) this.#dirty.delete(nodeId)
    else this.#dirty.set(nodeId, changedMs)
  }

  #routesOf(tx: ReadTx, { nodeId, takesRoutes }: DispatcherSession): RouteTable {
    return takesRoutes ? this.#routes.of(tx.get('node', nodeId)) : NO_ROUTES
  }

  #lacksRoutes(tx: ReadTx, session: DispatcherSession): boolean {
    return session.assigned !== undefined && session.routes !== this.#routesOf(tx, session)
  }

  /** Rebuilds the route tables once for this round, and marks the nodes whose table has changed. */
  #markRoutes(tx: ReadTx): void {
    if (!this.#routes.refresh(tx)) return
    const nowMs = this.#deps.clock.monotonic()
    for (const session of this.#roster.sessions())
      if (!this.#behind.has(session.nodeId) && this.#lacksRoutes(tx, session))
        this.#behind.set(session.nodeId, nowMs)
  }

  #keptBy(tx: ReadTx, { knownTables }: DispatcherSession): RetainedTables | undefined {
    const since = knownTables && this.#resumption.since(tx, knownTables.version)
    return since && { networks: new Set(knownTables.networks), since }
  }

  #setOf(tx: ReadTx, { nodeId, assigned }: DispatcherSession): NodeAssignmentSet {
    const source: NetworkSource = {
      get: id => this.#fixed.get(id) ?? this.#fix(tx, id),
      neededBy: id => this.#tables.neededBy(id),
    }
    const isDirty = this.#dirty.has(nodeId)
    return isDirty || !assigned ? nodeSet(tx, nodeId, source) : withCurrentTables(assigned, source)
  }

  /**
   * Pins the network's current endpoint table, so that all remaining nodes in this round of
   * assignments receive the same version.
   */
  #fix(tx: ReadTx, id: string): AssignedNetwork | undefined {
    const network = this.#tables.get(tx, id)
    if (network) this.#fixed.set(id, network)
    return network
  }

  /**
   * Builds large tables incrementally. A new leader has to build all tables, which takes 250 ms for
   * 10,000 endpoints.
   */
  async #prepareNetworks(): Promise<void> {
    const { store, clock } = this.#deps
    const pace = new TimeSlicer(clock)
    const ids = this.#isFirst ? store.view(tx => tx.list('network').map(({ id }) => id)) : []
    this.#isFirst = false
    for (const id of new Set([...ids, ...this.#dirtyNetworks.keys()]))
      while (store.view(tx => this.#tables.prepare(tx, id))) if (pace.isDue()) await pace.pause()
  }

  /**
   * Finds the networks whose endpoint tables have actually changed, and marks the nodes on those
   * networks as dirty.
   */
  #markNetworks(tx: ReadTx): void {
    this.#sentVersion = tx.version
    const changed = new Map<string, number>()
    for (const [id, sinceMs] of this.#dirtyNetworks) {
      const network = this.#fix(tx, id)
      if (network === this.#sent.get(id)) continue
      changed.set(id, sinceMs)
      if (network) this.#sent.set(id, network)
      else this.#sent.delete(id)
    }
    this.#dirtyNetworks.clear()
    if (changed.size === 0) return
    for (const { nodeId, assigned } of this.#roster.sessions())
      for (const [id, sinceMs] of changed)
        if (assigned?.networks.has(id) && !this.#behind.has(nodeId))
          this.#behind.set(nodeId, sinceMs)
  }
}

/**
 * Whether a change to a task must be sent to its agent. A status that the agent reported is not
 * sent back to it, unless that status means that the task no longer needs its secrets, configs and
 * networks.
 */
function affectsAgent(change: Extract<StoreChange, { kind: 'task' }>): boolean {
  const { before, after } = change
  if (!before || !after) return true
  const assigned = observedState(after) >= TaskState.ASSIGNED
  return (
    before.desiredState !== after.desiredState ||
    before.nodeId !== after.nodeId ||
    before.startAfterMs !== after.startAfterMs ||
    before.refreshedAtMs !== after.refreshedAtMs ||
    before.leaving?.withdrawnAtMs !== after.leaving?.withdrawnAtMs ||
    before.spared !== after.spared ||
    before.storage?.keepsVolumes !== after.storage?.keepsVolumes ||
    isLive(before) !== isLive(after) ||
    !equal(before.networks, after.networks) ||
    assigned !== observedState(before) >= TaskState.ASSIGNED
  )
}
