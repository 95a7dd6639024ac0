import { newId } from '../../runtime/random.ts'
import { finalizeAttachments } from '../allocator/settle.ts'
import type { LoopDeps } from '../controller/loop.ts'
import { withDataMarks } from '../data/marks/record.ts'
import { recordPaths } from '../data/paths/record.ts'
import type { Tx } from '../state/store/types.ts'
import { exclusiveVolumesFree } from '../data/volumes/exclusive.ts'
import { withUnboundVolumes } from '../data/volumes/directories/mounts.ts'
import { createdVolumes, recordVolumes, volumesAllow } from '../data/volumes/record.ts'
import { ClusterView } from './cluster-view.ts'
import { joinedTaskOn } from './filters/joined-service.ts'
import type { TaskPlacement } from './node-info.ts'
import { toAssignedTask } from './place.ts'
import { isPending } from './waiting.ts'
import { acceptsTasks } from '../../services/node/node.ts'
import { withKeptVolumes } from '../../services/data/inherited-volumes.ts'
import { isStandby } from '../../services/task/standby.ts'
import { withRecreatedVolumes } from '../data/volumes/driver-options.ts'
import type { AddressReservation } from '../allocator/address-reservation.ts'

interface PlacementContext
  extends Pick<ClusterView, 'volumes' | 'exclusiveVolumes'>,
    Pick<LoopDeps, 'clock' | 'random'> {
  /** Holds the lock on the address pools. */
  readonly reservation: AddressReservation
}

/**
 * Assigns a task to its node. The node was chosen on the in-memory view, so the choice is checked
 * again against the store. Returns false if it is no longer valid.
 */
export function writePlacement(
  tx: Tx,
  placement: TaskPlacement,
  context: PlacementContext,
): boolean {
  const { volumes, exclusiveVolumes, reservation, clock, random } = context
  const { task, nodeId } = placement
  const stored = tx.get('task', task.id)
  const current = stored?.storage?.keepsVolumes
    ? withKeptVolumes(stored, tx.get('service', task.serviceId), nodeId)
    : stored
  const isOpen = current && isPending(current) && acceptsTasks(tx.get('node', nodeId))
  if (!isOpen || !volumesAllow(tx, current, nodeId, volumes)) return false
  // The placement may rely on room that only a standby can share.
  if (isStandby(task) && !isStandby(current)) return false
  if (!exclusiveVolumesFree(tx, current, exclusiveVolumes)) return false
  const joinedTaskId = joinedTaskOn(tx, current, nodeId)
  if (joinedTaskId === undefined) return false
  const networks = finalizeAttachments(tx, reservation, current, nodeId)
  if (networks === undefined) return false
  const volumesOfTask = createdVolumes(tx, current)
  const newPaths = recordPaths(tx, current, nodeId)
  const known = { ...current, networks, volumes: volumesOfTask, joinedTaskId, newPaths }
  const written = toAssignedTask(withUnboundVolumes(tx, known, nodeId), placement, clock.now())
  tx.update('task', withDataMarks(tx, withRecreatedVolumes(tx, written)))
  recordVolumes(tx, written, { volumes, newId: () => newId(random), nowMs: clock.now() })
  return true
}
