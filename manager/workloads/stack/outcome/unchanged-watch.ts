// An atomic deploy connects all services of its stack, so it also fails if it breaks one that it
// did not change. @see docs/design/stacks.md#deploy-outcome
import {
  type Node,
  RolloutCode,
  type Service,
  type ServiceOutcome,
  ServiceResult,
  type Task,
  TaskState,
  type UnchangedWatch,
} from '../../../../proto/index.ts'
import { RECOVERY_MS } from '../../../../services/release/monitor.ts'
import { isEngineUp } from '../../../../services/node/node.ts'
import { reasonOf } from '../../../../services/release/rollout-text.ts'
import { appliedAtMs, isDesired, observedState } from '../../../../services/task/task.ts'
import { WATCH_MS } from '../../../../services/release/working-revision.ts'
import { type ReleaseCause, releaseCauseDetail } from '../../../../services/release/cause.ts'
import { slotEvidence, slotHistories } from '../../../../services/release/evidence.ts'
import type { FailureExcuses } from '../../../../services/release/excuses.ts'
import { judge } from '../../../../services/release/judge.ts'
import { RELEASE_POLICIES } from '../../../../services/release/policies.ts'
import { EXCUSE_MAX_MS } from '../../rollout/watch/dependencies.ts'

interface WatchedService {
  readonly service: Service | undefined
  readonly tasks: readonly Task[]
  readonly excuses?: FailureExcuses | undefined
}

interface UnchangedInput {
  /** All services of the stack, by name. */
  readonly services: ReadonlyMap<string, WatchedService>
  readonly nodes: ReadonlyMap<string, Node>
  readonly nowMs: number
}

export interface UnchangedVerdict {
  /** The services that the deploy has broken. */
  readonly failures: readonly ServiceOutcome[]
  /** Set if the watch continues. */
  readonly watch?: UnchangedWatch
}

/**
 * Call this once the changed services are up. The watch lasts for a minute from then, and longer
 * for a service whose next attempt has yet to show whether it recovers.
 */
export function followUnchanged(input: UnchangedInput, watch: UnchangedWatch): UnchangedVerdict {
  const { services, nowMs } = input
  const sinceMs = watch.sinceMs || nowMs
  const blamable = isNodeAwaited(input) ? [] : watch.services
  const failures = blamable.flatMap(name => {
    const cause = failureSince(input, services.get(name), sinceMs)
    if (!cause) return []
    const reason = reasonOf(RolloutCode.REASON_TEXT, {
      detail: `the deploy did not change this service, but ${releaseCauseDetail(cause)}`,
    })
    return { name, result: ServiceResult.SERVICE_FAILED, reason, unchanged: true }
  })
  if (failures.length > 0 || nowMs >= sinceMs + EXCUSE_MAX_MS) return { failures }
  const open =
    nowMs < sinceMs + WATCH_MS
      ? watch.services
      : blamable.filter(name =>
          services.get(name)?.tasks.some(task => isBetweenRestarts(task, nowMs)),
        )
  return { failures, ...(open.length > 0 && { watch: { services: [...open], sinceMs } }) }
}

function failureSince(
  { nodes }: UnchangedInput,
  found: WatchedService | undefined,
  sinceMs: number,
): ReleaseCause | undefined {
  const { service, tasks = [], excuses } = found ?? {}
  if (!service) return undefined
  const slots = slotHistories(tasks)
    .map(slot => slotEvidence(service, slot, nodes))
    .map(slot => ({ ...slot, crashes: slot.crashes.filter(task => appliedAtMs(task) >= sinceMs) }))
  return judge({ slots, isExcused: excuses?.isExcused }, RELEASE_POLICIES.unchanged)
}

/** Any service may need the one that went down with its node, even if the file does not say so. */
function isNodeAwaited({ services, nodes }: UnchangedInput): boolean {
  const isDown = (task: Task): boolean =>
    isDesired(task) && (task.nodeId === '' || !isEngineUp(nodes.get(task.nodeId)))
  return [...services.values()].some(
    ({ tasks, excuses }) => tasks.some(isDown) && excuses?.awaitsNode(),
  )
}

function isBetweenRestarts(task: Task, nowMs: number): boolean {
  if (!isDesired(task)) return false
  if (task.status?.container?.health === 'unhealthy') return true
  const runningAtMs = observedState(task) === TaskState.RUNNING && task.status?.runningAtMs
  return task.crashCount > 0 && (!runningAtMs || nowMs < runningAtMs + RECOVERY_MS)
}
