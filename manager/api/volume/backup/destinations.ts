// Selects, adds and removes the backup destinations of a volume.
import { make } from '../../../../proto/codec.ts'
import { v1, type Volume, type VolumeBackup } from '../../../../proto/index.ts'
import { failedPrecondition, StatusError } from '../../../../runtime/errors.ts'
import { shellQuote } from '../../../../runtime/text.ts'
import {
  backupsOf,
  defaultBackup,
  destinationName,
  destinationNames,
  findDestination,
  isStackOnly,
  requireDestination,
  withDestinations,
} from '../../../../services/backup/destinations.ts'
import { UNUSED_BACKUP_DAYS } from '../../../../services/backup/holders.ts'
import { CLUSTER_REPOSITORY } from '../../../../services/backup/repository.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import {
  removedSchedules,
  requireValidDestinations,
} from '../../../data/volumes/backup/destinations.ts'
import { type SettingsRequest, specifiedSettings } from '../../../data/volumes/backup/settings.ts'
import { requireWorkingFailover } from '../../../relocation/failover/policy.ts'
import type { ControlDeps } from '../../deps.ts'

/**
 * Returns the destination that a backup request applies to. A new destination starts with the
 * default one's secret and consistency settings, so that a database stays protected in both.
 * @throws StatusError if the request is ambiguous or specifies an unknown destination
 */
export function requestedDestination(volume: Volume, request: SettingsRequest): VolumeBackup {
  const destination = request.update?.destination
  if (typeof destination === 'string') return requireDestination(volume, destination)
  const usual = defaultBackup(volume)
  if (!usual) return make(v1.VolumeBackup, { autoPause: true })
  const specified = specifiedSettings(request)
  const hasSeveral = volume.otherBackups.length > 0
  if (specified.repository === undefined) {
    if (!hasSeveral || Object.keys(specified).length === 0) return usual
    throw new StatusError(
      'InvalidArgument',
      `volume ${nameOf(volume)} has several backup destinations (${destinationNames(volume).join(', ')}); specify the one to change with --to`,
    )
  }
  const known = findDestination(volume, specified.repository)
  if (known) return known
  const isAdded = usual.everyMs > 0 ? specified.everyMs !== undefined : hasSeveral
  if (!isAdded) return usual
  const { pause, stop, before, beforeService, confined, secret } = usual
  const inherited = { pause, stop, before, beforeService, confined, secret }
  return make(v1.VolumeBackup, {
    ...inherited,
    ...(usual.autoPause && { autoPause: true }),
    manual: true,
  })
}

/** Returns the volume with the new state of the destination that requestedDestination() chose. */
export function withRequested(volume: Volume, chosen: VolumeBackup, backup: VolumeBackup): Volume {
  const all = backupsOf(volume)
  const changed = { ...backup, ...(chosen.manual && { manual: true }) }
  const after = withDestinations(
    volume,
    all.includes(chosen) ? all.with(all.indexOf(chosen), changed) : [...all, changed],
  )
  requireValidDestinations(after)
  return after
}

/** @throws StatusError FailedPrecondition if a request ends a schedule that is the stack's */
export function requireOwnSchedule(volume: Volume, stored: VolumeBackup, next: VolumeBackup): void {
  const isEnded = stored.everyMs > 0 && next.everyMs === 0 && next.repository === stored.repository
  if (!isEnded || !isStackOnly(stored)) return
  const stack = stored.stackSet?.stack
  throw failedPrecondition(
    `the backup schedule of volume ${nameOf(volume)} belongs to stack ${stack}; to remove it, run: skein stack backup ${stack} --to ${shellQuote(destinationName(volume, stored))} --every 0s`,
  )
}

/** Reports what a new destination means for the earlier ones. */
export function scheduleWarnings(before: Volume, after: Volume): readonly string[] {
  const name = nameOf(after)
  if (after.otherBackups.length <= before.otherBackups.length)
    return removedSchedules(before, after).map(
      destination => `volume ${name} is no longer backed up to ${destination}`,
    )
  // Only the stack's own commands can remove its destinations.
  const own = backupsOf(before).filter(backup => !isStackOnly(backup))
  return own
    .map(backup => destinationName(before, backup))
    .map(
      destination =>
        `volume ${name} also keeps its backup destination ${destination}; to remove it, run: skein volume backup ${name} --remove ${destination}`,
    )
}

/**
 * Removes a destination and cancels its running backup. The repository need not be reachable.
 * @throws StatusError NotFound, or FailedPrecondition if a restore or failover policy needs it
 */
export function removeBackupDestination(
  { store }: ControlDeps,
  request: { readonly id: string; readonly destination: string },
): Promise<{ warnings: readonly string[] }> {
  return store.update(tx => {
    const volume = tx.resolve('volume', request.id)
    const removed = requireDestination(volume, request.destination)
    if (isStackOnly(removed))
      throw failedPrecondition(
        `volume ${nameOf(volume)} is backed up there as a part of its stack; to leave it out, add it to "exclude" in x-skein.backup, or run: skein stack backup ${removed.stackSet?.stack} --exclude ${nameOf(volume)}`,
      )
    if (volume.move?.restore?.repository === removed.repository)
      throw failedPrecondition(
        `volume ${nameOf(volume)} is being restored from this destination; wait for the restore to finish`,
      )
    const after = withDestinations(
      volume,
      backupsOf(volume).filter(each => each !== removed),
    )
    requireWorkingFailover(tx, after)
    tx.update('volume', after)
    const warnings = [
      removed.repository === CLUSTER_REPOSITORY &&
        `the backups on other nodes will be deleted after ${UNUSED_BACKUP_DAYS} days`,
      volume.policyStack !== '' &&
        !removed.manual &&
        `the next deploy of stack ${volume.policyStack} adds this destination again, unless you remove it from the Compose file`,
    ]
    return { warnings: warnings.filter(warning => warning !== false) }
  })
}
