// Why an update does not begin with a slot, and how it shows what it is waiting for.
import { isLastResort } from '../../../../services/release/working-revision.ts'
import { RolloutCode, type Task, type Wait, WaitReason } from '../../../../proto/index.ts'
import { rolloutOf } from '../../../../services/release/rollout-record.ts'
import { reasonOf } from '../../../../services/release/rollout-text.ts'
import { isRollback, isUpdating } from '../../../../services/release/update.ts'
import { migrationDeadlineMs } from '../../../../services/release/migrations.ts'
import { isRunningMigration } from '../slot/migration.ts'
import { taskLabel } from '../../../../services/task/task.ts'
import { transition } from '../../rollout/machine.ts'
import type { PlanDraft } from '../draft.ts'
import { onDrainedNode, onLostNode } from '../task-node.ts'
import { isRunning, type TaskSlot, wanted } from '../slots.ts'
import { ANONYMOUS_VOLUME_WAIT_MS, awaitsReturn } from '../slot/lost-node.ts'
import { withKeptVolumes } from '../../../../services/data/inherited-volumes.ts'
import { waitText, waitToStore } from '../../../../services/wait/wait.ts'
import { equal } from '../../../../runtime/equal.ts'
import { nodeName } from '../../../../services/kinds/object-names.ts'
import { updateWait } from '../../../../services/wait/stored.ts'

const RECHECK_MS = 2_000

/** Returns why even preparing the slot's successor could do harm, or undefined if it cannot. */
export function turnObstacle(draft: PlanDraft, slot: TaskSlot): Wait | undefined {
  const { jointStopWait } = draft.situation
  if (jointStopWait) {
    draft.due(draft.nowMs + RECHECK_MS)
    return jointStopWait
  }
  const live = wanted(slot)
  const unreported = unreportedTask(draft, slot)
  if (unreported) return nodeWait(draft, WaitReason.WAIT_VOLUME_REPORT, unreported)
  const lost = live.find(task => onLostNode(draft, task) && awaitsReturn(draft, slot, task))
  if (lost) {
    const deadlineMs = (draft.node(lost.nodeId)?.status?.sinceMs ?? 0) + ANONYMOUS_VOLUME_WAIT_MS
    return { ...nodeWait(draft, WaitReason.WAIT_LOST_NODE, lost), deadlineMs }
  }
  const addressed = live.find(task => awaitsDaemon(draft, task))
  if (addressed) return daemonWait(draft, addressed)
  const migrating = live.find(task => isMigrating(draft, task))
  if (migrating) return migrationWait(draft, migrating)
  const cramped = live.find(task => couldFillDisk(draft, slot, task))
  return cramped && nodeWait(draft, WaitReason.WAIT_DISK, cramped)
}

export function nodeWait(draft: PlanDraft, reason: WaitReason, { nodeId }: Task): Wait {
  const node = draft.node(nodeId)
  return draft.waitFor(reason, { subject: node ? nodeName(node) : nodeId })
}

export function fileRollbackWait(draft: PlanDraft): Wait {
  const progressAtMs = rolloutOf(draft.service).updateStartedAtMs
  return draft.waitFor(WaitReason.WAIT_FILE_ROLLBACK, { progressAtMs })
}

export function daemonWait(draft: PlanDraft, task: Task): Wait {
  const subject = draft.situation.staleSenders.get(task.id) ?? ''
  return draft.waitFor(WaitReason.WAIT_DAEMON, { subject })
}

export function migrationWait(
  draft: PlanDraft,
  task: Task,
  reason: WaitReason = WaitReason.WAIT_MIGRATION,
): Wait {
  const subject = taskLabel(task, draft.node(task.nodeId))
  return draft.waitFor(reason, { subject, deadlineMs: migrationDeadlineMs(task) })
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

/** Returns why an update whose new tasks all run cannot stop the last old ones, if it cannot. */
export function completionObstacle(draft: PlanDraft, slots: readonly TaskSlot[]): Wait | undefined {
  const addressed = slots.flatMap(wanted).find(task => awaitsDaemon(draft, task))
  return addressed && daemonWait(draft, addressed)
}

/**
 * Whether an outdated task is kept for a host that could not learn of its replacement. A rollback
 * from a revision that does not work goes ahead, because that fails requests on every node.
 */
export function awaitsDaemon(draft: PlanDraft, task: Task): boolean {
  const { service, situation } = draft
  if (!isUpdating(service) || isLastResort(service) || onLostNode(draft, task)) return false
  if (isRollback(service) && task.specVersion > (service.watch?.workingVersion ?? 0)) return false
  return situation.staleSenders.has(task.id) && draft.isDirty(task)
}

/** A task that started before its service kept anonymous volumes has to report them first. */
export function unreportedTask(draft: PlanDraft, slot: TaskSlot): Task | undefined {
  if (!draft.service.keptVolumes) return undefined
  return wanted(slot).find(
    task =>
      isRunning(task) &&
      !task.status?.anonymousVolumes &&
      !onLostNode(draft, task) &&
      !onDrainedNode(draft, task),
  )
}

/** Whether the new image would have to be pulled onto a running task's nearly full node. */
function couldFillDisk(draft: PlanDraft, slot: TaskSlot, task: Task): boolean {
  if (!isRunning(task) || !draft.node(task.nodeId)?.description?.diskPressure) return false
  if (slot.nodeId !== '') return true
  const successor = { ...task, nodeId: '', spec: draft.service.spec?.task ?? null }
  return draft.situation.roomFor(withKeptVolumes(successor, draft.service), wanted(slot)) === 'none'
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
export function reportWait(draft: PlanDraft, current: Wait | undefined): void {
  const { service, nowMs } = draft
  const wait = waitToStore(current, nowMs)
  if (wait) draft.due(nowMs + RECHECK_MS)
  if (isRollback(service) || equal(wait, updateWait(service) ?? null)) return
  const reason = wait && reasonOf(RolloutCode.REASON_TEXT, { detail: waitText(wait), wait })
  draft.setService(transition(service, { kind: 'replace', ...(reason && { reason }) }, nowMs))
}
