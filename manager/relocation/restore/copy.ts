// A copy is an in-place restore of one volume from the backup of another. It stores nothing on the
// source, and leaves the target's backup settings alone.
import type { RestoreVolumeRequest, Volume, VolumeRestore } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { nameOf, nodeNameOf } from '../../../services/kinds/object-names.ts'
import type { Principal } from '../../access/principal.ts'
import { isDirectory } from '../../data/volumes/backup/sources.ts'
import { homeNodeIds } from '../../data/volumes/restore/state.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { authorizeRestore } from '../../data/volumes/backup/access.ts'
import type { InPlaceRequest } from './in-place.ts'

/**
 * Returns the volume whose data a copy replaces.
 * @throws StatusError NotFound, PermissionDenied, or InvalidArgument if it is the source
 */
export function authorizedTarget(
  tx: ReadTx,
  user: Principal | undefined,
  request: RestoreVolumeRequest,
  source: Volume | undefined,
): Volume {
  const target = tx.resolve('volume', request.name)
  authorizeRestore(tx, user, target, '')
  if (target.id === source?.id || nameOf(target) === request.id)
    throw new StatusError(
      'InvalidArgument',
      `volume ${nameOf(target)} cannot be copied into itself`,
    )
  return target
}

/**
 * The copy is other data than the target had, so the target's earlier backups neither expire nor
 * serve a failover. Repeated copies of one volume share an identity, so that their backups expire.
 * @param backup the selected backup of the source
 */
export function copyRequest(
  backup: VolumeRestore,
  source: Volume | undefined,
  newDataId: string,
): Pick<InPlaceRequest, 'restore' | 'isForeign' | 'isCopy' | 'listed'> {
  const restore = { ...backup, dataId: source?.id ?? backup.dataId ?? newDataId }
  // Without a listing, no other volume joins the restore, not even one that shares a task.
  return { restore, isForeign: true, isCopy: true, listed: new Map() }
}

/** @param target the volume whose restore has begun */
export function copyWarnings(
  tx: ReadTx,
  source: Volume | undefined,
  { id, move }: Volume,
  remedy = (home: string): string => `add --to ${home}`,
): readonly string[] {
  if (!source || source.id === id || !move?.restore) return []
  const [homeId = move.toNodeId] = homeNodeIds(source)
  if (homeId === move.toNodeId || !isDirectory(tx, move.restore.repository)) return []
  const home = nodeNameOf(tx, homeId)
  return [
    `the backups of volume ${nameOf(source)} are in a directory on ${home}; if ${nodeNameOf(tx, move.toNodeId)} does not share that directory, ${remedy(home)}`,
  ]
}
