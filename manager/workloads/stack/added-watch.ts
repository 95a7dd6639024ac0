// Watches a service that an atomic deploy has added. It has no working revision of its own, but the
// stack has one.
import type { Task } from '../../../proto/index.ts'
import { groupBy } from '../../../runtime/collections.ts'
import { crashText, hasCrashed, LOOP_FROM } from '../../../services/model/crash.ts'
import { isMonitored } from '../../../services/model/monitor.ts'
import type { FailureExcuses } from '../../../services/model/permanent-failure.ts'
import { byAge, isDesired, taskName } from '../../../services/model/task.ts'
import { WATCH_MS } from '../../../services/model/working-revision.ts'

/** Whether a slot that is meant to keep running came up less than a minute ago. */
export function isInFirstMinute(tasks: readonly Task[], nowMs: number): boolean {
  return slotsSinceUp(tasks).some(
    slot => slot.some(isDesired) && nowMs < (slot[0]?.status?.runningAtMs ?? 0) + WATCH_MS,
  )
}

/** Describes a slot that has crashed repeatedly since it came up, if there is one. */
export function lateCrashText(
  tasks: readonly Task[],
  excuses?: FailureExcuses,
): string | undefined {
  const last = slotsSinceUp(tasks)
    .map(slot => slot.filter(task => hasCrashed(task) && !excuses?.isExcused(task)))
    .find(crashed => crashed.length >= LOOP_FROM)
    ?.at(-1)
  return last && `${taskName(last)} keeps crashing: ${crashText(last)}`
}

function slotsSinceUp(tasks: readonly Task[]): readonly (readonly Task[])[] {
  return [...groupBy(tasks.toSorted(byAge), taskName).values()].flatMap(slot => {
    const first = slot.findIndex(task => task.status?.runningAtMs && !isMonitored(task))
    return first < 0 ? [] : [slot.slice(first)]
  })
}
