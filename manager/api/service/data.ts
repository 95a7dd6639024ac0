// What the creation or update of a single service means for data. A deploy has its own pipeline.
import type { Service } from '../../../proto/index.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { droppedVolumeWarnings, imageVolumeWarnings } from '../../data/image-volumes.ts'
import { awaitDownNodes } from '../../data/paths/unchecked.ts'
import { acceptRisks } from '../../data/risks.ts'
import { serviceRisks } from '../../data/service-risks.ts'
import { admitAddedReplicas } from '../../data/volumes/added-replicas.ts'
import { checkBackedUpVolumes } from '../../data/volumes/backup/single-copy.ts'
import type { ResolvedImages } from '../../nodes/engines/image-id.ts'
import type { Tx } from '../../state/store/types.ts'
import { twinDatabaseRisks } from '../../workloads/stack/data/twin-database.ts'

/**
 * Call this after the service has been written.
 * @returns warnings
 * @throws StatusError FailedPrecondition
 */
export function admitServiceData(
  tx: Tx,
  id: string,
  before: Service | undefined,
  { force, rollback }: { readonly force?: boolean | undefined; readonly rollback?: boolean },
  images?: ResolvedImages,
): readonly string[] {
  const changed = new Map([[id, before]])
  admitAddedReplicas(tx, changed)
  const risks = [
    ...twinDatabaseRisks(tx, id, before),
    ...serviceRisks(tx, changed, rollback, images),
  ]
  const command = !before
    ? 'skein service create --force IMAGE'
    : rollback
      ? `skein service update --rollback --force ${nameOf(before)}`
      : `skein service update --force ${nameOf(before)}`
  const bypassed = before ? imageVolumeWarnings(tx, before, images) : []
  const dropped = before ? droppedVolumeWarnings(tx, before, images) : []
  const accepted = [
    ...acceptRisks(risks, force, command),
    ...bypassed.map(({ text }) => text),
    ...dropped,
  ]
  checkBackedUpVolumes(tx, changed)
  const unchecked = rollback ? [] : awaitDownNodes(tx, changed, force)
  // A task that waits is reported like any other that cannot be placed.
  return force ? [...accepted, ...unchecked.map(({ text }) => text)] : accepted
}
