// Finds the sets among the backups of a stack's current and former volumes.
// @see docs/design/volume-data.md#stack-backups
import type { VolumeSnapshot } from '../../../../../proto/index.ts'
import { stackSetSize } from '../../../../../services/backup/stack-backup.ts'
import { pluralize } from '../../../../../services/format/counted.ts'
import type { BackedUpVolume } from '../../../../workloads/stack/backup/data.ts'

type Listed<Backup> = BackedUpVolume & { readonly backups: readonly Backup[] }

interface ListedVolumes<Backup extends VolumeSnapshot> {
  readonly members: readonly Listed<Backup>[]
  readonly former: readonly Listed<Backup>[]
}

/**
 * A set is complete if it has as many volumes as its ID says. If it has fewer, the others may have
 * been removed since, so it is omitted only if a volume that should be in it is not.
 */
export function completeSets(listed: ListedVolumes<VolumeSnapshot>): readonly VolumeSnapshot[] {
  const all = [...listed.members, ...listed.former].flatMap(({ backups }) => [
    ...new Map(backups.map(each => [each.setId, each])).values(),
  ])
  return [...Map.groupBy(all, each => each.setId)]
    .flatMap(([setId, backups]) => {
      const torn = backups.filter(each => each.torn)
      const isAccepted = torn.every(each => each.tornAccepted)
      const set = {
        id: setId,
        setId,
        atMs: Math.max(...backups.map(({ atMs }) => atMs)),
        ...(torn.length > 0 && { torn: true, ...(isAccepted && { tornAccepted: true }) }),
      }
      return backups.length < stackSetSize(setId) && hasGap(listed, set) ? [] : set
    })
    .toSorted((a, b) => b.atMs - a.atMs)
}

/** Whether the set lacks a volume that the stack had before it, and still backed up after it. */
function hasGap({ members, former }: ListedVolumes<VolumeSnapshot>, set: VolumeSnapshot): boolean {
  const leftLater = former.filter(({ backups }) => backups.some(({ atMs }) => atMs > set.atMs))
  return [...members, ...leftLater]
    .filter(({ backups }) => !backups.some(({ setId }) => setId === set.id))
    .some(
      ({ volume, backups }) =>
        (volume.meta?.createdAtMs ?? Infinity) <= set.atMs ||
        backups.some(({ atMs }) => atMs <= set.atMs),
    )
}

/** Returns those of the volumes that are in the set, each with its backup. */
export function volumesInSet<Backup extends VolumeSnapshot>(
  volumes: readonly Listed<Backup>[],
  set: VolumeSnapshot,
): readonly (BackedUpVolume & { readonly backup: Backup })[] {
  return volumes.flatMap(({ backups, ...data }) => {
    const backup = backups.find(({ setId }) => setId === set.id)
    return backup ? { ...data, backup } : []
  })
}

/** @param found the number of the set's volumes that the listing has */
export function unlistedWarnings(stack: string, set: VolumeSnapshot, found: number): string[] {
  const count = stackSetSize(set.id) - found
  if (count <= 0) return []
  return [
    `the backup of ${pluralize(count, 'volume')} that stack ${stack} no longer has was not found, so that data is not restored`,
  ]
}
