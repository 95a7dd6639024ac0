// A remote destination needs its own password. One that already has the default password keeps
// working, but gets no new repositories (agent/volumes/restic/open.ts), and status says how to
// change it.
import type { Volume, VolumeBackup } from '../../../../proto/index.ts'
import { hasCode, StatusError } from '../../../../runtime/errors.ts'
import { shellQuote } from '../../../../runtime/text.ts'
import { REPOSITORY } from '../../../../services/permissions/objects.ts'
import {
  backupsOf,
  destinationName,
  isStackOnly,
} from '../../../../services/backup/destinations.ts'
import { lineageOf } from '../../../../services/backup/lineage.ts'
import {
  DEFAULT_PASSWORD,
  hasOwnPassword,
  lacksPassword,
  OWN_PASSWORD,
} from '../../../../services/backup/password.ts'
import { destinationOf, parseTargetReference } from '../../../../services/backup/repository.ts'
import { displayName, nameOf } from '../../../../services/kinds/object-names.ts'
import { backupSubject } from '../../../../services/backup/stack-backup.ts'
import type { Finding } from '../../../../services/status/problem.ts'
import { ROTATION } from '../../../access/backup-password.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { resolveRepository, restoresOf } from './repository.ts'
import { environmentFrom } from './secret-environment.ts'

const CODE = 'backup-default-password'
const EXPOSURE = `with the default password "${DEFAULT_PASSWORD}", so anyone with access to the storage can read`

/** Whether a destination is remote and lacks a password. False if its secret or target is gone. */
export function usesDefaultPassword(tx: ReadTx, volume: Volume, backup: VolumeBackup): boolean {
  try {
    const { repository, environment } = resolveRepository(tx, backup, nameOf(volume))
    return lacksPassword(repository, environment)
  } catch (error) {
    if (hasCode(error, 'NotFound') || hasCode(error, 'InvalidArgument')) return false
    throw error
  }
}

/** Whether the destination has no backup yet, and the node would not create its repository. */
export function mayLackRepository(tx: ReadTx, volume: Volume, backup: VolumeBackup): boolean {
  return backup.succeededAtMs === 0 && usesDefaultPassword(tx, volume, backup)
}

/** @throws StatusError InvalidArgument if a destination is added without a password, or loses it */
export function requireOwnPassword(
  tx: ReadTx,
  volume: Volume,
  stored: VolumeBackup,
  settings: VolumeBackup,
): void {
  if (!usesDefaultPassword(tx, volume, settings)) return
  // The credentials in a URL can change.
  const isSame = masked(settings.repository) === masked(stored.repository)
  if (isSame && usesDefaultPassword(tx, volume, stored)) return
  const what = `${backupSubject(volume)}: backups to ${destinationName(volume, settings)}`
  const how = parseTargetReference(settings.repository)
    ? 'ask an administrator to create the backup target again with'
    : 'set --secret, or "secret" in x-skein.backup, to'
  throw missingPassword(what, how)
}

/** @param how the start of a sentence that ends with "a secret" */
export function missingPassword(what: string, how: string): StatusError {
  return new StatusError(
    'InvalidArgument',
    `${what} need their own password; ${how} a secret that contains ${OWN_PASSWORD}. If repositories there have the default password, first change it in each: ${changeCommand('REPOSITORY')}`,
  )
}

/** Reports one destination at a time. One without a backup is reported when its first one fails. */
export function defaultPasswordFinding(tx: ReadTx, volume: Volume): Finding | undefined {
  const backup = backupsOf(volume).find(
    each => each.succeededAtMs > 0 && usesDefaultPassword(tx, volume, each),
  )
  if (!backup) return undefined
  const { repository } = resolveRepository(tx, backup, nameOf(volume))
  const target = parseTargetReference(backup.repository)?.target
  // Those who can view a volume may not be allowed to see where its target is.
  const shown = target ? repository.replace(/^.*(?=\/_stacks\/)/, 'LOCATION') : masked(repository)
  const commands = lineageOf(restoresOf(tx), shown).map(each => changeCommand(each.repository))
  const stack = isStackOnly(backup) ? backup.stackSet?.stack : undefined
  const group = target ? `backup target ${target}` : stack && `stack ${stack}`
  const steps = [
    `with the storage credentials in your environment, set a new password: ${commands.join('; ')}`,
    ...(group ? [`do the same for the other volumes of ${group}`] : []),
    `put the credentials and RESTIC_PASSWORD=… in a file, and run: skein secret create NAME FILE`,
    settingsStep(volume, backup),
  ]
  return {
    code: CODE,
    message: `is backed up to ${destinationName(volume, backup)} ${EXPOSURE} its data`,
    remedy: steps.join('; then '),
  }
}

/** A cluster backup can have the default password only if its secret spells it out. */
export function clusterPasswordFinding(tx: ReadTx): Finding | undefined {
  const backup = tx.list('cluster')[0]?.backup
  if (!backup?.succeededAtMs || tx.byName('secret', backup.secret).length === 0) return undefined
  if (hasOwnPassword(environmentFrom(tx, backup.secret))) return undefined
  return {
    code: CODE,
    message: `is backed up ${EXPOSURE} its secrets and the CA key`,
    remedy: `create a secret with another RESTIC_PASSWORD, run: ${ROTATION}; then delete the earlier backups`,
  }
}

function settingsStep(volume: Volume, backup: VolumeBackup): string {
  const target = parseTargetReference(backup.repository)?.target
  if (target)
    return `run: skein backup-target rm ${target} && skein backup-target create ${target} --to LOCATION --secret NAME --stack PATTERN (see skein backup-target ls for LOCATION and PATTERN)`
  const to = masked(destinationOf(backup.repository, backup.repositoryName ?? nameOf(volume)))
  const command = isStackOnly(backup)
    ? `skein stack backup ${backup.stackSet?.stack} --to ${shellQuote(to)} --secret NAME`
    : `skein volume backup ${shellQuote(displayName(volume))} --to ${shellQuote(to)} --secret NAME`
  return `run: ${command} (if a Compose file declares the destination, set its "secret" and deploy instead)`
}

const changeCommand = (repository: string): string =>
  `RESTIC_PASSWORD=${DEFAULT_PASSWORD} restic --repo ${shellQuote(repository)} key passwd`

const masked = (repository: string): string => REPOSITORY.hide?.(repository) ?? repository
