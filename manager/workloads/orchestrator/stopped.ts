// Stops and starts the tasks of a stack's services in dependency order. A stopped slot keeps its
// last task, so it starts again with the same number, node-bound data and log history.
// @see docs/design/stacks.md#stop-start-and-restart
import { type Node, RolloutStage, type Service, WaitReason } from '../../../proto/index.ts'
import { rolloutOf } from '../../../services/release/rollout-record.ts'
import { isGlobal } from '../../../services/service/service.ts'
import { drainWaitMs } from '../../../services/task/shutdown.ts'
import { isActive, isRunnable, isVacating } from '../../../services/task/task.ts'
import { CLOCK_TOLERANCE_MS } from '../../controller/past-times.ts'
import { referencedService } from '../../state/name-binding.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { unmetCondition } from '../rollout/dependencies.ts'
import type { PlanDraft } from './draft.ts'
import { newest, slotsOf } from './slots.ts'
import { unreportedTask } from './update/wait.ts'
import { dependentsAmong } from '../../gate/dependents.ts'
import { ORDER_LIMIT_MS } from '../../../services/stack/order.ts'

const RECHECK_MS = 250

/** Shuts down the tasks of a stopped service, and marks their slots to be started again. */
export function stopSlots(draft: PlanDraft): void {
  const { spec } = draft.service
  const slots = slotsOf(draft, spec !== null && isGlobal(spec)).filter(({ tasks }) =>
    tasks.some(isRunnable),
  )
  if (slots.length === 0) return
  const stopMs = draft.situation.dependentsStopMs
  const isEarly = slots.some(slot => unreportedTask(draft, slot)) || stopMs !== undefined
  if (isEarly && waitsForTurn(draft, stopMs)) {
    const deadlineMs = (draft.service.meta?.updatedAtMs ?? 0) + ORDER_LIMIT_MS + (stopMs ?? 0)
    const wait = draft.waitFor(WaitReason.WAIT_STOP_ORDER, { deadlineMs })
    // One task is enough, because the service waits as a whole.
    const first = slots[0]?.tasks.find(isRunnable)
    if (first) draft.setRoutineWait(first, wait)
    return
  }
  for (const slot of slots) {
    for (const task of slot.tasks.filter(isRunnable)) draft.stop(task, { cause: 'request' })
    for (const task of slot.tasks)
      if (isRunnable(task) || task === newest(slot)) draft.suspend(task)
  }
}

/** Whether a service whose stack was started must wait for its dependencies or its next revision. */
export function awaitsStart(draft: PlanDraft): boolean {
  const { service, tasks } = draft.situation
  if (!tasks.some(task => task.leaving?.suspended) || tasks.some(isRunnable)) return false
  const slots = slotsOf(draft, service.spec !== null && isGlobal(service.spec))
  if (!slots.some(slot => newest(slot)?.leaving?.suspended)) return false
  // Tasks that started now would run the revision that is about to be replaced.
  const isOutdated = rolloutOf(service).stage < RolloutStage.STAGE_CANARY
  return (isOutdated || draft.situation.hasUnmetDependencies) && waitsForTurn(draft)
}

/** Schedules another check and returns true, unless the service has waited long enough. */
function waitsForTurn(draft: PlanDraft, extraMs = 0): boolean {
  const waitedMs = draft.nowMs - (draft.situation.service.meta?.updatedAtMs ?? 0)
  if (waitedMs >= ORDER_LIMIT_MS + extraMs || waitedMs < -CLOCK_TOLERANCE_MS) return false
  draft.due(draft.nowMs + RECHECK_MS)
  return true
}

/**
 * Returns how long the stopped services that depend on `service`, even indirectly, may take to stop
 * one after another. Returns undefined if they have no task left that can be waited for.
 */
export function dependentsStopMs(tx: ReadTx, service: Service): number | undefined {
  const isStopped = (other: Service): boolean => other.stopped === true && other.id !== service.id
  let [totalMs, isLive] = [0, false]
  for (const { id, spec } of dependentsAmong(tx.list('service'), [service], isStopped)) {
    const tasks = tx.tasksOfService(id)
    isLive ||= tasks.some(task => isActive(task) || isVacating(task, tx.get('node', task.nodeId)))
    totalMs += tasks
      .map(task => drainWaitMs(task, spec) + (task.spec?.container?.stopGraceMs ?? 0))
      .reduce((a, b) => Math.max(a, b), 0)
  }
  return isLive ? totalMs : undefined
}

export function hasUnmetDependencies(
  tx: ReadTx,
  service: Service,
  nodes: ReadonlyMap<string, Node>,
): boolean {
  return (service.spec?.rollout?.dependsOn ?? []).some(dependency => {
    const other = referencedService(tx, service, dependency.service)
    if (!other) return false
    // A task from before the stop does not show that the dependency has started again.
    const tasks = tx.tasksOfService(other.id).filter(task => !task.leaving?.suspended)
    return unmetCondition(dependency, { service: other, tasks }, nodes) !== undefined
  })
}
