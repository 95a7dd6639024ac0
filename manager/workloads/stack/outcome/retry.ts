// A revision that has crashed after its monitoring period would pass that period again, so another
// attempt must run for longer. @see docs/design/stacks.md#deploy-outcome
import type { Service, Task } from '../../../../proto/index.ts'
import { slotHistories, type SlotHistory } from '../../../../services/release/evidence.ts'
import { isWatchOpen, WATCH_MS } from '../../../../services/release/working-revision.ts'
import { hasCrashed } from '../../../../services/task/crash.ts'
import { isDirty } from '../../../../services/task/outdated.ts'
import { appliedAtMs, isRunningAsDesired } from '../../../../services/task/task.ts'
import { runTimeMs } from '../../rollout/working.ts'

/** Returns the slots in which an earlier attempt of the watched revision has crashed late. */
export function retriedSlots(service: Service, tasks: readonly Task[]): readonly SlotHistory[] {
  const { watch } = service
  if (!watch || !isWatchOpen(service)) return []
  const isLateCrash = (task: Task): boolean =>
    hasCrashed(task) &&
    appliedAtMs(task) < watch.startedAtMs &&
    runTimeMs(task, watch.startedAtMs) > task.monitorMs &&
    task.specVersion > watch.workingVersion &&
    !isDirty(task, service)
  return slotHistories(tasks).filter(slot => slot.some(isLateCrash))
}

/** Whether the task of a retried slot has yet to run for a minute. */
export function isRetryUnproven(service: Service, tasks: readonly Task[], nowMs: number): boolean {
  return retriedSlots(service, tasks)
    .flat()
    .some(task => isRunningAsDesired(task) && runTimeMs(task, nowMs) < WATCH_MS)
}
