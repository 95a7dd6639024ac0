import {
  Monitoring,
  RestartCondition,
  RolloutCode,
  RolloutStage,
  type Task,
  TaskState,
  type UpdateConfig,
  UpdateFailureAction,
  UpdateOrder,
} from '../../../proto/index.ts'
import { CONFIRM_LIMIT_MS, isMonitored } from '../../../services/model/monitor.ts'
import { mayRestart } from '../../../services/model/restart.ts'
import {
  appliedAtMs,
  createdAtMs,
  isRunnable,
  observedState,
  taskName,
} from '../../../services/model/task.ts'
import { activeConfig, isPaused, isRollback, isUpdating } from '../../../services/model/update.ts'
import { hasOldFiles } from '../../../services/model/outdated.ts'
import { rolloutOf } from '../../../services/model/rollout-record.ts'
import { reasonOf } from '../../../services/model/rollout-text.ts'
import { type RolloutEvent, transition } from '../rollout/machine.ts'
import { awaitsPlacement, isDisplaced, STOP_FIRST } from './displaced.ts'
import { excludedTasks, stopExcluded } from './update-excluded.ts'
import { skippedNodesText } from './global.ts'
import { earlierAttempt, isFailingSlot } from './update-retry.ts'
import { completionObstacle, placementObstacle, reportWait, updateObstacle } from './update-wait.ts'
import { type PlanDraft, isFromFuture, onLostNode } from './draft.ts'
import { isRunning, isStopped, newest, type TaskSlot, wanted } from './slots.ts'
import { ONE_WRITER, whyExclusive } from './takeover.ts'
import { keptVolumesOf, hasKeptVolumes } from '../../../services/model/kept-volumes.ts'
import { hasFailedToListen } from '../../../services/model/listening.ts'

// Rolling updates. So that a new leader can continue an update, each step is derived from stored
// state: which slots are outdated, which have a task with the new version, and when that task first
// ran. A slot counts towards `parallelism` until its new task has started or exited, and for the
// `delay` period after that. The failure ratio is computed over all slots that the update has
// changed or will change.

/**
 * How long an agent has to replace the files in a running container. After this timeout, the task
 * is replaced instead.
 */
const REFRESH_LIMIT_MS = 30_000

/**
 * How long a start-first replacement waits to be scheduled while its predecessor is still running.
 */
const CAPACITY_WAIT_MS = 5_000

const FILES_RECHECK_MS = 500

/** The progress of an update in one slot. */
interface SlotProgress {
  readonly slot: TaskSlot
  readonly dirty: boolean
  /**
   * The time at which the slot's new task first ran or exited, or undefined if it has done neither.
   */
  readonly doneAtMs: number | undefined
  readonly underWay: boolean
  readonly failed: Task | undefined
  /**
   * The slot's new task. Cleared once the agent confirms that the task's monitoring period has
   * passed.
   */
  readonly monitored: Task | undefined
  /** Tasks that only need updated file contents, which can be delivered without a restart. */
  readonly refreshable: readonly Task[]
}

/** Runs one step of the service's update on the slots that may currently be changed. */
export function stepUpdate(draft: PlanDraft, slots: readonly TaskSlot[]): void {
  if (isPaused(draft.service)) return
  const config = isUpdating(draft.service)
    ? activeConfig(draft.service)
    : draft.service.spec?.update
  // This flag stays true until the next update. Otherwise, slots that the rollback did not restart
  // would be started once it completed.
  const isRolledBack = isRollback(draft.service)
  const progress = slots.map(slot => progressOf(draft, slot, isRolledBack, config))
  const startFirst = config?.order === UpdateOrder.START_FIRST
  const hasExcluded = excludedTasks(draft).some(isRunnable)
  if (!isUpdating(draft.service)) {
    // Scaling resets the update status, and a global update may have to skip every outdated task.
    // In both cases, the status must still show that outdated tasks are running.
    const isIdle = rolloutOf(draft.service).stage === RolloutStage.STAGE_IDLE
    const isUnfinished =
      isIdle && (slots.some(slot => awaitsSuccessor(draft, slot)) || skippedNodesText(draft) !== '')
    // Reverting a later revision also resets the status of an update that was still waiting.
    const hasWork = progress.some(p => p.dirty || (p.underWay && awaitsSuccessor(draft, p.slot)))
    if (isUnfinished || hasExcluded || hasWork) raise(draft, { kind: 'replace' })
    else if (startFirst) freeCapacity(draft, slots)
    return
  }
  if (tooManyFailures(draft, progress, config)) return
  if (startFirst) freeCapacity(draft, slots)
  if (hasExcluded) stopExcluded(draft, config)
  if (!hasExcluded && !progress.some(p => p.dirty || p.underWay)) complete(draft, progress, config)
  // Running tasks keep serving for as long as their replacements could not start.
  else if (draft.situation.awaitsFileRollback?.()) draft.due(draft.nowMs + FILES_RECHECK_MS)
  else startSlots(draft, withEarlierAttempts(draft, progress), config)
}

