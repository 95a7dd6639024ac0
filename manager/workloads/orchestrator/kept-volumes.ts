// Decides which of a service's tasks keep and inherit anonymous volumes.

import { type Task, TaskState } from '../../../proto/index.ts'
import { isRenewedSpec, keptVolumesOf, withRenewal } from '../../../services/data/kept-volumes.ts'
import { isRolloutHeld } from '../../../services/release/rollout.ts'
import { byAge, isActive, isSameSlot, observedState } from '../../../services/task/task.ts'
import { isDataGivenUp } from '../../data/slot-data.ts'
import type { PlanDraft } from './draft.ts'
import { onLostNode } from './task-node.ts'
import { isRunning } from './slots.ts'

export function reconcileKeptVolumes(draft: PlanDraft): void {
  const { service } = draft
  if (!service.keptVolumes) return
  if (!isRolloutHeld(service) && !isRenewedSpec(service, service.spec?.task))
    draft.setService(withRenewal(service, 0))
  // A task that does not run yet may still have to be exchanged. See noData().
  for (const task of draft.tasks.filter(each => isActive(each) && isRunning(each))) {
    if (task.storage?.keepsVolumes || isSuperseded(draft, task)) continue
    if (!missedSlotData(draft, task) && !awaitsReport(draft, task))
      draft.setStorage(task, { keepsVolumes: true })
  }
}

/** Whether the task has stored nothing, and another one stored the slot's data after it started. */
export function missedSlotData(draft: PlanDraft, task: Task): boolean {
  if (task.storage?.keepsVolumes || task.status?.anonymousVolumes || !isRunning(task)) return false
  const kept = keptVolumesOf(draft.service, task, task.spec)
  if (!kept || isDataGivenUp(draft.node(kept.nodeId), task)) return false
  return draft.tasks.some(other => isEarlier(other, task) && other.status?.anonymousVolumes)
}

/** Whether the task's predecessor may yet report data. */
function awaitsReport(draft: PlanDraft, task: Task): boolean {
  return draft.tasks.some(
    other =>
      isEarlier(other, task) &&
      observedState(other) === TaskState.RUNNING &&
      !onLostNode(draft, other),
  )
}

/**
 * Whether a running successor has the slot's data. The task's node must continue watching for
 * a first write, so that an event can report the unused volume.
 */
function isSuperseded(draft: PlanDraft, task: Task): boolean {
  return draft.tasks.some(
    next =>
      isEarlier(task, next) && isActive(next) && isRunning(next) && next.status?.anonymousVolumes,
  )
}

function isEarlier(other: Task, task: Task): boolean {
  return isSameSlot(other, task) && byAge(other, task) < 0
}
