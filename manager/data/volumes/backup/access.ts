// Authorizes access to backup repositories. A repository chosen by the caller can be any host
// directory, so it requires the `host` permission. A backup target only requires `deploy` on the
// stack that owns the backups, because backup/repository.ts isolates stacks from each other. Access
// to the volume object is authorized during admission.
import type { Volume, VolumeBackup } from '../../../../proto/index.ts'
import { failedPrecondition } from '../../../../runtime/errors.ts'
import type { Principal } from '../../../access/principal.ts'
import {
  permissionDenied,
  requireEverywhere,
  requireHostAccess,
  requirePermission,
} from '../../../access/require.ts'
import { ownerOf, storedOwner } from '../../../state/owner.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { CLUSTER_REPOSITORY, parseTargetReference } from '../../../../services/backup/repository.ts'
import { requireVolumePassword } from '../../../access/backup-password.ts'
import { hasExpectedOwner } from '../../../state/name-binding.ts'
import { backupSubject } from '../../../../services/backup/stack-backup.ts'

const CUSTOM_REPOSITORY = 'a repository that is not a backup target'

/**
 * Authorizes new backup settings.
 * @returns the settings to store. If the user does not have the `host` permission, the `--before`
 * command is confined to the stack's containers that have no host access.
 */
export function authorizeSettings(
  tx: ReadTx,
  user: Principal | undefined,
  volume: Volume,
  settings: VolumeBackup,
): VolumeBackup {
  if (!user) return settings
  const [owner, what] = [ownerOf(tx, 'volume', volume), backupSubject(volume)]
  if (settings.repository !== CLUSTER_REPOSITORY && !parseTargetReference(settings.repository))
    requireHostAccess(user, [CUSTOM_REPOSITORY], owner, `a backup of ${what}`)
  const hasCommand = settings.before !== ''
  if (hasCommand) requirePermission(user, 'exec', owner, `--before for ${what}`)
  return { ...settings, confined: hasCommand && !user.rights.allows('host', owner) }
}

/**
 * Checks the secret of new settings. It becomes the environment of restic, which runs as root on
 * the volume's node.
 * @throws StatusError FailedPrecondition
 */
export function requireUsableSecret(
  tx: ReadTx,
  volume: Volume,
  stored: VolumeBackup,
  settings: VolumeBackup,
): void {
  const [secret, before] = [settings, stored].map(each => tx.byName('secret', each.secret)[0])
  const what = backupSubject(volume)
  requireVolumePassword(
    tx,
    what,
    secret,
    settings.repository === stored.repository ? before : undefined,
  )
  if (
    secret &&
    secret !== before &&
    !hasExpectedOwner(tx.list('role'), storedOwner(volume), secret)
  )
    throw failedPrecondition(
      `${what}: secret ${settings.secret} belongs to stack ${storedOwner(secret)}, which other users can deploy; create another secret`,
    )
}

/** Authorizes reading or pruning the backups identified by a "<target>/<stack>" reference. */
export function authorizeTarget(user: Principal | undefined, repository: string): void {
  const stack = parseTargetReference(repository)?.stack
  if (user && stack && !user.rights.allows('deploy', stack))
    throw permissionDenied(user, 'deploy', `access to the backups in ${repository}`, stack)
}

/**
 * Outside a backup target, a repository is identified only by the volume's name, so it may contain
 * backups from a previous owner of that name. Restoring from it therefore requires the `host`
 * permission, even for the user's own volume.
 */
export function authorizeRestore(
  tx: ReadTx,
  user: Principal | undefined,
  source: Volume | undefined,
  repository: string,
): void {
  if (!user) return
  if (source)
    requirePermission(user, 'deploy', ownerOf(tx, 'volume', source), `volume ${source.id}`)
  if (source?.directory?.backupOnly) requireEverywhere(user, 'host', 'restoring a host path')
  if (parseTargetReference(repository)) authorizeTarget(user, repository)
  else if (repository !== '' && repository !== CLUSTER_REPOSITORY)
    requireEverywhere(user, 'host', `restoring from ${CUSTOM_REPOSITORY}`)
}