/** Adds the slots that an earlier attempt has left unfinished, and lists failing slots first. */
function withEarlierAttempts(
  draft: PlanDraft,
  progress: readonly SlotProgress[],
): readonly SlotProgress[] {
  const all = progress.map(p => {
    if (p.dirty || p.underWay || isRollback(draft.service)) return p
    const left = earlierAttempt(draft, p.slot)
    return left ? { ...p, dirty: left === 'failed', underWay: left === 'starting' } : p
  })
  return partition(all, p => isFailingSlot(p.slot)).flat()
}

function progressOf(
  draft: PlanDraft,
  slot: TaskSlot,
  isRolledBack: boolean,
  config: UpdateConfig | null | undefined,
): SlotProgress {
  const version = draft.service.meta?.specVersion ?? 0
  const live = wanted(slot)
  const overdue = live.filter(task => isRefreshOverdue(draft, task))
  const mustMove = live.some(task => isDisplaced(draft, task))
  // A task that was evicted before it ran reveals nothing about the new version.
  const made = slot.tasks
    .filter(task => task.specVersion === version && !overdue.includes(task))
    .filter(task => !task.eviction || task.status?.runningAtMs)
    // A successor that was cancelled while the node still qualified has not updated the slot.
    .filter(task => !mustMove || observedState(task) !== TaskState.SHUTDOWN)
  const refreshable = live.filter(
    task => !isStopped(task) && !draft.isDirty(task) && hasOldFiles(task, draft.serviceOf(task)),
  )
  const doneTimes = made.flatMap(task => reachedAtMs(task) ?? [])
  const isStarting = made.some(t => live.includes(t) && !isStopped(t))
  const underWay = doneTimes.length === 0 && (isStarting || awaitsSuccessor(draft, slot))
  const current = live.some(
    task => !draft.isDirty(task) && !refreshable.includes(task) && !overdue.includes(task),
  )
  const last = newest(slot)
  // An update restarts slots that have stopped permanently, but a rollback does not.
  const ended =
    live.length === 0 && !isRolledBack && last !== undefined && !mayRestart(last, slot.tasks)
  const dirty = live.length > 0 ? !current : ended && last !== undefined && draft.isDirty(last)
  const first = made[0]
  const monitorMs = config?.monitorMs ?? 0
  const isFailure =
    first && hasFailed(first, monitorMs) && (dirty || !isFinishedOneOff(first, slot, monitorMs))
  return {
    slot,
    dirty,
    underWay,
    doneAtMs: doneTimes.length > 0 ? Math.min(...doneTimes) : undefined,
    failed: isFailure ? first : made.find(task => live.includes(task) && hasFailedToListen(task)),
    monitored: first && isMonitored(first) && !onLostNode(draft, first) ? first : undefined,
    refreshable,
  }
}

/** Whether an outdated task is kept because its up-to-date replacement is not running yet. */
function awaitsSuccessor(draft: PlanDraft, slot: TaskSlot): boolean {
  const live = wanted(slot).filter(task => !isStopped(task))
  if (live.length < 2) return false
  const [old, current] = partition(live, task => draft.isDirty(task))
  return old.length > 0 && current.length > 0 && !current.some(isRunning)
}

/** Whether the agent has failed to replace the task's files within the timeout. */
function isRefreshOverdue(draft: PlanDraft, task: Task): boolean {
  if (!awaitsFiles(task) || isStopped(task)) return false
  const limitMs = task.refreshedAtMs + REFRESH_LIMIT_MS
  if (draft.nowMs >= limitMs) return true
  draft.due(limitMs)
  return false
}

const awaitsFiles = (task: Task): boolean =>
  task.refreshedAtMs > 0 && task.status?.filesVersion !== task.specVersion

/**
 * Returns the time at which a task first reached RUNNING or a later state, or received the files of
 * its current spec.
 */
function reachedAtMs(task: Task): number | undefined {
  if (!isStopped(task) && awaitsFiles(task)) return undefined
  if (task.refreshedAtMs > 0) return task.refreshedAtMs
  if (task.status?.runningAtMs) return task.status.runningAtMs
  return observedState(task) >= TaskState.RUNNING ? appliedAtMs(task) : undefined
}

/**
 * Whether the task exited before it started running, or within `monitorMs` of starting. Unlike in
 * Swarm, tasks that the managers stopped (SHUTDOWN) or that were on a lost node (ORPHANED) are not
 * failures, because they reveal nothing about the new version. Report timestamps are only used for
 * agents from earlier releases, which do not confirm the monitoring period.
 */
