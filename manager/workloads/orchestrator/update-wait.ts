// An update does not stop a running task if the replacement could not start, or would lose data or
// requests. It waits instead, and shows the reason.
import { RolloutCode, NodeAvailability, type Service, type Task } from '../../../proto/index.ts'
import { awaitsEligibleNode } from '../../../services/model/global.ts'
import { isEngineDown, isReady } from '../../../services/model/node.ts'
import { rolloutOf } from '../../../services/model/rollout-record.ts'
import { reasonOf } from '../../../services/model/rollout-text.ts'
import { isRollback, isUpdating } from '../../../services/model/update.ts'
import { isLargeEnough } from '../../../services/resource/demand.ts'
import { transition } from '../rollout/machine.ts'
import { type PlanDraft, onDrainedNode, onLostNode } from './draft.ts'
import { isRunning, type TaskSlot, wanted } from './slots.ts'
import { awaitsReturn, whyExclusive } from './takeover.ts'
import { withKeptVolumes, keptVolumesOf } from '../../../services/model/kept-volumes.ts'
import { supports } from '../../../proto/log-format.ts'

const RECHECK_MS = 2_000
/** These reasons have no codes, so that managers of an earlier release can display them. */
const WAITING = {
  disk: 'waiting for disk space: a node is nearly full and no other node can run the new task',
  unstable: 'waiting for an unstable node to stay connected: no other node can run the new task',
  unavailable:
    'waiting for a node that is down or unable to run tasks: it may still be serving, and no other node can take over',
  data: 'waiting for missing data: the new task could not start; for the remedy, run: skein why SERVICE',
  daemon:
    'waiting for a node whose daemon is not running: its host would keep sending requests to the old task; start the daemon or, to continue without that node, run: skein node update --availability pause NODE',
  size: 'waiting for a node that is large enough for the new reservations; lower them, or roll back',
  placement: 'waiting for a node that satisfies the new constraints; correct them, or roll back',
  report:
    "waiting for a node to report a task's anonymous volumes; drain the node to continue without them",
  paused:
    "waiting for a paused node that has a task's anonymous volumes; activate the node, or drain it to continue without them",
}

/** Returns why the slot's tasks cannot be replaced yet, or '' if they can. */
export function updateObstacle(draft: PlanDraft, slot: TaskSlot, startFirst: boolean): string {
  if (awaitsVolumeReport(draft, slot)) return WAITING.report
  const isExclusive = whyExclusive(draft, slot) !== ''
  if ((isExclusive || !startFirst) && needsUnavailableNode(draft, slot, isExclusive))
    return WAITING.unavailable
  if ((isExclusive || !startFirst) && awaitsMissingData(draft, slot)) return WAITING.data
  if (wanted(slot).some(task => awaitsDaemon(draft, task))) return WAITING.daemon
  if (startFirst) return ''
  if (wanted(slot).some(isRunning) && exceedsEveryNode(draft)) return WAITING.size
  if (isKeptOnPausedNode(draft, slot)) return WAITING.paused
  return nodeObstacle(draft, slot)
}

/** Returns why an update whose new tasks all run cannot stop the last old ones, or '' if it can. */
export function completionObstacle(draft: PlanDraft, slots: readonly TaskSlot[]): string {
  return slots.flatMap(wanted).some(task => awaitsDaemon(draft, task)) ? WAITING.daemon : ''
}

/** Returns why a global service cannot leave the nodes that it now excludes, or ''. */
export function placementObstacle({ service, tasks, situation }: PlanDraft): string {
  return awaitsEligibleNode(service, tasks, situation.nodes) ? WAITING.placement : ''
}

/**
 * Whether an outdated task is kept for a host that could not learn of its replacement. A rollback
 * does not wait, because a bad version fails requests on every node.
 */
export function awaitsDaemon(draft: PlanDraft, task: Task): boolean {
  const { service, situation } = draft
  if (!isUpdating(service) || isRollback(service) || onLostNode(draft, task)) return false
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

/** A running container keeps using a directory that has been moved or replaced. */
function awaitsMissingData(draft: PlanDraft, slot: TaskSlot): boolean {
  const spec = draft.service.spec?.task ?? null
  return wanted(slot).some(
    task =>
      isRunning(task) &&
      draft.situation.isDataMissing?.({ ...task, spec }) === true &&
      (slot.nodeId !== '' || !fitsSuccessor(draft, slot, task)),
  )
}

/** Whether the new task would not fit even on an empty node, as after a mistyped unit. */
function exceedsEveryNode({ service, situation }: PlanDraft): boolean {
  for (const node of situation.nodes.values())
    if (isLargeEnough(node, service.spec?.task ?? null)) return false
  return true
}

function isKeptOnPausedNode(draft: PlanDraft, slot: TaskSlot): boolean {
  const kept = keptVolumesOf(draft.service, slot)
  const home = kept && draft.node(kept.nodeId)
  return home?.spec?.availability === NodeAvailability.PAUSE && wanted(slot).some(isRunning)
}

/** Returns a reason if the slot's node is nearly full or unstable, and no node fits the new task. */
function nodeObstacle(draft: PlanDraft, slot: TaskSlot): string {
  const live = wanted(slot)
  const isFull = ({ nodeId }: Task): boolean =>
    Boolean(draft.node(nodeId)?.description?.diskPressure)
  const task = live.find(
    each => isRunning(each) && (isFull(each) || draft.node(each.nodeId)?.status?.unstable),
  )
  if (!task) return ''
  if (slot.nodeId !== '') return isFull(task) ? WAITING.disk : ''
  if (fitsSuccessor(draft, slot, task)) return ''
  return isFull(task) ? WAITING.disk : WAITING.unstable
}

/** Whether the slot's task runs on a node that has to recover before the task can be replaced. */
function needsUnavailableNode(draft: PlanDraft, slot: TaskSlot, isExclusive: boolean): boolean {
  const task = wanted(slot).find(
    each => isRunning(each) && !onDrainedNode(draft, each) && !isReady(draft.node(each.nodeId)),
  )
  if (!task || slot.nodeId !== '') return false
  // Without its engine, a node cannot stop the task.
  if (isExclusive && isEngineDown(draft.node(task.nodeId))) return true
  return awaitsReturn(draft, slot, task) || !fitsSuccessor(draft, slot, task)
}

function fitsSuccessor(draft: PlanDraft, slot: TaskSlot, task: Task): boolean {
  const successor = { ...task, nodeId: '', spec: draft.service.spec?.task ?? null }
  return draft.situation.roomFor(withKeptVolumes(successor, draft.service), wanted(slot)) !== 'none'
}

/** Returns the reason that the service's update shows for waiting, or ''. */
export function waitReason(service: Service): string {
  const current = rolloutOf(service).updateReason?.detail
  return Object.values(WAITING).find(text => text === current) ?? ''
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
