// A copy has its source's data, secrets and hidden values, so it requires the permissions that give
// access to those. Admission authorizes the copy's own objects, like those of any deploy.
// @see docs/design/clones.md#permissions
import type { CloneData } from '../../../../proto/index.ts'
import { directoryOn } from '../../../../services/data/bound-volume.ts'
import type { Principal } from '../../../access/principal.ts'
import { requireHostAccess, requirePermission } from '../../../access/require.ts'
import { authorizeRestore } from '../../../data/volumes/backup/access.ts'
import { storedOwner } from '../../../state/owner.ts'
import type { ReadTx } from '../../../state/store/types.ts'

/** @throws StatusError PermissionDenied, or NotFound if the user may not view the source */
export function authorizeClone(
  tx: ReadTx,
  user: Principal | undefined,
  source: string,
  data: readonly CloneData[] = [],
): void {
  if (!user) return
  for (const permission of ['deploy', 'secrets'] as const)
    requirePermission(user, permission, source, `stack ${source}`)
  for (const { origin, backup } of data) {
    const [volume] = tx.byName('volume', origin?.volume ?? '')
    const what = `copying ${origin?.name}`
    if (volume) requirePermission(user, 'deploy', storedOwner(volume), what)
    if (backup) authorizeRestore(tx, user, volume, backup.repository)
    // The directory may have more than the stack's own data, and so may its backups.
    const path = backup ? volume?.directory?.path : directoryOn(volume, origin?.nodeId ?? '')
    requireHostAccess(user, path ? [`host path ${path}`] : [], source, what)
  }
}
