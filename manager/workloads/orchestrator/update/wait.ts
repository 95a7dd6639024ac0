// Why an update does not begin with a slot, and how it shows what it is waiting for.
import { isLastResort } from '../../../../services/model/working-revision.ts'
import { RolloutCode, type Service, type Task } from '../../../../proto/index.ts'
import { rolloutOf } from '../../../../services/model/rollout-record.ts'
import { reasonOf } from '../../../../services/model/rollout-text.ts'
import { isRollback, isUpdating } from '../../../../services/model/update.ts'
import { migrationDeadlineMs } from '../../../../services/model/migrations.ts'
import { isRunningMigration } from '../slot/migration.ts'
import { taskLabel } from '../../../../services/model/task.ts'
import { transition } from '../../rollout/machine.ts'
import { type PlanDraft, onDrainedNode, onLostNode } from '../draft.ts'
import { isRunning, type TaskSlot, wanted } from '../slots.ts'
import { awaitsReturn } from '../slot/lost-node.ts'
import { withKeptVolumes } from '../../../../services/model/kept-volumes.ts'
import { supports } from '../../../../proto/log-format.ts'

const RECHECK_MS = 2_000
/** These reasons have no codes, so that managers of an earlier release can display them. */
export const WAITING = {
  disk: 'waiting for disk space: a node is nearly full and no other node can run the new task',
  unavailable:
    'waiting for a node that is down or unable to run tasks: it may still be serving, and no other node can take over',
  data: 'waiting for missing data: the new task could not start; for the remedy, run: skein why SERVICE',
  daemon:
    'waiting for a node whose daemon is not running: its host would keep sending requests to the old task; start the daemon or, to continue without that node, run: skein node update --availability pause NODE',
  placement: 'waiting for a node that satisfies the new constraints; correct them, or roll back',
  elsewhere:
    'waiting for a task on a node that satisfies the new constraints; if those have ended, run: skein service update --force SERVICE',
  migration:
    'waiting up to ten minutes for the running migration to end; to interrupt it, run: skein service update --force SERVICE',
  report:
    "waiting for a node to report a task's anonymous volumes; drain the node to continue without them",
}

/** Returns why even preparing the slot's successor could do harm, or '' if it cannot. */
export function turnObstacle(draft: PlanDraft, slot: TaskSlot): string {
  const live = wanted(slot)
  if (awaitsVolumeReport(draft, slot)) return WAITING.report
  if (live.some(task => onLostNode(draft, task) && awaitsReturn(draft, slot, task)))
    return WAITING.unavailable
  if (live.some(task => awaitsDaemon(draft, task))) return WAITING.daemon
  if (live.some(task => isMigrating(draft, task))) return WAITING.migration
  return live.some(task => couldFillDisk(draft, slot, task)) ? WAITING.disk : ''
}

/** A migration gets as much time as a hook, unless a rollback or a forced update ends it. */
export function isMigrating(draft: PlanDraft, task: Task): boolean {
  const { service, nowMs } = draft
  // A deploy with changed files also raises the counter, so it only ends a wait that has begun.
  const { spec, previousSpec, previousSpecVersion } = service
  const isForced =
    task.specVersion < previousSpecVersion &&
    spec?.task?.forceUpdate !== previousSpec?.task?.forceUpdate
  const { restart, updateReason } = rolloutOf(service)
  const isUndone = isRollback(service) || updateReason?.code === RolloutCode.ROLLBACK_REQUESTED
  if (isUndone || restart || isForced) return false
  return nowMs < migrationDeadlineMs(task) && isRunningMigration(draft, task)
}

/** Returns why an update whose new tasks all run cannot stop the last old ones, or '' if it can. */
export function completionObstacle(draft: PlanDraft, slots: readonly TaskSlot[]): string {
  return slots.flatMap(wanted).some(task => awaitsDaemon(draft, task)) ? WAITING.daemon : ''
}

/**
 * Whether an outdated task is kept for a host that could not learn of its replacement. A rollback
 * from a revision that does not work goes ahead, because that fails requests on every node.
 */
export function awaitsDaemon(draft: PlanDraft, task: Task): boolean {
  const { service, situation } = draft
  if (!isUpdating(service) || isLastResort(service) || onLostNode(draft, task)) return false
  if (isRollback(service) && task.specVersion > (service.watch?.workingVersion ?? 0)) return false
  return situation.hasStaleSender?.(task) === true && draft.isDirty(task)
}

/** A task that started before its service kept anonymous volumes has to report them first. */
export function awaitsVolumeReport(draft: PlanDraft, slot: TaskSlot): boolean {
  if (!draft.service.keptVolumes) return false
  return wanted(slot).some(
    task =>
      isRunning(task) &&
      !task.status?.anonymousVolumes &&
      !onLostNode(draft, task) &&
      !onDrainedNode(draft, task) &&
      supports(draft.node(task.nodeId)?.description, 'keptVolumes'),
  )
}

/** Whether the new image would have to be pulled onto a running task's nearly full node. */
function couldFillDisk(draft: PlanDraft, slot: TaskSlot, task: Task): boolean {
  if (!isRunning(task) || !draft.node(task.nodeId)?.description?.diskPressure) return false
  if (slot.nodeId !== '') return true
  const successor = { ...task, nodeId: '', spec: draft.service.spec?.task ?? null }
  return draft.situation.roomFor(withKeptVolumes(successor, draft.service), wanted(slot)) === 'none'
}

/** Returns the reason that the service's update shows for waiting, or ''. */
export function waitReason(service: Service): string {
  const { updateReason } = rolloutOf(service)
  const isWaiting = isUpdating(service) && !isRollback(service)
  return isWaiting && updateReason?.code === RolloutCode.REASON_TEXT ? updateReason.detail : ''
}

/** Shows that a start-first update has no room for the successor beside its predecessor. */
export function reportStopFirst(draft: PlanDraft, successor: Task): void {
  const { service, nowMs } = draft
  if (draft.isHeld || !isUpdating(service) || isRollback(service)) return
  const detail = `no node can run the old and new tasks at the same time: ${successor.status?.error || 'they are mutually exclusive'}`
  const reason = reasonOf(RolloutCode.STOPPING_FIRST, {
    name: taskLabel(successor, draft.node(successor.nodeId)),
    detail,
  })
  draft.setService(transition(service, { kind: 'replace', reason }, nowMs))
}

/** Shows or clears the reason in the update's status. A rollback keeps the reason for it. */
export function reportWait(draft: PlanDraft, detail: string): void {
  const { service, nowMs } = draft
  if (detail !== '') draft.due(nowMs + RECHECK_MS)
  if (isRollback(service) || detail === waitReason(service)) return
  const reason = reasonOf(RolloutCode.REASON_TEXT, { detail })
  draft.setService(
    transition(service, { kind: 'replace', ...(detail !== '' && { reason }) }, nowMs),
  )
}
