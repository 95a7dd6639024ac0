// A node that is nearly full accepts no new tasks, so a stop-first update would stop a running task
// there and then be unable to start its replacement. The update waits instead.
import { RolloutCode } from '../../../proto/index.ts'
import { rolloutOf } from '../../../services/model/rollout-record.ts'
import { reasonOf } from '../../../services/model/rollout-text.ts'
import { isRollback } from '../../../services/model/update.ts'
import { transition } from '../rollout/machine.ts'
import type { PlanDraft } from './draft.ts'
import { isRunning, type TaskSlot, wanted } from './slots.ts'
import { withKeptVolumes } from '../../../services/model/kept-volumes.ts'

const RECHECK_MS = 2_000
/** This reason has no code of its own, so that managers of an earlier release can display it. */
const WAITING = reasonOf(RolloutCode.REASON_TEXT, {
  detail: 'waiting for disk space: a node is nearly full and no other node can run the new task',
})

/** Whether the slot's task runs on a nearly full node, and no other node fits its replacement. */
export function lacksDiskSpace(draft: PlanDraft, slot: TaskSlot): boolean {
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
export function reportDiskWait(draft: PlanDraft, isWaiting: boolean): void {
  const { service, nowMs } = draft
  if (isWaiting) draft.due(nowMs + RECHECK_MS)
  const isShown = rolloutOf(service).updateReason?.detail === WAITING.detail
  if (isRollback(service) || isWaiting === isShown) return
  draft.setService(
    transition(service, { kind: 'replace', ...(isWaiting && { reason: WAITING }) }, nowMs),
  )
}
