import type { Duplex } from '../../../runtime/duplex.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { make } from '../../../proto/codec.ts'
import {
  type AgentInstance,
  type AgentMessage,
  type Assignments,
  EndpointState,
  type ManagerMessage,
  type NetworkTable,
  type Task,
  v1,
} from '../../../proto/index.ts'
import { inParts } from '../../../proto/parts.ts'
import { endpointOf } from '../../../services/net/endpoint-list.ts'
import { NO_ROUTES, type RouteTable } from '../../../services/routes/table.ts'
import type { TableAckTracker } from './table-acks.ts'
import type { NodeAssignmentSet } from './assignments.ts'
import {
  type AssignmentDiff,
  type RetainedTables,
  assignmentsOf,
  completeSet,
  difference,
  emptyDifference,
  resumedSet,
} from './diff.ts'
import type { KnownTables } from './resumption.ts'
import type { RouteChange, RouteChanges } from './route-changes.ts'
import type { TableChanges } from './table-changes.ts'

/** Version of the protocol between managers and agents. */
export const PROTOCOL = 1
/**
 * An agent is considered busy if it has more than this many unread messages. The limit is high
 * enough to allow for the initial messages of a session.
 */
const BUSY_BACKLOG = 4
/** An agent's session is closed if the agent has more than this many unread messages. */
export const BACKLOG_MAX = 2_000
/**
 * Maximum number of versions of one endpoint table to retain while waiting for the agent to apply
 * them.
 */
const VERSIONS_MAX = 256

/** A network's table and the assignment revision in which it was sent. */
interface Version {
  readonly revision: number
  readonly table: NetworkTable
}

export interface AssignmentDelivery {
  readonly shared: TableChanges
  /** The node's route table, and the cache of differences between route tables. */
  readonly routes?: { readonly table: RouteTable; readonly shared: RouteChanges } | undefined
  /**
   * The endpoint tables that the agent already has. The session's first message does not need to
   * resend them.
   */
  readonly kept: RetainedTables | undefined
  /** The store version that the endpoint tables reflect. */
  readonly tablesVersion: number
  /** See Assignments.report_within_ms. */
  readonly reportWithinMs: number
}

/** The node that opened a stream. */
export interface AgentPeer {
  readonly nodeId: string
  readonly address: string
  /** ID of the manager that relays the stream, if any. */
  readonly forwardedFrom?: string | undefined
}

/** One agent's session, starting with its hello message. */
export class DispatcherSession {
  readonly id: string
  readonly nodeId: string
  readonly address: string
  /** ID of the manager that relays the session, if any. */
  readonly relayedBy: string | undefined
  readonly stream: Duplex<AgentMessage, ManagerMessage>
  /** The agent process, as it last described itself. */
  instance: AgentInstance | undefined
  /** Number of challenges to which the agent has responded. */
  responses = 0
  /** Whether the relaying manager reported that the agent closed the stream. */
  isClosedByAgent = false
  /** Resolves when the last description that the agent sent has been stored. */
  described: Promise<unknown> | undefined
  /** Whether the node was last heard through a probe, which means that this stream was stuck. */
  isBypassed = false
  /** Whether this session is, or has been, its node's current session. */
  wasCurrent = false
  hasEnded = false
  /** Set once the node is registered and may receive messages. */
  open = false
  /** The endpoint tables that the agent already had when the session began. */
  knownTables: KnownTables | undefined
  /** Whether the agent runs a proxy. Other agents are sent no routes or keys. */
  takesRoutes = false
  /** The digest of the route table that the agent already had when the session began. */
  knownRoutes = ''
  #routes = NO_ROUTES
  #sent: NodeAssignmentSet | undefined
  #revision = 0
  /**
   * The versions of each network's endpoint table, oldest first: the latest version that the node
   * has applied, followed by the versions sent to it since then.
   */
  readonly #versions = new Map<string, readonly Version[]>()
  #applied = 0
  readonly #tableAcks: TableAckTracker

  constructor(
    id: string,
    peer: AgentPeer,
    stream: Duplex<AgentMessage, ManagerMessage>,
    tableAcks: TableAckTracker,
  ) {
    this.#tableAcks = tableAcks
    this.id = id
    this.nodeId = peer.nodeId
    this.address = peer.address
    this.relayedBy = peer.forwardedFrom
    this.stream = stream
  }

  /** The assignments that were last sent, or undefined if none have been sent yet. */
  get assigned(): NodeAssignmentSet | undefined {
    return this.#sent
  }

  /** The route table that was last sent. */
  get routes(): RouteTable {
    return this.#routes
  }

  /**
   * Whether the agent is behind on reading its messages. If so, assignment changes are held back
   * and batched into one message, because a slow agent would otherwise fall ever further behind.
   */
  get isBusy(): boolean {
    return this.stream.backlog > BUSY_BACKLOG
  }

