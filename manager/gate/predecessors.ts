// @see docs/design/handover.md#data-and-host-ports
import type { Service } from '../../proto/index.ts'
import type { MemberGroup } from '../../services/model/group.ts'
import { groupWait, isWorkingMember } from '../../services/model/group-members.ts'
import { holdsResources, isDesired } from '../../services/model/task.ts'
import type { ReadTx, Tx } from '../state/store/types.ts'
import { groupsOfTasks, requireMembers, storedMembers } from './group.ts'
import { isWrittenOff } from './handover.ts'

/** Whether a pruned service may still be using the service's data or host ports. */
export function awaitsPredecessor(tx: ReadTx, { predecessors }: Service): boolean {
  return predecessors.some(({ serviceId }) => {
    const old = tx.get('service', serviceId)
    if (old) return old.retiring
    return tx
      .tasksOfService(serviceId)
      .filter(holdsResources)
      .some(task => isDesired(task) || !isWrittenOff(task, tx.get('node', task.nodeId)))
  })
}

/** Returns the group that cannot spare a pruned service now. Its successors are the members. */
export function awaitedGroup(
  tx: Tx,
  old: Service,
  successors: readonly Service[],
): MemberGroup | undefined {
  if (!tx.tasksOfService(old.id).some(task => isWorkingMember(task, tx.get('node', task.nodeId))))
    return undefined
  const tasks = successors.flatMap(({ id }) => tx.tasksOfService(id))
  const addedAtMs = Math.min(...successors.map(({ meta }) => meta?.createdAtMs ?? 0))
  for (const [group, own] of groupsOfTasks(tx, tasks)) {
    // Members that were added with the successors, or later, may be waiting for them.
    const services = group.services.filter(({ meta }) => (meta?.createdAtMs ?? 0) < addedAtMs)
    const members = storedMembers(tx, { ...group, services })
    if (groupWait(group, members, own, group.maxUnavailable)) return group
  }
  requireMembers(tx, tasks)
  return undefined
}
