// Finds the slots that keep anonymous volumes, and maintains their records.
import { make } from '../../../proto/codec.ts'
import { v1, type Volume, type VolumeMove } from '../../../proto/index.ts'
import { serviceVolumes } from '../../../services/data/selections.ts'
import { keptVolumesOf } from '../../../services/data/kept-volumes.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { isKeptVolume, type KeptSlot, volumesOfSlot } from '../../state/kept-volume-objects.ts'

/** Returns the slots of replicated services that keep anonymous volumes. */
export function keptSlots(tx: ReadTx): readonly KeptSlot[] {
  return allKeptSlots(tx).filter(({ slot }) => slot > 0)
}

/** Includes the slots of global services, which never move. */
export function allKeptSlots(tx: ReadTx): readonly KeptSlot[] {
  return tx.list('service').flatMap(service =>
    (service.keptVolumes?.slots ?? []).flatMap(slot => {
      const kept = keptVolumesOf(service, slot)
      return kept ? { ...kept, service } : []
    }),
  )
}

/** Records the new node of the slot that keeps the volume, when the volume's move is committed. */
export function rehomeKeptSlot(
  tx: Tx,
  volume: Volume,
  move: Pick<VolumeMove, 'fromNodeId' | 'toNodeId'> | null = volume.move,
): void {
  if (!move) return
  for (const { service, slot, nodeId, volumes } of keptSlots(tx)) {
    if (nodeId !== move.fromNodeId || !Object.values(volumes).includes(nameOf(volume))) continue
    const { slots = [], renewal = 0 } = service.keptVolumes ?? {}
    const moved = slots.map(each =>
      each.slot === slot ? { ...each, nodeId: move.toNodeId } : each,
    )
    tx.update('service', { ...service, keptVolumes: { renewal, slots: moved } })
  }
}

/** Assigns the slot that keeps the volume, and all of its volumes, to the node that has them. */
export function settleKeptSlot(tx: Tx, volume: Volume, toNodeId: string): void {
  const kept = keptSlots(tx).find(({ volumes }) => Object.values(volumes).includes(nameOf(volume)))
  if (!kept || kept.nodeId === toNodeId) return
  const copies = [make(v1.VolumeCopy, { nodeId: toNodeId })]
  for (const other of volumesOfSlot(tx, kept))
    if (other.meta && other.id !== volume.id) tx.update('volume', { ...other, copies, marks: [] })
  rehomeKeptSlot(tx, volume, { fromNodeId: kept.nodeId, toNodeId })
}

/** Returns the objects of volumes that no slot keeps any more, and that have no other use. */
export function obsoleteKeptVolumes(tx: ReadTx): readonly Volume[] {
  const idle = tx
    .list('volume')
    .filter(
      each =>
        isKeptVolume(each) &&
        !each.move &&
        !each.restoringStack &&
        !each.backup &&
        each.leftovers.length === 0,
    )
  if (idle.length === 0) return []
  const used = new Set(
    tx
      .list('service')
      .flatMap(({ spec, keptVolumes }) => [
        ...serviceVolumes(spec),
        ...(keptVolumes?.slots.flatMap(({ volumes }) => Object.values(volumes)) ?? []),
      ]),
  )
  return idle.filter(volume => !used.has(nameOf(volume)))
}
