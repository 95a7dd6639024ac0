// The gate's last check: whether a group can spare a member.
// @see docs/design/groups.md#the-check
import { NodeAvailability, type Task, TaskState, type Wait, WaitReason } from '../../proto/index.ts'
import { groupOf, type MemberGroup, mayBeInGroup } from '../../services/group/group.ts'
import {
  type GroupMember,
  groupWait,
  isWorkingMember,
  membersOf,
} from '../../services/group/members.ts'
import { nodeReference } from '../../services/node/node.ts'
import { dataSlotName, isRunnable } from '../../services/task/task.ts'
import { memoized } from '../../runtime/collections.ts'
import type { ReadTx, Tx } from '../state/store/types.ts'
import { statusIn } from '../state/task-status.ts'
import { waitOf } from '../../services/wait/wait.ts'

export interface GroupCheckOptions {
  /** Set if successors have taken over, so that only the tasks that join these are interrupted. */
  readonly overlaps?: boolean
  /** Raises the limit of the tasks' own group. */
  readonly parallelism?: number
  /** Returns a task with the changes that are planned but not written yet. */
  readonly latest?: (task: Task) => Task
  /** Whether the tasks stay down for as long as their node is drained. */
  readonly staysDown?: boolean
}

/** Returns why the tasks must not stop together now, or undefined if they may. */
export function groupObstacle(
  tx: ReadTx,
  stopping: readonly Task[],
  { overlaps = false, parallelism = 1, latest, staysDown = false }: GroupCheckOptions = {},
): Wait | undefined {
  const [node, other] = tx.list('node')
  // Draining the only node is a request to stop everything.
  if (!other && (staysDown || node?.spec?.availability === NodeAvailability.DRAIN)) return undefined
  const works = (task: Task): boolean => isWorkingMember(task, tx.get('node', task.nodeId))
  const working = stopping.filter(works)
  const interrupted = [...(overlaps ? [] : working), ...joinersOf(tx, working)]
  for (const [group, tasks] of groupsOfTasks(tx, interrupted)) {
    if (!tasks.some(works)) continue
    const isOwn = tasks.some(task => working.includes(task))
    const limit = Math.max(group.maxUnavailable, isOwn ? parallelism : 1)
    if (limit === Infinity) continue
    const members = storedMembers(tx, group, latest)
    const wait =
      (staysDown && sharedNodeWait(tx, members, tasks, limit)) ||
      groupWait(group, members, tasks, limit)
    if (wait) return wait
  }
  return undefined
}

/**
 * A member that stays down would keep the other members on its node from ever stopping. It waits
 * until they have left, unless the group can spare them all.
 */
function sharedNodeWait(
  tx: ReadTx,
  members: readonly GroupMember[],
  stopping: readonly Task[],
  limit: number,
): Wait | undefined {
  const [task] = stopping
  const node = task && tx.get('node', task.nodeId)
  if (!node) return undefined
  const others = members.filter(
    each =>
      !stopping.some(
        stopped => stopped.serviceId === each.task.serviceId && stopped.slot === each.task.slot,
      ),
  )
  const local = others.filter(
    each => each.task.nodeId === node.id && isWorkingMember(each.task, node),
  )
  const missing = others.filter(each => each.trouble !== '' || local.includes(each))
  const [peer] = local
  if (!peer || missing.length < limit) return undefined
  return waitOf(WaitReason.WAIT_GROUP_NODE, {
    subject: nodeReference(node, tx.list('node')),
    detail: peer.name,
    service: task.serviceName,
    count: missing.length + 1,
    progressAtMs: peer.task.move?.sinceMs ?? 0,
  })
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
  return affectedGroups(tx, stopping).flatMap(group => storedMembers(tx, group))
}

export function affectedGroups(tx: ReadTx, stopping: readonly Task[]): readonly MemberGroup[] {
  return groupsOfTasks(tx, [...stopping, ...joinersOf(tx, stopping)]).map(([group]) => group)
}

/** Returns the tasks that stop with these, because they join their namespaces, even indirectly. */
function joinersOf(tx: ReadTx, tasks: readonly Task[]): readonly Task[] {
  const direct = tasks.flatMap(
    ({ id, nodeId }) => joinersAmong(tx.tasksOnNode(nodeId)).get(id) ?? [],
  )
  return direct.length > 0 ? [...direct, ...joinersOf(tx, direct)] : []
}

const joinersAmong = memoized((tasks: readonly Task[]) =>
  Map.groupBy(
    tasks.filter(task => task.joinedTaskId !== '' && isRunnable(task)),
    task => task.joinedTaskId,
  ),
)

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
  const groups = Map.groupBy(candidates, task =>
    groupOf(services, task.serviceId, tx.list('volume')),
  )
  return [...groups].flatMap(([group, own]) => (group ? [[group, own] as const] : []))
}

export function storedMembers(
  tx: ReadTx,
  group: MemberGroup,
  latest = (task: Task): Task => task,
): readonly GroupMember[] {
  let owners: ReadonlySet<string> | undefined
  // A joining task is stopped by a later decision than the task that it joins.
  // That decision is still to come, so the wait for the member is never old enough to be reported.
  const expected = (task: Task): Task =>
    isRunnable(task) && !joinedBy(tx, task).map(latest).every(isRunnable)
      ? { ...task, status: statusIn(task, TaskState.SHUTDOWN, '', Number.MAX_SAFE_INTEGER) }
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
