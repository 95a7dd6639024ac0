// Finds the risks to data that any change of services can have, whether a deploy or a command.
import type { Service } from '../../proto/index.ts'
import type { ResolvedImages } from '../nodes/engines/image-id.ts'
import type { ReadTx } from '../state/store/types.ts'
import { imageVolumeRisks } from './image-volumes.ts'
import { changedMountRisks } from './paths/changed-mounts.ts'
import type { DataRisk } from './risks.ts'
import { sharedDatabaseRisks } from './shared-database.ts'
import { addedReplicaRisks } from './volumes/added-replicas.ts'
import { exclusiveWriterRisks } from './volumes/exclusive-writers.ts'

/**
 * Call this after the nodes have been queried for the data, and the services have been written.
 * @param changed each service's earlier version, by ID
 */
export function serviceRisks(
  tx: ReadTx,
  changed: ReadonlyMap<string, Service | undefined>,
  isRollback = false,
  images?: ResolvedImages,
): readonly DataRisk[] {
  const writers = exclusiveWriterRisks(tx, changed)
  // A rollback restores mounts and replicas that have worked.
  if (isRollback) return writers
  return [
    ...writers,
    ...[...changed.values()].flatMap(before =>
      before ? [...changedMountRisks(tx, before), ...imageVolumeRisks(tx, before, images)] : [],
    ),
    ...addedReplicaRisks(tx, changed),
    ...sharedDatabaseRisks(tx, changed),
  ]
}
