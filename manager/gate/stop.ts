// The only code that tells a service's task to stop. It begins the shutdown sequence: the task
// leaves every endpoint table, its connections drain, and its agent then sends the stop signal.
// A planned cause is accepted only by the functions that run the group check themselves.
// test/tidy/gate.test.ts lists who may call them, and with which cause.
import {
  type Leaving,
  RestartCondition,
  type ServiceSpec,
  type Task,
  TaskState,
  type Wait,
  v1,
} from '../../proto/index.ts'
import { drainEndsWhenIdle } from '../../services/task/idle-drain.ts'
import type { StopCause } from '../../services/task/stop-cause.ts'
import { drainWaitMs, isOnHostNetwork, writtenVolumes } from '../../services/task/shutdown.ts'
import { isJobTask, observedState } from '../../services/task/task.ts'
import { statusIn } from '../state/task-status.ts'
import { isLasting } from '../../services/wait/wait.ts'
import type { Tx } from '../state/store/types.ts'
import { type GroupCheckOptions, groupObstacle, requireMembers } from './group.ts'
import { make } from '../../proto/codec.ts'

/** The task has failed or is out of reach, or the user has asked for the stop. */
export type UncheckedCause = Extract<
  StopCause,
  'exit' | 'joined' | 'lost' | 'scale' | 'request' | 'eviction' | 'restore'
>

const COPY_CAUSES: ReadonlySet<StopCause> = new Set(['volume', 'backup', 'restore'])

export interface TaskStop<Cause extends StopCause = StopCause> {
  readonly cause: Cause
  /** Whether the task is deleted once it has stopped, instead of staying in its slot's history. */
  readonly removes?: boolean
  /** Set if the slot's next task has to wait for this one: the reason that users see. */
  readonly stopFirst?: string | undefined
  /** How long the container may keep running, if it turns out to have started. */
  readonly finishWithinMs?: number
}

export interface PlannedStop extends TaskStop {
  /** The task that justifies the stop. The decision is repeated if that task changes first. */
  readonly because?: Task | undefined
  /** Set for an update that leaves a gap: how many gaps its settings permit. */
  readonly parallelism?: number
  /** Set if waiting would protect nothing, because the task cannot continue as a member. */
  readonly isInevitable?: boolean
}

export interface GroupCheck {
  obstacle(options: GroupCheckOptions): Wait | undefined
  /** Whether the task's revision returns mostly errors. */
  readonly servesErrors: boolean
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
export function stopTask(task: Task, stop: TaskStop<UncheckedCause>, context: StopContext): Task {
  return shutDown(task, stop, context)
}

/** Like `stopTask`, for any cause. Returns a wait instead if a group cannot spare the task. */
export function stopIfSpared(
  task: Task,
  stop: PlannedStop,
  context: StopContext,
  check: GroupCheck,
): Task | Wait {
  const { cause, because, stopFirst, parallelism, isInevitable } = stop
  if (isInevitable || cause === 'exit' || cause === 'joined') return shutDown(task, stop, context)
  const overlaps = because !== undefined && stopFirst === undefined
  const staysDown = cause === 'drain' && because === undefined
  const wait = check.obstacle({ overlaps, staysDown, parallelism: parallelism ?? 1 })
  // A task that returns mostly errors is kept only for a member that is about to return.
  const isExpendable = check.servesErrors && (overlaps || parallelism !== undefined)
  return wait && !(isExpendable && isLasting(wait, context.nowMs))
    ? wait
    : shutDown(task, stop, context)
}

/**
 * Stops tasks that count as one, unless a group cannot spare them. The transaction is repeated if
 * a member that it counts on changes first.
 * @param stopOf returns undefined for a task that has stopped already, or that stops later
 * @returns the wait, if nothing was written
 */
export function stopTogether(
  tx: Tx,
  tasks: readonly Task[],
  stopOf: (task: Task) => TaskStop | undefined,
  context: StopContext & { readonly ignoresGroup?: boolean },
): Wait | undefined {
  const wait = context.ignoresGroup ? undefined : groupObstacle(tx, tasks)
  if (wait) return wait
  requireMembers(tx, tasks)
  for (const task of tasks) {
    const stop = stopOf(task)
    if (stop) tx.update('task', shutDown(task, stop, context))
  }
  return undefined
}

/** Marks a stopped task's slot to be started again in dependency order. It gets no more traffic. */
export function asSuspended(task: Task, nowMs: number): Task {
  const { fallback: _, ...leaving } =
    task.leaving ?? make(v1.Leaving, { sinceMs: nowMs, withdrawnAtMs: nowMs })
  return { ...task, leaving: { ...leaving, suspended: true } }
}

function shutDown(task: Task, stop: TaskStop, context: StopContext): Task {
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
  { cause, stopFirst, finishWithinMs }: TaskStop,
  { nowMs, spec = null, isLost, isFallback }: StopContext,
): Leaving | null {
  if (finishWithinMs && observedState(task) >= TaskState.ASSIGNED)
    return make(v1.Leaving, { sinceMs: nowMs, withdrawnAtMs: nowMs, waitMs: finishWithinMs })
  const serves = observedState(task) === TaskState.RUNNING && !isLost
  const isListed = serves && task.networks.length > 0
  // Nothing takes over while a volume is copied, so a drain wait would only prolong the downtime.
  const isCopied = COPY_CAUSES.has(cause)
  const waitMs = serves && !isCopied ? drainWaitMs(task, spec) : 0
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
