// Replicas either have a copy of one volume on each of their nodes, or a volume for each slot.
import type { Service, Volume } from '../../../proto/index.ts'
import { SLOT_SUFFIX } from '../../../services/compose/x-skein/volumes.ts'
import { serviceVolumes } from '../../../services/data/selections.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { maxReplicas } from '../../../services/service/service.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { dataMounts } from '../mount-changes.ts'
import { isOfService } from './home.ts'

/** Returns the service whose replicas each use their own copy of the volume. */
export function serviceWithCopies(tx: ReadTx, volume: Volume): Service | undefined {
  return tx.list('service').find(service => {
    const replicas = (service.spec && maxReplicas(service.spec)) ?? 1
    if (replicas < 2 || !serviceVolumes(service.spec).includes(nameOf(volume))) return false
    const copies = volume.copies.filter(({ owner }) => isOfService(owner, `${nameOf(service)}.1`))
    return new Set(copies.map(({ nodeId }) => nodeId)).size > 1
  })
}

/** Describes the data that a service does not find, because `per_slot` changes a volume's name. */
export function perSlotWarnings(
  tx: ReadTx,
  service: Service,
  before: Service | undefined,
): readonly string[] {
  const hasData = (name: string): boolean => Boolean(tx.byName('volume', name)[0]?.copies.length)
  return dataMounts(service.spec).flatMap(({ mount: { source, target } }) => {
    const isPerSlot = source.endsWith(SLOT_SUFFIX)
    const plain = isPerSlot ? source.slice(0, -SLOT_SUFFIX.length) : source
    const [own, other] = isPerSlot ? [`${plain}-1`, plain] : [plain, `${plain}-1`]
    if (hasData(own) || !hasData(other)) return []
    // mountChangeWarnings() reports a volume that the service mounted until now.
    const services = [before ?? service, ...tx.list('service')]
    if (services.some(({ spec }) => serviceVolumes(spec).includes(other))) return []
    return `service ${nameOf(service)}: ${target} starts empty, because the data in volume ${other} is not copied; to use that data, ${isPerSlot ? 'remove' : 'set'} per_slot`
  })
}
