// The only code that tells a service's task to stop. It begins the shutdown sequence: the task
// leaves every endpoint table, its connections drain, and its agent then sends the stop signal.
// test/tidy/gate.test.ts lists who may call it, and with which cause.
import {
  type Leaving,
  RestartCondition,
  type ServiceSpec,
  type Task,
  TaskState,
} from '../../proto/index.ts'
import { drainEndsWhenIdle } from '../../services/model/idle-drain.ts'
import type { StopCause } from '../../services/model/stop-cause.ts'
import { drainWaitMs, isOnHostNetwork, writtenVolumes } from '../../services/model/task-shutdown.ts'
import { isJobTask, observedState } from '../../services/model/task.ts'
import { statusIn } from '../state/task-status.ts'

export interface TaskStop {
  readonly cause: StopCause
  /** Whether the task is deleted once it has stopped, instead of staying in its slot's history. */
  readonly removes?: boolean
  /** Set if the slot's next task has to wait for this one: the reason that users see. */
  readonly stopFirst?: string | undefined
}

export interface StopContext {
  readonly nowMs: number
  /** The service's spec, for its drain wait. Null or unset if it is not known. */
  readonly spec?: ServiceSpec | null | undefined
  /** Whether neither traffic nor commands can reach the task. */
  readonly isLost?: boolean
  /** Whether the task may serve again if its node turns out to be unable to stop it. */
  readonly isFallback?: boolean
}

/** Returns the task as it must be stored, or the same task if it has already been told to stop. */
export function stopTask(task: Task, stop: TaskStop, context: StopContext): Task {
  const desiredState = stop.removes ? TaskState.REMOVE : TaskState.SHUTDOWN
  if (task.desiredState >= desiredState) return task
  const stopped = { ...task, desiredState, leaving: task.leaving ?? leavingOf(task, stop, context) }
  if (observedState(task) >= TaskState.ASSIGNED || !task.status) return stopped
  // No agent would report the state of a task that was never assigned.
  const status = statusIn(task, TaskState.SHUTDOWN, 'no longer needed', context.nowMs)
  return { ...stopped, status }
}

/** Returns null if there is nothing to wait for and nothing to record. */
function leavingOf(
  task: Task,
  { cause, stopFirst }: TaskStop,
  { nowMs, spec = null, isLost, isFallback }: StopContext,
): Leaving | null {
  const serves = observedState(task) === TaskState.RUNNING && !isLost
  const isListed = serves && task.networks.length > 0
  // Nothing takes over while a volume is copied, so a drain wait would only prolong the downtime.
  const waitMs = serves && cause !== 'volume' && cause !== 'backup' ? drainWaitMs(task, spec) : 0
  const endedByDrain = cause === 'drain' && task.spec?.restart?.condition === RestartCondition.NONE
  if (!isListed && waitMs === 0 && stopFirst === undefined && !endedByDrain) return null
  // The members of a database may not take over from each other until one has exited.
  const isBalanced =
    task.routePorts.length > 0 ||
    Boolean(task.endpoint?.ports.length) ||
    ((isListed || isOnHostNetwork(task.spec)) && writtenVolumes(task).length === 0)
  const hasPeers = isBalanced && (spec?.replicated?.replicas ?? 0) > 1
  return {
    sinceMs: nowMs,
    waitMs,
    withdrawnAtMs: isListed ? 0 : nowMs,
    unacknowledged: '',
    stopFirst: stopFirst ?? '',
    ...(stopFirst !== undefined && { stopFirstCause: cause }),
    ...(stopFirst !== undefined && hasPeers && { hasPeers: true }),
    ...(endedByDrain && { endedByDrain }),
    ...(waitMs > 0 && drainEndsWhenIdle(task, spec) && { endsWhenIdle: true }),
    ...(isListed && isFallback && !isJobTask(task) && { fallback: true }),
  }
}
