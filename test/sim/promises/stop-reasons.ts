// The reasons for which docs/design/replacement.md lets the managers stop a healthy task.
import {
  MountType,
  type Node,
  NodeAvailability,
  NodeState,
  RestartCondition,
  type Service,
  type Task,
  TaskState,
  UpdateOrder,
} from '../../../proto/index.ts'
import { nodeMatches, satisfies } from '../../../services/task/constraints.ts'
import { isRunnable, observedState } from '../../../services/task/task.ts'
import { hostPorts } from '../capacity.ts'
import { lacksImage } from '../engine.ts'
import { same } from '../history.ts'
import type { Invariants } from '../invariants.ts'
import { runsAlone, serves, sharedSources, sharesAddress } from '../slots.ts'
import { localSources } from './data.ts'

export type StopReason =
  | 'requested'
  | 'ended'
  | 'replaced'
  | 'nowhere to go'
  | 'prepared'
  | 'prepared for an update'
  | 'cannot be prepared'

/** @param others the other tasks of the slot that run or may still run */
export function stopReason(
  task: Task,
  others: readonly Task[],
  state: Invariants,
): StopReason | undefined {
  const service = state.services.get(task.serviceId)
  if (!service || service.stopped || isRequested(task, state)) return 'requested'
  const node = state.nodes.get(task.nodeId)
  if (!node || node.status?.state === NodeState.DOWN || lostJoinedTask(task, state)) return 'ended'
  if (others.some(serves)) return 'replaced'
  if (task.slot === 0 && (mustLeave(task, node) || isExcluded(service, node, state)))
    return 'nowhere to go'
  if (mustLeave(task, node) && hasNowhereToGo(task, others, node)) return 'nowhere to go'
  const prepared = others.filter(other => observedState(other) >= TaskState.READY)
  if (prepared.some(other => takeTurns(task, other, service)))
    return mustLeave(task, node) || task.move ? 'prepared' : 'prepared for an update'
  return others.some(other => fitsOnlyAfterStop(other, state)) ? 'cannot be prepared' : undefined
}

/** availability.ts checks scale-downs, and healthy-work.ts checks the priorities of evictions. */
function isRequested(task: Task, { volumes }: Invariants): boolean {
  if (task.eviction || (task.slot > 0 && task.desiredState === TaskState.REMOVE)) return true
  return localSources(task).some(name => volumes.named(name)?.move)
}

/** A task that shares another task's namespaces is replaced when the other task stops. */
export function lostJoinedTask(
  { joinedTaskId }: Task,
  { tasks }: { readonly tasks: ReadonlyMap<string, Task> },
): boolean {
  const joined = tasks.get(joinedTaskId)
  return joinedTaskId !== '' && (joined === undefined || !isRunnable(joined))
}

/** While a drain waits for its volumes, the node is ACTIVE, but some services already leave it. */
export function isDrained({ serviceId }: Task, node: Node | undefined): boolean {
  if (node?.spec?.availability === NodeAvailability.DRAIN) return true
  return node?.drain?.failed === false && node.drain.dependentIds.includes(serviceId)
}

export function mustLeave(task: Task, node: Node): boolean {
  return isDrained(task, node) || !satisfies(task.spec?.placement?.constraints ?? [], node)
}

/** Whether a global service's new revision excludes the node, and serves on another one. */
function isExcluded(service: Service, node: Node, { tasks, nodes }: Invariants): boolean {
  if (nodeMatches(service, node)) return false
  return [...tasks.values()].some(task => {
    const other = task.serviceId === service.id && serves(task) && nodes.get(task.nodeId)
    const isCurrent = other && same(task.spec?.container, service.spec?.task?.container)
    return isCurrent && nodeMatches(service, other)
  })
}

function hasNowhereToGo(task: Task, others: readonly Task[], node: Node): boolean {
  if (task.spec?.restart?.condition === RestartCondition.NONE && others.every(isPending))
    return true
  return (
    isDrained(task, node) &&
    others.some(other => isPending(other) && (runsAlone(task) || runsAlone(other)))
  )
}

const isPending = (task: Task): boolean => observedState(task) < TaskState.ASSIGNED

/** Whether the two tasks must not overlap, or the user asked that they do not. */
function takeTurns(task: Task, successor: Task, { spec, previousSpec }: Service): boolean {
  const isUpdate = task.specVersion !== successor.specVersion
  const shared = isUpdate && task.nodeId === successor.nodeId ? sharedSources(spec) : []
  if (runsAlone(task, shared) || runsAlone(successor, shared)) return true
  if (sharesAddress(task, successor)) return true
  const { resources, placement } = successor.spec ?? {}
  const needsRoom =
    resources?.reservations || placement?.maxReplicasPerNode || hostPorts(successor).length > 0
  if (task.nodeId === successor.nodeId && needsRoom) return true
  const configs = [spec, previousSpec].flatMap(each => (each ? [each.update, each.rollback] : []))
  if (spec?.update?.orderSet) return true
  return isUpdate && configs.some(config => config?.order !== UpdateOrder.START_FIRST)
}

/** Whether a pending successor is sound, and may be waiting for a port or a host directory. */
function fitsOnlyAfterStop(successor: Task, { nodes }: Invariants): boolean {
  if (!isPending(successor) || lacksImage(successor)) return false
  const { container, placement, resources } = successor.spec ?? {}
  const hasPath = container?.mounts.some(({ type }) => type === MountType.BIND)
  if (!hasPath && hostPorts(successor).length === 0) return false
  const bytes = resources?.reservations?.memoryBytes ?? 0
  return [...nodes.values()].some(
    node =>
      satisfies(placement?.constraints ?? [], node) &&
      bytes <= (node.description?.resources?.memoryBytes ?? 0),
  )
}
