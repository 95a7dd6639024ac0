import { type Task, TaskState } from '../../../proto/index.ts'
import { inheritsVolumes } from '../../../services/model/kept-volumes.ts'
import { exclusiveReason, isMoving } from '../../../services/model/task-shutdown.ts'
import { observedState } from '../../../services/model/task.ts'
import { isPaused } from '../../../services/model/update.ts'
import { displacedBy } from './displaced.ts'
import { type PlanDraft, onDrainedNode } from './draft.ts'
import { needsSidecarOf } from './port-wait.ts'
import { isRunning, isStopped, type TaskSlot, wanted } from './slots.ts'
import { isAbsent, isStandby, isUnconfirmed, ONE_WRITER } from './takeover.ts'
import { awaitsDaemon } from './update-wait.ts'

/** Stops a slot's surplus tasks once an up-to-date task is serving traffic. */
export function settleSlot(draft: PlanDraft, slot: TaskSlot): void {
  if (wanted(slot).length < 2) return
  const live = wanted(slot).filter(
    task => !isStopped(task) && !isAbsent(draft, slot, task) && !isStandby(draft, slot, task),
  )
  if (live.length < 2) return
  const staying = live.filter(task => !onDrainedNode(draft, task) && !isMoving(task))
  const clean = staying.filter(task => !draft.isDirty(task))
  // The older task's node may have just returned, and not yet have reported the task's state.
  const [older, newer] = clean
  if (older && newer && !isRunning(newer) && isUnconfirmed(draft, older)) return
  if (older && !isPaused(draft.service) && releaseSidecars(draft, older, live)) return
  const current =
    clean.findLast(isRunning) ?? (clean.length === live.length ? clean.at(-1) : undefined)
  // An abandoned start-first update may leave two old tasks. Keep only one of them, even if a newer
  // task is paused or has not been scheduled.
  const keep = current ?? staying.findLast(isRunning)
  if (!keep) return settleLeaving(draft, live)
  // If the slot's tasks are mutually exclusive, the new task can only run after the old task has
  // stopped.
  const inherits = clean.some(task => task.nodeId !== '' && inheritsVolumes(task))
  const exclusive = inherits ? ONE_WRITER : exclusiveReason(draft.service.spec)
  if (!current && clean.length > 0 && exclusive !== '' && !isPaused(draft.service)) {
    const displaced = clean.flatMap(task => displacedBy(draft, slot, task))
    for (const task of live)
      if (!clean.includes(task) && !displaced.includes(task))
        draft.end(task, TaskState.SHUTDOWN, exclusive)
    return
  }
  // Other nodes send traffic to the old task until they have the new task in their endpoint tables.
  if (isRunning(keep) && !draft.serves(keep)) {
    // Stop outdated tasks that have no node yet. They handle no traffic, and would be replaced as
    // soon as they started.
    for (const task of live)
      if (observedState(task) < TaskState.ASSIGNED && draft.isDirty(task))
        draft.supersede(task, keep)
    return
  }
  const staysToo = current ? live.filter(task => awaitsDaemon(draft, task)) : clean
  for (const task of live)
    if (task !== keep && !staysToo.includes(task)) draft.supersede(task, keep)
}

/** Stops the old task first if its sidecar opens the ports. Returns whether it did. */
function releaseSidecars(draft: PlanDraft, next: Task, live: readonly Task[]): boolean {
  const { sidecars = [] } = draft.situation
  const old = live.find(task => task !== next && needsSidecarOf(next, task, sidecars))
  if (!old || awaitsDaemon(draft, old)) return false
  draft.end(old, TaskState.SHUTDOWN, 'its sidecar opens the port, and joins one task at a time')
  return true
}

/**
 * Handles a slot whose running tasks are all waiting to be replaced. One of them is enough to serve
 * traffic in the meantime.
 */
function settleLeaving(draft: PlanDraft, live: readonly Task[]): void {
  const running = live.filter(isRunning)
  const keep = running.findLast(task => !onDrainedNode(draft, task)) ?? running.at(-1)
  if (!keep || !draft.serves(keep)) return
  for (const task of running) if (task !== keep) draft.supersede(task, keep)
}
