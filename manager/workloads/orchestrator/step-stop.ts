// Stops a sole replica for its `pre_start` steps, and keeps its slot empty while they run.
// @see docs/design/rollout.md#steps-of-a-sole-replica
import { type Task, type Wait, WaitReason } from '../../../proto/index.ts'
import { isDesired } from '../../../services/task/task.ts'
import { unstoppableWait } from '../../gate/handover.ts'
import type { PlanDraft } from './draft.ts'
import { slotsOf, type TaskSlot, wanted } from './slots.ts'
import { daemonWait, isMigrating, migrationWait, nodeWait, unreportedTask } from './update/wait.ts'

const RECHECK_MS = 500
const STOP = { cause: 'update', stopFirst: 'its pre_start steps can write to its data' } as const

/** Returns whether the slots are left to the steps, so that no task may be created or started. */
export function stopForSteps(draft: PlanDraft, global: boolean): boolean {
  if (draft.nowMs >= draft.situation.stoppedForStepsUntilMs) return false
  draft.due(draft.nowMs + RECHECK_MS)
  // The volume mover stops and starts such tasks, so the steps wait for the end of the move.
  if (draft.tasks.some(task => isDesired(task) && (task.awaitsMove || task.move?.volumeMove)))
    return false
  for (const slot of slotsOf(draft, global)) {
    for (const task of wanted(slot))
      draft.setWait(task, stopObstacle(draft, slot, task) ?? draft.stopIfSpared(task, STOP))
    // The update continues with a suspended slot, and so does a rollback.
    const last = slot.tasks.at(-1)
    if (last && wanted(slot).length > 0 && wanted(draft.reread(slot)).length === 0)
      draft.suspend(last)
  }
  return true
}

function stopObstacle(draft: PlanDraft, slot: TaskSlot, task: Task): Wait | undefined {
  if (unreportedTask(draft, slot)) return nodeWait(draft, WaitReason.WAIT_VOLUME_REPORT, task)
  if (draft.situation.staleSenders.has(task.id)) return daemonWait(draft, task)
  if (isMigrating(draft, task)) return migrationWait(draft, task)
  return unstoppableWait(task, draft.node(task.nodeId))
}
