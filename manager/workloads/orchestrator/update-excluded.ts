// Removes a global service from the nodes that its new constraints exclude. These tasks have no
// successor in their own slot, so they stay until the new revision works on another node.
import { type Task, TaskState, type UpdateConfig } from '../../../proto/index.ts'
import { nodeMatches } from '../../../services/model/task-constraints.ts'
import { appliedAtMs, isRunnable, isVacating, observedState } from '../../../services/model/task.ts'
import { isBlockedBy } from './displaced.ts'
import { type PlanDraft, onLostNode } from './draft.ts'
import { isStopped } from './slots.ts'

/** Returns a global service's tasks on excluded nodes, including those that have stopped. */
export function excludedTasks(draft: PlanDraft): readonly Task[] {
  if (draft.service.spec?.mode !== 'global') return []
  return draft.tasks.filter(({ nodeId }) => {
    const node = draft.node(nodeId)
    return node !== undefined && !nodeMatches(draft.service, node)
  })
}

/** Stops the next tasks on excluded nodes, at the update's parallelism and delay. */
export function stopExcluded(draft: PlanDraft, config: UpdateConfig | null | undefined): void {
  const excluded = excludedTasks(draft)
  const left = excluded.filter(isRunnable)
  if (!hasSuccessor(draft, left)) return
  let free = config?.parallelism === 0 ? Infinity : (config?.parallelism ?? 1)
  for (const task of excluded) {
    const restingUntilMs = appliedAtMs(task) + (config?.delayMs ?? 0)
    if (isVacating(task, draft.node(task.nodeId))) free -= 1
    else if (isStopped(task) && draft.nowMs < restingUntilMs) {
      free -= 1
      draft.due(restingUntilMs)
    }
  }
  for (const task of left.slice(0, Math.max(0, free))) draft.end(task, TaskState.SHUTDOWN)
}

function hasSuccessor(draft: PlanDraft, left: readonly Task[]): boolean {
  const current = draft.tasks.filter(
    task => isRunnable(task) && !draft.isDirty(task) && !onLostNode(draft, task),
  )
  if (current.some(task => draft.serves(task))) return true
  const pending = current.find(task => observedState(task) === TaskState.PENDING)
  return pending !== undefined && isBlockedBy(draft, pending, left)
}
