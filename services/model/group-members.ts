// The members of a group, and whether each of them can be counted on.
import { type Node, type Service, type Task, TaskState } from '../../proto/index.ts'
import { groupBy } from '../../runtime/collections.ts'
import { shellQuote } from '../../runtime/text.ts'
import type { MemberGroup } from './group.ts'
import { GROUP_LIMIT_LABEL } from './group-settings.ts'
import { isMonitored } from './monitor.ts'
import { isEngineUp, isLostNode } from './node.ts'
import { nameOf, nodeName } from './object-names.ts'
import { mayRestart } from './restart.ts'
import { isCanarySlot } from './rollout.ts'
import { byAge, isDesired, observedState } from './task.ts'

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
}

/** A slot that never had a node, or whose work is done, is not a member. */
export function membersOf(group: MemberGroup, state: GroupState): readonly GroupMember[] {
  return group.services.flatMap(service => {
    const tasks = state
      .tasksOf(service)
      .filter(task => task.desiredState < TaskState.REMOVE)
      .filter(task => !isCanarySlot(service.rollout, task.slot))
    return [...groupBy(tasks.toSorted(byAge), task => task.slot)].flatMap(([slot, all]) => {
      const healthy = all.find(each => troubleOf(each, state.node(each.nodeId)) === '')
      const task = healthy ?? all.findLast(isUp) ?? all.at(-1)
      if (!task || (observedState(task) === TaskState.COMPLETE && !mayRestart(task, all))) return []
      if (!all.some(({ nodeId }) => nodeId !== '') && !state.hasData?.(task)) return []
      const trouble = troubleOf(task, state.node(task.nodeId))
      return { name: `${nameOf(service)}.${slot}`, task, trouble }
    })
  })
}

/** Whether stopping the task could take anything away from its group. */
export function isWorkingMember(task: Task, node: Node | undefined): boolean {
  return isUp(task) && !isUnhealthy(task) && !isLostNode(node)
}

function troubleOf(task: Task, node: Node | undefined): string {
  if (!isUp(task))
    return observedState(task) === TaskState.STARTING ? 'is not healthy yet' : 'is not running'
  if (!isEngineUp(node)) return `is on the unavailable node ${node ? nodeName(node) : task.nodeId}`
  if (isUnhealthy(task)) return 'is unhealthy'
  return isMonitored(task) ? 'has just started' : ''
}

const isUp = (task: Task): boolean => isDesired(task) && observedState(task) === TaskState.RUNNING
const isUnhealthy = ({ status }: Task): boolean => status?.container?.health === 'unhealthy'

/**
 * Returns why the tasks must not stop now, or '' if the group can spare them. Tasks that have to
 * stop together, because they share a volume, count as one.
 */
export function groupWaitText(
  group: MemberGroup,
  members: readonly GroupMember[],
  stopping: readonly Task[],
  limit = group.maxUnavailable,
): string {
  const isStopping = ({ task }: GroupMember): boolean =>
    stopping.some(each => each.serviceId === task.serviceId && each.slot === task.slot)
  const missing = members.filter(member => member.trouble !== '' && !isStopping(member))
  const [first] = missing
  if (!first || missing.length < limit) return ''
  const service = shellQuote(stopping[0]?.serviceName ?? '')
  return `waiting for ${first.name} of group ${group.name}, which ${first.trouble}; to continue without it, run: skein service update --label-add ${GROUP_LIMIT_LABEL}=${missing.length + 1} ${service}`
}
