// Replacements that make no progress, although the new task has a node.
import { type Service, type Task, TaskState, type Wait, WaitReason } from '../../proto/index.ts'
import { crashText, hasCrashed } from '../task/crash.ts'
import { nodeNameOf } from '../kinds/object-names.ts'
import { longGraceText } from '../task/shutdown.ts'
import { stopDeadlineMs } from '../task/withdrawal.ts'
import {
  createdAtMs,
  holdsResources,
  isDesired,
  isRunnable,
  isSameSlot,
  isVacating,
  observedState,
} from '../task/task.ts'
import { demandOf } from '../resource/demand.ts'
import { fits } from '../resource/resource.ts'
import { formatDuration } from '../resource/parse.ts'
import type { Finding, StatusState } from './problem.ts'
import type { NodesById } from './replicas.ts'
import { waitOf, waitText } from '../wait/wait.ts'
import { oldTaskWait, preparationWait, taskFacts } from './waits.ts'
import { retirementWait } from '../wait/stored.ts'

const STALL_MS = 20_000

/**
 * Returns why a slot's new task cannot take over, or undefined if nothing is wrong yet.
 * @param slot oldest first
 */
export function stalledReplacement(
  slot: readonly Task[],
  nodes: NodesById,
  nowMs: number,
): { readonly wait: Wait; readonly output?: string } | undefined {
  const next = slot.findLast(isDesired)
  const old = slot.find(task => task !== next && holdsResources(task))
  if (!next || !old) return undefined
  const failed = (detail: string): Wait =>
    waitOf(WaitReason.WAIT_NEW_TASK, { ...taskFacts(old, nodes), detail })
  if (isRunnable(old) && hasCrashed(next))
    return { wait: failed('it failed, and the old task keeps running'), output: crashText(next) }
  if (isRunnable(old) && next.crashCount > old.crashCount && !next.status?.runningAtMs)
    return { wait: failed('it failed and is being tried again, and the old task keeps running') }
  if (!holdsResources(next) || nowMs - createdAtMs(next) < STALL_MS) return undefined
  const unprepared = observedState(next) < TaskState.READY && preparationWait(next, nodes)
  if (unprepared) return { wait: unprepared }
  if (isDesired(old) || next.desiredState !== TaskState.READY) return undefined
  const signalledMs = Math.max(stopDeadlineMs(old), createdAtMs(next))
  if (nowMs < signalledMs + (old.spec?.container?.stopGraceMs ?? 0) + STALL_MS) return undefined
  return { wait: oldTaskWait(old, nodes) }
}

/** Explains why a pruned service still runs. Returns '' for any other service. */
export function retirementText(service: Service): string {
  const wait = retirementWait(service)
  return wait ? waitText(wait) : ''
}

/** Lists the stopping tasks that a prepared task waits for, or that linger beside a started one. */
export function predecessorNotes(state: StatusState, next: Task): readonly string[] {
  if (next.serviceId === '') return []
  const waits = next.desiredState === TaskState.READY
  const pruned = state.get('service', next.serviceId)?.predecessors ?? []
  return state
    .tasksOfService(next.serviceId)
    .filter(old => isSameSlot(old, next))
    .concat(pruned.flatMap(({ serviceId }) => state.tasksOfService(serviceId)))
    .filter(old => isVacating(old, state.get('node', old.nodeId)))
    .filter(old => waits || longGraceText(old))
    .map(old => {
      if (waits) return waitText(oldTaskWait(old, { get: id => state.get('node', id) }))
      const grace = formatDuration(old.spec?.container?.stopGraceMs ?? 0)
      return `the old task on ${nodeNameOf(state, old.nodeId)} is still stopping (its stop grace period is ${grace})`
    })
}

/** Explains why a task reserves less than its revision specifies. */
export function reservationNotes(service: Service | undefined, task: Task): readonly string[] {
  const { spec, meta, watch, workingSpec } = service ?? {}
  const working = task.specVersion === watch?.workingVersion ? workingSpec : null
  const own = task.specVersion === meta?.specVersion ? spec : working
  return own && !fits(demandOf(own.task), demandOf(task.spec))
    ? [
        'keeps the lower reservations of the update that was rolled back, because no node had room for its own',
      ]
    : []
}

export function reservationFinding(
  service: Service,
  tasks: readonly Task[],
  name: string,
): Finding | undefined {
  const [note] = tasks.filter(isRunnable).flatMap(task => reservationNotes(service, task))
  if (!note) return undefined
  const remedy = `make room, then run: skein restart ${name}`
  return { code: 'blocked', severity: 'warning', message: `has a task that ${note}`, remedy }
}
