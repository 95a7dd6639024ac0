import type {
  Config,
  ContainerStatus,
  LogEntry,
  LogsQuery,
  NetworkAttachment,
  Node,
  NodeDescription,
  Port,
  Secret,
  Task,
} from '../../proto/index.ts'

/** The current state of a task's container, as reported by the engine. */
export interface Observation {
  readonly phase: 'absent' | 'created' | 'running' | 'exited'
  /** Empty if the container has no health check. */
  readonly health: '' | 'starting' | 'healthy' | 'unhealthy'
  /**
   * True if the engine will emit no event when the health check fails, so the container has to be
   * polled.
   */
  readonly needsHealthPolling?: boolean
  /** The time after which the observation changes even if the engine emits no event. */
  readonly recheckInMs?: number | undefined
  /** Set while the task must stay STARTING because it does not listen on its ports. */
  readonly portWait?: 'awaiting-port' | 'not-listening'
  /** Describes the ports on which the container should listen but does not. */
  readonly portError?: string
  /** Describes the disk without which the engine has restarted a standalone container. */
  readonly dataError?: string
  /** Meaningful only if the container has exited. */
  readonly exitCode: number
  /** True if the container was killed because others had used up the node's memory. */
  readonly isShortageVictim?: boolean
  /**
   * A user-facing error: why the container exited, or the output of its last failed health probe.
   */
  readonly error: string
  readonly container: ContainerStatus | null
  /** The task's host-mode ports, with the port numbers that the engine chose. */
  readonly ports: readonly Port[]
  /** The names of the container's anonymous volumes by mount target. Unset if it has none. */
  readonly anonymousVolumes?: Readonly<Record<string, string>>
  /** True if those volumes must be kept even though the managers have not requested it. */
  readonly hasVolumeData?: boolean
  /** For a job's task: the anonymous volumes that no slot keeps, which are not among the above. */
  readonly ownVolumes?: Readonly<Record<string, string>>
  /** Those of `ownVolumes` that are set aside. Set once the container has exited, if it has any. */
  readonly output?: Readonly<Record<string, string>>
  /** See AnonymousVolumes.are_empty. */
  readonly areVolumesEmpty?: boolean
  /**
   * True if the container's networks differ from the task's. Applies only to standalone containers.
   */
  readonly isMisconnected?: boolean
  /**
   * True if Executor.setAside() has stopped and renamed the container, or a reboot has removed its
   * lease file. Applies only to standalone containers.
   */
  readonly isSetAside?: boolean
}

export const ABSENT: Observation = {
  phase: 'absent',
  health: '',
  exitCode: 0,
  error: '',
  container: null,
  ports: [],
}

/** The secrets and configs that the managers sent to this node. */
export interface TaskObjects {
  secret(id: string): Secret | undefined
  config(id: string): Config | undefined
  /** Returns this node's Node object, for use in template expansion. */
  node(): Node
}

/** Returns the node's other tasks that write to a location. See locationOf(). */
export type WriterFinder = (location: string) => readonly Task[]

/** The locations of databases that a command may write to. All, until it has been observed. */
export type HeldLocations = readonly string[] | 'all'

/**
 * Controls one task's container. Every method is idempotent and may be retried after any failure,
 * even after an agent restart. Methods throw StatusError; the codes Unavailable, DeadlineExceeded,
 * Aborted and ResourceExhausted are retryable.
 */
