// Predicts which copy of a volume a slot would use, as VolumeIndex does for the scheduler.
import type { Service, Volume } from '../../../proto/index.ts'
import { declaredSharing, serviceVolumes } from '../../../services/data/selections.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { maxReplicas } from '../../../services/service/service.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { homeOf, type VolumeHome } from './home.ts'

interface SlotHomeOptions {
  /** The number of slots. Defaults to the most that the service can have. */
  readonly slots?: number
  /** Defaults to the highest slot. No slot has the number 0, so it stands for a new one. */
  readonly slot?: number
  /** Defaults to the stored volume. */
  readonly volume?: Volume
}

/** Locates a volume's data for a slot of the service. */
export function slotHome(
  tx: ReadTx,
  service: Service,
  name: string,
  options: SlotHomeOptions = {},
): VolumeHome {
  const { id, spec } = service
  const { slots = (spec && maxReplicas(spec)) ?? 1, slot = slots || 1 } = options
  return homeOf(options.volume ?? tx.byName('volume', name)[0], {
    owner: `${nameOf(service)}.${slot}`,
    kind: 'slot',
    slots,
    isAlone: !hasOtherUsers(tx, name, id),
    shared: declaredSharing(spec?.task, name),
  })
}

/** Whether another service mounts the volume. A one-off command only borrows a slot's copy. */
export function hasOtherUsers(tx: ReadTx, name: string, serviceId: string): boolean {
  return tx
    .list('service')
    .some(
      ({ id, oneOff, spec }) => id !== serviceId && !oneOff && serviceVolumes(spec).includes(name),
    )
}
