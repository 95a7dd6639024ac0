// The rules that commands and deploys share when they change a volume's list of destinations.
import type { Volume } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import {
  backupsOf,
  destinationName,
  destinationNames,
  isStackOnly,
  MAX_DESTINATIONS,
} from '../../../../services/backup/destinations.ts'
import { backupSubject } from '../../../../services/backup/stack-backup.ts'

/** @throws StatusError InvalidArgument */
export function requireValidDestinations(volume: Volume): void {
  const names = destinationNames(volume)
  if (names.length < 2) return
  const what = backupSubject(volume)
  const repeated = names.find((name, at) => names.indexOf(name) !== at)
  if (repeated !== undefined)
    throw new StatusError('InvalidArgument', `${what} can have only one schedule for ${repeated}`)
  if (backupsOf(volume).filter(each => !isStackOnly(each)).length > MAX_DESTINATIONS)
    throw new StatusError(
      'InvalidArgument',
      `${what} has too many backup destinations (limit ${MAX_DESTINATIONS}); remove one first`,
    )
}

/** Returns the names of the destinations that had a schedule and have been removed. */
export function removedSchedules(before: Volume, after: Volume): readonly string[] {
  return backupsOf(before)
    .filter(({ everyMs }) => everyMs > 0)
    .map(backup => destinationName(before, backup))
    .filter(name => !destinationNames(after).includes(name))
}
