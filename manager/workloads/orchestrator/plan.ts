// The input and the result of one reconciliation.
import type { LogDriver, Node, Service, ServiceSpec, Task, Wait } from '../../../proto/index.ts'
import type { CapacityOutlook } from '../scheduler/room.ts'
import type { GroupCheckOptions } from '../../gate/group.ts'

/** The input to one reconciliation: a service, its tasks, the nodes and the current time. */
export interface ReconcileInput {
  readonly service: Service
  /** All tasks of the service, including stopped and removed tasks. */
  readonly tasks: readonly Task[]
  readonly nodes: ReadonlyMap<string, Node>
  /** The leader's wall-clock time, in Unix milliseconds. */
  readonly nowMs: number
  /** How long this manager has been the leader. Defaults to a duration longer than any timeout. */
  readonly ledForMs?: number
  newId(): string
  /** Returns the next value of the cluster-wide task creation sequence. */
  nextOrder(): number
  /**
   * Whether every node on the task's networks has applied an endpoint table that lists the task as
   * ready.
   */
  isServed(task: Task): boolean
  /**
   * Whether a pending task fits on a node, and whether its predecessors must stop first to make
   * room.
   */
  roomFor(task: Task, predecessors: readonly Task[]): CapacityOutlook
  /**
   * Returns the reason why the service cannot return to the ports and routes of an earlier spec, or
   * undefined if it can.
   */
  portConflict(spec: ServiceSpec): string | undefined
  /** Whether the task's node still satisfies its constraints and reservations. See unfit.ts. */
  mayStay(task: Task): boolean
  /** Whether the task joins the namespaces of another task that has stopped or is being stopped. */
  hasLostJoinedTask(task: Task): boolean
  /** Whether new tasks must wait for a rollback to restore the files in their volumes. */
  awaitsFileRollback?(): boolean
  /** Whether the task mounts data that is missing on its node. */
  isDataMissing?(task: Task): boolean
  /** Whether the task's node is recorded as the home of its slot's data. Defaults to true. */
  isDataHome?(task: Task): boolean
  /** Whether the task is on a DOWN node, and may still be writing to network storage. */
  isUnfencedWriter?(task: Task): boolean
  /** Whether a host without a running daemon may send requests to the task. */
  hasStaleSender?(task: Task): boolean
  /** How long a stopped service's dependents may take to stop, or undefined once they have. */
  dependentsStopMs?(): number | undefined
  /** Returns why a drain must not interrupt the task yet. */
  dependentWait?(task: Task): Wait | undefined
  /** Whether another service waits for this one to complete. */
  isMigration?(): boolean
  /** Whether the service's image is older than that of its working revision. */
  hasOlderImage?(): boolean
  hasUnmetDependencies?(): boolean
  generatesFiles?(): boolean
  /** Until when dependencies were unavailable, or undefined without any. See rollout/watch/. */
  troubledUntilMs?(): number | undefined
  /** Whether another service mounts the volume or host path for writing. */
  isWrittenByOthers?(source: string): boolean
  /** Returns the name of another service of the group on which the same release has failed. */
  failedPeer?(): string | undefined
  isInGroup?(serviceId: string): boolean
  /** Returns why the task's group cannot spare it, or undefined if it can. */
  groupObstacle?(task: Task, options: GroupCheckOptions): Wait | undefined
  /** Whether tasks may only be prepared, because a pruned service still has their data or ports. */
  readonly awaitsPredecessor?: boolean
  /** Whether new tasks may stay STARTING until they listen. */
  readonly mayAwaitPorts?: boolean
  /** The tasks of the services that join this one. */
  readonly sidecars?: readonly Task[]
  /** The cluster's default log driver, for tasks whose service does not specify one. */
  readonly defaultLogDriver: LogDriver | null
}

/**
 * The result of one reconciliation. Tasks in `created` are new, and tasks in `updated` replace the
 * stored versions.
 */
export interface ReconcilePlan {
  readonly created: readonly Task[]
  readonly updated: readonly Task[]
  /**
   * Maps the ID of each task that is stopped in favour of another task to the ID of that
   * replacement. The plan only commits if the replacement has not changed in the meantime.
   */
  readonly replacedBy: ReadonlyMap<string, string>
  /**
   * The updated service, if its rollout has changed or if a rollback (see `rolledBack`) has changed
   * its spec.
   */
  readonly service: Service | undefined
  readonly rolledBack: boolean
  /** The time at which to reconcile again even if no event occurs, in Unix milliseconds. */
  readonly dueAtMs: number | undefined
  /** Whether a decision in this plan is waiting for nodes to apply their endpoint table updates. */
  readonly awaitsTables: boolean
  /** The reason for each task replacement, for metrics. */
  readonly causes: readonly RestartCause[]
}

export type RestartCause =
  | 'exit'
  | 'oom'
  | 'unhealthy'
  | 'rejected'
  | 'node_down'
  | 'drain'
  | 'rebalance'
  | 'update'
  | 'joined_task'
  | 'eviction'
