// Passes each slot's host name and copies of data to the same slot of the successor.
// @see docs/design/handover.md#slots
import type { Service, Volume, VolumeCopy } from '../../../../proto/index.ts'
import { serviceVolumes } from '../../../../services/data/selections.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { isJob, maxReplicas } from '../../../../services/service/service.ts'
import { inheritedHostnames, inheritedSlots } from '../../../allocator/hostnames.ts'
import { dataMounts } from '../../../data/mount-changes.ts'
import { isOfService } from '../../../data/volumes/home.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import type { ServiceHandover } from '../model/holdings.ts'

/**
 * Pairs the services one to one, because two services must not share a host name.
 * @param renames the most similar first
 */
export function passOnHostnames(tx: Tx, renames: readonly ServiceHandover[]): void {
  const paired = new Set<string>()
  for (const { from, to } of renames) {
    // A service that is still retiring has passed on its names in an earlier deploy.
    const isFree = ({ id, spec, retiring }: Service): boolean =>
      !paired.has(id) && !retiring && spec !== null && !isJob(spec)
    if (!isFree(from) || !isFree(to)) continue
    paired.add(from.id).add(to.id)
    const hostnames = inheritedHostnames(tx, from, to)
    if (hostnames.length > 0)
      tx.update('service', { ...to, identities: { hostnames, addresses: [] } })
  }
}

/**
 * Returns Predecessor.slots. A handover that is under way keeps its pairs, because the slots that
 * have passed already are gone.
 * @param earlier the slots of the handover that an earlier deploy began from the same service
 */
export function pairedSlots(
  tx: ReadTx,
  { from, to }: ServiceHandover,
  earlier: readonly number[] | undefined,
): readonly number[] {
  if (from.spec?.mode !== 'replicated' || to.spec?.mode !== 'replicated') return []
  const undone = from.predecessors.find(({ serviceId }) => serviceId === to.id)?.slots
  if (undone) return undone.every((slot, at) => slot === at + 1) ? undone : []
  // A slot that was scaled down still has its copy.
  const recorded = commonVolumes(tx, from, to)
    .flatMap(volume => copiesOf(volume, from))
    .map(({ owner }) => Number(owner.split('.').at(-1)))
  const count = Math.max(maxReplicas(from.spec) ?? 0, ...recorded)
  return earlier ?? (count > 1 ? inheritedSlots(tx, from, count) : [])
}

/**
 * Records the copy of each slot for the successor's slot too, so that its task is prepared on that
 * node. The old slot keeps its record, because it may restart until its turn has come.
 */
export function shareCopies(tx: Tx, from: Service, to: Service, slots: readonly number[]): void {
  if (slots.length === 0) return
  const heirs = new Map(
    slots.map((slot, at) => [`${nameOf(from)}.${slot}`, `${nameOf(to)}.${at + 1}`]),
  )
  for (const volume of commonVolumes(tx, from, to)) {
    const added = volume.copies.flatMap(copy => {
      const owner = heirs.get(copy.owner)
      return owner ? { ...copy, owner } : []
    })
    const others = volume.copies.filter(copy => !added.some(({ owner }) => owner === copy.owner))
    if (added.length > 0) tx.update('volume', { ...volume, copies: [...others, ...added] })
  }
  for (const path of dataMounts(to.spec).flatMap(
    ({ location }) => tx.get('path', location) ?? [],
  )) {
    const copies = path.copies.map(copy => {
      const added = copy.users.flatMap(user => heirs.get(user) ?? [])
      return { ...copy, formerUsers: [...new Set([...copy.formerUsers, ...added])] }
    })
    tx.update('path', { ...path, copies })
  }
}

/** Discards the records of a deleted service for the copies that its successor has taken over. */
export function releaseCopies(tx: Tx, from: Service, to: Service): void {
  for (const volume of commonVolumes(tx, from, to)) {
    const taken = new Set(copiesOf(volume, to).map(({ nodeId }) => nodeId))
    const released = copiesOf(volume, from).filter(({ nodeId }) => taken.has(nodeId))
    const copies = volume.copies.filter(copy => !released.includes(copy))
    if (released.length > 0) tx.update('volume', { ...volume, copies })
  }
}

function copiesOf({ copies }: Volume, service: Service): readonly VolumeCopy[] {
  return copies.filter(({ owner }) => isOfService(owner, `${nameOf(service)}.1`))
}

function commonVolumes(tx: ReadTx, from: Service, to: Service): readonly Volume[] {
  const [had = [], has = []] = [from, to].map(({ spec }) => (spec ? [...serviceVolumes(spec)] : []))
  return has.filter(name => had.includes(name)).flatMap(name => tx.byName('volume', name))
}
