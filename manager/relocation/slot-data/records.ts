// Once a slot has stopped, `docker system prune` on its host can remove its anonymous volumes. They
// get Volume objects, and thereby marks, so that the next task waits if they are missing.
// Empty ones are recorded on a drained node, so that no task waits for them while it is off.
import { equal } from '../../../runtime/equal.ts'
import { anonymousVolumes } from '../../../services/data/selections.ts'
import { isEngineUp } from '../../../services/node/node.ts'
import { holdsResources } from '../../../services/task/task.ts'
import { isDrainedNode, withDispensable } from '../../data/slot-data.ts'
import { allKeptSlots, obsoleteKeptVolumes } from '../../data/volumes/anonymous.ts'
import { type KeptSlot, volumesOfSlot } from '../../state/kept-volume-objects.ts'
import type { NodeLoopDeps } from '../../data/volumes/node-orders.ts'
import type { LeaderLoop } from '../../controller/loop.ts'
import { OperationRunner } from '../../controller/operations.ts'
import type { ReadTx, StoreChange } from '../../state/store/types.ts'
import type { Node, Task, Volume } from '../../../proto/index.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { EmptinessProbes } from './emptiness.ts'

/** Bounds the size of a node's object. */
const EMPTY_VOLUMES_MAX = 1_000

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
      await writer.all(
        store.view(tx => changedEmptyVolumes(tx, probes)),
        {
          subject: ([{ id }]) => ({ kind: 'node', id }),
          change: (tx, [{ id, meta }, emptyVolumes]) => {
            const node = tx.get('node', id)
            if (node && node.meta?.specVersion === meta?.specVersion)
              tx.update('node', withDispensable(node, { emptyVolumes }))
          },
        },
      )
      return { operations: probes.takeOperations() }
    },
    stopped: () => probes.clear(),
  })
}

/** Returns the volumes of stopped slots that are not empty and have no object yet. */
function unrecordedData(tx: ReadTx, probes: EmptinessProbes): readonly Volume[] {
  return stoppedSlots(tx).flatMap(kept =>
    volumesOfSlot(tx, kept).filter(
      ({ id, meta }) =>
        !meta &&
        probes.areEmpty({ key: id, nodeId: kept.nodeId, names: [id], refreshMs: Infinity }) ===
          false,
    ),
  )
}

/** Returns the drained nodes whose list of empty volumes is outdated, each with its new list. */
function changedEmptyVolumes(
  tx: ReadTx,
  probes: EmptinessProbes,
): readonly (readonly [Node, readonly string[]])[] {
  return [...Map.groupBy(stoppedSlots(tx), slot => slot.nodeId)].flatMap(([nodeId, slots]) => {
    const node = tx.get('node', nodeId)
    if (!node || !isDrainedNode(node)) return []
    const known = node.dispensable?.emptyVolumes ?? []
    const isEmpty = (name: string): boolean => {
      const key = `${name} ${node.meta?.specVersion}`
      return (
        probes.areEmpty({ key, nodeId, names: [name], refreshMs: Infinity }) ?? known.includes(name)
      )
    }
    const names = slots.flatMap(({ volumes }) => Object.values(volumes))
    const empty = names.filter(isEmpty).slice(0, EMPTY_VOLUMES_MAX)
    return equal(empty, known) ? [] : [[node, empty] as const]
  })
}

/** Omits the slots on nodes that cannot be queried. */
function stoppedSlots(tx: ReadTx): readonly KeptSlot[] {
  return allKeptSlots(tx).filter(
    ({ service, slot, nodeId }) =>
      isEngineUp(tx.get('node', nodeId)) &&
      !tx
        .tasksOnNode(nodeId)
        .some(task => task.serviceId === service.id && task.slot === slot && holdsResources(task)),
  )
}

function notice({ kind, before, after }: StoreChange): boolean {
  if (kind === 'node') return isDrainedNode(after) && isEngineUp(after)
  if (kind === 'service') return (before?.keptVolumes ?? null) !== (after?.keptVolumes ?? null)
  return kind === 'task' && usesKeptVolumes(before) !== usesKeptVolumes(after)
}

function usesKeptVolumes(task: Task | undefined): boolean {
  return Boolean(task?.storage && holdsResources(task) && anonymousVolumes(task).length > 0)
}
