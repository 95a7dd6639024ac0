// Says why a joint stop has not begun, and with that why its services' updates wait.
import { type Wait, WaitReason } from '../../../proto/index.ts'
import { nameOf, nodeNameOf } from '../../../services/kinds/object-names.ts'
import { isPaused } from '../../../services/release/update.ts'
import { waitOf } from '../../../services/wait/wait.ts'
import { tasksOnNetwork } from '../../../services/net/ingress.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { stackOf } from '../../revisions/stacks.ts'
import type { NetworkMove } from '../networks/moves.ts'
import { outsideWorkloads } from '../networks/users.ts'
import { hasBegun, type JointStop, jointStops, oldTasks } from './find.ts'
import { isPulled, pullsOf } from './pulls.ts'
import { unstoppableWait } from '../../gate/handover.ts'

/** Returns why an interruption that began now might not end soon, or undefined if it may begin. */
export function stopObstacle(tx: ReadTx, stop: JointStop): Wait | undefined {
  const obstacle = stop.move && networkObstacle(tx, stop.move)
  if (obstacle || hasBegun(tx, stop)) return obstacle
  const missing = pullsOf(tx, stop).filter(pull => !isPulled(pull))
  const users = stop.services.filter(service => oldTasks(tx, stop, service).length > 0)
  if (users.length === 0) return undefined
  const paused = [...missing.map(({ service }) => service), ...users].find(isPaused)
  if (paused) {
    const detail = `${stop.subject} is created again only after the update of ${nameOf(paused)} has been resumed or replaced`
    return waitOf(WaitReason.WAIT_JOINT_STOP, { subject: nameOf(paused), detail })
  }
  const [pull] = missing
  if (!pull) return undefined
  const subject = nameOf(pull.service)
  const node = pull.nodeId === '' ? 'a node' : nodeNameOf(tx, pull.nodeId)
  const error = pull.task?.status?.error ? ` (${pull.task.status.error})` : ''
  const detail = `${stop.subject} is created again only after the image of ${subject} is on ${node}${error}`
  return waitOf(WaitReason.WAIT_JOINT_STOP, { subject, detail })
}

/** The interruption ends only when every task has left the network, so it begins only if all can. */
function networkObstacle(tx: ReadTx, { old, successor }: NetworkMove): Wait | undefined {
  if (outsideWorkloads(tx, stackOf(old) ?? '', old.id).length > 0) {
    const detail = `network ${nameOf(successor)} is created again only after the workloads outside its stack have left ${nameOf(old)}`
    return waitOf(WaitReason.WAIT_JOINT_STOP, { subject: nameOf(old), detail })
  }
  return tasksOnNetwork(tx.list('task'), old.id)
    .map(task => unstoppableWait(task, tx.get('node', task.nodeId)))
    .find(Boolean)
}

/** Maps the ID of each service whose old tasks a joint stop has yet to stop to its wait. */
export function jointStopWaits(tx: ReadTx): ReadonlyMap<string, Wait> {
  return new Map(
    jointStops(tx).flatMap(stop => {
      const obstacle = stopObstacle(tx, stop)
      return stop.services
        .filter(service => oldTasks(tx, stop, service).length > 0)
        .map(service => {
          const wait = obstacle ?? waitOf(WaitReason.WAIT_STOP_ORDER, { subject: nameOf(service) })
          return [service.id, wait] as const
        })
    }),
  )
}
