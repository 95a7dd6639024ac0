// Watches a service that an atomic deploy has added. It has no working revision of its own, but the
// stack has one.
import type { Node, Service, Task } from '../../../../proto/index.ts'
import { crashText, hasCrashed, LOOP_FROM } from '../../../../services/model/crash.ts'
import { isMonitored } from '../../../../services/model/monitor.ts'
import type { FailureExcuses } from '../../../../services/model/permanent-failure.ts'
import { abandonedTask } from '../../../../services/model/restart.ts'
import { appliedAtMs, byAge, isDesired, taskName } from '../../../../services/model/task.ts'
import { WATCH_MS } from '../../../../services/model/working-revision.ts'
import { EXCUSE_MAX_MS } from '../../rollout/watch/dependencies.ts'

/** The tasks of a slot, oldest first, beginning with the first one that came up. */
type SlotHistory = readonly Task[]

/** Whether a slot that is meant to keep running is still watched. */
export function hasWatchedSlot(tasks: readonly Task[], nowMs: number): boolean {
  return watchedSlots(tasks, nowMs).some(slot => slot.some(isDesired))
}

/** Describes a watched slot that has crashed repeatedly or for good, if there is one. */
export function lateCrashText(
  service: Service,
  tasks: readonly Task[],
  nodes: ReadonlyMap<string, Node>,
  nowMs: number,
  excuses?: FailureExcuses,
): string | undefined {
  for (const slot of watchedSlots(tasks, nowMs)) {
    const crashed = slot.filter(task => hasCrashed(task) && !excuses?.isExcused(task))
    const last = crashed.at(-1)
    if (!last) continue
    if (abandonedTask(service, slot, nodes) === last)
      return `${taskName(last)} stopped and will not be restarted: ${crashText(last)}`
    if (crashed.length >= LOOP_FROM) return `${taskName(last)} keeps crashing: ${crashText(last)}`
  }
  return undefined
}

function watchedSlots(tasks: readonly Task[], nowMs: number): readonly SlotHistory[] {
  return [...Map.groupBy(tasks.toSorted(byAge), taskName).values()].flatMap(slot => {
    const first = slot.findIndex(task => task.status?.runningAtMs && !isMonitored(task))
    return first >= 0 && isSlotWatched(slot.slice(first), nowMs) ? [slot.slice(first)] : []
  })
}

/**
 * A slot is watched for its first minute. One crash in that time does not show whether it recovers,
 * so the watch then lasts until a replacement has run for a minute.
 */
function isSlotWatched(slot: SlotHistory, nowMs: number): boolean {
  const upAtMs = slot[0]?.status?.runningAtMs ?? 0
  if (nowMs < upAtMs + WATCH_MS) return true
  if (!slot.some(task => hasCrashed(task) && appliedAtMs(task) < upAtMs + WATCH_MS)) return false
  const restartedAtMs = slot.at(-1)?.status?.runningAtMs || nowMs
  return nowMs < Math.min(restartedAtMs + WATCH_MS, upAtMs + EXCUSE_MAX_MS)
}
