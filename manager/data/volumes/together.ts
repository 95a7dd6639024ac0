// All volumes that a task mounts must be on the same node, so they move together. Their tasks stop
// once, and one transaction commits or aborts the move for all of them.
import type { Task, Volume, VolumeMove } from '../../../proto/index.ts'
import { mountedVolumes, serviceVolumes } from '../../../services/data/selections.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { tasksUsing } from './users.ts'

/**
 * Returns the volume and all other volumes on the node that are mounted together with it, directly
 * or transitively.
 * @param namesOf selects the volumes of a task. The default omits anonymous ones.
 */
export function volumesTogether(
  tx: ReadTx,
  volume: Volume,
  nodeId: string,
  namesOf = (task: Task): readonly string[] => mountedVolumes(task).map(({ name }) => name),
): readonly Volume[] {
  const declared = tx.list('service').map(({ spec }) => serviceVolumes(spec))
  const reached = [volume]
  for (const each of reached) {
    const tasks = tasksUsing(tx, nameOf(each), nodeId)
    const mounted = tasks.map(task => namesOf(task))
    const names = [...mounted, ...declared.filter(list => list.includes(nameOf(each)))].flat()
    for (const other of names.flatMap(name => tx.byName('volume', name)))
      if (!reached.some(({ id }) => id === other.id) && isOn(other, nodeId)) reached.push(other)
  }
  return reached
}

/** Returns the other volumes that belong to the same move and are still being moved. */
export function movingWith(tx: ReadTx, { together, toNodeId }: VolumeMove): readonly Volume[] {
  return together
    .flatMap(id => tx.get('volume', id) ?? [])
    .filter(({ move }) => move?.toNodeId === toNodeId)
}

/** Whether the node has a copy of the volume that is marked as claimed (in use). */
export const isOn = ({ copies }: Volume, nodeId: string): boolean =>
  copies.some(copy => copy.nodeId === nodeId && !copy.unclaimed)
