// A repository outlives its volume, so it can contain the backups of unrelated data. This module
// determines which data each snapshot belongs to, and which snapshots expire.
import type { BackupOrder } from '../../../proto/index.ts'
import { type RetentionScope, retainedBackups } from '../../../services/backup/retention.ts'
import { isVerified, type ResticSnapshot, tagValue, TORN_TAG } from './snapshots.ts'
import { stackSetSize } from '../../../services/backup/stack-backup.ts'

/**
 * Prefix of the tag that contains the backup set's ID. Snapshots with the same ID were captured
 * together.
 */
export const SET_TAG = 'set='
/** Tag that stores the identity of the data. See Volume.data_id. */
export const DATA_TAG = 'data='
/** Tag that stores since when the volume has had this data, in Unix milliseconds. */
const DATA_SINCE_TAG = 'data-since='
/**
 * Tag that stores when the backup set started, in Unix milliseconds. Retention uses this time, so
 * that the snapshots of a set fall into the same hour and expire together.
 */
const SET_TIME_TAG = 'set-time='

export function historyTags(
  { dataId, dataSinceMs, setAtMs }: Pick<BackupOrder, 'dataId' | 'dataSinceMs' | 'setAtMs'>,
  startedAtMs: number,
): readonly string[] {
  return [
    `${SET_TIME_TAG}${setAtMs ?? startedAtMs}`,
    ...(dataId ? [`${DATA_TAG}${dataId}`] : []),
    ...(dataSinceMs ? [`${DATA_SINCE_TAG}${dataSinceMs}`] : []),
  ]
}

/**
 * Adds the data's identity to each snapshot. Releases before 0.4 did not record it. Their snapshots
 * belong to the data of the next tagged snapshot if the volume already had that data at the time.
 * Otherwise, their identity is empty.
 * @param snapshots oldest first
 */
export function withDataIds(
  snapshots: readonly ResticSnapshot[],
): readonly (ResticSnapshot & { readonly dataId: string })[] {
  let next = { dataId: '', sinceMs: Infinity }
  return snapshots
    .toReversed()
    .map(snapshot => {
      const { tags, time } = snapshot
      const dataId = tagValue(tags, DATA_TAG)
      if (dataId) next = { dataId, sinceMs: Number(tagValue(tags, DATA_SINCE_TAG) ?? Infinity) }
      return {
        ...snapshot,
        dataId: dataId || (Date.parse(time) >= next.sinceMs ? next.dataId : ''),
      }
    })
    .toReversed()
}

/**
 * Returns the unverified snapshots, and the verified ones that the policy does not keep.
 * @param all oldest first
 * @param pinned IDs or ID prefixes of snapshots that are never removed. Ages are measured from the
 * first one, so that a snapshot with a date in the future does not expire its successors.
 */
export function expiredSnapshots(
  all: readonly ResticSnapshot[],
  scope: RetentionScope,
  pinned: readonly string[],
): readonly ResticSnapshot[] {
  const matches = (id: string, prefix = ''): boolean => prefix !== '' && id.startsWith(prefix)
  const dated = withDataIds(all.filter(isVerified)).map(({ id, dataId, tags, time }) => ({
    id,
    dataId,
    isTorn: tags.includes(TORN_TAG),
    isOfStack: stackSetSize(tagValue(tags, SET_TAG) ?? '') > 0,
    atMs: Number(tagValue(tags, SET_TIME_TAG)) || Date.parse(time),
  }))
  const latest = dated.find(({ id }) => matches(id, pinned[0]))
  // A volume's own schedule can share a repository with its stack's, and each has its own rules.
  const others = dated.filter(({ isOfStack }) => isOfStack !== (latest?.isOfStack ?? false))
  const own = dated.filter(each => !others.includes(each))
  const retained = [...retainedBackups(own, scope, latest?.atMs), ...others]
  const kept = new Set(retained.map(({ id }) => id))
  // Backups that may be inconsistent never replace the last good one.
  const good = dated.findLast(({ dataId, isTorn }) => dataId === (scope.dataId ?? '') && !isTorn)
  if (good) kept.add(good.id)
  return all.filter(({ id }) => !kept.has(id) && !pinned.some(prefix => matches(id, prefix)))
}

/**
 * Returns the snapshots of the given data. If it has none, returns those without an identity,
 * because an earlier release may have made all of its backups.
 */
export function snapshotsOfData(
  snapshots: readonly ResticSnapshot[],
  dataId: string,
): readonly ResticSnapshot[] {
  const all = withDataIds(snapshots)
  const first = all.findIndex(each => each.dataId === dataId)
  // A node that still runs an earlier release may have continued the data's backups.
  const lastTagged = all.findLastIndex(each => each.dataId !== '')
  const isContinued = first < 0 || all[lastTagged]?.dataId === dataId
  return all.filter((each, at) => each.dataId === dataId || (isContinued && at > lastTagged))
}
