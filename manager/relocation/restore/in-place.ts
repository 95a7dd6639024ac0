// Plans a user-requested in-place restore: which volumes to restore, from which backups, and on
// which node.
import { type Node, NodeState, type Volume, type VolumeRestore } from '../../../proto/index.ts'
import { failedPrecondition } from '../../../runtime/errors.ts'
import { hasExclusiveVolume } from '../../../services/data/fencing.ts'
import type { Principal } from '../../access/principal.ts'
import { DestinationPlanner } from '../../scheduler/data-groups/destination.ts'
import { restoreObstacle } from '../../data/volumes/restore/obstacle.ts'
import { nameOf } from '../../state/store/kinds.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { backupSources } from '../../data/volumes/backup/sources.ts'
import { hasStoppedWriting } from '../../data/volumes/restore/lost-home.ts'
import { beginRestore } from '../../data/volumes/restore/begin.ts'
import { homeNodeId } from '../../data/volumes/restore/state.ts'
import { tasksUsing, tasksUsingAny } from '../../data/volumes/users.ts'
import { authorizeRestore } from '../../data/volumes/backup/access.ts'
import { requireReachable } from '../../data/volumes/restore/select/reader.ts'
import { selectBackups } from '../../data/volumes/restore/select/set.ts'
import { hasEnforcedLeases, isLostNode } from '../../../services/node/node.ts'
import type { ListedBackup } from '../../data/volumes/restore/select/data.ts'
import { sourcesTogether } from '../../data/volumes/restore/select/source.ts'
import { restoreGroupObstacle, runningPeerWarnings } from '../../data/volumes/restore/group.ts'
import { stackMembers } from '../../data/volumes/backup/stack-set.ts'
import { destinationName } from '../../../services/backup/destinations.ts'
import { volumeTitle } from '../../../services/data/volume-title.ts'
import { otherCopyNodeIds } from '../../data/volumes/other-copies.ts'
import { waitingWarnings } from './waiting.ts'

export interface InPlaceRequest {
  readonly restore: VolumeRestore
  /** Whether the user specified the repository. */
  readonly isForeign: boolean
  /** Whether the backup is of another volume. */
  readonly isCopy?: boolean
  /**
   * The node to restore on. If empty, the volume's node is used or, if that node is lost, any node
   * that can run the volume's tasks.
   */
  readonly node: string
  readonly force: boolean
  readonly discard?: boolean
  /** Backups by volume name, as returned by listSets(). */
  readonly listed: ReadonlyMap<string, readonly ListedBackup[]>
  readonly user: Principal | undefined
  /** A new random ID for the restore. */
  readonly id: string
  readonly nowMs: number
}

/** @throws StatusError FailedPrecondition when the restore is unsafe or cannot succeed */
export function restoreInPlace(
  tx: Tx,
  volume: Volume,
  request: InPlaceRequest,
): { readonly volume: Volume; readonly warnings: readonly string[] } {
  const { restore, isForeign, listed, user, id, nowMs } = request
  const homeId = homeNodeId(volume)
  const home = tx.get('node', homeId)
  const requested = request.node === '' ? undefined : tx.resolve('node', request.node)
  if (!requested) requireReachable(tx, restore, homeId, '--to')
  const isElsewhere = isLostNode(home) || (requested !== undefined && requested.id !== homeId)
  const together = sourcesTogether(tx, volume)
  const selected = selectBackups(tx, together, { restore, isForeign, isElsewhere, listed, id })
  const { volumes, left } = selected
  for (const each of volumes.slice(1))
    authorizeRestore(tx, user, each, each.backup?.repository ?? '')
  if (isElsewhere && !isLostNode(home) && left.length > 0)
    throw failedPrecondition(
      `the same tasks also mount volume ${namesOf(left)}, which would remain on ${hostOf(home)}; restore without --to, then move the volumes`,
    )
  const toNodeId = isElsewhere
    ? otherNode(tx, volumes, { homeId, requested, nowMs })
    : requireCapable(home)
  if (home && isLostNode(home) && !request.force) requireStopped(tx, home, volumes)
  const names = volumes.map(each => nameOf('volume', each))
  const obstacle = restoreGroupObstacle(tx, tasksUsingAny(tx, names, homeId), nowMs)
  const peers = obstacle ? [obstacle] : runningPeerWarnings(tx, volumes, homeId)
  const snapshots = selected.snapshotsFor(toNodeId)
  const copy = request.isCopy && { origin: restore, reason: `copy of ${restore.volume}` }
  // The holders store a removed volume's backups under its own ID.
  const foreign = isForeign && { source: restore, ...(restore.volumeId && { origin: restore }) }
  const plan = { id, nowMs, toNodeId, snapshots, ...foreign, ...copy }
  const [stored = volume] = beginRestore(tx, volumes, {
    ...plan,
    ignoresGroup: !!obstacle,
    discard: request.discard === true,
  })
  return {
    volume: stored,
    warnings: [
      ...selected.warnings,
      ...(isForeign ? [] : stackWarning(tx, volumes)),
      ...waitingWarnings(tx, volumes),
      ...peers,
      ...volumes.flatMap(each => otherCopyWarning(tx, each)),
    ],
  }
}

