// Decides which volume each backup of a set replaces, in the set's own stack or in another one.
import type { RestoreMapping, Volume, VolumeSnapshot } from '../../../../../proto/index.ts'
import { failedPrecondition } from '../../../../../runtime/errors.ts'
import { nameOf } from '../../../../../services/kinds/object-names.ts'
import { containsProject } from '../../../../../services/project/project-path.ts'
import type { ReadTx } from '../../../../state/store/types.ts'
import { counterparts } from '../../../../workloads/stack/backup/counterparts.ts'
import { type BackedUpVolume, backedUpData } from '../../../../workloads/stack/backup/data.ts'
import { requireUsableClone } from '../../../../workloads/stack/lifecycle/clone-removal.ts'
import { requireStack, type SourcedBackup, type StackListing } from './list.ts'
import { unlistedWarnings, volumesInSet } from './sets.ts'

export interface StackRestoreTarget {
  /** It has no `meta` if it is an anonymous volume that has no object yet. */
  readonly volume: Volume
  readonly backup: SourcedBackup
  /** The volume that was backed up, if it is another stack's. */
  readonly original?: Volume
}

export interface StackRestoreTargets {
  readonly targets: readonly StackRestoreTarget[]
  readonly mapping?: RestoreMapping
  readonly warnings: readonly string[]
}

type SetMember = BackedUpVolume & { readonly backup: SourcedBackup }

/** @throws StatusError NotFound or FailedPrecondition */
export function restoreTargets(
  tx: ReadTx,
  { name, source }: { readonly name: string; readonly source?: string | undefined },
  listing: StackListing,
  set: VolumeSnapshot,
): StackRestoreTargets {
  const current = volumesInSet(listing.members, set)
  const former = volumesInSet(listing.former, set)
  const members = [...current, ...former]
  const warnings = unlistedWarnings(source || name, set, members.length)
  if (!source) {
    const unused = `stack ${name} no longer uses or backs up ${former.map(each => titleOf(each, members)).join(', ')}`
    if (current.length === 0)
      throw failedPrecondition(
        `${unused}, and the backup has no other data; deploy the earlier file first or, to start a copy with that data, run: skein stack clone --snapshot ${set.id.slice(0, 8)} ${name} NAME`,
      )
    if (former.length > 0) warnings.push(`${unused}, so that data is not restored`)
    return { targets: ownTargets(tx, name, current), warnings }
  }
  requireUsableClone(tx, name)
  const stack = requireStack(tx, name)
  const pairs = counterparts(tx, source, members, stack)
  const unmatched = members.filter(each => !pairs.has(each) && !containsProject(each.name))
  return {
    targets: [...pairs].map(([{ volume: original, backup }, { volume }]) => ({
      volume,
      backup,
      original,
    })),
    mapping: {
      source,
      isSealed: Boolean(stack.clone),
      origins: Object.fromEntries([...pairs].map(([from, to]) => [nameOf(to.volume), from.name])),
      unmatched: [...new Set(unmatched.map(each => titleOf(each, members)))],
    },
    warnings,
  }
}

function ownTargets(
  tx: ReadTx,
  stack: string,
  members: readonly SetMember[],
): readonly StackRestoreTarget[] {
  const targets = backedUpData(tx, requireStack(tx, stack)).volumes.flatMap(({ volume }) => {
    const backup = members.find(each => each.volume.id === volume.id)?.backup
    return backup ? { volume, backup } : []
  })
  if (targets.length === members.length) return targets
  throw failedPrecondition(`the volumes of stack ${stack} have just changed; run the command again`)
}

/** The anonymous volumes of a service's replicas have the same name. */
function titleOf({ name, location }: SetMember, all: readonly SetMember[]): string {
  const isRepeated = all.filter(each => each.name === name).length > 1
  return isRepeated ? `${name} of replica ${location.slot}` : name
}
