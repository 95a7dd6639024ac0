// Selects the set that a stack's restore brings back.
import type { RestoreStackRequest, VolumeSnapshot } from '../../../../../proto/index.ts'
import { failedPrecondition, hasCode, StatusError } from '../../../../../runtime/errors.ts'
import { requireConsistent } from '../../../../../services/backup/inconsistent.ts'
import { dataIdOf } from '../../../../data/volumes/identity.ts'
import { defaultBackups, isLatest } from '../../../../data/volumes/restore/select/data.ts'
import { missingFrom, type StackListing } from './list.ts'
import { stackRestoreCommand } from '../../../../../services/backup/restore-command.ts'

const CHOICES_MAX = 5

/** @throws StatusError NotFound, or FailedPrecondition if the user must choose */
export function chooseSet(request: RestoreStackRequest, listing: StackListing): VolumeSnapshot {
  const { snapshot } = request
  const stack = request.source || request.name
  const { sets, warnings } = listing
  const isDefault = isLatest({ snapshot })
  const matching = isDefault
    ? defaultSets(stack, listing)
    : sets.filter(({ id }) => id.startsWith(snapshot))
  const [set, other] = matching
  const [lacking] = set && isDefault ? missingFrom(listing, set) : []
  if (set && lacking !== undefined)
    throw failedPrecondition(
      [
        `the latest complete backup of stack ${stack} does not include ${lacking}; to restore the other volumes, add --snapshot ${set.id.slice(0, 8)}`,
        ...warnings,
      ].join('\n'),
    )
  if (set && isDefault) requireConsistent(set, matching, id => stackRestoreCommand(request, id))
  if (set && (isDefault || !other)) return set
  const problem = isDefault
    ? 'has no complete backup in this destination'
    : `has ${set ? 'several backups' : 'no complete backup'} with the ID ${snapshot.slice(0, 100)}`
  const message = `stack ${stack} ${problem}; to list its backups, run: skein stack backups ${stack}`
  throw new StatusError('NotFound', [message, ...warnings].join('\n'))
}

/** As for one volume, the newest backup is no safe default if others are of different data. */
function defaultSets(stack: string, listing: StackListing): readonly VolumeSnapshot[] {
  const { members, sets } = listing
  const isComplete = ({ setId }: VolumeSnapshot): boolean => sets.some(({ id }) => id === setId)
  try {
    const ruledOut = members.flatMap(({ name, volume, backups }) => {
      const eligible = defaultBackups(name, backups.filter(isComplete), volume)
      return backups.filter(each => !eligible.includes(each)).map(({ setId }) => setId)
    })
    return sets.filter(({ id }) => !ruledOut.includes(id))
  } catch (error) {
    if (!hasCode(error, 'FailedPrecondition')) throw error
    throw failedPrecondition(
      `stack ${stack} was deployed anew or its data was replaced, so its backups are of different data; choose one with ${choices(listing).join(' or ')}`,
    )
  }
}

/** Returns the flag for the newest set of each data. */
function choices({ members, sets }: StackListing): readonly string[] {
  const newest = new Map<string, string>()
  for (const { id, atMs } of sets) {
    const earlier = members.flatMap(({ volume, backups }) =>
      backups.flatMap(({ setId, dataId }) =>
        setId === id && dataId !== dataIdOf(volume) ? [dataId] : [],
      ),
    )
    const data = earlier.length > 0 ? 'earlier' : 'the current'
    const flag = `--snapshot ${id.slice(0, 8)} (${data} data, ${new Date(atMs).toISOString()})`
    if (!newest.has(earlier.join())) newest.set(earlier.join(), flag)
  }
  return [...newest.values()].slice(0, CHOICES_MAX)
}
