// Detects services that cannot converge, so that their stack deploy can fail. Docker clients poll a
// service's up-to-date tasks until enough are running. With Swarm they would poll forever; Skein
// returns an error instead.
import {
  type Node,
  type Service,
  type Task,
  TaskState,
  UpdateFailureAction,
} from '../../proto/index.ts'
import { isHealthOverdue } from '../data/first-health.ts'
import { eligibleNodes } from '../service/global.ts'
import { isDirty } from '../task/outdated.ts'
import { isCanarySlot } from './rollout.ts'
import { isGlobal, isJob } from '../service/service.ts'
import { hasCompleted, isVacating, observedState } from '../task/task.ts'
import { activeConfig, isUpdating } from './update.ts'
import type { ReleaseCause } from './cause.ts'
import { type ReleaseEvidence, type SlotEvidence, slotEvidence, slotHistories } from './evidence.ts'
import type { FailureExcuses } from './excuses.ts'
import { judge } from './judge.ts'
import { RELEASE_POLICIES } from './policies.ts'

export interface ConvergenceInput {
  readonly service: Service
  /** All of the service's tasks, including outdated ones. */
  readonly tasks: readonly Task[]
  readonly nodes: ReadonlyMap<string, Node>
  /** Wall time, Unix ms. */
  readonly nowMs: number
  readonly excuses?: FailureExcuses | undefined
}

/** Returns why the service cannot converge with its current spec, or undefined if it still can. */
export function convergenceFailure(input: ConvergenceInput): ReleaseCause | undefined {
  if (endsByItself(input.service)) return undefined
  return judge(evidenceOf(input), RELEASE_POLICIES.converging)
}

/**
 * Whether the update stops automatically when it fails. In that case it is paused or rolled back,
 * and clients detect that state directly.
 */
function endsByItself(service: Service): boolean {
  const action = activeConfig(service)?.failureAction
  return isUpdating(service) && action !== UpdateFailureAction.FAILURE_CONTINUE
}

function evidenceOf(input: ConvergenceInput): ReleaseEvidence {
  const { service, tasks, nodes, nowMs, excuses } = input
  if (service.spec === null) return { slots: [] }
  const eligible = isGlobal(service.spec)
    ? new Set(eligibleNodes(service, [...nodes.values()]).map(node => node.id))
    : undefined
  if (eligible?.size === 0) {
    if (excuses?.awaitsNode()) return { slots: [] }
    const waitedMs = nowMs - (service.meta?.updatedAtMs ?? nowMs)
    return { slots: [], unplaced: { waitedMs, cause: { kind: 'noEligibleNode' } } }
  }
  // A stopping task may still hold the port or reservation that its replacement is waiting for.
  const isFreeingCapacity = tasks.some(task => isVacating(task, nodes.get(task.nodeId)))
  const counted = tasks.filter(
    task =>
      task.desiredState < TaskState.REMOVE &&
      !isCanarySlot(service.rollout, task.slot) &&
      (eligible?.has(task.nodeId) ?? true),
  )
  const isOfJob = isJob(service.spec)
  const slots = slotHistories(counted).map((slot): SlotEvidence => {
    const { name, crashes, abandoned } = slotEvidence(service, slot, nodes)
    const task = slot.at(-1) as Task
    if (isDirty(task, service, nodes.get(task.nodeId))) return { name, abandoned }
    const isUp = observedState(task) === TaskState.RUNNING || (isOfJob && slot.some(hasCompleted))
    const isPending = observedState(task) === TaskState.PENDING && task.explanation !== null
    const waitedMs = nowMs - (task.meta?.createdAtMs ?? nowMs)
    return {
      name,
      abandoned,
      crashes: isUp ? [] : crashes,
      crashCount: task.crashCount,
      isUpdated: service.updateStatus !== null,
      isMigration: task.isMigration === true,
      healthOverdue: isHealthOverdue(task) ? task : undefined,
      unplaced:
        isPending && !isFreeingCapacity && !excuses?.awaitsNode()
          ? { waitedMs, cause: { kind: 'unplacedSlot', slot: name, task } }
          : undefined,
    }
  })
  return { slots, isExcused: excuses?.isExcused }
}
