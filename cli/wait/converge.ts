// Determines whether a service has converged, using only state snapshots and the current time.
// Called from wait/run.ts.
import type { Node, Service, Task } from '../../proto/index.ts'
import { byId } from '../../runtime/collections.ts'
import { awaitsEligibleNode } from '../../services/service/global.ts'
import { displayName } from '../../services/kinds/object-names.ts'
import { platformCheck } from '../../services/image/platform.ts'
import { isJob } from '../../services/service/service.ts'
import { nodeMatches } from '../../services/task/constraints.ts'
import { isRunnable, isVacating } from '../../services/task/task.ts'
import { isPaused, isUpdating } from '../../services/release/update.ts'
import { isLargeEnough } from '../../services/resource/demand.ts'
import { Exit } from '../failure.ts'
import { NodeNameLookup } from '../model/lookup.ts'
import { type SlotProgressLine, lineOf, stageOf, troubleOf } from './lines.ts'
import { type WaitHistory, updateWaitHistory } from './memory.ts'
import {
  type WaitGoal,
  type WaitOutcome,
  type EvaluatedSnapshot,
  outcomeOf,
  unschedulableHookJob,
} from './outcome.ts'
import { type ServiceSnapshot, type SlotView, isUnplaceable, slotsOf } from './view.ts'
import { withoutUnplaced } from '../../services/service/autoscale.ts'

/**
 * How long all remaining tasks must stay unschedulable before the scheduling problem is reported.
 */
const UNPLACEABLE_MS = 5_000

export interface ConvergenceProgress {
  readonly name: string
  readonly running: number
  readonly wanted: number
  /**
   * A note on the overall state of the service, such as `rolling back`. Empty if there is nothing
   * to report.
   */
  readonly note: string
  /** Whether the note describes a normal step, which usually passes quickly. */
  readonly isNotePassing?: boolean
  readonly lines: readonly SlotProgressLine[]
  /**
   * A task that has been unschedulable for some time. The caller can request a scheduling
   * explanation for it.
   */
  readonly stuck: Task | undefined
  /** Set if a hook has been unschedulable for as long. Its task is not one of the service's. */
  readonly hasStuckHook?: boolean
  readonly outcome: WaitOutcome
}

/** Checks one snapshot of a service for convergence. This is a pure function. */
export function checkConvergence(
  goal: WaitGoal,
  memory: WaitHistory,
  snapshot: ServiceSnapshot,
  nowMs: number,
): { readonly memory: WaitHistory; readonly progress: ConvergenceProgress } {
  const { service } = snapshot
  if (service === undefined) {
    const reason = 'the service was removed while the command was waiting for it'
    const outcome = { kind: 'failed', exit: Exit.FAILED, reason, task: undefined } as const
    return { memory, progress: withoutSlots(goal.serviceId, outcome) }
  }
  if ((service.meta?.version ?? 0) < goal.version) {
    return { memory, progress: withoutSlots(displayName(service), { kind: 'waiting' }) }
  }
  // A scheduled job is deployed once its definition is stored, even if a run is in progress.
  const slots = service.spec?.schedule
    ? []
    : slotsOf({ ...snapshot, ...withoutUnplaced(service, snapshot.tasks) })
  const missing = slots.filter(slot => !slot.isDone)
  const isSteady = missing.length === 0 && !isUpdating(service) && !isPaused(service)
  const begun = begunSlots(service, missing, snapshot)
  const hasStuckHook = unschedulableHookJob(service) !== undefined
  const isBlocked =
    hasStuckHook ||
    awaitsEligibleNode(service, snapshot.tasks, byId(snapshot.nodes)) ||
    (begun.length > 0 && begun.every(slot => !slot.isSurplus && isUnplaceable(service, slot)))
  const isStuck = isBlocked && !isFreeingResources(snapshot)
  const next = updateWaitHistory(memory, service, slots, { isSteady, isStuck }, nowMs)
  const stuckMs = next.stuckSinceMs === undefined ? 0 : nowMs - next.stuckSinceMs
  const { tasks, nodes } = snapshot
  const seen: EvaluatedSnapshot = {
    service,
    tasks,
    slots,
    missing,
    isSteady,
    stuckMs,
    memory: next,
  }
  const names = new NodeNameLookup(nodes)
  const outcome = outcomeOf(goal, seen, nowMs)
  const isWatched = outcome.kind === 'waiting' && outcome.isWatched
  const trouble = isWatched ? '' : troubleOf(service, tasks, missing)
  return {
    memory: next,
    progress: {
      name: displayName(service),
      running: slots.length - missing.length,
      wanted: slots.filter(slot => !slot.isSurplus).length,
      note: isWatched
        ? 'watching for crashes and 5xx responses'
        : trouble || stageOf(service, missing, slots),
      isNotePassing: trouble === '',
      lines: slots.map(slot => lineOf(service, slot, names)),
      stuck: stuckMs >= UNPLACEABLE_MS ? begun[0]?.current[0] : undefined,
      ...(hasStuckHook && stuckMs >= UNPLACEABLE_MS && { hasStuckHook }),
      outcome,
    },
  }
}

/**
 * Jobs and updates start their tasks gradually, so this omits the slots without a new task. It does
 * not if an update lacks only capacity, which other work may free.
 */
function begunSlots(
  service: Service,
  missing: readonly SlotView[],
  { tasks, nodes }: ServiceSnapshot,
): readonly SlotView[] {
  if (isJobService(service)) return missing.filter(slot => slot.newest !== undefined)
  if (!isUpdating(service) || service.blockedBy !== '') return missing
  const spec = service.spec?.task ?? null
  const hasPlatform = platformCheck(spec)
  const isExcluded = (node: Node): boolean =>
    !nodeMatches(service, node) || !hasPlatform(node) || !isLargeEnough(node, spec)
  const excluded = byId(nodes.filter(isExcluded))
  const isLasting = tasks
    .filter(isRunnable)
    .some(task => excluded.has(task.nodeId) || task.explanation?.rootCause === 'host-path')
  return isLasting ? missing.filter(slot => slot.current.length > 0) : missing
}

/**
 * Whether a stopping task may still hold the port or reservation that its replacement is waiting
 * for.
 */
function isFreeingResources({ tasks, nodes }: ServiceSnapshot): boolean {
  const known = byId(nodes)
  return tasks.some(task => isVacating(task, known.get(task.nodeId)))
}

/** The progress of a service that has been removed, or whose snapshot predates the change. */
function withoutSlots(name: string, outcome: WaitOutcome): ConvergenceProgress {
  return { name, running: 0, wanted: 0, note: '', lines: [], stuck: undefined, outcome }
}

function isJobService(service: Service): boolean {
  return service.spec !== null && isJob(service.spec)
}
