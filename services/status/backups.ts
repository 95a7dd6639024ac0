// The problems of volumes and backups.
import type { Node, Volume, VolumeBackup } from '../../proto/index.ts'
import { shellQuote } from '../../runtime/text.ts'
import { backupsOf, destinationName } from '../backup/destinations.ts'
import { pausesIfNeeded, TORN_BACKUP } from '../backup/mode.ts'
import { blockedFailoverWait } from '../backup/failover-wait.ts'
import { displayName, nodeName } from '../kinds/object-names.ts'
import { isSetAsideVolume } from '../data/set-aside.ts'
import { formatDuration } from '../resource/parse.ts'
import { COPY_OVERDUE_MS, type Finding } from './problem.ts'
import { unconfirmedHome } from '../data/restored-copy.ts'

/** A backup's pause is reported if the interval is not this many times as long. */
const PAUSES_PER_INTERVAL = 20

/** Whether the volume has backup settings, or current data that should be backed up. */
export function needsBackups({ backup, copies, spec }: Volume): boolean {
  const isSetAside = isSetAsideVolume({ spec })
  return backup !== null || (copies.length > 0 && !isSetAside)
}

/** @param groupWaitOf see StatusFacts */
export function volumeFindings(
  volume: Volume,
  groupWaitOf: (volume: Volume) => string,
  nowMs: number,
): readonly (Finding | false)[] {
  const { move } = volume
  const failover = blockedFailoverWait(volume)
  const name = shellQuote(displayName(volume))
  const backups = backupsOf(volume)
  const exposed = backups.flatMap(({ copiesError, copyingSinceMs = -Infinity, damage }) => [
    ...(copiesError === '' || nowMs - copyingSinceMs < COPY_OVERDUE_MS ? [] : [copiesError]),
    // A damaged copy on a node is repaired automatically.
    ...damage.filter(({ nodeId }) => nodeId === '').map(({ detail }) => detail),
  ])
  // A user who restores a live backup gets a warning, but nobody attends a failover.
  const isTorn = backups.some(each => each.torn && (pausesIfNeeded(each) || volume.failover))
  const commandFor = (backup: VolumeBackup): string =>
    `skein volume backup ${name}${backups.length > 1 ? ` --to ${shellQuote(destinationName(volume, backup))}` : ''}`
  return [
    Boolean(move?.error) && {
      code: 'restore-failed',
      message: 'could not be restored',
      remedy: `run skein volume rm ${name} and restore the backup again`,
      output: [move?.error ?? ''],
    },
    failover !== undefined && {
      code: 'failover-blocked',
      message: 'is on a lost node and cannot fail over',
      remedy: failover.override,
      output: [failover.detail],
    },
    ...backupFindings(backups, commandFor, () => groupWaitOf(volume)),
    (exposed.length > 0 || isTorn) && {
      code: 'backup-unprotected',
      message:
        exposed.length > 0
          ? 'has backups that are damaged or have too few copies'
          : 'has a backup that may be inconsistent',
      remedy: `skein volume inspect ${name}`,
      output: isTorn ? [...exposed, TORN_BACKUP] : exposed,
    },
    longPauseFinding(backups, commandFor),
  ]
}

function longPauseFinding(
  backups: readonly VolumeBackup[],
  commandFor: (backup: VolumeBackup) => string,
): Finding | false {
  const backup = backups.find(
    ({ everyMs, pausedMs }) => everyMs > 0 && pausedMs * PAUSES_PER_INTERVAL > everyMs,
  )
  if (!backup) return false
  const { stop, pausedMs, everyMs } = backup
  const minutes = Math.ceil((2 * pausedMs * PAUSES_PER_INTERVAL) / 60_000)
  // A dump replaces only the pauses that the user has not requested.
  const dump = `back up a dump, with --before${backup.pause || stop ? ' and --live' : ''}`
  const faster = stop
    ? 'use --pause, which is shortest on a file system with reflinks (XFS or Btrfs)'
    : 'keep the data on a file system with reflinks (XFS or Btrfs)'
  return {
    code: 'backup-pause-long',
    message: `had its containers ${stop ? 'stopped' : 'paused'} for ${(pausedMs / 1_000).toFixed(1)}s by its last backup, which is over 5% of the backup interval (${formatDuration(everyMs)})`,
    remedy: `${faster}; or ${dump}; or lengthen the interval, in the Compose file or with: ${commandFor(backup)} --every ${minutes}m`,
  }
}

/** A mount inside a volume's target, whose data the volume's backups therefore lack. */
export interface BackupGap {
  /** The path in the container, and what is mounted there. */
  readonly omitted: string
  readonly remedy: string
  /** Whether it is a volume on the node that has no backups at all. */
  readonly isUnprotected: boolean
}

export function backupGapText(volume: Volume, { omitted, remedy }: BackupGap): string {
  return `the backups of volume ${displayName(volume)} do not contain ${omitted}; ${remedy}`
}

export function backupGapFinding(gaps: readonly BackupGap[]): Finding | undefined {
  const [first, ...others] = gaps.filter(({ isUnprotected }) => isUnprotected)
  return (
    first && {
      code: 'backup-incomplete',
      message: `has backups that do not contain ${first.omitted}`,
      remedy: first.remedy,
      output: others.map(({ omitted }) => `nor ${omitted}`),
    }
  )
}

/** @param restoredAtMs when the cluster was last restored, or 0 */
export function copyConflictFinding(
  volume: Volume,
  nodes: ReadonlyMap<string, Node>,
  restoredAtMs: number,
): Finding | false {
  const isWaiting = unconfirmedHome(volume, restoredAtMs) !== undefined
  // A volume whose replicas have their own copies cannot be settled.
  if (!isWaiting && volume.copies.filter(({ unclaimed }) => !unclaimed).length > 1) return false
  const others = volume.copies
    .filter(({ unclaimed, mayBeNewer }) => unclaimed && (isWaiting || mayBeNewer))
    .flatMap(({ nodeId }) => nodes.get(nodeId) ?? [])
  return (
    others.length > 0 && {
      code: 'copy-conflict',
      message: `has an unused copy on ${others.map(nodeName).join(' and ')}, which may be newer than the one that the restored cluster uses${isWaiting ? ', so no new task starts on it' : ''}`,
      remedy: `choose the copy to use: skein volume settle ${shellQuote(displayName(volume))} --node NODE`,
    }
  )
}

/** @param commandFor returns the command that backs up to the destination now */
export function backupFindings(
  backups: readonly VolumeBackup[],
  commandFor: (backup: VolumeBackup) => string,
  groupWait = (): string => '',
): readonly (Finding | false)[] {
  const failed = backups.filter(({ error, cancelled }) => error !== '' && !cancelled)
  const late = backups.filter(backup => backup.late && !failed.includes(backup))
  // Alerts omit the output, so the message has to name the member and the override.
  const wait = failed.some(({ stop }) => stop) ? groupWait() : ''
  const repair = wait
    ? 'repair that member, or set x-skein: { group: false } if the services are unrelated'
    : 'fix the cause'
  return [
    failed.length > 0 && {
      code: 'backup-failed',
      message: `could not be backed up${wait && `: stopping its containers requires ${wait}`}`,
      remedy: `${repair}, then run: ${failed.map(commandFor).join('; ')}`,
      output: failed.map(({ error }) => error),
    },
    late.length > 0 && {
      code: 'backup-overdue',
      message: 'has not been backed up for twice its backup interval',
      remedy: late.map(commandFor).join('; '),
    },
  ]
}
