// Maps the volumes of a stack's backup to another stack's, and finds the revision that ran on them.
// @see docs/design/clones.md#a-copy-of-the-past
import { make } from '../../../../proto/codec.ts'
import {
  type CheckpointData,
  type Revision,
  type Stack,
  v1,
  type Volume,
  type VolumeRestore,
  type VolumeSnapshot,
} from '../../../../proto/index.ts'
import { failedPrecondition } from '../../../../runtime/errors.ts'
import { volumeWritability } from '../../../data/volumes/directories/mounts.ts'
import { timestamp } from '../../../../services/docker/json.ts'
import { nameOf, specName } from '../../../../services/kinds/object-names.ts'
import { isLostNode } from '../../../../services/node/node.ts'
import { otherNode } from '../../../relocation/restore/in-place.ts'
import { revisionsOf } from '../../../revisions/stacks.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { type CloneContents, withoutData } from './data.ts'

interface ChosenMember {
  readonly volume: Volume
  readonly location: CheckpointData
  readonly backup: VolumeRestore
}

/** One backup of a whole stack. */
export interface ChosenBackup {
  readonly set: VolumeSnapshot
  /** See VolumeSnapshot.revision. */
  readonly revisionId: string | undefined
  /** By the name of the stack's volume. */
  readonly members: ReadonlyMap<string, ChosenMember>
  /** The node that takes the place of those that are lost, if the user has chosen one. */
  readonly node: string
}

/**
 * Gives each piece of data its backup. Backups have only what services write to, so other data is
 * copied as it is now. Written data that the backup lacks is left out, because it is newer.
 */
export function withBackups(
  tx: ReadTx,
  located: CloneContents,
  chosen: ChosenBackup,
  nowMs: number,
): CloneContents {
  const written = volumeWritability(tx)
  const lacking = located.data.filter(
    ({ origin }) => !chosen.members.has(origin.volume) && written.get(origin.volume) !== false,
  )
  const { data, empty } = withoutData(located, lacking, v1.UncoveredData.Reason.ADDED_LATER)
  const nodeIds = new Map<string, string>()
  const readerFor = (homeId: string): string => {
    if (!isLostNode(tx.get('node', homeId))) return homeId
    const local = data.filter(({ origin }) => origin.nodeId === homeId)
    const volumes = local.flatMap(({ origin }) => chosen.members.get(origin.volume)?.volume ?? [])
    const requested = chosen.node === '' ? undefined : tx.resolve('node', chosen.node)
    return otherNode(tx, volumes, { homeId, requested, nowMs })
  }
  const restored = data.map(each => {
    const backup = chosen.members.get(each.origin.volume)?.backup
    if (!backup) return each
    const nodeId = nodeIds.getOrInsertComputed(each.origin.nodeId, readerFor)
    return { ...each, backup, origin: { ...each.origin, nodeId } }
  })
  return { data: restored, empty }
}

/** Returns a volume that stands for the restore of one piece of data, for the requests to its node. */
export function restoreTarget(name: string, nodeId: string, restore: VolumeRestore): Volume {
  return make(v1.Volume, { spec: { annotations: { name } }, move: { toNodeId: nodeId, restore } })
}

/** @throws StatusError FailedPrecondition if the stack's history does not have the revision */
export function revisionOfBackup(
  tx: ReadTx,
  stack: Stack,
  { set, revisionId }: ChosenBackup,
): Revision {
  const history = revisionsOf(tx, stack.id)
  const found = revisionId ? tx.get('revision', revisionId) : revisionAtTime(history, set.atMs)
  if (found?.stackId === stack.id) return found
  const [stackId, number] = revisionId?.split('.') ?? []
  const reason =
    revisionId && stackId !== stack.id
      ? 'it was made before the stack was removed and deployed again, or in another cluster'
      : number === '0'
        ? 'variables or secrets had been changed outside of a deploy, so no revision has them'
        : `${number ? `revision ${number}` : 'the revision'}, which ran at that time, is no longer in the history (the oldest is ${history[0]?.number})`
  throw failedPrecondition(
    `cannot start stack ${nameOf(stack)} as of its backup ${set.id.slice(0, 8)} (${timestamp(set.atMs - (set.atMs % 1_000))}): ${reason}; choose a newer backup, or restore single volumes with: skein volume restore VOLUME --as NAME`,
  )
}

/** For a backup that does not record its revision. A gap in the history may hide the right one. */
function revisionAtTime(history: readonly Revision[], atMs: number): Revision | undefined {
  const index = history.findLastIndex(each => each.atMs <= atMs)
  const [found, next] = [history[index], history[index + 1]]
  return next && next.number !== (found?.number ?? 0) + 1 ? undefined : found
}

/** Reports the services that were given another image between the revision and the backup. */
export function changedImageWarnings(
  tx: ReadTx,
  revision: Revision,
  atMs: number,
): readonly string[] {
  const later = tx.list('revision').filter(each => each.atMs > revision.atMs && each.atMs <= atMs)
  return (revision.stack?.services ?? []).flatMap(spec => {
    const last = later
      .filter(each => specName(each.spec) === specName(spec))
      .toSorted((a, b) => a.atMs - b.atMs)
      .at(-1)
    const [deployed, changed] = [spec, last?.spec].map(each => each?.task?.container?.image)
    return changed === undefined || changed === deployed
      ? []
      : `service ${specName(spec)} was updated to ${changed} before the backup, but the copy runs ${deployed}, as revision ${revision.number} does`
  })
}
