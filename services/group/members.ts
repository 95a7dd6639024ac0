// The members of a group, and whether each of them can be counted on.
import {
  type Node,
  type Service,
  type Task,
  TaskState,
  type Wait,
  WaitReason,
} from '../../proto/index.ts'
import type { MemberGroup } from './group.ts'
import { isMonitored } from '../release/monitor.ts'
import { isEngineUp, isLostNode } from '../node/node.ts'
import { nameOf, nodeName } from '../kinds/object-names.ts'
import { isFailure, mayRestart } from '../task/restart.ts'
import { isCanarySlot } from '../release/rollout.ts'
import {
  isRunningAsDesired,
  hasCompleted,
  appliedAtMs,
  byAge,
  isSameSlot,
  observedState,
} from '../task/task.ts'
import { LOOP_FROM } from '../task/crash.ts'
import { inheritsVolumes } from '../data/kept-volumes.ts'
import { waitOf } from '../wait/wait.ts'

export interface GroupState {
  tasksOf(service: Service): readonly Task[]
  node(id: string): Node | undefined
  /** Whether the slot of a task that has no node has data somewhere. Defaults to false. */
  hasData?(task: Task): boolean
}

export interface GroupMember {
  /** `<service>.<slot>` */
  readonly name: string
  /** The running task, or else the newest one. */
  readonly task: Task
  /** Completes "the member …", or is empty if the member is healthy. */
  readonly trouble: string
  /** When the member last made progress, in Unix ms. */
  readonly sinceMs: number
}

/**
 * A slot that never had a node, or whose work is done, is not a member. A slot of a renamed
 * service is the member until it is removed, and its successor's slot from then on.
 */
export function membersOf(group: MemberGroup, state: GroupState): readonly GroupMember[] {
  const retiring = new Map(group.services.filter(it => it.retiring).map(it => [it.id, it]))
  const awaitsTurn = ({ predecessors }: Service, slot: number): boolean =>
    predecessors.some(({ serviceId, slots }) => {
      const [old, counterpart] = [retiring.get(serviceId), slots[slot - 1]]
      if (!old || counterpart === undefined) return old !== undefined
      return state.tasksOf(old).some(task => task.slot === counterpart && holdsSlot(task))
    })
  return group.services.flatMap(service => {
    const tasks = state
      .tasksOf(service)
      .filter(holdsSlot)
      .filter(task => !isCanarySlot(service.rollout, task.slot))
    // In a change from or to the global mode, a new task takes the place of the one on its node.
    const isByNode = tasks.some(({ slot }) => slot === 0)
    const places = Map.groupBy(
      tasks.toSorted(byAge),
      task => (isByNode && task.nodeId) || task.slot,
    )
    return [...places.values()].flatMap(all => {
      const slot = all[0]?.slot ?? 0
      if (!all.some(isRunningAsDesired) && awaitsTurn(service, slot)) return []
      const healthy = all.find(each => troubleOf(each, state.node(each.nodeId)) === '')
      const task = healthy ?? all.findLast(isRunningAsDesired) ?? all.at(-1)
      if (!task || (hasCompleted(task) && !mayRestart(task, all))) return []
      if (
        !all.some(({ nodeId }) => nodeId !== '') &&
        !(inheritsVolumes(task) || state.hasData?.(task))
      )
        return []
      const trouble = troubleOf(task, state.node(task.nodeId))
      const sinceMs = progressAtMs(task, all, state.node(task.nodeId))
      return { name: `${nameOf(service)}.${slot || task.nodeId}`, task, trouble, sinceMs }
    })
  })
}

/** A slot exists until its tasks are removed, even if none of them runs. */
export const holdsSlot = (task: Task): boolean => task.desiredState < TaskState.REMOVE

/** Another attempt after a failed start is not progress. @param slot its tasks, oldest first */
function progressAtMs(task: Task, slot: readonly Task[], node: Node | undefined): number {
  const [previous, newest = task] = [slot.at(-2), slot.at(-1)]
  const isRetry = previous && isFailure(previous) && !previous.status?.runningAtMs
  if (task.crashCount >= LOOP_FROM || (isRetry && !isRunningAsDesired(newest))) return 0
  const times = slot.flatMap(each => [appliedAtMs(each), each.leaving?.sinceMs ?? 0])
  return Math.max(node?.status?.sinceMs ?? 0, ...times)
}

/** Whether stopping the task could take anything away from its group. */
export function isWorkingMember(task: Task, node: Node | undefined): boolean {
  return isRunningAsDesired(task) && !isUnhealthy(task) && !isLostNode(node)
}

function troubleOf(task: Task, node: Node | undefined): string {
  if (!isRunningAsDesired(task))
    return observedState(task) === TaskState.STARTING ? 'is not healthy yet' : 'is not running'
  if (!isEngineUp(node)) return `is on the unavailable node ${node ? nodeName(node) : task.nodeId}`
  if (isUnhealthy(task)) return 'is unhealthy'
  return isMonitored(task) ? 'has just started' : ''
}

const isUnhealthy = ({ status }: Task): boolean => status?.container?.health === 'unhealthy'

/**
 * Returns why the tasks must not stop now, or undefined if the group can spare them. Tasks that
 * have to stop together, because they share a volume, count as one.
 */
export function groupWait(
  group: MemberGroup,
  members: readonly GroupMember[],
  stopping: readonly Task[],
  limit: number,
): Wait | undefined {
  const isStopping = ({ task }: GroupMember): boolean =>
    stopping.some(each => each.serviceId === task.serviceId && isSameSlot(each, task))
  const missing = members.filter(member => member.trouble !== '' && !isStopping(member))
  const [first] = missing.toSorted((a, b) => a.sinceMs - b.sinceMs)
  if (!first || missing.length < limit) return undefined
  return waitOf(WaitReason.WAIT_GROUP, {
    subject: first.name,
    detail: `of group ${group.name}, which ${first.trouble}`,
    service: stopping[0]?.serviceName ?? '',
    count: missing.length + 1,
    progressAtMs: first.sinceMs,
  })
}
