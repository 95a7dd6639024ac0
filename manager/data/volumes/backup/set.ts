// A backup set is a group of volumes that tasks mount together and that have the same destination
// and schedule, or all volumes of a stack (stack-set.ts). They are captured at the same point in
// time, and their results are stored in one transaction.
import type { Volume, VolumeBackup } from '../../../../proto/index.ts'
import { isSmallHost } from '../../../../services/backup/small-host.ts'
import { nameOf } from '../../../state/store/kinds.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { mayLackRepository } from './default-password.ts'
import { runningExtra, runSettings } from './requests.ts'
import { CLUSTER_REPOSITORY, parseTargetReference } from '../../../../services/backup/repository.ts'
import {
  backupsOf,
  defaultBackup,
  isStackOnly,
  mapBackups,
  narrowedTo,
} from '../../../../services/backup/destinations.ts'
import { hasPendingCleanup, isScheduleSuspended, homeNodeIds } from '../restore/state.ts'
import { volumesTogether } from '../together.ts'
import { equal } from '../../../../runtime/equal.ts'
import { isStackRun } from '../../../../services/backup/stack-backup.ts'
import { otherStackMembers, withStackMode, withStackRun } from './stack-set.ts'

/** A volume, narrowed to one destination or to the settings of its current run there. */
export type SetMember = Volume & { readonly backup: VolumeBackup }
export type SetMembers = readonly [SetMember, ...SetMember[]]

/** Returns the volume once for each of its destinations. */
export function perDestination(volume: Volume): readonly SetMember[] {
  return backupsOf(volume).map(backup => narrowedTo(volume, backup))
}

/**
 * Returns the volumes that are backed up together, starting with the given volume. A one-off backup
 * to another destination covers only the given volume.
 */
export function backupSet(tx: ReadTx, volume: SetMember): readonly SetMember[] {
  if (isStackRun(volume.backup)) {
    // A volume that may be denied a repository must not fail the backups of the rest of its stack.
    const isApart = (each: SetMember): boolean => mayLackRepository(tx, each, each.backup)
    if (isApart(volume)) return [volume]
    return [volume, ...otherStackMembers(tx, volume).filter(each => !isApart(each))]
  }
  const nodeId = soleNode(volume)
  if (nodeId === undefined || runningExtra(volume.backup)) return [volume]
  const key = setKey(volume)
  const others = volumesTogether(tx, volume, nodeId)
    .slice(1)
    .flatMap(perDestination)
    .filter(({ backup }) => !isStackOnly(backup))
    .filter(
      other => !isScheduleSuspended(other) && soleNode(other) === nodeId && setKey(other) === key,
    )
  return [volume, ...others]
}

/**
 * Returns the backup set of a pending run, or undefined if one of the set's volumes is not ready.
 * @param busy the exclusionKey() of each running backup
 */
export function readySet(
  tx: ReadTx,
  pending: SetMember,
  busy: ReadonlySet<string>,
): SetMembers | undefined {
  const volume = storedRun(tx, pending)
  if (!volume) return undefined
  const members: SetMember[] = []
  const isOfStack = isStackRun(volume.backup)
  for (const each of backupSet(tx, volume)) {
    const member = narrowedTo(each, withStackMode(tx, each, runSettings(each.backup)))
    if (isOfStack ? isScheduleSuspended(each) : isStackRun(each.backup)) return undefined
    // A volume that is being moved is backed up after the move completes.
    if (each.move || each.restoringStack || hasPendingCleanup(each)) return undefined
    if (busy.has(exclusionKey(member))) return undefined
    if (each !== volume && runningExtra(each.backup)) return undefined
    members.push(member)
  }
  const [first, ...others] = members
  return first && [first, ...others]
}

/** Backups with the same key do not run concurrently. */
export function exclusionKey({ id, backup }: SetMember): string {
  return `${id} ${backup.repository}`
}

/**
 * Returns the exclusion key with which a small node's backups take turns. Backups to the cluster
 * have their own, so that a slow upload does not delay the backups that failover depends on.
 */
export function smallNodeKeys(tx: ReadTx, members: SetMembers): readonly string[] {
  return members.flatMap(member => {
    const node = tx.get('node', homeNodeIds(member)[0] ?? '')
    if (!node || !isSmallHost(node.description?.resources?.memoryBytes)) return []
    return `node ${node.id} ${member.backup.repository === CLUSTER_REPOSITORY}`
  })
}

/** Whether all volumes of the set take part in the run of the first one. */
export function isJoined([first, ...others]: SetMembers): boolean {
  return [first, ...others].every(
    ({ backup }) => backup.runId !== '' && isStackRun(backup) === isStackRun(first.backup),
  )
}

/**
 * Starts a backup run for each volume in the set that does not already have one. This also aligns
 * the volumes' schedules.
 */
export function joinRun(tx: Tx, [first, ...others]: SetMembers, newRunId: () => string): void {
  const { askedAtMs } = first.backup
  for (const other of others)
    updateRun(tx, other, backup => {
      const running = backup.runId === '' ? { ...backup, runId: newRunId(), askedAtMs } : backup
      return isStackRun(first.backup) ? withStackRun(running) : running
    })
}

/** Whether every volume in the backup set is still on the same backup run. */
export function isCurrent(tx: ReadTx, members: SetMembers): boolean {
  return members.every(member => storedRun(tx, member))
}

/**
 * Returns the member's stored state, or undefined if a run has since started or ended. A run is
 * found by its ID, because a one-off backup uses another repository than the one that queues it.
 */
export function storedRun(tx: ReadTx, { id, backup }: SetMember): SetMember | undefined {
  const volume = tx.get('volume', id)
  return (volume ? perDestination(volume) : []).find(
    ({ backup: { runId, repository } }) =>
      runId === backup.runId && (runId !== '' || repository === backup.repository),
  )
}

/** Changes the state of the member's destination, unless a run has since started or ended. */
export function updateRun(
  tx: Tx,
  member: SetMember,
  change: (backup: VolumeBackup) => VolumeBackup,
): void {
  const [volume, stored] = [tx.get('volume', member.id), storedRun(tx, member)?.backup]
  if (!volume || !stored) return
  const after = mapBackups(volume, each => (each === stored ? change(each) : each))
  if (!equal(after, volume)) tx.update('volume', after)
}

/** Whether the run belongs to the volume's most frequent destination. */
export function isDefaultRun(tx: ReadTx, { id, backup }: SetMember): boolean {
  const volume = tx.get('volume', id)
  return volume !== undefined && defaultBackup(volume)?.runId === backup.runId
}

export const runKey = (members: SetMembers): string =>
  members.map(({ backup }) => backup.runId).join()

function soleNode({ copies }: Volume): string | undefined {
  const nodes = new Set(copies.filter(({ unclaimed }) => !unclaimed).map(({ nodeId }) => nodeId))
  return nodes.size === 1 ? [...nodes][0] : undefined
}

function setKey(volume: SetMember): string {
  const { repository, everyMs } = volume.backup
  const suffix = `/${nameOf('volume', volume)}`
  const parent = repository.endsWith(suffix) ? repository.slice(0, -suffix.length) : repository
  return JSON.stringify([parseTargetReference(repository)?.target ?? parent, everyMs])
}
