// A move holds no room on its destination until its new tasks are prepared, after the long copy.
import type { Resources, Task, Volume } from '../../../../proto/index.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { holdsResources, isDesired } from '../../../../services/task/task.ts'
import { demandOf } from '../../../../services/resource/demand.ts'
import {
  addResources,
  insufficientResources,
  NO_RESOURCES,
  subtractResources,
} from '../../../../services/resource/resource.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { boundPorts } from '../../../../services/net/host-ports.ts'
import { tasksUsingAny } from '../users.ts'

/**
 * Whether the replacements of the tasks could take resources or a host port that the tasks of the
 * moving volumes need. The scheduler may put all of them on the same destination.
 */
export function mayTakeRoom(
  tx: ReadTx,
  leaving: readonly Task[],
  moving: readonly Volume[],
): boolean {
  const ports = new Set(leaving.flatMap(boundPorts))
  const wanted = totalDemand(leaving)
  const byDestination = Map.groupBy(moving, ({ move }) => move?.toNodeId ?? '')
  return [...byDestination].some(([toNodeId, volumes]) => {
    const fromNodeId = volumes[0]?.move?.fromNodeId ?? ''
    const followers = tasksUsingAny(tx, volumes.map(nameOf), fromNodeId).filter(isDesired)
    if (followers.flatMap(boundPorts).some(port => ports.has(port))) return true
    const held = totalDemand(tx.tasksOnNode(toNodeId).filter(holdsResources))
    const total = tx.get('node', toNodeId)?.description?.resources ?? null
    const left = subtractResources(total, addResources(held, wanted))
    const contested = insufficientResources(wanted, NO_RESOURCES)
    return insufficientResources(totalDemand(followers), left).some(kind =>
      contested.includes(kind),
    )
  })
}

function totalDemand(tasks: readonly Task[]): Resources {
  return tasks.reduce((sum, { spec }) => addResources(sum, demandOf(spec)), NO_RESOURCES)
}
