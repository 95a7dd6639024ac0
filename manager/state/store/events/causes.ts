// Determines why a task was created or stopped, based on the state of the related objects at that
// time.
import {
  NodeState,
  TaskState,
  type Service,
  type Task,
  CauseCode,
  type EventCause,
} from '../../../../proto/index.ts'
import { wasStoppedFirst } from '../../../../services/task/stop-cause.ts'
import { isMoving } from '../../../../services/task/shutdown.ts'
import { nodeName, nodeNameOf } from '../../../../services/kinds/object-names.ts'
import { isCanarySlot } from '../../../../services/release/rollout.ts'
import { desiredReplicas, activeAutoscale } from '../../../../services/service/service.ts'
import { isStandalone, isTerminal, observedState, ownerId } from '../../../../services/task/task.ts'
import type { ReadTx } from '../types.ts'
import { isDrainedFor } from '../../../../services/node/node.ts'

/** The subset of the store's read methods needed to determine the cause of a change. */
export type EventContext = Pick<ReadTx, 'byName' | 'get' | 'tasksOfSlot' | 'tasksOnNode'>

export interface Cause {
  readonly fields: EventCause
  /** ID of the object that the cause refers to. */
  readonly id: string
}

const SHORT_ID = 12

function because(code: CauseCode, id: string, name: string, more: Partial<EventCause> = {}): Cause {
  return { id, fields: { code, name, count: 0, state: TaskState.NEW, detail: '', ...more } }
}

function ofService(code: CauseCode, { serviceId, serviceName }: Task, count = 0): Cause {
  return because(code, serviceId, serviceName, { count })
}

/**
 * Returns why a task was created: either to replace its predecessor in the slot, or because its
 * service needs more tasks.
 */
export function whyCreated(task: Task, facts: EventContext): Cause {
  const service = facts.get('service', task.serviceId)
  const previous = predecessor(task, facts)
  // The task of an earlier run is not the reason for a scheduled job's next run.
  const schedule = service?.spec?.schedule
  const before = schedule && previous?.jobIteration !== task.jobIteration ? undefined : previous
  if (!before && service && isCanarySlot(service.rollout, task.slot))
    return ofService(CauseCode.CAUSE_CANARY, task)
  if (!before) {
    const wanted = service?.spec ? desiredReplicas(service.spec, service.scaling) : undefined
    const code = wanted === undefined ? CauseCode.CAUSE_GLOBAL : CauseCode.CAUSE_SCALED
    const run = service?.runs?.current
    const isDue = schedule && run?.iteration === task.jobIteration && run.dueAtMs > 0
    const detail = isDue ? schedule.cron : ''
    return because(code, task.serviceId, task.serviceName, { count: wanted ?? 0, detail })
  }
  if (before.leaving?.suspended && !wasStoppedFirst(before))
    return ofService(CauseCode.CAUSE_STACK_STARTED, task)
  if (before.eviction) return whyEvicted(before, facts)
  const name = before.id.slice(0, SHORT_ID)
  const state = observedState(before)
  if (isTerminal(state) && state !== TaskState.SHUTDOWN) {
    const detail = before.status?.error || (before.status?.message ?? '')
    return because(CauseCode.CAUSE_TASK_ENDED, before.id, name, { state, detail })
  }
  return (
    outdated(before, service) ??
    nodeUnavailable(before, facts) ??
    moved(before) ??
    because(CauseCode.CAUSE_REPLACEMENT, before.id, name)
  )
}

/** Returns why a task is being stopped. */
export function whyStopped(task: Task, facts: EventContext): Cause {
  if (isStandalone(task)) return whyContainerStopped(task, facts)
  const service = facts.get('service', task.serviceId)
  if (!service) return ofService(CauseCode.CAUSE_SERVICE_REMOVED, task)
  if (task.eviction) return whyEvicted(task, facts)
  if (service.stopped) return ofService(CauseCode.CAUSE_STACK_STOPPED, task)
  const wanted = service.spec ? desiredReplicas(service.spec, service.scaling) : undefined
  if (wanted !== undefined && task.slot > wanted)
    return ofService(CauseCode.CAUSE_SCALED, task, wanted)
  const before = activeAutoscale(service.spec)
    ? service.scaling?.decisions.at(-1)?.from
    : service.previousSpec
      ? desiredReplicas(service.previousSpec, service.scaling)
      : undefined
  const isScaledDown = wanted !== undefined && before !== undefined && wanted < before
  return (
    nodeUnavailable(task, facts) ??
    outdated(task, service) ??
    moved(task) ??
    ofService(isScaledDown ? CauseCode.CAUSE_SCALED : CauseCode.CAUSE_SLOT_TAKEN, task, wanted)
  )
}

/** The cause does not refer to the other task, which may belong to another stack. */
function whyEvicted({ id, nodeId }: Task, facts: EventContext): Cause {
  return because(CauseCode.CAUSE_EVICTED, id, nodeNameOf(facts, nodeId))
}

/** Returns why a task is being moved. */
export function whyMoved({ id, move }: Task): Cause {
  return because(CauseCode.CAUSE_MOVED, id, '', { detail: move?.reason ?? '' })
}

/**
 * A standalone container stops because it was removed or because it restarted on another node.
 */
function whyContainerStopped(task: Task, facts: EventContext): Cause {
  const { containerWorkloadId: id, serviceName: name } = task
  const container = facts.get('container', id)
  if (!container || container.taskId === task.id)
    return because(CauseCode.CAUSE_CONTAINER_REMOVED, id, name)
  return nodeUnavailable(task, facts) ?? because(CauseCode.CAUSE_CONTAINER_MOVED, id, name)
}

function predecessor(task: Task, facts: EventContext): Task | undefined {
  const others =
    task.slot === 0
      ? facts.tasksOnNode(task.nodeId).filter(other => ownerId(other) === ownerId(task))
      : facts.tasksOfSlot(task.serviceId, task.slot)
  return others.filter(({ id }) => id !== task.id).at(-1)
}

function outdated(task: Task, service: Service | undefined): Cause | undefined {
  const specVersion = service?.meta?.specVersion ?? 0
  if (!service || task.specVersion === specVersion) return undefined
  return ofService(CauseCode.CAUSE_SERVICE_UPDATED, task)
}

function nodeUnavailable({ nodeId, serviceId }: Task, facts: EventContext): Cause | undefined {
  if (nodeId === '') return undefined
  const node = facts.get('node', nodeId)
  if (!node) return because(CauseCode.CAUSE_NODE_REMOVED, nodeId, nodeId)
  const state = node.status?.state
  if (state === NodeState.DOWN || state === NodeState.DISCONNECTED)
    return because(CauseCode.CAUSE_NODE_DOWN, nodeId, nodeName(node))
  if (isDrainedFor(node, serviceId))
    return because(CauseCode.CAUSE_NODE_DRAINED, nodeId, nodeName(node))
  return undefined
}

function moved(task: Task): Cause | undefined {
  return isMoving(task) && task.move ? whyMoved(task) : undefined
}
