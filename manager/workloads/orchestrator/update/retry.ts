// An update that is resumed or deployed again gets a new spec version, so its earlier failures no
// longer count. It must still begin with the slots that it has already taken down. Otherwise every
// attempt would stop another healthy replica.
import { TaskState } from '../../../../proto/index.ts'
import { hasCrashed } from '../../../../services/task/crash.ts'
import { isMonitored } from '../../../../services/release/monitor.ts'
import type { PlanDraft } from '../draft.ts'
import { isRunning, isStopped, type TaskSlot, wanted } from '../slots.ts'
import { hasFailedToListen } from '../../../../services/task/listening.ts'

/**
 * Returns the state in which an earlier attempt has left an up-to-date slot, or undefined if the
 * slot works or the current attempt has already reached it.
 */
export function earlierAttempt(
  draft: PlanDraft,
  slot: TaskSlot,
): 'failed' | 'starting' | undefined {
  const version = draft.service.meta?.specVersion ?? 0
  if (slot.tasks.some(task => task.specVersion === version)) return undefined
  const live = wanted(slot)
  if (isFailingSlot(slot))
    return live.every(task => task.desiredState === TaskState.READY) ? 'failed' : 'starting'
  const isStarting = live.length > 0 && !live.some(isRunning)
  return isStarting && slot.tasks.some(task => draft.isDirty(task)) ? 'starting' : undefined
}

/** Whether the slot's previous task has crashed or does not listen, and none has worked since. */
export function isFailingSlot(slot: TaskSlot): boolean {
  const live = wanted(slot)
  if (live.some(hasFailedToListen)) return true
  if (live.some(task => isRunning(task) && !isMonitored(task))) return false
  const previous = slot.tasks.findLast(isStopped)
  return previous ? hasCrashed(previous) : live.some(task => task.crashCount > 0)
}
