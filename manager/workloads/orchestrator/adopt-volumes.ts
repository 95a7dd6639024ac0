// Adopts the anonymous volumes of tasks that were created before their service kept such volumes.
import { PROJECT_DATA_FORMAT } from '../../../proto/log-format.ts'
import { isActive } from '../../../services/model/task.ts'
import { type PlanDraft, onLostNode } from './draft.ts'
import { isRunning, type TaskSlot, wanted } from './slots.ts'

/** How long an update waits for a node to report the volumes of a running task. */
const REPORT_LIMIT_MS = 60_000

export function adoptVolumes(draft: PlanDraft): void {
  if (!draft.service.keptVolumes) return
  for (const task of draft.tasks)
    if (isActive(task) && !task.storage?.keepsVolumes) draft.keepVolumes(task)
}

/** Whether the slot's update must wait until the volumes of its task are known. */
export function awaitsVolumeReport(draft: PlanDraft, slot: TaskSlot): boolean {
  const { keptVolumes, meta } = draft.service
  const limitMs = (meta?.updatedAtMs ?? 0) + REPORT_LIMIT_MS
  if (!keptVolumes || draft.nowMs >= limitMs) return false
  const isAwaited = wanted(slot).some(
    task =>
      isRunning(task) &&
      !task.status?.anonymousVolumes &&
      !onLostNode(draft, task) &&
      (draft.node(task.nodeId)?.description?.logFormat ?? 0) >= PROJECT_DATA_FORMAT,
  )
  if (isAwaited) draft.due(limitMs)
  return isAwaited
}
