// A running task is "displaced" if its node cannot run the service's new revision. Perhaps no node
// can, as after a mistyped constraint, so the task stays until its successor has a node. The
// successor is an ordinary pending task, which reports what it is waiting for.
// @see docs/design/tasks.md#placement-changes
import { type Task, TaskState, UpdateOrder } from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { platformCheck } from '../../../services/model/platform.ts'
import { nodeMatches } from '../../../services/model/task-constraints.ts'
import { holdsResources, observedState } from '../../../services/model/task.ts'
import { activeConfig, isPaused } from '../../../services/model/update.ts'
import { isLargeEnough } from '../../../services/resource/demand.ts'
import { pathsOfTask } from '../../data/paths/task-paths.ts'
import { type PlanDraft, onDrainedNode } from './draft.ts'
import { isRunning, isStopped, type TaskSlot, wanted } from './slots.ts'
import { isAbsent, whyExclusive } from './takeover.ts'

const RECHECK_MS = 5_000

export const STOP_FIRST = 'the update order is stop-first'

export function isDisplaced(draft: PlanDraft, task: Task): boolean {
  const node = draft.node(task.nodeId)
  if (!node || !isRunning(task) || !draft.isDirty(task)) return false
  const service = draft.serviceOf(task)
  const spec = service.spec?.task ?? null
  return !nodeMatches(service, node) || !platformCheck(spec)(node) || !isLargeEnough(node, spec)
}

/** Whether an update creates the task's successor before it stops the task. */
export function awaitsPlacement(draft: PlanDraft, task: Task): boolean {
  return isDisplaced(draft, task) && !mustStopForCheck(draft, task)
}

/**
 * A host directory may be left behind only if it is still empty after its writer has stopped, so a
 * writer stops as soon as its successor would fit, before the successor is placed.
 */
function mustStopForCheck(draft: PlanDraft, task: Task): boolean {
  if (task.slot === 0 || !pathsOfTask(task).some(({ writes }) => writes)) return false
  const placeholder = { ...task, meta: null, nodeId: '', spec: draft.service.spec?.task ?? null }
  return draft.roomFor(placeholder, [task]) !== 'none'
}

/** Returns the displaced tasks that have to stop before the prepared `successor` may start. */
export function displacedBy(draft: PlanDraft, slot: TaskSlot, successor: Task): readonly Task[] {
  if (successor.desiredState !== TaskState.READY || isStopped(successor)) return []
  if (stopFirstReason(draft, slot) === '') return []
  // The update order still applies if the node has been given the missing label in the meantime.
  const wasDisplaced = (task: Task): boolean =>
    isRunning(task) &&
    draft.isDirty(task) &&
    !equal(task.spec?.placement, successor.spec?.placement)
  return wanted(slot)
    .filter(task => isDisplaced(draft, task) || wasDisplaced(task))
    .filter(task => !isAbsent(draft, slot, task) && !onDrainedNode(draft, task))
}

/** Stops a slot's displaced tasks once their successor has a node, or is only waiting for them. */
export function stopDisplaced(draft: PlanDraft, slot: TaskSlot): void {
  if (isPaused(draft.service)) return
  for (const successor of wanted(slot)) {
    const displaced = displacedBy(draft, slot, successor)
    if (displaced.length === 0 || draft.isDirty(successor)) continue
    if (!holdsResources(successor) && !isBlockedBy(draft, successor, displaced)) continue
    for (const task of displaced)
      draft.supersede(task, successor, TaskState.SHUTDOWN, stopFirstReason(draft, slot))
  }
}

/** Whether a pending task needs only what `others` hold, such as an exclusive volume. */
export function isBlockedBy(draft: PlanDraft, task: Task, others: readonly Task[]): boolean {
  if (observedState(task) !== TaskState.PENDING) return false
  draft.due(draft.nowMs + RECHECK_MS)
  return (
    others.some(other => mustStopForCheck(draft, other)) ||
    draft.roomFor(task, others) === 'instead'
  )
}

function stopFirstReason(draft: PlanDraft, slot: TaskSlot): string {
  const config = activeConfig(draft.service) ?? draft.service.spec?.update
  return whyExclusive(draft, slot) || (config?.order === UpdateOrder.START_FIRST ? '' : STOP_FIRST)
}
