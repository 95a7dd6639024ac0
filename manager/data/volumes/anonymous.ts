// A kept anonymous volume gets a Volume object only when it has to be moved or marked.
import { make } from '../../../proto/codec.ts'
import { type Service, type SlotVolumes, v1, type Volume } from '../../../proto/index.ts'
import { ANONYMOUS_LABEL } from '../../../services/docker/swarm/write-volume.ts'
import { keptVolumesOf } from '../../../services/model/kept-volumes.ts'
import { nameOf } from '../../../services/model/object-names.ts'
import { storedOwner } from '../../state/owner.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { serviceVolumes } from './mounted.ts'

const KEPT_LABEL = 'io.skein.kept'

export interface KeptSlot extends SlotVolumes {
  readonly service: Service
}

/** Returns the slots of replicated services that keep anonymous volumes. */
export function keptSlots(tx: ReadTx): readonly KeptSlot[] {
  return tx.list('service').flatMap(service =>
    (service.keptVolumes?.slots ?? []).flatMap(slot => {
      const kept = slot.slot > 0 && keptVolumesOf(service, slot)
      return kept ? { ...kept, service } : []
    }),
  )
}

/** Returns the objects for a slot's volumes. Those without `meta` are not stored yet. */
export function volumesOfSlot(
  tx: ReadTx,
  { service, nodeId, volumes }: KeptSlot,
): readonly Volume[] {
  const labels = { [ANONYMOUS_LABEL]: '', [KEPT_LABEL]: '' }
  const common = { owner: storedOwner(service), copies: [{ nodeId }] }
  return Object.values(volumes).map(
    name =>
      tx.byName('volume', name)[0] ??
      make(v1.Volume, { ...common, id: name, spec: { annotations: { name, labels } } }),
  )
}

export function isKeptVolume({ spec }: Volume): boolean {
  return KEPT_LABEL in (spec?.annotations?.labels ?? {})
}

/** Records the new node of the slot that keeps the volume, when the volume's move is committed. */
export function rehomeKeptSlot(tx: Tx, volume: Volume): void {
  const { move } = volume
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

/** Returns the objects of volumes that no slot keeps any more, and that have no other use. */
export function obsoleteKeptVolumes(tx: ReadTx): readonly Volume[] {
  const idle = tx
    .list('volume')
    .filter(each => isKeptVolume(each) && !each.move && !each.backup && each.leftovers.length === 0)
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
