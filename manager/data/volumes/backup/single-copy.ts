// Backups read a volume on one node, so a change that would give it data on a second is rejected.
import type { Service, Volume } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { serviceVolumes } from '../../../../services/data/selections.ts'
import { backupsOf } from '../../../../services/backup/destinations.ts'
import { referenceTo } from '../../../../services/node/node.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { maxReplicas } from '../../../../services/service/service.ts'
import { nodeMatches } from '../../../../services/task/constraints.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { homeNodeIds } from '../restore/state.ts'
import { hasOwnSchedule } from '../../../../services/backup/stack-backup.ts'
import { slotHome } from '../slot-home.ts'

/**
 * Checks services that have just been written. A service that gains neither replicas nor volumes
 * is always accepted.
 * @param changed each service's earlier version, by ID
 * @throws StatusError FailedPrecondition
 */
export function checkBackedUpVolumes(
  tx: ReadTx,
  changed: ReadonlyMap<string, Service | undefined>,
): void {
  for (const [id, before] of changed) {
    const service = tx.get('service', id)
    if (!service || replicasOf(service) < 2) continue
    const accepted =
      before && replicasOf(before) >= replicasOf(service) ? serviceVolumes(before.spec) : []
    const volume = serviceVolumes(service.spec)
      .filter(name => !accepted.includes(name))
      .flatMap(name => tx.byName('volume', name))
      .find(each => backupsOf(each).some(hasOwnSchedule) && canSplit(tx, each, service))
    if (!volume) continue
    const [home] = homeNodeIds(volume)
    const sharing =
      home === undefined
        ? 'add a constraint that selects a single node'
        : `first run: skein volume settle ${nameOf(volume)} --node ${referenceTo(home, tx.list('node'))}`
    throw new StatusError(
      'FailedPrecondition',
      `service ${nameOf(service)}: each of the ${replicasOf(service)} replicas would have its own copy of volume ${nameOf(volume)}, which would stop its scheduled backups; keep one replica or, if the replicas can safely share one copy, ${sharing}`,
    )
  }
}

/** Whether a new replica would create its own copy, possibly on another node. */
export function canSplit(tx: ReadTx, volume: Volume, service: Service): boolean {
  const slots = replicasOf(service)
  if (slots < 2 || volume.copies.filter(({ unclaimed }) => !unclaimed).length >= slots) return false
  const home = slotHome(tx, service, nameOf(volume), { slot: 0, volume })
  if (home.owner !== `${nameOf(service)}.0` || home.nodeIds.length > 0) return false
  const eligible = tx.list('node').filter(node => nodeMatches(service, node))
  return new Set([...homeNodeIds(volume), ...eligible.map(({ id }) => id)]).size > 1
}

const replicasOf = ({ spec }: Service): number => (spec && maxReplicas(spec)) ?? 1
