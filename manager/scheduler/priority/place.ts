// Derives from stored state where a slot keeps capacity while it has no task on a node.
// @see docs/design/scheduler.md#held-places
import {
  NodeAvailability,
  type Resources,
  type Service,
  type Task,
  TaskState,
} from '../../../proto/index.ts'
import { priorityOf } from '../../../services/service/priority.ts'
import { lastHolder, mayRestart, willBeReplaced } from '../../../services/task/restart.ts'
import { effectiveService } from '../../../services/release/rollout.ts'
import { isJob } from '../../../services/service/service.ts'
import { nodeMatches } from '../../../services/task/constraints.ts'
import {
  hasCompleted,
  appliedAtMs,
  byAge,
  holdsResources,
  isDesired,
  isTerminal,
  observedState,
} from '../../../services/task/task.ts'
import { demandOf } from '../../../services/resource/demand.ts'
import { commonResources, isNothing, resourcesBeyond } from '../../../services/resource/resource.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { boundPorts } from '../../../services/net/host-ports.ts'
import { canComeBack } from './victims.ts'
import { isStandbyFor } from '../../../services/task/standby.ts'
import { trialOf, trialState } from './trial.ts'

/** Capacity that is kept on a node for the next task of one slot. */
export interface Place {
  /** See slotKey(). */
  readonly key: string
  /** `restart` if the slot's last task ran here, `claim` if other tasks are making room for it. */
  readonly kind: 'restart' | 'claim'
  readonly nodeId: string
  /** The task that waits for a node or, if it has not been created yet, its predecessor. */
  readonly task: Task
  readonly resources: Resources
  readonly ports: readonly string[]
  /** A task takes the place only if its priority is higher than this. */
  readonly rank: number
  /** When the slot's last task stopped, in Unix ms. 0 for a claim. */
  readonly sinceMs: number
}

export function slotKey({ serviceId, slot, nodeId }: Task): string {
  return `${serviceId}/${slot === 0 ? nodeId : slot}`
}

/** Whether the task needs anything that another task could take from it. */
export function needsCapacity(task: Task): boolean {
  return !isNothing(demandOf(task.spec)) || boundPorts(task).length > 0
}

/** Whether the task should run, but has not been assigned yet. */
export function awaitsNode(task: Task): boolean {
  return isDesired(task) && observedState(task) < TaskState.ASSIGNED
}

/** Returns the place that the slot of `member`, which may have been deleted, holds now. */
export function placeOfSlot(tx: ReadTx, member: Task): Place | undefined {
  const { serviceId, slot } = member
  const service = tx.get('service', serviceId)
  if (!service || service.stopped) return undefined
  const all = tasksInSlot(tx, member)
  const tasks = all.filter(task => task.desiredState < TaskState.REMOVE).sort(byAge)
  // During a start-first update, the old and the new task may both be waiting.
  const waiting = tasks.filter(awaitsNode)
  const next = waiting.findLast(({ claim }) => claim) ?? waiting.at(-1)
  const place = next?.claim
    ? claimOf(next, next.claim.nodeId, priorityOf(service), all)
    : restartPlace(service, tasks, next)
  const node = place && tx.get('node', place.nodeId)
  if (!node || node.spec?.availability === NodeAvailability.DRAIN) return undefined
  const trial = trialOf(service, place.task)
  if (trial?.nodeId === node.id && trialState(tx, trial) === 'failed') return undefined
  return nodeMatches(effectiveService(service, slot), node) ? place : undefined
}

/** Returns the stored tasks of the task's slot. */
export function tasksInSlot(
  tx: ReadTx,
  { serviceId, slot, nodeId }: Pick<Task, 'serviceId' | 'slot' | 'nodeId'>,
): readonly Task[] {
  return slot === 0
    ? tx.tasksOnNode(nodeId).filter(task => task.serviceId === serviceId)
    : tx.tasksOfSlot(serviceId, slot)
}

/** Returns the part of `need` that the task cannot share with its predecessors on the node. */
function unshared(need: Resources, task: Task, nodeId: string, slot: readonly Task[]): Resources {
  return slot
    .filter(other => other.nodeId === nodeId && isDesired(other) && holdsResources(other))
    .filter(other => isStandbyFor(task, other))
    .reduce((rest, { spec }) => resourcesBeyond(rest, demandOf(spec)), need)
}

/** @param slot the tasks of the task's slot */
export function claimOf(task: Task, nodeId: string, rank: number, slot: readonly Task[]): Place {
  const [resources, ports] = [unshared(demandOf(task.spec), task, nodeId, slot), boundPorts(task)]
  return { key: slotKey(task), kind: 'claim', nodeId, task, resources, ports, rank, sinceMs: 0 }
}

/** Returns the task of a slot that last freed capacity on a node. */
export function lastStopped(tasks: readonly Task[]): Task | undefined {
  // A global task has a node even if it was given up before it was ever assigned.
  const wasGivenUp = (task: Task): boolean =>
    task.slot === 0 && observedState(task) === TaskState.SHUTDOWN && !task.status?.runningAtMs
  return tasks
    .filter(task => task.nodeId !== '' && isTerminal(observedState(task)) && !wasGivenUp(task))
    .sort((a, b) => appliedAtMs(a) - appliedAtMs(b) || byAge(a, b))
    .at(-1)
}

/**
 * The place consists of what both the last and the next task need. Anything more could deadlock two
 * services that exchange their ports or resources in one deploy.
 */
function restartPlace(
  service: Service,
  tasks: readonly Task[],
  next: Task | undefined,
): Place | undefined {
  const last = lastStopped(tasks)
  if (!last || last.eviction || last.leaving?.suspended) return undefined
  // An older task may still run, if the last one was meant to take over from it.
  if (tasks.some(task => holdsResources(task) && byAge(last, task) < 0)) return undefined
  const isOfJob = service.spec !== null && isJob(service.spec)
  if (isOfJob && hasCompleted(last)) return undefined
  if (next ? !['', last.nodeId].includes(next.nodeId) : !getsSuccessor(tasks, isOfJob))
    return undefined
  const task = next ?? last
  // A revision that was stopped for another service never starts again.
  if (service.yieldedVersion && task.specVersion <= service.yieldedVersion) return undefined
  const common = commonResources(demandOf(last.spec), demandOf(task.spec))
  const resources = unshared(common, task, last.nodeId, tasks)
  const ports = boundPorts(last).filter(port => boundPorts(task).includes(port))
  if (isNothing(resources) && ports.length === 0) return undefined
  return {
    key: slotKey(task),
    kind: 'restart',
    nodeId: last.nodeId,
    task,
    resources,
    ports,
    rank: canComeBack(last, service) ? priorityOf(service) : Infinity,
    sinceMs: appliedAtMs(last),
  }
}

/** Whether the orchestrator is about to create the next task of a slot whose tasks have stopped. */
function getsSuccessor(tasks: readonly Task[], isOfJob: boolean): boolean {
  const wanted = tasks.findLast(isDesired)
  if (wanted && isOfJob && hasCompleted(wanted)) return false
  if (wanted) return isTerminal(observedState(wanted)) && mayRestart(wanted, tasks)
  const last = lastHolder(tasks)
  return !isOfJob && last !== undefined && willBeReplaced(last, tasks)
}
