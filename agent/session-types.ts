import type {
  AgentInstance,
  AgentMessage,
  Assignments,
  KnownTables,
  LoadReport,
  Node,
  NodeDescription,
  NodeWork,
  RootCertificates,
  StreamRequest,
} from '../proto/index.ts'
import type { StatusError } from '../runtime/errors.ts'
import type { Log } from '../runtime/log.ts'
import type { Detour, DetourDeps } from './detour.ts'
import type { AgentMetrics, SessionFailure } from './metrics.ts'
import type { SpareConnections } from './spare-connections.ts'
import type { LogArchive } from './logs/archive.ts'

export interface AgentSessionDeps extends DetourDeps {
  readonly log: Log
  readonly metrics: AgentMetrics
  readonly spares: Pick<SpareConnections, 'sized' | 'managersChanged'>
  /** Returns the node's description for the hello message. */
  description(): NodeDescription
  /**
   * Returns the endpoint tables that the node already has, so that the manager does not need to
   * resend them.
   */
  knownTables(): KnownTables | undefined
  /** Returns the digest of the node's route table, or undefined if the node has no proxy. */
  knownRoutes?(): string | undefined
  work?(): NodeWork | undefined
  /**
   * Whether any task on the node depends on the node's lease, which is renewed by messages from the
   * leader.
   */
  isUrgent(): boolean
  /** Returns the node's load if the leader needs a new report. */
  load?(isNewSession: boolean): LoadReport | undefined
  /** Called when the session has opened. `send` can be used until the session closes. */
  opened(send: (message: AgentMessage) => void): void
  /**
   * Applies assignments. Returns false if earlier assignments were missed, in which case the
   * session is closed and the next session starts with a complete set.
   */
  assignments(assignments: Assignments): boolean
  /** Called when the manager has acknowledged a heartbeat. */
  acknowledged(tablesVersion: number): void
  /** Called when the leader has acknowledged a QUORUM_HEARTBEAT. */
  quorumConfirmed?(): void
  reported(sequence: number): void
  stream(request: StreamRequest, address: string): void
  node(node: Node): void
  roots(roots: RootCertificates): void
  readonly logArchive?: Pick<LogArchive, 'purge'> | undefined
}

/** The session loop's side of one session. */
export interface SessionAttempt {
  readonly address: string
  /** The time allowed for reconnecting, as received during the previous session. */
  readonly returnWithinMs: number
  /** See Hello.unreachable. */
  readonly unreachable: readonly string[]
  /** See Hello.work. */
  readonly work?: NodeWork | undefined
  instance(): AgentInstance
  /** @param relayedTo the leader's address, if the session is relayed */
  welcomed(sessionId: string, relayedTo: string | undefined): void
}

/** The result of a session. */
export interface AgentSessionResult {
  readonly reason: SessionFailure
  readonly error: StatusError | undefined
  /** Monotonic time at which the welcome message arrived, or undefined if it never did. */
  readonly openedMs: number | undefined
  /** The time window over which agents should stagger their reconnections. */
  readonly returnWithinMs: number
  /** A route to the leader that worked while this session's manager did not respond. */
  readonly detour?: Detour | undefined
}
