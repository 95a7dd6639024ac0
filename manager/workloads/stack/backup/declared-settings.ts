// Applies the backup settings that a deploy declares. They are validated and authorized in the same
// way as for `volume backup`.
import { make } from '../../../../proto/codec.ts'
import { v1, type VolumeBackup } from '../../../../proto/index.ts'
import { equal } from '../../../../runtime/equal.ts'
import { authorizedSettings } from '../../../data/volumes/backup/authorized-settings.ts'
import { HIDDEN, storedValue } from '../../../../services/permissions/field.ts'
import { REPOSITORY } from '../../../../services/permissions/objects.ts'
import { backupMode } from '../../../../services/backup/mode.ts'
import { policyOf } from '../../../../services/backup/volume-policy.ts'
import { type CallerIdentity, type Principal, userOf } from '../../../access/principal.ts'
import type { ApplyBackupSettings } from '../data/backup-settings.ts'
import { nameOf } from '../../../state/store/kinds.ts'
import { withSettings } from '../../../data/volumes/backup/settings.ts'
import { resolveRepository } from '../../../data/volumes/backup/repository.ts'
import {
  requireOwnPassword,
  usesDefaultPassword,
} from '../../../data/volumes/backup/default-password.ts'
import { declaredRetention } from '../../../data/volumes/backup/retention.ts'
import { requireUsableSecret } from '../../../data/volumes/backup/access.ts'

/**
 * Unchanged settings require no permission, so a team can redeploy a stack whose backups an
 * administrator configured.
 */
export function declaredSettings(caller: CallerIdentity, nowMs: number): ApplyBackupSettings {
  return (tx, volume, declared, isRollback = false) => {
    const name = nameOf('volume', volume)
    const stored = volume.backup ?? make(v1.VolumeBackup, {})
    const current = policyOf(volume).backup
    const isCurrent = current && REPOSITORY.hide?.(current.repository) === declared.repository
    const repository = declared.repository.includes(HIDDEN)
      ? storedValue(
          isCurrent ? current.repository : undefined,
          `the backup destination of volume ${name}`,
        )
      : declared.repository
    const kept = declaredRetention(declared, stored)
    const isLive = volume.backup !== null && backupMode(stored) === 'live'
    const mode = declared.defaultMode && { autoPause: !isLive }
    const request = { settings: { ...declared, repository, ...kept, ...mode } }
    const settingsFor = (user: Principal | undefined): VolumeBackup => {
      const { settings } = authorizedSettings(tx, user, volume, stored, request)
      // A rollback does not undo the change of a repository's password.
      const keepsSecret =
        isRollback &&
        settings.repository === stored.repository &&
        usesDefaultPassword(tx, volume, settings) &&
        !usesDefaultPassword(tx, volume, stored)
      return keepsSecret ? { ...settings, secret: stored.secret } : settings
    }
    const wanted = settingsFor(undefined)
    const isSame = equal(current, policyOf({ ...volume, backup: wanted }).backup)
    if (isSame && wanted.repository === stored.repository) return stored
    const settings = settingsFor(userOf(tx, caller, nowMs))
    resolveRepository(tx, settings, name)
    requireUsableSecret(tx, volume, stored, settings)
    // A rollback brings back only a destination that the stack has had.
    if (!isRollback) requireOwnPassword(tx, volume, stored, settings)
    return withSettings(stored, settings, nowMs)
  }
}
