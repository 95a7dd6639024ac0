// Once a slot has stopped, `docker system prune` on its host can remove its anonymous volumes. They
// get Volume objects, and thereby marks, so that the next task waits if they are missing.
import { isEngineUp } from '../../../services/model/node.ts'
import { holdsResources } from '../../../services/model/task.ts'
import { keptSlots, obsoleteKeptVolumes, volumesOfSlot } from '../../data/volumes/anonymous.ts'
import type { NodeLoopDeps } from '../../data/volumes/node-orders.ts'
import type { LeaderLoop } from '../../loops/loop.ts'
import { OperationRunner } from '../../loops/operations.ts'
import type { ReadTx, StoreChange } from '../../state/store/types.ts'
import type { Task, Volume } from '../../../proto/index.ts'
import { anonymousVolumeNames } from '../../../services/model/kept-volumes.ts'
import { nameOf } from '../../../services/model/object-names.ts'
import { EmptinessProbes } from './emptiness.ts'

export function keptVolumeRecorder(deps: NodeLoopDeps): LeaderLoop {
  const { store } = deps
  const probes = new EmptinessProbes(deps)
  const subject = ({ id }: Volume) => ({ kind: 'volume', id }) as const
  return new OperationRunner(deps, {
    name: 'kept-volumes',
    resource: 'data_checks',
    notice,
    async plan(writer) {
      await writer.all(
        store.view(tx => unrecordedData(tx, probes)),
        {
          subject,
          change: (tx, volume) => {
            if (tx.byName('volume', nameOf(volume)).length === 0) tx.create('volume', volume)
          },
        },
      )
      await writer.all(store.view(obsoleteKeptVolumes), {
        subject,
        change: (tx, { id }) => {
          if (tx.get('volume', id)?.move === null) tx.delete('volume', id)
        },
      })
      return { operations: probes.takeOperations() }
    },
    stopped: () => probes.clear(),
  })
}

/** Returns the volumes of stopped slots that are not empty and have no object yet. */
function unrecordedData(tx: ReadTx, probes: EmptinessProbes): readonly Volume[] {
  return keptSlots(tx).flatMap(kept => {
    const { service, slot, nodeId } = kept
    if (!isEngineUp(tx.get('node', nodeId))) return []
    if (
      tx
        .tasksOnNode(nodeId)
        .some(task => task.serviceId === service.id && task.slot === slot && holdsResources(task))
    )
      return []
    return volumesOfSlot(tx, kept).filter(
      ({ id, meta }) =>
        !meta && probes.areEmpty({ key: id, nodeId, names: [id], refreshMs: Infinity }) === false,
    )
  })
}

function notice({ kind, before, after }: StoreChange): boolean {
  if (kind === 'service') return (before?.keptVolumes ?? null) !== (after?.keptVolumes ?? null)
  return kind === 'task' && usesKeptVolumes(before) !== usesKeptVolumes(after)
}

function usesKeptVolumes(task: Task | undefined): boolean {
  return Boolean(task?.storage && holdsResources(task) && anonymousVolumeNames(task).length > 0)
}
