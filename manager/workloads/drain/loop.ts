import { mountedVolumes } from '../../../services/data/selections.ts'
import { isOn } from '../../data/volumes/together.ts'
import { ObjectController } from '../../controller/controller.ts'
import type { LeaderLoop, LoopDeps } from '../../controller/loop.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { drained } from './plan.ts'
import { storedVolumesToMove } from '../../data/volumes/move/members.ts'
import { DestinationPlanner } from '../../scheduler/data-groups/destination.ts'
import { moveObstacle, beginMove } from '../../data/volumes/move/request.ts'
import { createdAtMs, isDesired } from '../../../services/task/task.ts'
import { newId } from '../../../runtime/random.ts'

/**
 * Completes the drains that are waiting for volume moves (`Node.drain`). A node is drained once its
 * volumes have left. If a volume stays, the drain is marked as failed and the node keeps its tasks.
 */
export function drainFinisher(deps: LoopDeps): LeaderLoop {
  return new ObjectController(deps, {
    name: 'drain-finisher',
    kind: 'node',
    select: ({ drain }) => drain?.failed === false,
    decide(tx, { id }) {
      startQueued(tx, id, deps)
      finish(tx, id)
    },
  })
}

/** Starts the moves that have waited for another node's copy of their volumes. */
function startQueued(tx: Tx, nodeId: string, { clock, random }: LoopDeps): void {
  const node = tx.get('node', nodeId)
  if (!node?.drain) return
  const { drain } = node
  const queuedIds = drain.queuedIds.filter(id => {
    const volume = tx.get('volume', id)
    if (!volume || !isOn(volume, nodeId) || volume.move?.fromNodeId === nodeId) return false
    // The user's permissions were checked only for the drain's own volumes.
    const volumes = storedVolumesToMove(tx, volume, nodeId).filter(each =>
      drain.queuedIds.includes(each.id),
    )
    if (volumes.some(({ move }) => move)) return true
    const { nodeId: toNodeId } = new DestinationPlanner(tx, clock.now()).choose({
      volumes,
      fromNodeId: nodeId,
      obstacleOn: to => moveObstacle(tx, volumes, node, to),
    })
    const order = { fromNodeId: nodeId, toNodeId, startedAtMs: clock.now(), keepSource: false }
    if (toNodeId !== '') beginMove(tx, volumes, { ...order, id: newId(random) })
    return false
  })
  if (queuedIds.length < drain.queuedIds.length)
    tx.update('node', { ...node, drain: { ...drain, queuedIds } })
}

function finish(tx: Tx, nodeId: string): void {
  const node = tx.get('node', nodeId)
  if (!node?.drain || node.drain.failed || node.drain.queuedIds.length > 0) return
  const left = node.drain.volumeIds
    .flatMap(id => tx.get('volume', id) ?? [])
    .filter(volume => isOn(volume, nodeId))
  if (left.length === 0 && !hasNewData(tx, nodeId, node.drain.startedAtMs))
    tx.update('node', drained(node), { spec: true })
  else if (!left.some(({ move }) => move?.fromNodeId === nodeId && !move.restore))
    tx.update('node', { ...node, drain: { ...node.drain, failed: true } })
}

/**
 * The node is active while its volumes move, so a deploy or a failover may bring more data to it.
 * Finishing the drain would stop those tasks, and the user's permission to move their data has not
 * been checked.
 */
function hasNewData(tx: ReadTx, nodeId: string, sinceMs: number): boolean {
  return tx
    .tasksOnNode(nodeId)
    .filter(task => isDesired(task) && task.slot !== 0 && createdAtMs(task) >= sinceMs)
    .flatMap(task => mountedVolumes(task))
    .flatMap(({ name, isRequired }) => (isRequired ? tx.byName('volume', name) : []))
    .some(volume => isOn(volume, nodeId) && !volume.directory?.backupOnly)
}
