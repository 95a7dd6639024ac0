import type {
  Explanation,
  HostLoss,
  ManagerFacts,
  RaftPeerStatus,
  Task,
} from '../../proto/index.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { Log } from '../../runtime/log.ts'
import type { Random } from '../../runtime/random.ts'
import type { RegistryRateLimits } from '../../services/docker/images/rate-limits.ts'
import type { Permission } from '../../services/permissions/permissions.ts'
import type { AlertLoop } from '../alerts/loop.ts'
import type { AlertTransport } from '../alerts/send.ts'
import type { Addresses } from '../allocator/addresses.ts'
import type { InternetClient } from '../certificates/internet.ts'
import type { AttemptHistory } from '../git/history/history.ts'
import type { GitLinks } from '../git/links.ts'
import type { GitRunner } from '../git/runner.ts'
import type { ExternalCaClient } from '../nodes/ca/cfssl.ts'
import type { OpenStream } from '../nodes/dispatcher/streams.ts'
import type { ReadTx, Store } from '../state/store/types.ts'
import type { RepositoryListing } from '../../services/backup/lineage.ts'
import type { BackupQueue } from '../data/volumes/backup/loop.ts'

/** This manager's view of the Raft group. */
export interface RaftStatus {
  readonly raftId: number
  /** One of leader, follower, candidate or learner. */
  readonly role: string
  readonly term: number
  readonly leader: number
  readonly lastIndex: number
  readonly commitIndex: number
  readonly appliedIndex: number
  readonly snapshotIndex: number
  readonly peers: readonly RaftPeerStatus[]
  /** See MemberStatus. */
  readonly oneSuffices?: boolean
  readonly trouble?: string | undefined
}

/** Lists the verified cluster state backups in a repository, newest first. */
export type ListSavedStates = (location: {
  readonly repository: string
  readonly environment: Readonly<Record<string, string>>
}) => Promise<RepositoryListing>

/** The dependencies of the control API. */
export interface ControlDeps {
  /** A per-call store that authorizes every write and records the caller as its author. */
  readonly store: Store
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  /**
   * Whether the caller has a permission for the given owner, or for any owner if none is given.
   * Undefined for callers that have all permissions. Writes do not need this check because `store`
   * authorizes them.
   */
  readonly permits?: (permission: Permission, owner?: string) => boolean
  /** This manager's node ID. */
  readonly nodeId: () => string
  /**
   * Resolves once the store contains every write that was acknowledged before the call. It is
   * called before each read so that a deposed leader does not serve stale state. Undefined if the
   * store is not replicated.
   */
  readonly current?: () => Promise<void>
  /** Access to the manager's Raft group. Undefined if the store is not replicated. */
  readonly raft?: {
    status(): RaftStatus
    /** Returns this manager's Raft and disk status. */
    facts(): Promise<ManagerFacts>
    /**
     * Requests the status of the manager at an address. Rejects if that manager does not respond.
     */
    fetchFacts(address: string): Promise<ManagerFacts>
  }
  /** Client for external CAs. Undefined if this manager cannot call them. */
  readonly signers?: ExternalCaClient | undefined
  /** Resolves and probes routed host names. Undefined if this manager cannot. */
  readonly internet?: InternetClient | undefined
  /** Undefined if this manager cannot send alerts. */
  readonly alerts?: AlertTransport | undefined
  /** Undefined if this manager cannot run git. */
  readonly git?: GitRunner | undefined
  /** Only the leader has a result. */
  readonly gitLinks?: () => GitLinks | undefined
  /** Only the leader has a result. */
  readonly backupQueue?: () => BackupQueue | undefined
  /** Undefined if this manager has only the latest attempt of each link. */
  readonly gitHistory?: AttemptHistory | undefined
  /** Groups problems as the leader's alert loop does. Undefined without control loops. */
  readonly conditions?: AlertLoop['conditions']
  /** Predicts the effect of losing each node. Only the leader has a result. */
  readonly hostLoss?: () => Promise<HostLoss> | undefined
  /** Lists the cluster state backups. Undefined if this manager cannot run restic. */
  readonly listSaved?: ListSavedStates | undefined
  /** The registries that limit this node's requests. Undefined if limits are not tracked. */
  readonly rateLimits?: RegistryRateLimits | undefined
  /** Opens a stream to a node. Undefined if this manager cannot query nodes. */
  readonly openStream?: OpenStream
  /**
   * Returns the address allocator for all networks. Undefined if this manager cannot assign
   * addresses.
   * @throws StatusError FailedPrecondition if this manager is not the leader
   */
  readonly addresses?: () => Addresses
  /**
   * Whether every node on the task's networks has programmed the task's endpoint as ready. If
   * undefined, the check is skipped.
   */
  readonly isServed?: (task: Task) => boolean
  /**
   * Calls the listener whenever the result of isServed() may have changed, and returns a function
   * that unsubscribes. If undefined, callers poll the container instead of waiting for its next
   * change.
   */
  readonly onServed?: (listener: () => void) => () => void
  /** See Dispatcher.nodesLackingPorts(). Undefined without control loops. */
  readonly nodesLackingPorts?: (serviceIds: readonly string[]) => Promise<readonly string[]>
  /** Notes that the client of a one-off command is still there. Undefined without control loops. */
  readonly renewOneOff?: (id: string) => void
  /** Called for each watch that is closed because its client is too slow. */
  readonly watchDropped?: (() => void) | undefined
  /** Runs the scheduler in explain mode for a task against the given state. */
  readonly explain?: (tx: ReadTx, task: Task, mayView: (other: Task) => boolean) => Explanation
}
