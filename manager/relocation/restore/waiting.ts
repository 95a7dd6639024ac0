// Restoring a lost node's volumes does not start the workloads that also have data in anonymous
// volumes there. Every kind of restore says so beforehand.
import type { Volume } from '../../../proto/index.ts'
import { awaitedContainerVolumes, reunionAdvice } from '../../../services/data/awaited-volumes.ts'
import { replaceAdvice } from '../../../services/data/missing-data.ts'
import { mountedVolumes } from '../../../services/data/selections.ts'
import { nameOf, nodeNameOf } from '../../../services/kinds/object-names.ts'
import { isLostNode } from '../../../services/node/node.ts'
import { isStandalone, taskName } from '../../../services/task/task.ts'
import { awaitedTargets } from '../../data/slot-data.ts'
import { keptSlots } from '../../data/volumes/anonymous.ts'
import { containersWithOwnData, ownAnonymousVolumes } from '../../data/volumes/container-volumes.ts'
import { homeNodeId } from '../../data/volumes/restore/state.ts'
import type { ReadTx } from '../../state/store/types.ts'

/** @param restored the volumes as they were before the restore, on any nodes */
export function waitingWarnings(tx: ReadTx, restored: readonly Volume[]): readonly string[] {
  return [...Map.groupBy(restored, homeNodeId)]
    .filter(([homeId]) => isLostNode(tx.get('node', homeId)))
    .flatMap(([homeId, volumes]) => warningsFor(tx, volumes, homeId))
}

function warningsFor(tx: ReadTx, restored: readonly Volume[], nodeId: string): readonly string[] {
  const names = restored.map(nameOf)
  const failingOver = restored.filter(({ failover }) => failover).map(nameOf)
  const replicas = keptSlots(tx).flatMap(kept => {
    const task = tx.tasksOfService(kept.service.id).findLast(({ slot }) => slot === kept.slot)
    return task && kept.nodeId === nodeId ? { task, kept } : []
  })
  const containers = containersWithOwnData(tx, names, nodeId).map(task => ({
    task,
    kept: { nodeId, volumes: ownAnonymousVolumes(task) },
  }))
  // A container whose node was removed has been recreated already.
  const recreated = tx.list('container').flatMap(({ taskId }) => {
    const task = tx.get('task', taskId)
    const kept =
      task?.nodeId === '' && awaitedContainerVolumes(task, name => tx.byName('volume', name)[0])
    return kept && kept.nodeId === nodeId ? { task, kept } : []
  })
  return [...replicas, ...containers, ...recreated].flatMap(({ task, kept }) => {
    if (mountedVolumes(task).some(({ name }) => failingOver.includes(name))) return []
    const own = [...mountedVolumes(task).map(({ name }) => name), ...Object.values(kept.volumes)]
    const targets = awaitedTargets(task, kept, () => undefined).filter(
      target => !names.includes(kept.volumes[target] ?? ''),
    )
    if (targets.length === 0 || !own.some(name => names.includes(name))) return []
    const node = nodeNameOf(tx, nodeId)
    const advice = isStandalone(task) ? reunionAdvice(task, node) : replaceAdvice(taskName(task))
    return `${taskName(task)} keeps waiting for its anonymous volume at ${targets.join(', ')} on ${node}, which is not restored; ${advice}`
  })
}