function hasFailed(task: Task, monitorMs: number): boolean {
  const state = observedState(task)
  if (state <= TaskState.RUNNING || state === TaskState.SHUTDOWN || state === TaskState.ORPHANED)
    return false
  if (task.refreshedAtMs > 0) return appliedAtMs(task) - task.refreshedAtMs <= monitorMs
  const ranAtMs = task.status?.runningAtMs ?? 0
  const monitoring = task.status?.monitoring ?? Monitoring.UNMONITORED
  if (ranAtMs > 0 && monitorMs > 0 && monitoring !== Monitoring.UNMONITORED)
    return monitoring === Monitoring.MONITORED
  return ranAtMs === 0 || appliedAtMs(task) - ranAtMs <= monitorMs
}

/**
 * Whether the task is a one-off that exited with code 0 as intended. Swarm treats every early exit
 * as a failure, which makes one-off services impossible to update. Long-running servers also use
 * the `on-failure` restart condition, so the exit is still a failure if the task's predecessor had
 * been running for longer than `monitorMs` when the update stopped it.
 */
function isFinishedOneOff(task: Task, slot: TaskSlot, monitorMs: number): boolean {
  if (observedState(task) !== TaskState.COMPLETE) return false
  const condition = task.spec?.restart?.condition
  if (condition !== RestartCondition.ON_FAILURE) return condition === RestartCondition.NONE
  const before = slot.tasks[slot.tasks.indexOf(task) - 1]
  if (!before?.status?.runningAtMs || observedState(before) !== TaskState.SHUTDOWN) return true
  return appliedAtMs(before) - before.status.runningAtMs <= monitorMs
}

/**
 * Pauses or rolls back the update if the failure ratio is exceeded. Returns true if it did either.
 */
function tooManyFailures(
  draft: PlanDraft,
  progress: readonly SlotProgress[],
  config: UpdateConfig | null | undefined,
): boolean {
  const action = config?.failureAction ?? UpdateFailureAction.FAILURE_PAUSE
  if (action === UpdateFailureAction.FAILURE_CONTINUE) return false
  const failures = progress.flatMap(p => p.failed ?? [])
  const touched = progress.filter(p => p.dirty || p.underWay || p.doneAtMs !== undefined).length
  const isTolerated = failures.length / Math.max(1, touched) <= (config?.maxFailureRatio ?? 0)
  // A task that does not listen is never restarted, so tolerating it would stall the update.
  const failed = isTolerated ? failures.find(hasFailedToListen) : failures[0]
  if (!failed) return false
  const { previousSpec } = draft.service
  const taskId = failed.id
  const mayRollBack = action !== UpdateFailureAction.FAILURE_PAUSE && !isRollback(draft.service)
  const obstacle = (): string | undefined =>
    previousSpec ? draft.situation.portConflict(previousSpec) : 'the service has no previous spec'
  const detail = mayRollBack ? obstacle() : ''
  if (detail === undefined) {
    draft.rolledBack = true
    raise(draft, { kind: 'fail', reason: reasonOf(RolloutCode.ROLLED_BACK_BY_FAILURE, { taskId }) })
  } else {
    const reason = reasonOf(RolloutCode.PAUSED_BY_FAILURE, { taskId, detail })
    raise(draft, { kind: 'pause', reason })
  }
  return true
}

function raise(draft: PlanDraft, event: RolloutEvent): void {
  const next = transition(draft.service, event, draft.nowMs)
  if (next !== draft.service) draft.setService(next)
}

/**
 * Completes the update after a final monitoring period, once the agents have confirmed that the new
 * tasks ran for that long.
 */
function complete(
  draft: PlanDraft,
  progress: readonly SlotProgress[],
  config: UpdateConfig | null | undefined,
): void {
  const obstacle = completionObstacle(
    draft,
    progress.map(p => p.slot),
  )
  reportWait(draft, obstacle)
  if (obstacle !== '') return
  const delayMs = config?.delayMs ?? 0
  const monitorMs = config?.monitorMs ?? 0
  const lastMs = Math.max(-Infinity, ...progress.flatMap(p => p.doneAtMs ?? []))
  const atMs = lastMs + (delayMs >= monitorMs && delayMs > 0 ? delayMs + 1_000 : monitorMs)
  if (draft.nowMs < atMs) return draft.due(atMs)
  const monitored = monitorMs > 0 ? progress.flatMap(p => p.monitored ?? []) : []
  const limitMs = Math.max(0, ...monitored.map(confirmationLimitMs))
  if (monitored.length > 0 && draft.nowMs < limitMs) return draft.due(limitMs)
  const reason = reasonOf(RolloutCode.TASKS_REPLACED, {
    names: monitored.map(taskName),
    detail: skippedNodesText(draft),
  })
  raise(draft, { kind: 'complete', reason })
}

