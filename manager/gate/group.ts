// The gate's last check: whether a group can spare a member.
// @see docs/design/groups.md#the-check
import { NodeAvailability, type Task, TaskState } from '../../proto/index.ts'
import { groupOf, type MemberGroup, mayBeInGroup } from '../../services/model/group.ts'
import {
  type GroupMember,
  type GroupWait,
  groupWait,
  isWorkingMember,
  membersOf,
} from '../../services/model/group-members.ts'
import { dataSlotName, isRunnable } from '../../services/model/task.ts'
import { groupBy } from '../../runtime/collections.ts'
import type { ReadTx, Tx } from '../state/store/types.ts'

export interface GroupCheckOptions {
  /** Set if successors have taken over, so that only the tasks that join these are interrupted. */
  readonly overlaps?: boolean
  /** Raises the limit of the tasks' own group. */
  readonly parallelism?: number
  /** Returns a task with the changes that are planned but not written yet. */
  readonly latest?: (task: Task) => Task
}

/** Returns why the tasks must not stop together now, or undefined if they may. */
export function groupObstacle(
  tx: ReadTx,
  stopping: readonly Task[],
  { overlaps = false, parallelism = 1, latest }: GroupCheckOptions = {},
): GroupWait | undefined {
  const [node, other] = tx.list('node')
  // Draining the only node is a request to stop everything.
  if (!other && node?.spec?.availability === NodeAvailability.DRAIN) return undefined
  const works = (task: Task): boolean => isWorkingMember(task, tx.get('node', task.nodeId))
  const working = stopping.filter(works)
  const interrupted = [...(overlaps ? [] : working), ...joinersOf(tx, working)]
  for (const [group, tasks] of groupsOfTasks(tx, interrupted)) {
    if (!tasks.some(works)) continue
    const isOwn = tasks.some(task => working.includes(task))
    const limit = Math.max(group.maxUnavailable, isOwn ? parallelism : 1)
    const wait =
      limit < Infinity && groupWait(group, storedMembers(tx, group, latest), tasks, limit)
    if (wait) return wait
  }
  return undefined
}

/** Repeats the transaction that stops the tasks if a member that it counts on changes first. */
export function requireMembers(tx: Tx, stopping: readonly Task[]): void {
  for (const { task, trouble } of affectedMembers(tx, stopping))
    if (trouble === '') for (const { id } of [task, ...joinedBy(tx, task)]) tx.require('task', id)
}

/** Whether a change of the task has been waiting for a member that belongs to the service. */
export function isHeldBy(tx: ReadTx, task: Task, serviceId: string): boolean {
  if (!task.groupWait || !isRunnable(task)) return false
  return affectedMembers(tx, [task]).some(
    member => member.trouble !== '' && member.task.serviceId === serviceId,
  )
}

/** Returns all members of the groups that lose one if the tasks stop. */
function affectedMembers(tx: ReadTx, stopping: readonly Task[]): readonly GroupMember[] {
  const groups = groupsOfTasks(tx, [...stopping, ...joinersOf(tx, stopping)])
  return groups.flatMap(([group]) => storedMembers(tx, group))
}

/** Returns the tasks that stop with these, because they join their namespaces, even indirectly. */
function joinersOf(tx: ReadTx, tasks: readonly Task[]): readonly Task[] {
  const direct = tasks.flatMap(({ id, nodeId }) =>
    tx.tasksOnNode(nodeId).filter(other => other.joinedTaskId === id && isRunnable(other)),
  )
  return direct.length > 0 ? [...direct, ...joinersOf(tx, direct)] : []
}

/** Returns the tasks whose namespaces the task joins, even indirectly. */
function joinedBy(tx: ReadTx, { joinedTaskId }: Task): readonly Task[] {
  const joined = joinedTaskId === '' ? undefined : tx.get('task', joinedTaskId)
  return joined ? [joined, ...joinedBy(tx, joined)] : []
}

export function groupsOfTasks(
  tx: ReadTx,
  tasks: readonly Task[],
): readonly (readonly [MemberGroup, readonly Task[]])[] {
  const candidates = tasks.filter(({ serviceId }) => {
    const service = tx.get('service', serviceId)
    return service !== undefined && mayBeInGroup(service)
  })
  const services = candidates.length > 0 ? tx.list('service') : []
  const groups = groupBy(candidates, task => groupOf(services, task.serviceId))
  return [...groups].flatMap(([group, own]) => (group ? [[group, own] as const] : []))
}

export function storedMembers(
  tx: ReadTx,
  group: MemberGroup,
  latest = (task: Task): Task => task,
): readonly GroupMember[] {
  let owners: ReadonlySet<string> | undefined
  // A joining task is stopped by a later decision than the task that it joins.
  const expected = (task: Task): Task =>
    isRunnable(task) && !joinedBy(tx, task).map(latest).every(isRunnable)
      ? { ...task, desiredState: TaskState.SHUTDOWN }
      : task
  return membersOf(group, {
    tasksOf: ({ id }) => tx.tasksOfService(id).map(latest).map(expected),
    node: id => tx.get('node', id),
    hasData: task => {
      if (tx.get('service', task.serviceId)?.predecessors.length) return true
      owners ??= new Set(tx.list('volume').flatMap(({ copies }) => copies.map(each => each.owner)))
      return owners.has(dataSlotName(task))
    },
  })
}
