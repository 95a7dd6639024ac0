// The gate's last check: whether a group can spare a member.
// @see docs/design/groups.md#the-check
import { NodeAvailability, type Task } from '../../proto/index.ts'
import { groupOf, type MemberGroup, mayBeInGroup } from '../../services/model/group.ts'
import {
  type GroupMember,
  type GroupWait,
  groupWait,
  isWorkingMember,
  membersOf,
} from '../../services/model/group-members.ts'
import { dataSlotName } from '../../services/model/task.ts'
import { groupBy } from '../../runtime/collections.ts'
import type { ReadTx, Tx } from '../state/store/types.ts'

export interface GroupCheckOptions {
  /** Raises the group's limit. */
  readonly parallelism?: number
  /** Returns a task with the changes that are planned but not written yet. */
  readonly latest?: (task: Task) => Task
}

/** Returns why the tasks must not stop together now, or undefined if they may. */
export function groupObstacle(
  tx: ReadTx,
  stopping: readonly Task[],
  { parallelism = 1, latest }: GroupCheckOptions = {},
): GroupWait | undefined {
  const [node, other] = tx.list('node')
  // Draining the only node is a request to stop everything.
  if (!other && node?.spec?.availability === NodeAvailability.DRAIN) return undefined
  const working = stopping.filter(task => isWorkingMember(task, tx.get('node', task.nodeId)))
  for (const [group, tasks] of groupsOfTasks(tx, working)) {
    const limit = Math.max(group.maxUnavailable, parallelism)
    const wait =
      limit < Infinity && groupWait(group, storedMembers(tx, group, latest), tasks, limit)
    if (wait) return wait
  }
  return undefined
}

/** Repeats the transaction that stops the tasks if a member that it counts on changes first. */
export function requireMembers(tx: Tx, stopping: readonly Task[]): void {
  for (const [group] of groupsOfTasks(tx, stopping))
    for (const { task, trouble } of storedMembers(tx, group))
      if (trouble === '') tx.require('task', task.id)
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
  return membersOf(group, {
    tasksOf: ({ id }) => tx.tasksOfService(id).map(latest),
    node: id => tx.get('node', id),
    hasData: task => {
      owners ??= new Set(tx.list('volume').flatMap(({ copies }) => copies.map(each => each.owner)))
      return owners.has(dataSlotName(task))
    },
  })
}
