// A volume's backup and failover settings, in the form that a deploy declares them.
import { make } from '../../proto/codec.ts'
import {
  type DeclaredVolume,
  v1,
  type Volume,
  type VolumeFailover,
  type VolumeBackup,
} from '../../proto/index.ts'
import { formatDuration } from '../resource/parse.ts'
import { destinationOf } from './repository.ts'
import { backupMode } from './mode.ts'
import { specName } from '../kinds/object-names.ts'
import { describeRetention } from './retention.ts'
import { backupsOf } from './destinations.ts'
import { ACCEPTED_AS_LIVE, MAY_BE_INCONSISTENT } from './inconsistent.ts'

export type VolumePolicy = Pick<DeclaredVolume, 'backup' | 'otherBackups' | 'failover'>

export const NO_FAILOVER = 'no failover'
export const NO_POLICY: VolumePolicy = { backup: null, otherBackups: [], failover: null }

/**
 * Extracts a volume's backup and failover settings. Backup results are omitted, and the volume's
 * repository is replaced with the backup destination. Manual destinations are omitted.
 */
export function policyOf(volume: Volume): VolumePolicy {
  const [backup, ...otherBackups] = backupsOf(volume)
    .filter(({ everyMs, manual }) => everyMs > 0 && !manual)
    .map(each => declaredForm(volume, each))
  return backup ? { backup, otherBackups, failover: volume.failover } : NO_POLICY
}

function declaredForm({ spec }: Volume, backup: VolumeBackup): VolumeBackup {
  const { everyMs, keep, copies, pause, stop, before, beforeService, secret } = backup
  const repository = destinationOf(backup.repository, specName(spec))
  const settings = { repository, everyMs, keep, copies, pause, stop, before, beforeService, secret }
  const mode = backup.autoPause && { autoPause: true }
  return make(v1.VolumeBackup, { ...settings, ...mode, retention: backup.retention })
}

/**
 * Describes a volume policy for display in a deploy plan. Omits the pre-backup command and any
 * credentials in the URL.
 */
export function describePolicy(policy: VolumePolicy): readonly string[] {
  const { backup, failover } = policy
  if (!backup) return ['no scheduled backups', NO_FAILOVER]
  return [
    ...backupsOf(policy).map(describeBackup),
    failover
      ? `failover after ${formatDuration(failover.afterMs)}, to a backup at most ${formatDuration(failover.maxAgeMs)} old`
      : NO_FAILOVER,
  ]
}

function describeBackup(backup: VolumeBackup): string {
  const kept = describeRetention(backup)
  const parts = [
    `backup to ${backup.repository.replace(/\/\/[^/]*@/, '//')} every ${formatDuration(backup.everyMs)}`,
    backupMode(backup) === 'live' && 'never pauses its containers',
    backup.pause && 'pauses its containers',
    backup.stop && 'stops its containers',
    backup.before !== '' && 'runs a command first',
    kept !== '' && `keeps ${kept}`,
    backup.copies > 1 && `${backup.copies} copies`,
    backup.secret !== '' && `secret ${backup.secret}`,
  ]
  return parts.filter(part => part !== false).join(', ')
}

export function describeLoss({ capturedAtMs, lostMs, torn }: VolumeFailover): string {
  const risk = torn ? `; the backup ${MAY_BE_INCONSISTENT}, ${ACCEPTED_AS_LIVE}` : ''
  const lost = formatDuration(Math.ceil(lostMs / 1_000) * 1_000)
  return `restored the backup from ${new Date(capturedAtMs).toISOString()}; up to ${lost} of writes were lost, plus any that the old node accepted while it was down${risk}`
}
