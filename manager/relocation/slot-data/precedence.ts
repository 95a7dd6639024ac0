// The copies of a volume move one at a time. A move that waits for its group must yield to
// the copy of a member that is down, or each would wait for the other.
import type { Task, Wait } from '../../../proto/index.ts'
import { dataVolumeNames } from '../../../services/data/selections.ts'
import { isWorkingMember } from '../../../services/group/members.ts'
import { isEngineUp } from '../../../services/node/node.ts'
import { isDesired } from '../../../services/task/task.ts'
import { tasksUsingAny } from '../../data/volumes/users.ts'
import { groupObstacle } from '../../gate/group.ts'
import type { ReadTx } from '../../state/store/types.ts'

/** Returns what a move of the node's copies would wait for, if it has to yield. */
export function yieldsToMember(
  tx: ReadTx,
  names: readonly string[],
  fromNodeId: string,
): Wait | undefined {
  const wait = groupObstacle(tx, tasksUsingAny(tx, names, fromNodeId))
  const awaitsOtherCopy = (task: Task): boolean => {
    const nodeId = task.storage?.awaitsDataFrom
    if (!nodeId || nodeId === fromNodeId || task.nodeId !== '' || !isDesired(task)) return false
    return isEngineUp(tx.get('node', nodeId)) && dataVolumeNames(task).some(n => names.includes(n))
  }
  const isDown = ({ serviceId, slot }: Task): boolean =>
    !tx
      .tasksOfSlot(serviceId, slot)
      .some(task => isWorkingMember(task, tx.get('node', task.nodeId)))
  return wait && tx.list('task').filter(awaitsOtherCopy).some(isDown) ? wait : undefined
}