function stackWarning(tx: ReadTx, restored: readonly Volume[]): readonly string[] {
  const [volume] = restored
  if (!volume?.backup?.stackSet) return []
  const { stack } = volume.backup.stackSet
  const members = stackMembers(tx, stack, destinationName(volume, volume.backup))
  return mismatchWarning(tx, stack, members, restored, `skein stack restore ${stack}`)
}

/** @param command restores all of the stack's `volumes`, or is '' if no command does */
export function mismatchWarning(
  tx: ReadTx,
  stack: string,
  volumes: readonly Volume[],
  restored: readonly Volume[],
  command: string,
): readonly string[] {
  const others = volumes
    .filter(({ id }) => !restored.some(each => each.id === id))
    .map(each => volumeTitle(each, tx.list('service')))
  if (others.length === 0) return []
  const remedy = command && `; to restore all of them as of one instant, run: ${command}`
  return [
    `other volumes of stack ${stack} are not restored, and may not match the restored data: ${others.join(', ')}${remedy}`,
  ]
}

function otherCopyWarning(tx: ReadTx, volume: Volume): readonly string[] {
  const hosts = otherCopyNodeIds(volume)
    .flatMap(id => tx.get('node', id) ?? [])
    .map(hostOf)
  if (hosts.length === 0) return []
  return [
    `another copy of volume ${nameOf('volume', volume)} is on ${hosts.join(' and ')}, and may be newer than the backup; see: skein volume settle --help`,
  ]
}

export function otherNode(
  tx: ReadTx,
  volumes: readonly Volume[],
  { homeId, requested, nowMs }: { homeId: string; requested: Node | undefined; nowMs: number },
): string {
  if (requested) requireCapable(requested)
  const preferred = volumes.flatMap(each => backupSources(tx, each).map(({ holderId }) => holderId))
  const { nodeId, problem } = new DestinationPlanner(tx, nowMs).choose({
    volumes,
    fromNodeId: homeId,
    preferred,
    accepts: requested && (id => id === requested.id),
    obstacleOn: node => restoreObstacle(tx, volumes, node),
  })
  if (nodeId !== '') return nodeId
  const where = requested ? hostOf(requested) : 'another node'
  throw failedPrecondition(`volume ${namesOf(volumes)} cannot be restored on ${where}: ${problem}`)
}

export function requireCapable(node: Node | undefined): string {
  if (node?.status?.state !== NodeState.NODE_READY)
    throw failedPrecondition(`${hostOf(node)} is not ready`)
  return node.id
}

export function requireStopped(tx: ReadTx, home: Node, volumes: readonly Volume[]): void {
  const isFenced = (volume: Volume): boolean => {
    const users = tasksUsing(tx, nameOf('volume', volume), home.id)
    const areExclusive = users.length > 0 && users.every(hasExclusiveVolume)
    return hasStoppedWriting(home, volume) || (areExclusive && hasEnforcedLeases(home))
  }
  const open = volumes.filter(each => !isFenced(each))
  if (open.length > 0)
    throw failedPrecondition(
      `${hostOf(home)} is down, but its containers may still be writing to volume ${namesOf(open)}; make sure that the host is powered off, then run the command again with --force`,
    )
}

const namesOf = (volumes: readonly Volume[]): string =>
  volumes.map(volume => nameOf('volume', volume)).join(', ')
const hostOf = (node: Node | undefined): string => node?.description?.hostname || (node?.id ?? '')
