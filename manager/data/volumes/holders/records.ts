// Maintains the store's records of which nodes hold a volume's backups.
import type { BackupHolder, Volume, VolumeBackup } from '../../../../proto/index.ts'
import type { StatusError } from '../../../../runtime/errors.ts'
import { nodeNameOf } from '../../../../services/kinds/object-names.ts'
import { nameOf } from '../../../state/store/kinds.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { isTransient } from '../node-orders.ts'
import { HolderError } from '../backup/repository-link.ts'
import {
  chosenFor,
  holderOn,
  holdersOf,
  NO_HOLDER,
  type BackupPlacement,
  requestedCopies,
} from './placement.ts'
import { isAgentUp } from '../../../../services/node/node.ts'

const MAX_REASON_LENGTH = 200

export type ReceivedBackup = Omit<BackupHolder, 'copiedTo' | 'writes'>

/** Records that a node has received a verified backup, which need not be its newest one. */
export function withHolder(backup: VolumeBackup, holder: ReceivedBackup): VolumeBackup {
  const isOther = ({ nodeId }: { readonly nodeId: string }): boolean => nodeId !== holder.nodeId
  const known = backup.holders.find(each => !isOther(each))
  const newest = known && known.capturedAtMs > holder.capturedAtMs ? known : holder
  // A new repository does not have what was copied to an earlier one on the same node.
  const others = backup.holders.filter(isOther).map(each => ({
    ...each,
    copiedTo: each.copiedTo.filter(id => known !== undefined || id !== holder.nodeId),
  }))
  return {
    ...backup,
    holders: [...others, { ...newest, copiedTo: [], writes: (known?.writes ?? 0) + 1 }],
    holderFailures: backup.holderFailures.filter(isOther),
  }
}

/**
 * Whether the error is specific to the node that holds the repository, so that another node might
 * succeed.
 */
export function isHolderFailure(error: StatusError): boolean {
  if (error instanceof HolderError) return !isTransient(error)
  return error.reason === 'holder-unreachable'
}

export function recordFailure(
  tx: Tx,
  volumes: readonly Volume[],
  nodeId: string,
  { message }: StatusError,
  atMs: number,
): void {
  const failure = { nodeId, reason: message.slice(0, MAX_REASON_LENGTH), atMs }
  for (const { id } of volumes)
    updateBackup(tx, id, backup => ({
      ...backup,
      holderFailures: [...backup.holderFailures.filter(each => each.nodeId !== nodeId), failure],
    }))
}

export function updateBackup(
  tx: Tx,
  volumeId: string,
  change: (backup: VolumeBackup) => VolumeBackup,
): void {
  const volume = tx.get('volume', volumeId)
  if (volume?.backup) tx.update('volume', { ...volume, backup: change(volume.backup) })
}

/**
 * Returns the nodes whose backup copy can be deleted, because all requested copies exist elsewhere
 * and have received its backups.
 */
export function replacedHolders(
  tx: ReadTx,
  volume: Volume,
  placement: BackupPlacement,
): readonly BackupHolder[] {
  const chosen = chosenFor(volume, placement)
  const copies = chosen.flatMap(nodeId => holderOn(volume, nodeId) ?? [])
  if (copies.length < requestedCopies(volume)) return []
  return holdersOf(volume).filter(
    ({ nodeId, copiedTo }) =>
      !chosen.includes(nodeId) &&
      chosen.every(id => copiedTo.includes(id)) &&
      !isBeingRestored(tx, volume.id, nodeId),
  )
}

function isBeingRestored(tx: ReadTx, volumeId: string, holderId: string): boolean {
  return tx
    .list('volume')
    .some(({ move }) => move?.restore?.volumeId === volumeId && move.restore.holderId === holderId)
}

/**
 * Explains why the volume has fewer backup copies than requested, and whether all that are missing
 * are being made. Returns undefined if it has enough or has never been backed up.
 * @param copyErrors the latest error of each copy that is being retried, by destination node
 */
export function copyShortage(
  tx: ReadTx,
  volume: Volume,
  placement: BackupPlacement,
  copyErrors: (nodeId: string) => string | undefined,
): { readonly text: string; readonly isCopying: boolean } | undefined {
  const { backup } = volume
  if (!backup || backup.succeededAtMs === 0) return undefined
  const problemOn = (nodeId: string): string | undefined =>
    backup.holderFailures.find(each => each.nodeId === nodeId)?.reason ?? copyErrors(nodeId)
  const chosen = chosenFor(volume, placement)
  const missing = chosen.filter(id => !holderOn(volume, id) || problemOn(id) !== undefined)
  const count = chosen.length - missing.length
  const requested = requestedCopies(volume)
  if (count >= requested) return undefined
  const hasSource = holdersOf(volume).some(({ nodeId }) => isAgentUp(tx.get('node', nodeId)))
  const reasons = missing.map(nodeId => {
    const [host, problem] = [nodeNameOf(tx, nodeId), problemOn(nodeId)]
    if (problem !== undefined) return `${host}: ${problem}`
    if (hasSource) return `copying to ${host}`
    return backup.everyMs > 0 || backup.runId !== ''
      ? `waiting for the next backup to ${host}`
      : `no node with a backup is available; to create a new backup, run: skein volume backup ${nameOf('volume', volume)}`
  })
  if (chosen.length < requested) reasons.push(NO_HOLDER)
  const isReceiving = (id: string): boolean =>
    problemOn(id) === undefined && isAgentUp(tx.get('node', id))
  return {
    text: `${count} of ${requested} copies: ${[...new Set(reasons)].join('; ')}`,
    isCopying: hasSource && chosen.length >= requested && missing.every(isReceiving),
  }
}
