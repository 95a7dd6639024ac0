// Chooses the backup destination that a failover restores from.
import type { Volume, VolumeBackup } from '../../../proto/index.ts'
import {
  backupsByInterval,
  destinationName,
  findDestination,
  narrowedTo,
} from '../../../services/backup/destinations.ts'
import { backupSources, isDirectory } from '../../data/volumes/backup/sources.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { decideFailover, type FailoverDecision, type FailoverInput } from './decide.ts'
import { predatesData } from '../../data/volumes/identity.ts'

/** Returns the destination that a policy relies on: the most frequent that other nodes can read. */
export function failoverBackup(tx: ReadTx, volume: Volume): VolumeBackup | null {
  return sharedBackups(tx, volume)[0] ?? volume.backup
}

/**
 * Decides for each destination, and returns the decision that loses the least data. Its members are
 * narrowed to that destination. If a restore from a secondary destination has failed, the next
 * attempt uses another.
 * @param volumes `volume` and the volumes that are mounted with it
 */
export function decideAmongDestinations(
  tx: ReadTx,
  volume: Volume,
  volumes: readonly Volume[],
  input: Omit<FailoverInput, 'members'>,
): FailoverDecision {
  const decide = (backup: VolumeBackup | null): FailoverDecision => {
    const members = volumes.map(each => {
      const same = backup && findDestination(each, destinationName(volume, backup))
      const member = narrowedTo(each, same ?? failoverBackup(tx, each))
      const sources = backupSources(tx, member).filter(
        ({ capturedAtMs }) => !predatesData(each, capturedAtMs, input.nowMs),
      )
      return { volume: member, sources }
    })
    return decideFailover({ ...input, members })
  }
  const usual = decide(failoverBackup(tx, volume))
  const all = [usual, ...sharedBackups(tx, volume).slice(1).map(decide)]
  const possible = all
    .filter(each => each.do === 'restore')
    .toSorted((a, b) => b.capturedAtMs - a.capturedAtMs)
  const { lastMove, lastFailover } = volume
  const failedMs =
    lastMove?.error && lastMove.id === lastFailover?.moveId ? lastFailover.capturedAtMs : undefined
  return (
    possible.find(each => each === usual || each.capturedAtMs !== failedMs) ??
    possible[0] ??
    all.find(each => each.do === 'block' && each.isForcible) ??
    usual
  )
}

function sharedBackups(tx: ReadTx, volume: Volume): readonly VolumeBackup[] {
  return backupsByInterval(volume).filter(({ repository }) => !isDirectory(tx, repository))
}