  /**
   * Sends the changes since the last call, or the complete assignments on the first call. Returns
   * the changes that were sent, if any.
   */
  assign(
    set: NodeAssignmentSet,
    { shared, kept, routes, ...facts }: AssignmentDelivery,
  ): AssignmentDiff | undefined {
    const next = this.#revision + 1
    const routeChange = routes && this.#routeChange(routes.table, routes.shared)
    const changes = this.#sent
      ? (difference(this.#sent, set, this.#revision, next, shared) ??
        (routeChange && emptyDifference(this.#revision, next)))
      : kept
        ? resumedSet(set, next, shared, kept)
        : completeSet(set, next, shared)
    // Store the new set even if nothing was sent, because its task statuses may have changed.
    this.#sent = set
    if (!changes) return undefined
    this.#revision = next
    for (const id of changes.own.removedNetworks) this.#forget(id)
    for (const { networkId } of changes.tables) {
      const table = set.networks.get(networkId)
      if (!table) continue
      this.#remember(networkId, { revision: next, table })
    }
    const own = { ...changes.own, ...facts }
    const parts = changes.tables.map(({ message }) => message)
    if (routeChange) parts.push(routeChange.last)
    for (const piece of routeChange?.pieces ?? []) this.#send(piece)
    const proxy = routeChange?.last.assignments.proxy ?? null
    const whole = mergedMessage({ ...changes, own: { ...own, proxy } })
    this.#send(inParts(whole, [{ message: 'assignments', assignments: own }, ...parts]))
    return changes
  }

  #routeChange(table: RouteTable, shared: RouteChanges): RouteChange | undefined {
    const before = this.#routes
    this.#routes = table
    return this.#sent ? shared.between(before, table) : shared.first(table, this.knownRoutes)
  }

  /** Records that the agent has applied all revisions up to `revision` to its kernel and proxy. */
  setApplied(revision: number): void {
    const before = this.#applied
    if (revision <= before) return
    this.#applied = revision
    for (const [id, versions] of this.#versions) {
      const reached = versions.findLastIndex(version => version.revision <= revision)
      if (reached > 0) this.#versions.set(id, versions.slice(reached))
      for (const version of versions.slice(0, reached + 1))
        if (version.revision > before) this.#tableAcks.settled(version.table)
    }
  }

  /**
   * Records an endpoint table version that was sent to the node. If the node applies no changes for
   * a long time, its current version is dropped from the history. The node's table is then treated
   * as unknown, as if the node had never applied one.
   */
  #remember(networkId: string, version: Version): void {
    const versions = [...(this.#versions.get(networkId) ?? []), version]
    const oldest = versions.length > VERSIONS_MAX ? versions.shift() : undefined
    this.#versions.set(networkId, versions)
    this.#tableAcks.sent(version.table)
    if (oldest && oldest.revision > this.#applied) this.#tableAcks.settled(oldest.table)
  }

  #forget(networkId: string): void {
    const versions = this.#versions.get(networkId) ?? []
    this.#versions.delete(networkId)
    for (const { revision, table } of versions)
      if (revision > this.#applied) this.#tableAcks.settled(table)
  }

  /**
   * Whether the node has programmed the task as a ready endpoint on every network that the node and
   * the task share. During a RouteHold, its proxy must hold the task's requests instead.
   */
  serves(task: Task): boolean {
    return this.#inTables(task, table =>
      task.routeHold && table.ingress
        ? endpointOf(table.endpoints, task.id)?.state === EndpointState.ENDPOINT_UNREPLACED
        : isReadyIn(table, task.id),
    )
  }

  /**
   * Whether the node has stopped treating the task as a ready endpoint on every network that the
   * node and the task share.
   */
  hasWithdrawn(task: Task): boolean {
    return this.#inTables(task, table => !isReadyIn(table, task.id))
  }

  /** Returns the tables of the ingress networks in the versions that the node has applied. */
  appliedIngressTables(): readonly NetworkTable[] {
    const sent = [...(this.#sent?.networks ?? [])].filter(([, table]) => table.ingress)
    return sent.flatMap(([id, table]) => {
      const [first] = this.#versions.get(id) ?? []
      if (!first) return table
      return first.revision <= this.#applied ? first.table : []
    })
  }

  #inTables(task: Task, predicate: (table: NetworkTable) => boolean): boolean {
    if (!this.#sent) return false
    return task.networks.every(({ networkId }) => {
      const versions = this.#versions.get(networkId) ?? []
      const [first] = versions
      if (!first) return true
      // The node will apply each pending version in turn, so the condition must hold for all of
      // them.
      const isApplied = first.revision <= this.#applied
      return isApplied && versions.every(({ table }) => predicate(table))
    })
  }

  send(init: Parameters<typeof make<typeof v1.ManagerMessage>>[1]): void {
    this.#send(make(v1.ManagerMessage, init))
  }

  #send(message: ManagerMessage): void {
    if (this.stream.backlog > BACKLOG_MAX) {
      this.end(
        new StatusError(
          'ResourceExhausted',
          `the agent is not reading its session stream (more than ${BACKLOG_MAX} unread messages)`,
        ),
      )
      return
    }
    this.stream.send(message)
  }

  end(error: StatusError): void {
    this.close()
    this.stream.end(error)
  }

  /** Releases the session's state after its stream has closed. */
  close(): void {
    this.open = false
    this.hasEnded = true
    for (const id of this.#versions.keys()) this.#forget(id)
  }
}

/**
 * Returns one message that contains all changes. The parts are merged lazily because the encoder
 * reads them directly, and copying a table's endpoints for each agent would dominate the cost of
 * sending.
 */
function mergedMessage(
  changes: AssignmentDiff,
): Extract<ManagerMessage, { message: 'assignments' }> {
  let joined: Assignments | undefined
  return {
    message: 'assignments',
    get assignments() {
      joined ??= assignmentsOf(changes)
      return joined
    },
  }
}

function isReadyIn({ endpoints }: NetworkTable, taskId: string): boolean {
  return endpointOf(endpoints, taskId)?.state === EndpointState.ENDPOINT_READY
}
