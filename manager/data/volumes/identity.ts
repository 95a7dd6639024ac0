// The identity of a volume's data. Backups carry it, so that new data under an old name neither
// expires the backups of the earlier data nor is mistaken for it.
import type { Volume } from '../../../proto/index.ts'
import { homeNodeIds } from './restore/state.ts'
import { backupsOf, mapBackups } from '../../../services/backup/destinations.ts'

/** A volume's first data has the ID of the volume. */
export function dataIdOf({ id, dataId }: Volume): string {
  return dataId || id
}

/** Returns since when the volume has had its current data, in Unix milliseconds. */
export function dataSinceMs({ dataChangedAtMs, meta }: Volume): number {
  return dataChangedAtMs || (meta?.createdAtMs ?? 0)
}

export function withOtherData(volume: Volume, dataId: string, nowMs: number): Volume {
  return { ...volume, dataId, dataChangedAtMs: nowMs, dataRestored: false }
}

/** Adopts the identity of the backup that a user has restored. A failover changes nothing. */
export function withRestoredData(volume: Volume, nowMs: number): Volume {
  const dataId = volume.move?.restore?.dataId
  if (!dataId) return volume
  if (dataId !== dataIdOf(volume))
    return { ...withOtherData(withBackupsDue(volume, nowMs), dataId, nowMs), dataRestored: true }
  const [latest] = backupsOf(volume).toSorted((a, b) => b.capturedAtMs - a.capturedAtMs)
  if (latest?.snapshot === volume.move?.restore?.snapshot) return { ...volume, dataRestored: true }
  return { ...withRolledBackData(volume, nowMs), dataRestored: true }
}

/** Records that the data has returned to an earlier state, which a failover must not undo. */
export function withRolledBackData(volume: Volume, nowMs: number): Volume {
  return { ...(volume.failover ? withBackupsDue(volume, nowMs) : volume), rolledBackAtMs: nowMs }
}

/** The recorded backups are of the replaced data, so a failover needs a new one. */
function withBackupsDue(volume: Volume, nowMs: number): Volume {
  return mapBackups(volume, backup => ({
    ...backup,
    askedAtMs: Math.min(backup.askedAtMs, nowMs - backup.everyMs),
  }))
}

/**
 * Changes the copies of a volume without moving data. If the copy that was backed up is no longer
 * used, the volume has other data.
 */
export function withCopiesReplaced(
  volume: Volume,
  copies: Volume['copies'],
  deps: { readonly nowMs: number; newId(): string },
): Volume {
  const after = { ...volume, copies }
  if (!volume.backup) return after
  const [home] = homeNodeIds(volume)
  const isSame = home === undefined || homeNodeIds(after).includes(home)
  return isSame ? after : withOtherData(after, deps.newId(), deps.nowMs)
}

/** Whether the data of that time has been replaced. Ignores changes dated in the future. */
export function predatesData(
  { dataChangedAtMs = 0, rolledBackAtMs = 0 }: Volume,
  atMs: number,
  nowMs: number,
): boolean {
  return [dataChangedAtMs, rolledBackAtMs].some(changedMs => atMs < changedMs && changedMs <= nowMs)
}
