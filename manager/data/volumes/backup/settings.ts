// Applies a backup request to the stored backup settings of a volume or the cluster.
import { make } from '../../../../proto/codec.ts'
import { type BackupUpdate, v1, type VolumeBackup } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { MAX_BACKUP_COPIES } from '../../../../services/backup/holders.ts'
import { CLUSTER_REPOSITORY, parseTargetReference } from '../../../../services/backup/repository.ts'
import { HELD_RETENTION, specifiedRetention } from './retention.ts'

/** Minimum backup interval. With a shorter interval, backups would overlap. */
const EVERY_MIN_MS = 60_000

/** The fields of VolumeBackup that a request can specify. */
const SETTINGS = [
  'repository',
  'everyMs',
  'keep',
  'retention',
  'pause',
  'stop',
  'before',
  'beforeService',
  'secret',
  'copies',
] as const satisfies readonly (keyof VolumeBackup)[]

export type BackupSettings = Pick<
  VolumeBackup,
  (typeof SETTINGS)[number] | 'confined' | 'autoPause'
>

export interface SettingsRequest {
  readonly settings: VolumeBackup | null
  readonly update?: BackupUpdate | null
}

/**
 * Returns the backup settings that a request specifies. A request without an `update` field
 * specifies either all settings or none.
 * @throws StatusError InvalidArgument if a field is unknown or the interval is too short
 */
export function specifiedSettings({ settings, update }: SettingsRequest): Partial<BackupSettings> {
  if (!settings) return {}
  const fields = update?.fields ?? SETTINGS
  const unknown = fields.find(field => !SETTINGS.some(known => known === field))
  if (unknown !== undefined)
    throw new StatusError('InvalidArgument', `"${unknown.slice(0, 100)}" is not a backup setting`)
  const specified = pick(
    settings,
    SETTINGS.filter(field => fields.includes(field)),
  )
  const { everyMs = 0 } = specified
  if (everyMs !== 0 && everyMs < EVERY_MIN_MS)
    throw new StatusError(
      'InvalidArgument',
      `backup interval must be at least 1 minute (got ${everyMs} ms)`,
    )
  const mode = fields.includes('pause') && settings.autoPause && { autoPause: true }
  return { ...specified, ...mode, ...specifiedRetention(specified) }
}

/**
 * Merges the specified settings into the stored settings.
 * @param specified the new settings, with the repository in its stored form
 * @returns the merged settings. `isExtra` is true if they apply to a single backup and leave the
 * schedule unchanged.
 */
export function mergeSettings(
  stored: VolumeBackup,
  specified: Partial<BackupSettings>,
): { readonly settings: VolumeBackup; readonly isExtra: boolean } {
  const { repository = stored.repository, everyMs } = specified
  const isElsewhere = repository !== stored.repository
  const isExtra = isElsewhere && stored.everyMs > 0 && everyMs === undefined
  const isHeld = repository === CLUSTER_REPOSITORY
  const isScheduleMoved = isElsewhere && (everyMs ?? 0) > 0
  const settings = make(v1.VolumeBackup, {
    ...settingsOf({ ...stored, ...(specified.pause !== undefined && { autoPause: false }) }),
    // A one-off backup must not prune another repository or open it with the wrong password.
    ...(isElsewhere && !isScheduleMoved && { everyMs: 0, keep: 0, retention: null, secret: '' }),
    ...(isElsewhere && { copies: 0 }),
    ...(isElsewhere && parseTargetReference(repository) && { secret: '' }),
    ...(isElsewhere && isHeld && { secret: '', ...HELD_RETENTION }),
    ...(specified.pause === true && { stop: false }),
    ...(specified.stop === true && { pause: false }),
    ...(specified.before !== undefined && { beforeService: '', confined: false }),
    ...specified,
  })
  return { settings: withCopies(settings, isExtra), isExtra }
}

/** @throws StatusError InvalidArgument if the number of copies is not valid for the destination */
function withCopies(settings: VolumeBackup, isExtra: boolean): VolumeBackup {
  const invalid = (message: string): StatusError => new StatusError('InvalidArgument', message)
  if (settings.repository !== CLUSTER_REPOSITORY) {
    if (settings.copies > 0) throw invalid('--copies requires --to cluster')
    return settings
  }
  // Backup copies are only tracked for the volume's configured destination, not for one-off
  // backups.
  if (isExtra)
    throw invalid(
      'a one-off backup cannot use --to cluster while backups are scheduled to another destination; add --every to schedule backups to cluster too',
    )
  if (settings.copies > MAX_BACKUP_COPIES)
    throw invalid(`too many copies (limit ${MAX_BACKUP_COPIES})`)
  return { ...settings, copies: settings.copies || 1 }
}

/**
 * Applies new settings. If the repository changes, the results of earlier runs are discarded
 * because they describe the old repository, and any run in progress is cancelled.
 */
export function withSettings(
  stored: VolumeBackup,
  settings: BackupSettings,
  nowMs: number,
): VolumeBackup {
  if (settings.repository !== stored.repository) {
    // Nodes that hold backups of the volume keep their copies until the new repository has a
    // backup.
    const { requests, knownRepositories, holders } = stored
    const kept = { requests, knownRepositories, holders, scheduledAtMs: nowMs }
    return { ...make(v1.VolumeBackup, {}), ...settingsOf(settings), ...kept }
  }
  const scheduledAtMs = settings.everyMs === stored.everyMs ? stored.scheduledAtMs : nowMs
  const { autoPause: _, ...others } = stored
  return { ...others, ...settingsOf(settings), scheduledAtMs }
}

export function settingsOf(backup: BackupSettings): Partial<BackupSettings> {
  return {
    ...pick(backup, [...SETTINGS, 'confined']),
    ...(backup.autoPause && { autoPause: true }),
  }
}

function pick(
  backup: BackupSettings,
  fields: readonly (keyof BackupSettings)[],
): Partial<BackupSettings> {
  return Object.fromEntries(fields.map(field => [field, backup[field]]))
}
