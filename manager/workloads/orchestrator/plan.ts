// The input and the result of one reconciliation.
import type { LogDriver, Node, Service, ServiceSpec, Task, Wait } from '../../../proto/index.ts'
import type { CapacityOutlook } from '../../scheduler/room.ts'
import type { GroupCheckOptions } from '../../gate/group.ts'
import type { AwaitedPredecessor } from '../../gate/predecessors.ts'

/** The input to one reconciliation. Every field is required, because most turn on a safety check. */
export interface ReconcileInput extends ServiceFacts, TaskFacts, PlanChecks {
  /** Set by reconcile(): whether a task of the former mode has what a new one on the node needs. */
  readonly awaitsFormerMode?: ((nodeId: string) => boolean) | undefined
  readonly service: Service
  /** All tasks of the service, including stopped and removed tasks. */
  readonly tasks: readonly Task[]
  readonly nodes: ReadonlyMap<string, Node>
  /** The leader's wall-clock time, in Unix milliseconds. */
  readonly nowMs: number
  /** How long this manager has been the leader. */
  readonly ledForMs: number
  /** The cluster's default log driver, for tasks whose service does not specify one. */
  readonly defaultLogDriver: LogDriver | null
  /** The tasks of the services that join this one. */
  readonly sidecars: readonly Task[]
  /** The tasks whose node no longer satisfies their constraints or reservations. See unfit.ts. */
  readonly unfitIds: ReadonlySet<string>
  newId(): string
  /** Returns the next value of the cluster-wide task creation sequence. */
  nextOrder(): number
}

/** What other objects mean for the service. See facts.ts. */
export interface ServiceFacts {
  /** The services that still hold what new tasks need, so that those are only prepared. */
  readonly predecessors: readonly AwaitedPredecessor[]
  /** The tasks of the services that stop for this one. */
  readonly predecessorTasks: readonly Task[]
  /** The newest version whose tasks hold what another service waits for, or 0. */
  readonly lastHeldVersion: number
  /** Whether new tasks must wait for a rollback to restore the files in their volumes. */
  readonly awaitsFileRollback: boolean
  /** Whether Skein deployed the service from a Compose file. */
  readonly isFromFile: boolean
  /** Whether another service waits for this one to complete. */
  readonly isMigration: boolean
  /** Whether a rollback has restored an image that is older than the working revision's. */
  readonly hasOlderImage: boolean
  readonly generatesFiles: boolean
  /** Whether a service whose stack was started again must wait for a dependency. */
  readonly hasUnmetDependencies: boolean
  /** How long a stopped service's dependents may take to stop, or undefined once they have. */
  readonly dependentsStopMs: number | undefined
  /** Until when a dependency may explain a failed task. See rollout/watch/. */
  readonly troubledUntilMs: number | undefined
  /** The name of another service of the group on which the same release has failed. */
  readonly failedPeer: string | undefined
  /** The volumes and host paths of earlier revisions that only other services write to now. */
  readonly sourcesTakenOver: ReadonlySet<string>
  /** Set while the outdated tasks have to stop together with those of other services. */
  readonly jointStopWait: Wait | undefined
  /** Until when the service must have no task, because its `pre_start` steps need the data. */
  readonly stoppedForStepsUntilMs: number
  /** Whether the working revision needs a network that a joint stop has yet to create again. */
  readonly lacksWorkingNetwork: boolean
  /** Which of the service and its sidecars belong to a group. */
  readonly groupedServiceIds: ReadonlySet<string>
}

/** Each field selects some of the service's tasks, by ID. */
export interface TaskFacts {
  /** They join the namespaces of a task that has stopped or is being stopped. */
  readonly lostJoinIds: ReadonlySet<string>
  /** They mount data that is missing on their node. */
  readonly missingDataIds: ReadonlySet<string>
  /** Their node is recorded as the home of their slot's data. */
  readonly dataHomeIds: ReadonlySet<string>
  /** They are on a DOWN node, and may still be writing to network storage. */
  readonly unfencedWriterIds: ReadonlySet<string>
  /** The name of a node without a running daemon, whose host may send requests to them. */
  readonly staleSenders: ReadonlyMap<string, string>
  /** Why a drain must not interrupt them yet. */
  readonly dependentWaits: ReadonlyMap<string, Wait>
}

/** Checks whose argument is part of the plan, so that their result cannot be read in advance. */
export interface PlanChecks {
  /** Whether every node on the task's networks has an endpoint table that lists it as ready. */
  isServed(task: Task): boolean
  /** Whether a pending task fits on a node, and whether its predecessors must stop first. */
  roomFor(task: Task, predecessors: readonly Task[]): CapacityOutlook
  /** Returns why the service cannot return to the ports and routes of an earlier spec. */
  portConflict(spec: ServiceSpec): string | undefined
  /** Returns why the task's group cannot spare it, or undefined if it can. */
  groupObstacle(task: Task, options: GroupCheckOptions): Wait | undefined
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
