// Removes a global service from the nodes that its new constraints exclude. These tasks have no
// successor in their own slot, so they stay until the new revision works on another node.
import { type Task, TaskState, type Wait, WaitReason } from '../../../../proto/index.ts'
import { awaitsEligibleNode } from '../../../../services/service/global.ts'
import { nodeMatches } from '../../../../services/task/constraints.ts'
import {
  appliedAtMs,
  isDesired,
  isRunnable,
  isVacating,
  observedState,
} from '../../../../services/task/task.ts'
import type { PlanDraft } from '../draft.ts'
import { onLostNode } from '../task-node.ts'
import { isStopped } from '../slots.ts'
import { fitsOnlyAfterStop } from '../slot/room.ts'
import { parallelismOf } from './gaps.ts'

/** Returns a global service's tasks on excluded nodes, including those that have stopped. */
export function excludedTasks(draft: PlanDraft): readonly Task[] {
  if (draft.service.spec?.mode !== 'global') return []
  return draft.tasks.filter(({ nodeId }) => {
    const node = draft.node(nodeId)
    return node !== undefined && !nodeMatches(draft.service, node)
  })
}

/** Returns the excluded nodes whose tasks stop next, at the update's parallelism and delay. */
export function excludedTurns(draft: PlanDraft): readonly string[] {
  const excluded = excludedTasks(draft)
  const left = excluded.filter(isDesired)
  if (left.length === 0 || !hasSuccessor(draft, left.filter(isRunnable))) return []
  let free = parallelismOf(draft)
  for (const task of excluded) {
    const restingUntilMs = appliedAtMs(task) + (draft.updateConfig?.delayMs ?? 0)
    if (isVacating(task, draft.node(task.nodeId))) free -= 1
    else if (isStopped(task) && draft.nowMs < restingUntilMs) {
      free -= 1
      draft.due(restingUntilMs)
    }
  }
  return left.slice(0, Math.max(0, free)).map(({ nodeId }) => nodeId)
}

/** Returns why a global service cannot leave the nodes that it now excludes, if it cannot. */
export function placementObstacle(draft: PlanDraft): Wait | undefined {
  const { service, tasks, situation } = draft
  if (awaitsEligibleNode(service, tasks, situation.nodes))
    return draft.waitFor(WaitReason.WAIT_CONSTRAINTS)
  const left = excludedTasks(draft).filter(isDesired).length
  return left > 0 && left === tasks.filter(isDesired).length
    ? draft.waitFor(WaitReason.WAIT_ELIGIBLE_TASK)
    : undefined
}

function hasSuccessor(draft: PlanDraft, left: readonly Task[]): boolean {
  const current = draft.tasks.filter(
    task => isRunnable(task) && !draft.isDirty(task) && !onLostNode(draft, task),
  )
  if (current.some(task => draft.serves(task))) return true
  const pending = current.find(task => observedState(task) === TaskState.PENDING)
  return pending !== undefined && fitsOnlyAfterStop(draft, pending, left)
}
