import { type Node, NodeState, type Task, TaskState } from '../../proto/index.ts'
import { nodeName } from '../kinds/object-names.ts'

// Predicates on a task's desired and observed state. As in Swarm, resource reservations depend on
// the observed state, and the task counts used for spreading depend on the desired state.

/**
 * Label in a task's `serviceLabels` that identifies the owner of its standalone container, or of
 * its service if the other labels do not.
 */
export const OWNER_LABEL = 'skein.owner'

/** The user-facing name of each task state. */
const STATE_NAMES: Readonly<Record<TaskState, string>> = {
  [TaskState.NEW]: 'new',
  [TaskState.PENDING]: 'pending',
  [TaskState.ASSIGNED]: 'assigned',
  [TaskState.ACCEPTED]: 'accepted',
  [TaskState.PREPARING]: 'preparing',
  [TaskState.READY]: 'ready',
  [TaskState.STARTING]: 'starting',
  [TaskState.RUNNING]: 'running',
  [TaskState.COMPLETE]: 'complete',
  [TaskState.SHUTDOWN]: 'shutdown',
  [TaskState.FAILED]: 'failed',
  [TaskState.REJECTED]: 'rejected',
  [TaskState.REMOVE]: 'remove',
  [TaskState.ORPHANED]: 'orphaned',
}

const STATES = new Map<string, TaskState>(
  Object.entries(STATE_NAMES).map(([state, name]) => [name, Number(state) as TaskState]),
)

/**
 * Returns the lower-case name of a task state, as accepted by `docker service ps --filter`. An
 * unknown state is formatted as `state-<n>`.
 */
export function stateName(state: TaskState): string {
  return STATE_NAMES[state] ?? `state-${state}`
}

/** Looks up a state by its case-insensitive name. Returns undefined if the name is unknown. */
export function stateFromName(name: string): TaskState | undefined {
  return STATES.get(name.toLowerCase())
}

/** Returns the task's observed state, which is NEW until an agent has reported a state. */
export function observedState(task: Task): TaskState {
  return task.status?.state ?? TaskState.NEW
}

/** Whether the task has exited with an error that its deploy was told to ignore. */
export function isIgnoredFailure(task: Task): boolean {
  return task.ignoresFailure && observedState(task) === TaskState.FAILED && exitCodeOf(task) !== 0
}

/** The reasons with which a task fails if the engine cannot start its container. */
const START_FAILURES: ReadonlySet<string> = new Set([
  'image',
  'other-platform',
  'create',
  'start',
  'mount',
  'network',
  'port',
  'in-use',
])

/** Returns 0 if the command never ran, although the engine then records a code such as 128. */
export function exitCodeOf({ status }: Task): number {
  return START_FAILURES.has(status?.reason ?? '') ? 0 : (status?.container?.exitCode ?? 0)
}

/** Whether the task's work counts as done, so that it is not retried and its dependents may run. */
export function hasCompleted(task: Task): boolean {
  return observedState(task) === TaskState.COMPLETE || isIgnoredFailure(task)
}

/** Whether the allocator or the scheduler has tried to place the task, and has said why it cannot. */
export function isUnschedulable(task: Task): boolean {
  return observedState(task) < TaskState.ASSIGNED && Boolean(task.status?.error)
}

/** Whether the state is final: the container will never run (again). */
export function isTerminal(state: TaskState): boolean {
  return state >= TaskState.COMPLETE
}

/**
 * Whether the managers want the task to exist, i.e. to be prepared, to run or, for a job, to run to
 * completion.
 */
export function isDesired(task: Task): boolean {
  return task.desiredState <= TaskState.COMPLETE
}

/** Whether the task is running, and has not been told to stop. */
export function isRunningAsDesired(task: Task): boolean {
  return isDesired(task) && observedState(task) === TaskState.RUNNING
}

/**
 * Whether the task is running or may still run: it has not been told to stop and has not been
 * reported as stopped.
 */
export function isRunnable(task: Task): boolean {
  return isDesired(task) && observedState(task) <= TaskState.RUNNING
}

/**
 * Whether the task holds resource reservations and host ports on its node. A task holds them from
 * the time it is assigned until it is reported as stopped, regardless of how long ago the stop was
 * requested.
 */
export function holdsResources(task: Task): boolean {
  const state = observedState(task)
  return task.nodeId !== '' && state >= TaskState.ASSIGNED && state <= TaskState.RUNNING
}

/**
 * Whether the task counts toward spread scheduling and the replicas-per-node limit. A task counts
 * if it has not been told to stop and has not reached a terminal state.
 */