export interface Controller {
  /**
   * Returns the state of the container without changing it.
   * @param isQuiet true if the engine has reported no change to the container since the last
   * observation; defaults to false
   */
  observe(isQuiet?: boolean): Promise<Observation>
  /**
   * Returns the names of the secrets and configs that the container needs but that the managers
   * have not sent yet.
   */
  missing(): readonly string[]
  /**
   * Prepares the image, volumes, networks and files, and creates the container without starting it.
   * Stops early if `signal` aborts.
   */
  prepare(signal: AbortSignal): Promise<void>
  /**
   * Starts the container unless it has been started before.
   * @param again start it even then, because an operator has overridden the fence that stopped it
   */
  start(again?: boolean): Promise<void>
  /**
   * Sends the stop signal, waits for the grace period, then kills the container. Resolves once the
   * container is no longer running.
   * @param graceMs an upper limit on the grace period, which also applies to a stop that is already
   * in progress
   */
  stop(graceMs?: number): Promise<void>
  /**
   * Returns the number of connections that the container has accepted so far, or undefined unless
   * it certainly has no client now.
   */
  acceptedIfIdle?(): number | undefined
  /** Whether the container seems to be serving a request. Polled after the drain wait. */
  hasRequest?(): boolean
  /** No other task may start with these locations until this one has exited. */
  heldLocations?(): HeldLocations
  /** Deletes the secrets and configs of a container that will not run again. */
  release(): Promise<void>
  /**
   * Removes the container and its files, and by default its anonymous volumes.
   * @param latest the task with its current status, which is recorded with its archived log
   */
  remove(keepsVolumes?: boolean, latest?: Task): Promise<void>
  /**
   * Replaces the task's spec. The new spec may differ only in secrets and configs that can be
   * updated in a running container.
   */
  amend?(task: Task): void
  /** Called if TaskStorage.keeps_volumes is set after the task was assigned. */
  keepVolumes?(): void
  /**
   * Writes the updated spec's secrets and configs into the running container, and sends any signals
   * configured for them.
   */
  refresh?(): Promise<void>
  /**
   * Sets the desired networks of an existing container. The next `observe` call compares them with
   * the actual networks. Applies only to standalone containers.
   */
  rewire?(networks: readonly NetworkAttachment[]): void
  /**
   * Connects the container to its desired networks and disconnects it from all others. Applies only
   * to standalone containers.
   */
  connect?(): Promise<void>
  /**
   * Restores a container that is set aside (Observation.isSetAside), and starts it if its restart
   * policy requires.
   */
  reinstate?(): Promise<void>
}

/** An entry in the list of this node's containers. */
export interface ContainerSummary {
  readonly containerId: string
  readonly taskId: string
  readonly phase: 'created' | 'running' | 'exited'
  /** True if the host created the container under a previous node ID. Defaults to false. */
  readonly isOfFormerNode?: boolean
  /**
   * True if the container belongs to no service, so it may hold the only copy of its data. Defaults
   * to false.
   */
  readonly isStandalone?: boolean
  /** True if Executor.setAside() has stopped and renamed the container. Defaults to false. */
  readonly isSetAside?: boolean
  /**
   * The volume names and host paths that the container mounts read-write. Defaults to an empty
   * list.
   */
  readonly writes?: readonly string[]
}

/** Log lines of one task's container, oldest first. */
export type LogLines = AsyncIterable<LogEntry>

/**
 * Listens for container changes. `atMs` (epoch milliseconds) is set only for changes that the agent
 * itself caused by creating or starting the container. Any observation made after that time already
 * reflects the change.
 */
export type ChangeListener = (taskId: string | undefined, atMs?: number) => void

/** Runs containers on this node. */
export interface Executor {
  /** Creates a controller for the task, without calling the engine. */
  controller(task: Task, objects: TaskObjects, writersOf?: WriterFinder): Controller
  /** All containers of the cluster's tasks on this host, in any state. */
  list(): Promise<readonly ContainerSummary[]>
  /**
   * Stops and removes a container that belongs to no task. The container's configured grace period
   * applies.
   */
  discard(containerId: string): Promise<void>
  /**
   * Stops a standalone container, renames it and clears its restart policy, but preserves the
   * container and its data. If the task is assigned to this node again, its controller reverts
   * these changes.
   */
  setAside(containerId: string): Promise<void>
  /**
   * Calls `listener` with the ID of a task whose container changed, or with undefined if changes
   * may have been missed. Calls `onNode` when the result of `describe` may have changed, and
   * `onDefaultBridge` when a container joins or leaves that bridge. Returns a function that cancels
   * the watch.
   */
  watch(
    listener: ChangeListener,
    onNode?: () => void,
    onDefaultBridge?: (containerId: string) => void,
  ): () => void
  /** Deletes the files of tasks that are not in `taskIds`. */
  cleanUp(taskIds: ReadonlySet<string>): Promise<void>
  /**
   * Resolves if the engine can list containers. The promise may never settle if the engine is
   * stuck.
   * @throws StatusError
   */
  checkResponsive(): Promise<void>
  /**
   * Whether the kernel shows that a container that was started has no process left. Does not call
   * the engine. Returns false if that cannot be determined.
   */
  isGone(container: Pick<ContainerStatus, 'containerId' | 'pid'>): Promise<boolean>
  /** Describes the node's engine and hardware. */
  describe(): Promise<NodeDescription>
  /** @throws StatusError NotFound when the task has no container (yet) */
  logs(task: Task, query: LogsQuery, signal: AbortSignal): LogLines
}
