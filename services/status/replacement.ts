// Replacements that make no progress, although the new task has a node.
import { type Service, type Task, TaskState } from '../../proto/index.ts'
import { crashText, hasCrashed } from '../model/crash.ts'
import { nameOf, nodeNameOf } from '../model/object-names.ts'
import { shutdownDelayText } from '../model/task-shutdown.ts'
import { stopDeadlineMs } from '../model/task-withdrawal.ts'
import {
  createdAtMs,
  holdsResources,
  isDesired,
  isRunnable,
  isSameSlot,
  isVacating,
  observedState,
  taskLabel,
} from '../model/task.ts'
import { formatDuration } from '../resource/parse.ts'
import type { StatusState } from './problem.ts'
import type { NodesById } from './replicas.ts'

const STALL_MS = 20_000

/**
 * Returns why a slot's new task cannot take over, or undefined if nothing is wrong yet.
 * @param slot oldest first
 */
export function stalledReplacement(
  slot: readonly Task[],
  nodes: NodesById,
  nowMs: number,
): { readonly reason: string; readonly output?: string } | undefined {
  const next = slot.findLast(isDesired)
  const old = slot.find(task => task !== next && holdsResources(task))
  if (!next || !old) return undefined
  const name = taskLabel(old, nodes.get(old.nodeId))
  if (isRunnable(old) && hasCrashed(next))
    return { reason: `${name} keeps running, because its new task failed`, output: crashText(next) }
  if (isRunnable(old) && next.crashCount > old.crashCount && !next.status?.runningAtMs)
    return { reason: `${name} keeps running, because its new task failed and is being tried again` }
  if (!holdsResources(next) || nowMs - createdAtMs(next) < STALL_MS) return undefined
  if (observedState(next) < TaskState.READY && next.status?.error)
    return { reason: `the new task of ${name} cannot be prepared: ${next.status.error}` }
  if (isDesired(old) || next.desiredState !== TaskState.READY) return undefined
  const signalledMs = Math.max(stopDeadlineMs(old), createdAtMs(next))
  if (nowMs < signalledMs + (old.spec?.container?.stopGraceMs ?? 0) + STALL_MS) return undefined
  const cause = old.status?.error || 'its node has not reported that it has stopped'
  return { reason: `the new task of ${name} is waiting for the old one: ${cause}` }
}

/** Explains why a pruned service still runs. Returns '' for any other service. */
export function retirementText(service: Service): string {
  if (!service.retirement) return ''
  return `keeps serving until ${service.retirement.waitsFor}; to remove it sooner, run: skein service rm ${nameOf(service)}`
}

/** Explains why a prepared task has not been started, while its predecessor is still stopping. */
export function predecessorNotes(state: StatusState, next: Task): readonly string[] {
  if (next.desiredState !== TaskState.READY || next.serviceId === '') return []
  const pruned = state.get('service', next.serviceId)?.predecessors ?? []
  return state
    .tasksOfService(next.serviceId)
    .filter(old => isSameSlot(old, next))
    .concat(pruned.flatMap(({ serviceId }) => state.tasksOfService(serviceId)))
    .filter(old => isVacating(old, state.get('node', old.nodeId)))
    .map(old => {
      const grace = formatDuration(old.spec?.container?.stopGraceMs ?? 0)
      const head = `waiting for the old task on ${nodeNameOf(state, old.nodeId)} to stop (its stop grace period is ${grace})`
      return [head, old.status?.error, shutdownDelayText(old)].filter(Boolean).join('; ')
    })
}