/**
 * Returns the deadline for the agent to confirm that the task ran for its whole monitoring period.
 */
function confirmationLimitMs(task: Task): number {
  return (reachedAtMs(task) ?? 0) + task.monitorMs + CONFIRM_LIMIT_MS
}

function startSlots(
  draft: PlanDraft,
  progress: readonly SlotProgress[],
  config: UpdateConfig | null | undefined,
): void {
  const delayMs = config?.delayMs ?? 0
  // A parallelism that was chosen for start-first could stop all replicas at once.
  const mustStopFirst = config?.order === UpdateOrder.START_FIRST && hasKeptVolumes(draft.service)
  const parallelism = mustStopFirst ? 1 : (config?.parallelism ?? 1)
  // For the same reason, the previous slot's new task must be receiving traffic.
  const isUnserved = (task: Task): boolean =>
    isRunning(task) && !draft.isDirty(task) && !draft.serves(task)
  if (mustStopFirst && progress.some(({ slot }) => wanted(slot).some(isUnserved))) return
  let free = parallelism === 0 ? Infinity : parallelism
  for (const { doneAtMs, underWay, dirty } of progress) {
    const restingUntilMs = doneAtMs === undefined ? -Infinity : doneAtMs + delayMs
    if (underWay) free -= 1
    else if (!dirty && draft.nowMs < restingUntilMs) {
      free -= 1
      draft.due(restingUntilMs)
    }
  }
  let waitsFor = placementObstacle(draft)
  for (const { slot, dirty, underWay, doneAtMs, refreshable } of progress) {
    // If a new task has failed while its predecessor is still running, the restart policy handles
    // the slot instead of the update.
    if (!dirty || underWay || doneAtMs !== undefined || free <= 0) continue
    free -= 1
    const startFirst =
      config?.order === UpdateOrder.START_FIRST && !keptVolumesOf(draft.service, slot)
    const obstacle = updateObstacle(draft, slot, startFirst)
    if (refreshable.length > 0) for (const task of refreshable) draft.refresh(task)
    else if (obstacle !== '') waitsFor = obstacle
    else replaceSlot(draft, slot, startFirst)
  }
  reportWait(draft, waitsFor)
}

/**
 * Stops the predecessor first if a start-first replacement can only be scheduled once the
 * predecessor is gone, for example because of a host port or a per-node replica limit. If the
 * blocking condition is transient or caused by another service, the replacement keeps waiting.
 */
function freeCapacity(draft: PlanDraft, slots: readonly TaskSlot[]): void {
  for (const slot of slots) {
    const [old, current] = partition(wanted(slot), task => draft.isDirty(task))
    const successor = current.find(task => observedState(task) === TaskState.PENDING)
    const predecessors = old.filter(isRunning)
    if (!successor || predecessors.length === 0) continue
    const checkAtMs = createdAtMs(successor) + CAPACITY_WAIT_MS
    if (draft.nowMs < checkAtMs && !isFromFuture(draft, successor)) {
      draft.due(checkAtMs)
      continue
    }
    if (draft.roomFor(successor, predecessors) !== 'instead') {
      draft.due(draft.nowMs + CAPACITY_WAIT_MS)
      continue
    }
    const why = `no node can run the old and new tasks at the same time: ${successor.status?.error || 'they are mutually exclusive'}`
    for (const task of predecessors) draft.supersede(task, successor, TaskState.SHUTDOWN, why)
    if (!isUpdating(draft.service) || isRollback(draft.service)) continue
    const reason = reasonOf(RolloutCode.STOPPING_FIRST, { name: taskName(successor), detail: why })
    raise(draft, { kind: 'replace', reason })
  }
}

function partition<T>(all: readonly T[], isFirst: (each: T) => boolean): [T[], T[]] {
  return [all.filter(isFirst), all.filter(each => !isFirst(each))]
}

/** Replaces a slot's tasks in the configured update order. */
function replaceSlot(draft: PlanDraft, slot: TaskSlot, startFirst: boolean): void {
  const live = wanted(slot)
  const why = keptVolumesOf(draft.service, slot) ? ONE_WRITER : STOP_FIRST
  // stopDisplaced() stops these tasks once the new task has a node.
  const kept = live.filter(task => awaitsPlacement(draft, task))
  const stopsFirst = !startFirst || (kept.length > 0 && whyExclusive(draft, slot) !== '')
  for (const task of live)
    if (stopsFirst && !kept.includes(task)) draft.end(task, TaskState.SHUTDOWN, why)
  const waits = stopsFirst && slot.tasks.some(task => !isStopped(task))
  draft.create({
    slot: slot.slot,
    nodeId: slot.nodeId,
    desired: waits ? TaskState.READY : TaskState.RUNNING,
    startAfterMs: 0,
  })
  draft.causes.push('update')
}
