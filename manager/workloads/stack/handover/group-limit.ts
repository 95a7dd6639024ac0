// Finds the handovers that would leave more members of a group down than it allows. The old holder
// normally returns before its successor stops, but not if it waits for that successor.
// @see docs/design/handover.md#within-a-group
import { type Service, TaskState, v1 } from '../../../../proto/index.ts'
import { make } from '../../../../proto/codec.ts'
import { groupWait, isWorkingMember } from '../../../../services/group/members.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { isReady } from '../../../../services/node/node.ts'
import { isRolloutHeld } from '../../../../services/release/rollout.ts'
import { desiredReplicas } from '../../../../services/service/service.ts'
import { observedState } from '../../../../services/task/task.ts'
import { watchConfig } from '../../../../services/release/working-revision.ts'
import { affectedGroups, storedMembers } from '../../../gate/group.ts'
import { gapLimit } from '../../../gate/handover.ts'
import { heldTasks } from '../../../gate/predecessors.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { capacityOutlook } from '../../../scheduler/room.ts'
import { plannedSuccessor } from '../../../../services/task/planned-successor.ts'
import { runningTasks } from '../effects/order.ts'
import { needsService } from '../../../gate/dependents.ts'

export interface GroupExcess {
  readonly group: string
  /** How many members would be down. */
  readonly count: number
  readonly kind: keyof typeof CAUSES
}

/** Each text continues the sentence "it needs HOLDING from SERVICE". */
const CAUSES = {
  dependency: ', which depends on it',
  swap: ', which takes something over from it too',
  outage: ' and is down itself',
} as const

/** @param old a service that stays in its stack */
export function groupExcess(tx: ReadTx, old: Service, next: Service): GroupExcess | undefined {
  const running = runningTasks(tx, old)
  // A member that joins the old holder's namespaces is down for as long as the old holder is.
  const [group] = affectedGroups(tx, running)
  if (!group || old.retiring) return undefined
  const isDependent = isRolloutHeld(old) && needsService(tx, old, next)
  const isSwap = old.predecessors.some(
    record => record.serviceId === next.id && heldTasks(tx, next, record).length > 0,
  )
  const isMember =
    group.services.some(({ id }) => id === next.id) &&
    tx.tasksOfService(next.id).some(({ status }) => status?.runningAtMs)
  const count = running.length + Number(isMember)
  const exceeds = (isDependent || (isSwap && isMember)) && count > group.maxUnavailable
  return exceeds
    ? { group: group.name, count, kind: isDependent ? 'dependency' : 'swap' }
    : undefined
}

/**
 * Detects a deadlock: the successor's members are down until the old holder stops, and the gate
 * does not let the old holder stop while they are down.
 */
export function outageExcess(tx: ReadTx, old: Service, next: Service): GroupExcess | undefined {
  const stopping = runningTasks(tx, old).slice(0, 1)
  const [group] = affectedGroups(tx, stopping)
  if (!group || old.retiring) return undefined
  const down = storedMembers(tx, group).filter(
    ({ task }) =>
      task.serviceId === next.id &&
      observedState(task) !== TaskState.STARTING &&
      !isWorkingMember(task, tx.get('node', task.nodeId)),
  )
  const limit = Math.max(group.maxUnavailable, gapLimit(watchConfig(old)))
  const wait = groupWait(group, down, stopping, limit)
  return wait && { group: group.name, count: down.length + 1, kind: 'outage' }
}

/** Whether the successor can bind its host ports on nodes that the old holder does not use. */
export function fitsBeside(tx: ReadTx, old: Service, next: Service): boolean {
  const taken = new Set(runningTasks(tx, old).map(({ nodeId }) => nodeId))
  const free = tx.list('node').filter(node => isReady(node) && !taken.has(node.id))
  const replicas = next.spec && desiredReplicas(next.spec, next.scaling)
  const status = make(v1.TaskStatus, { state: TaskState.PENDING })
  return (
    free.length >= (replicas ?? Infinity) &&
    runningTasks(tx, next).every(
      task =>
        capacityOutlook({ ...plannedSuccessor(task, next), nodeId: '', status }, [task], tx) !==
        'none',
    )
  )
}

export function excessText(old: Service, what: string, excess: GroupExcess): string {
  const { group, count, kind } = excess
  const remedy =
    kind === 'dependency'
      ? `to update ${nameOf(old)} first, run: skein service promote ${nameOf(old)}`
      : `only if the application keeps its quorum, run: skein service update --label-add skein.group.max-unavailable=${count} ${nameOf(old)}`
  return `it needs ${what} from ${nameOf(old)}${CAUSES[kind]}, so ${count} members of group ${group} would be down; ${remedy}`
}
