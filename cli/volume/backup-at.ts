import type { VolumeSnapshot } from '../../proto/index.ts'
import { timestamp } from '../../services/docker/json.ts'
import { requireConsistent } from '../../services/backup/inconsistent.ts'
import { Failure, usage } from '../failure.ts'
import { parseTime } from '../flags/values.ts'

/** Parses `--at`. @throws Failure (usage) for values that would select an unintended backup */
export function restoreTime(text: string, nowMs: number): number {
  if (/^(-|\d{1,8}$)/.test(text.trim()))
    throw usage(`--at: "${text}" is not a timestamp or an age (for example 2h for two hours ago)`)
  return parseTime('--at', text, nowMs)
}

/**
 * Returns the last backup that was created at or before a time.
 * @param subject such as "volume db"
 * @param backups newest first
 * @param commandFor see requireConsistent()
 * @throws Failure if there is none, or StatusError from requireConsistent()
 */
export function backupAt(
  subject: string,
  backups: readonly VolumeSnapshot[],
  atMs: number,
  commandFor: (id: string) => string,
): VolumeSnapshot {
  const found = backups.find(backup => backup.atMs <= atMs)
  if (found) {
    requireConsistent(found, backups, commandFor)
    return found
  }
  const oldest = backups.at(-1)
  throw new Failure(`${subject} has no backup that old`, {
    why: oldest ? [`the oldest backup is from ${timestamp(oldest.atMs)}`] : [],
  })
}
