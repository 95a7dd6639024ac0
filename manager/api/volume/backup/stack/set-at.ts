// Selects one of a stack's backups by its time or ID, for a restore into another stack.
import { make } from '../../../../../proto/codec.ts'
import {
  type ListStackBackupsRequest,
  v1,
  type VolumeSnapshot,
} from '../../../../../proto/index.ts'
import type { Caller } from '../../../../../proto/service.ts'
import { StatusError } from '../../../../../runtime/errors.ts'
import {
  inconsistencyText,
  requireConsistent,
} from '../../../../../services/backup/inconsistent.ts'
import { timestamp } from '../../../../../services/docker/json.ts'
import { nameOf } from '../../../../../services/kinds/object-names.ts'
import type { ChosenBackup } from '../../../../workloads/stack/clone/backup.ts'
import type { ControlDeps } from '../../../deps.ts'
import { chooseSet } from './choose.ts'
import { listStack, type StackListing } from './list.ts'
import { unlistedWarnings, volumesInSet } from './sets.ts'

export interface BackupChoice extends ListStackBackupsRequest {
  /** The ID of the set, or a prefix. If it is empty, the last set up to `atMs` is selected. */
  readonly snapshot: string
  readonly atMs: number
  /** Returns the command that selects the set with an ID. */
  readonly commandFor: (id: string) => string
}

/** @throws StatusError NotFound, or FailedPrecondition if the user must choose */
export async function chooseBackup(
  deps: ControlDeps,
  choice: BackupChoice,
  caller: Caller,
): Promise<ChosenBackup & { readonly warnings: readonly string[] }> {
  const { name, snapshot, node } = choice
  const listing = await listStack(deps, choice, caller)
  const set = snapshot
    ? chooseSet(make(v1.RestoreStackRequest, { name, snapshot }), listing)
    : setAt(choice, listing)
  const found = volumesInSet([...listing.members, ...listing.former], set)
  const members = found.map(({ volume, location, backup: listed }) => {
    const { listing: _, ...source } = listed.source
    const backup = make(v1.VolumeRestore, { ...source, snapshot: listed.id })
    return [nameOf(volume), { volume, location, backup }] as const
  })
  return {
    set,
    revisionId: found.map(({ backup }) => backup.revision).find(Boolean),
    members: new Map(members),
    node,
    warnings: [
      ...listing.warnings,
      ...(set.torn ? [inconsistencyText(set, listing.sets)] : []),
      ...unlistedWarnings(name, set, found.length),
    ],
  }
}

function setAt({ name, atMs, commandFor }: BackupChoice, listing: StackListing): VolumeSnapshot {
  const { sets, warnings } = listing
  const [set, oldest] = [sets.find(each => each.atMs <= atMs), sets.at(-1)]
  if (set) requireConsistent(set, sets, commandFor)
  if (set) return set
  const problem = oldest
    ? `has no backup that old; the oldest one is from ${timestamp(oldest.atMs)}`
    : 'has no complete backup in this destination'
  throw new StatusError('NotFound', [`stack ${name} ${problem}`, ...warnings].join('\n'))
}
