// An update does not stop a running task if the replacement could not start, or would lose data.
// It waits instead, and shows the reason.
import { RolloutCode, NodeAvailability } from '../../../proto/index.ts'
import { rolloutOf } from '../../../services/model/rollout-record.ts'
import { reasonOf } from '../../../services/model/rollout-text.ts'
import { isRollback } from '../../../services/model/update.ts'
import { transition } from '../rollout/machine.ts'
import { type PlanDraft, onDrainedNode, onLostNode } from './draft.ts'
import { isRunning, type TaskSlot, wanted } from './slots.ts'
import { withKeptVolumes, keptVolumesOf } from '../../../services/model/kept-volumes.ts'
import { PROJECT_DATA_FORMAT } from '../../../proto/log-format.ts'

const RECHECK_MS = 2_000
/** These reasons have no codes, so that managers of an earlier release can display them. */
const WAITING = {
  disk: 'waiting for disk space: a node is nearly full and no other node can run the new task',
  report:
    "waiting for a node to report a task's anonymous volumes; drain the node to continue without them",
  paused:
    "waiting for a paused node that has a task's anonymous volumes; activate the node, or drain it to continue without them",
}

/** Returns why the slot's tasks cannot be replaced yet, or '' if they can. */
export function updateObstacle(draft: PlanDraft, slot: TaskSlot, startFirst: boolean): string {
  if (awaitsVolumeReport(draft, slot)) return WAITING.report
  if (startFirst) return ''
  if (isKeptOnPausedNode(draft, slot)) return WAITING.paused
  return lacksDiskSpace(draft, slot) ? WAITING.disk : ''
}

/** A task that started before its service kept anonymous volumes has to report them first. */
function awaitsVolumeReport(draft: PlanDraft, slot: TaskSlot): boolean {
  if (!draft.service.keptVolumes) return false
  return wanted(slot).some(
    task =>
      isRunning(task) &&
      !task.status?.anonymousVolumes &&
      !onLostNode(draft, task) &&
      !onDrainedNode(draft, task) &&
      (draft.node(task.nodeId)?.description?.logFormat ?? 0) >= PROJECT_DATA_FORMAT,
  )
}

function isKeptOnPausedNode(draft: PlanDraft, slot: TaskSlot): boolean {
  const kept = keptVolumesOf(draft.service, slot)
  const home = kept && draft.node(kept.nodeId)
  return home?.spec?.availability === NodeAvailability.PAUSE && wanted(slot).some(isRunning)
}

/** Whether the slot's task runs on a nearly full node, and no other node fits its replacement. */
function lacksDiskSpace(draft: PlanDraft, slot: TaskSlot): boolean {
  const live = wanted(slot)
  const task = live.find(
    each => isRunning(each) && draft.node(each.nodeId)?.description?.diskPressure,
  )
  if (!task) return false
  if (slot.nodeId !== '') return true
  const successor = { ...task, nodeId: '', spec: draft.service.spec?.task ?? null }
  return draft.situation.roomFor(withKeptVolumes(successor, draft.service), live) === 'none'
}

/** Shows or clears the reason in the update's status. A rollback keeps the reason for it. */
export function reportWait(draft: PlanDraft, detail: string): void {
  const { service, nowMs } = draft
  if (detail !== '') draft.due(nowMs + RECHECK_MS)
  const current = rolloutOf(service).updateReason?.detail
  const shown = Object.values(WAITING).find(text => text === current) ?? ''
  if (isRollback(service) || detail === shown) return
  const reason = reasonOf(RolloutCode.REASON_TEXT, { detail })
  draft.setService(
    transition(service, { kind: 'replace', ...(detail !== '' && { reason }) }, nowMs),
  )
}
