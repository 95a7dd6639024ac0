// @see docs/design/handover.md#data-and-host-ports
import { RolloutStage, type Service, type Wait, WaitReason } from '../../proto/index.ts'
import { groupWait, isWorkingMember } from '../../services/model/group-members.ts'
import { rolloutOf } from '../../services/model/rollout-record.ts'
import { holdsResources, isDesired } from '../../services/model/task.ts'
import type { ReadTx, Tx } from '../state/store/types.ts'
import { deleteService } from '../state/delete-service.ts'
import { groupObstacle, groupsOfTasks, requireMembers, storedMembers } from './group.ts'
import { isWrittenOff } from './handover.ts'
import { nameOf } from '../../services/model/object-names.ts'
import { waitOf } from '../../services/model/wait.ts'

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

/**
 * Deletes a retiring service, unless a group cannot spare it.
 * @returns the wait, if nothing was written
 */
export function deleteIfSpared(tx: Tx, old: Service): Wait | undefined {
  const tasks = tx.tasksOfService(old.id)
  // Without a handover, the tasks that join its namespaces have not moved to its successor yet.
  const interrupted = old.retirement?.lacksHandover ? tasks : []
  const wait = renameObstacle(tx, old) ?? groupObstacle(tx, interrupted, { overlaps: true })
  if (wait) return wait
  requireMembers(tx, interrupted)
  deleteService(tx, old.id)
  return undefined
}

function renameObstacle(tx: Tx, old: Service): Wait | undefined {
  const working = tx
    .tasksOfService(old.id)
    .filter(task => isWorkingMember(task, tx.get('node', task.nodeId)))
  const [group] = groupsOfTasks(tx, working)[0] ?? []
  if (!group) return undefined
  const declared = group.services.filter(({ retiring }) => !retiring)
  const successors = declared.filter(({ predecessors }) =>
    predecessors.some(({ serviceId }) => serviceId === old.id),
  )
  // Members that were added with the successors, or later, may be waiting for them.
  const addedAtMs = Math.min(...successors.map(({ meta }) => meta?.createdAtMs ?? 0))
  const services = group.services.filter(
    ({ meta, keptGroup, retiring }) =>
      retiring || keptGroup || (meta?.createdAtMs ?? 0) < addedAtMs,
  )
  const members = storedMembers(tx, { ...group, services })
  // The limit can only be raised on a service that is still declared.
  const service = nameOf(successors[0] ?? declared[0])
  const waitFor = (subject: string, trouble: string, count: number): Wait =>
    waitOf(WaitReason.WAIT_GROUP, {
      subject,
      detail: `of group ${group.name}, which ${trouble}`,
      service,
      count,
    })
  if (successors.some(({ keptGroup }) => keptGroup) && working.length > group.maxUnavailable)
    return waitFor(nameOf(old), 'would stop all of its replicas together', working.length)
  const lacksHandover = old.retirement?.lacksHandover === true
  // Its dependency may be another member's successor, which has to go first.
  const held = successors.find(each => rolloutOf(each).stage === RolloutStage.STAGE_WAITING)
  if (lacksHandover && held) return waitFor(nameOf(held), 'is waiting for its dependencies', 1)
  // A member without data is replaced by a service that starts beside it.
  // Without a handover, a successor may have no task for a while after its predecessor has gone.
  const isExpected = (each: Service): boolean =>
    successors.length === 0 ||
    (lacksHandover &&
      services.includes(each) &&
      !each.predecessors.some(({ serviceId }) => tx.get('service', serviceId)))
  const unplaced = declared.filter(
    each =>
      isExpected(each) &&
      each.spec?.replicated?.replicas !== 0 &&
      !members.some(({ task }) => task.serviceId === each.id),
  )
  if (unplaced.length >= group.maxUnavailable)
    return waitFor(nameOf(unplaced[0]), 'is not running', unplaced.length + 1)
  requireMembers(tx, working)
  const stopping = working.map(task => ({ ...task, serviceName: service }))
  return groupWait(group, members, stopping, group.maxUnavailable)
}
