// Watches a service that an atomic deploy has added. It has no working revision of its own, but the
// stack has one.
import type { Node, Service, Task } from '../../../../proto/index.ts'
import { hasCrashed } from '../../../../services/task/crash.ts'
import { isMonitored } from '../../../../services/release/monitor.ts'
import { appliedAtMs, isDesired } from '../../../../services/task/task.ts'
import { WATCH_MS } from '../../../../services/release/working-revision.ts'
import type { ReleaseCause } from '../../../../services/release/cause.ts'
import {
  type SlotHistory,
  slotEvidence,
  slotHistories,
} from '../../../../services/release/evidence.ts'
import type { FailureExcuses } from '../../../../services/release/excuses.ts'
import { judge } from '../../../../services/release/judge.ts'
import { RELEASE_POLICIES } from '../../../../services/release/policies.ts'
import { EXCUSE_MAX_MS } from '../../rollout/watch/dependencies.ts'

/** Whether a slot that is meant to keep running is still watched. */
export function hasWatchedSlot(tasks: readonly Task[], nowMs: number): boolean {
  return watchedSlots(tasks, nowMs).some(slot => slot.some(isDesired))
}

export function addedServiceFailure(
  service: Service,
  tasks: readonly Task[],
  nodes: ReadonlyMap<string, Node>,
  nowMs: number,
  excuses?: FailureExcuses,
): ReleaseCause | undefined {
  const slots = watchedSlots(tasks, nowMs).map(slot => slotEvidence(service, slot, nodes))
  return judge({ slots, isExcused: excuses?.isExcused }, RELEASE_POLICIES.added)
}

/** Returns each watched slot's tasks, beginning with the first one that came up. */
function watchedSlots(tasks: readonly Task[], nowMs: number): readonly SlotHistory[] {
  return slotHistories(tasks).flatMap(slot => {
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
