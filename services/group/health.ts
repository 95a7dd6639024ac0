// Whether the peers of an unhealthy member explain its failing health check.
// @see docs/design/groups.md#unhealthy-members
import { type Node, type Service, type Task, TaskState } from '../../proto/index.ts'
import { mayBeRecovering } from '../data/first-health.ts'
import { groupOf } from './group.ts'
import { type GroupMember, membersOf } from './members.ts'
import { isEngineUp } from '../node/node.ts'
import { isActive, observedState } from '../task/task.ts'

interface NodeReader {
  get(kind: 'node', id: string): Node | undefined
}

interface GroupReader extends NodeReader {
  list(kind: 'service'): readonly Service[]
  tasksOfService(id: string): readonly Task[]
}

/** A peer that is still starting, or whose node does not respond, is down. */
export type PeerHealth = Record<'healthy' | 'unhealthy' | 'down', GroupMember[]>

export function failsHealthCheck(task: Task): boolean {
  return isActive(task) && task.status?.container?.health === 'unhealthy'
}

export function peerHealth(
  state: NodeReader,
  members: readonly GroupMember[],
  own: Task,
): PeerHealth {
  const peers: PeerHealth = { healthy: [], unhealthy: [], down: [] }
  for (const member of members) {
    const { task } = member
    if (task.serviceId === own.serviceId && task.slot === own.slot) continue
    if (!isActive(task) || !isEngineUp(state.get('node', task.nodeId))) peers.down.push(member)
    else if (failsHealthCheck(task)) peers.unhealthy.push(member)
    else peers[observedState(task) === TaskState.RUNNING ? 'healthy' : 'down'].push(member)
  }
  return peers
}

/** Explains why an unhealthy task keeps running, or returns '' for any other task. */
export function sparedText(state: GroupReader, task: Task): string {
  if (!task.spared || !failsHealthCheck(task)) return ''
  if (mayBeRecovering(task))
    return 'kept running without traffic, because it has not been healthy yet and may be recovering its data'
  // Otherwise only members are spared, so the layout of their volumes has been considered already.
  const group = groupOf(state.list('service'), task.serviceId, [])
  if (!group) return ''
  const members = membersOf(group, {
    tasksOf: ({ id }) => state.tasksOfService(id),
    node: id => state.get('node', id),
  })
  const {
    healthy,
    unhealthy: [unhealthy],
    down: [down],
  } = peerHealth(state, members, task)
  if (down) return `kept running, because ${down.name} of group ${group.name} ${down.trouble}`
  if (!unhealthy) return `will be replaced unless it recovers while group ${group.name} is healthy`
  return healthy.length === 0
    ? `kept running, because all members of group ${group.name} are unhealthy`
    : `kept running, because ${unhealthy.name} of group ${group.name} is also unhealthy`
}
