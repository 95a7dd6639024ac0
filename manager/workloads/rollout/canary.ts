import { make } from '../../../proto/codec.ts'
import {
  type CanaryCounts,
  NodeState,
  type Rollout,
  RolloutCode,
  RolloutPhase,
  type RolloutReason,
  type Service,
  type Task,
  v1,
} from '../../../proto/index.ts'
import { hasCrashed, isShortageVictim } from '../../../services/task/crash.ts'
import { failureText } from '../../../services/release/failure-text.ts'
import { reasonOf } from '../../../services/release/rollout-text.ts'
import { BAKE_MS, isCanarySlot, WAIT_LIMIT_MS } from '../../../services/release/rollout.ts'
import { changesMode, desiredReplicas } from '../../../services/service/service.ts'
import { isDesired, isRunningAsDesired, taskName } from '../../../services/task/task.ts'
import type { ReleaseCause } from '../../../services/release/cause.ts'
import { judge } from '../../../services/release/judge.ts'
import { RELEASE_POLICIES } from '../../../services/release/policies.ts'
import { countsToStore } from './responses.ts'
import type { RolloutStep } from './machine.ts'
import type { RolloutInput } from './input.ts'

/** How often to check whether the connection counts have arrived. */
const COUNTING_MS = 200

/**
 * Evaluates the canary tasks of a new revision. A failed task reverts the revision immediately.
 * Tasks that were stopped, or whose node was lost or out of memory, are replaced instead.
 *
 * Unless it is manual, the canary is also compared with the other tasks: its share of 5xx responses
 * throughout the bake time, and its rate of refused and reset connections at the end.
 */
export function evaluateCanary(input: RolloutInput, rollout: Rollout): RolloutStep {
  const { service, tasks, connections, nowMs } = input
  const { canary: config, waitLimitMs } = service.spec?.rollout ?? {}
  const others = service.previousSpec
    ? (desiredReplicas(service.previousSpec, service.scaling) ?? 0)
    : 0
  if (!config || others === 0 || changesMode(service.previousSpec, service.spec))
    return { kind: 'pass' }
  const lastUsedSlot = tasks.reduce((last, { slot }) => Math.max(last, slot), others)
  const { canarySlot, canarySlots } =
    rollout.canarySlots > 0 ? rollout : { canarySlot: lastUsedSlot + 1, canarySlots: config.tasks }
  const slots = { canarySlot, canarySlots }
  const own = tasks.filter(
    task => isCanarySlot(slots, task.slot) && task.specVersion > service.previousSpecVersion,
  )
  const stored = rollout.reason?.canary?.responses ?? null
  const responses = input.responses ?? stored
  const counts = make(v1.CanaryCounts, { tasks: canarySlots, others, ...connections, responses })
  const because = (code: RolloutCode, fields?: Partial<RolloutReason>): RolloutReason =>
    reasonOf(code, { canary: counts, ...fields })
  const runs = (task: Task): boolean =>
    isRunningAsDesired(task) && input.nodes.get(task.nodeId)?.status?.state !== NodeState.DOWN
  const missing = canarySlots - new Set(own.filter(runs).map(task => task.slot)).size
  const runningAtMs = rollout.runningAtMs || (missing === 0 ? nowMs : 0)
  const bakeMs = bakeTimeMs(service)
  const bakedAtMs = runningAtMs === 0 ? Infinity : runningAtMs + bakeMs
  const isComparable = !config.manual && missing === 0 && nowMs >= bakedAtMs
  const cause = judge(
    {
      // Any crash fails a canary, so the crashes need no grouping by slot.
      slots: own.filter(hasCrashed).map(task => ({ crashes: [task] })),
      isExcused: isShortageVictim,
      responses: config.manual ? undefined : (responses ?? undefined),
      connections: isComparable ? connections : undefined,
    },
    RELEASE_POLICIES.canary,
  )
  if (cause) return failedCanary(cause, counts)
  const wait = (reason: RolloutReason, untilMs: number): RolloutStep => ({
    kind: 'wait',
    reason: { ...reason, canary: { ...counts, responses: countsToStore(stored, responses) } },
    canary: { ...slots, runningAtMs },
    dueAtMs: untilMs < Infinity ? untilMs : undefined,
  })
  if (missing === 0) {
    if (config.manual) return wait(because(RolloutCode.CANARY_AWAITING_PROMOTION), Infinity)
    const baking = { durationMs: bakeMs }
    if (nowMs < bakedAtMs || !connections)
      return wait(
        because(RolloutCode.CANARY_BAKING, { ...baking, deadlineMs: bakedAtMs }),
        Math.max(bakedAtMs, nowMs + COUNTING_MS),
      )
    return { kind: 'pass', reason: because(RolloutCode.CANARY_PASSED, baking) }
  }
  const durationMs = waitLimitMs || WAIT_LIMIT_MS
  const endsAtMs = (runningAtMs === 0 ? rollout.sinceMs : bakedAtMs) + durationMs
  const detail = own.findLast(each => isDesired(each) && !runs(each))?.status?.error ?? ''
  const fields = { count: missing, detail }
  // A manual canary that has run once has no time limit.
  const limit = endsAtMs < Infinity && { deadlineMs: endsAtMs }
  if (nowMs < endsAtMs)
    return wait(because(RolloutCode.CANARY_STARTING, { ...fields, ...limit }), endsAtMs)
  return { kind: 'fail', reason: because(RolloutCode.CANARY_TIMED_OUT, { ...fields, durationMs }) }
}

/** A canary's failure is stored as a code with its counts, from which reasonText() is derived. */
function failedCanary(cause: ReleaseCause, canary: CanaryCounts): RolloutStep {
  if (cause.kind === 'serverErrors')
    return { kind: 'fail', reason: reasonOf(RolloutCode.CANARY_SERVER_ERRORS, { canary }) }
  if (cause.kind !== 'crashes')
    return { kind: 'fail', reason: reasonOf(RolloutCode.CANARY_RESET_CONNECTIONS, { canary }) }
  const [first = cause.task] = cause.tasks
  const reason = reasonOf(RolloutCode.CANARY_TASK_FAILED, {
    canary,
    count: cause.tasks.length,
    name: taskName(first),
    detail: failureText(first, first.status?.error),
  })
  return { kind: 'fail', reason, logLines: first.status?.container?.lastLogLines }
}

/** Whether the canary has run for its bake time, so that its connections can be compared. */
export function isBaked(service: Service, nowMs: number): boolean {
  if (service.stopped) return false
  const { phase, runningAtMs = 0 } = service.rollout ?? {}
  if (phase !== RolloutPhase.ROLLOUT_CANARY || runningAtMs === 0) return false
  return nowMs >= runningAtMs + bakeTimeMs(service)
}

function bakeTimeMs({ spec }: Service): number {
  const { canary } = spec?.rollout ?? {}
  return canary?.manual ? Infinity : canary?.bakeMs || BAKE_MS
}