export function isActive(task: Task): boolean {
  return isDesired(task) && !isTerminal(observedState(task))
}

/**
 * Whether the task's process can serve requests. An unhealthy service task cannot. A standalone
 * container's task is RUNNING for as long as the container exists, regardless of health, so the
 * engine's container state is used instead. Connections wait while a backup pauses a container.
 */
export function isServing(task: Task): boolean {
  if (observedState(task) !== TaskState.RUNNING) return false
  const { state, health } = task.status?.container ?? {}
  return isStandalone(task) ? state === 'running' || state === 'paused' : health !== 'unhealthy'
}

/**
 * Whether a standalone container has a process, including one that is paused or waiting to be
 * restarted.
 */
export function hasProcess({ status }: Task): boolean {
  return ['running', 'restarting', 'paused'].includes(status?.container?.state ?? '')
}

/** Whether a standalone container or a job's container exited while its engine was not responding. */
export function diedWithoutEngine({ status }: Task): boolean {
  return status?.reason === 'engine-down'
}

/** Whether the task is a standalone container that has a restart policy. */
export function isRestartedByEngine({ engine }: Task): boolean {
  return !['', 'no'].includes(engine?.restartPolicy ?? '')
}

/** Whether the task belongs to a standalone container (`docker run`) rather than a service. */
export function isStandalone(task: Task): boolean {
  return task.containerWorkloadId !== ''
}

/** Whether the task belongs to a global service, and therefore uses the data on its own node. */
export function isPerNode(task: Task): boolean {
  return task.slot === 0 && !isStandalone(task)
}

/**
 * Whether the task is known to belong to a job. A job's first run has iteration 0, just like the
 * tasks of ordinary services, so its tasks can be recognized only while their desired state is
 * COMPLETE. Callers that need this information after requesting a shutdown must save it first.
 */
export function isJobTask(task: Task): boolean {
  return task.desiredState === TaskState.COMPLETE || task.jobIteration > 0
}

/** Returns the ID of the service or standalone container that owns the task. */
export function ownerId(task: Task): string {
  return task.serviceId || task.containerWorkloadId
}

/**
 * The task's display name: `web.2`, `web.<node id>` for a global service, or the container name for
 * a standalone container.
 */
export function taskName(task: Task): string {
  if (isStandalone(task)) return task.serviceName
  return `${task.serviceName}.${task.slot === 0 ? task.nodeId : task.slot}`
}

/** Like taskName(), for messages: a global task is named after its node's host name. */
export function taskLabel(task: Task, node: Node | undefined): string {
  return taskName(node ? { ...task, nodeId: nodeName(node) } : task)
}

/** The name of the slot whose data the task uses. A one-off command uses another service's slot. */
export function dataSlotName(task: Task): string {
  const source = task.oneOffSource
  return taskName(source ? { ...task, serviceName: source.serviceName } : task)
}

/** The name of the task's container in the engine, `web.2.<task id>`. Names are never reused. */
export function containerName(task: Task): string {
  return `${taskName(task)}.${task.id}`
}

/** Returns the time at which the task was created, in Unix ms. */
export function createdAtMs(task: Task): number {
  return task.meta?.createdAtMs ?? task.status?.observedAtMs ?? 0
}

/** Comparator that sorts tasks from oldest to newest. */
export function byAge(a: Task, b: Task): number {
  return a.createdOrder - b.createdOrder || (a.id < b.id ? -1 : a.id > b.id ? 1 : 0)
}

/** Returns the time at which a manager stored the task's current state, in Unix ms. */
export function appliedAtMs(task: Task): number {
  return task.status?.appliedAtMs || task.status?.observedAtMs || 0
}

/**
 * Whether the task has been told to stop but still holds resources on a reachable node. Its ports
 * and reservations are freed once the node reports that it has stopped.
 */
export function isVacating(task: Task, node: Node | undefined): boolean {
  const isReachable = node !== undefined && node.status?.state !== NodeState.DOWN
  return !isDesired(task) && holdsResources(task) && isReachable
}

export function isSameSlot(
  a: Pick<Task, 'slot' | 'nodeId'>,
  b: Pick<Task, 'slot' | 'nodeId'>,
): boolean {
  return a.slot === b.slot && (a.slot !== 0 || a.nodeId === b.nodeId)
}

/** False for a task whose output is discarded, such as an attached one-off command. */
export function keepsLog({ spec }: Task): boolean {
  return spec?.logDriver?.name !== 'none'
}
