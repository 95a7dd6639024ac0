// The dialogs for backup settings apply to a volume or to a whole stack.
import type { Stack, Volume, VolumeBackup } from '../../../proto/index.ts'
import {
  type BackupOwner,
  backupsOf,
  destinationName,
} from '../../../services/backup/destinations.ts'
import { nameOf, specName } from '../../../services/kinds/object-names.ts'
import { needsBackups } from '../../../services/status/backups.ts'
import { control } from '../../live/call.ts'
import { isSealedCopy } from '../../live/copies.ts'
import { tables } from '../../live/store.ts'
import { stackOf } from '../../model/rights.ts'
import { titleOf } from '../volumes/volume-parts.tsx'
import {
  isStack,
  type Owner,
  type Settings,
  settingsRequest,
  type StackOwner,
} from './schedule-form.ts'

/** Returns undefined unless the stack was deployed from a Compose file. */
export function stackOwner(name: string): StackOwner | undefined {
  const isNamed = (stack: Stack): boolean => nameOf(stack) === name && !stack.removing
  const stack = [...tables.stack.value.values()].find(isNamed)
  const { backup = null, otherBackups = [], exclude = [] } = stack?.backupSettings ?? {}
  return stack && { spec: stack.spec, backup, otherBackups, exclude }
}

export const ownerName = ({ spec }: BackupOwner): string => specName(spec)

export const ownerTitle = (owner: Owner): string =>
  isStack(owner) ? `stack ${ownerName(owner)}` : titleOf(owner)

export const ownerStack = (owner: Owner): string =>
  isStack(owner) ? ownerName(owner) : stackOf(owner)

/** A sealed copy cannot have backups. An anonymous volume has an owner, but no stack label. */
export const isOfSealedCopy = (owner: Owner): boolean =>
  isSealedCopy((!isStack(owner) && owner.owner) || ownerStack(owner))

export const expectsBackups = (volume: Volume): boolean =>
  needsBackups(volume) && !isOfSealedCopy(volume)

/** Returns the stack whose Compose file declares the destination, or ''. */
export function declaringStack(owner: Owner, backup: VolumeBackup | null): string {
  if (!backup || backup.manual) return ''
  return isStack(owner) ? ownerName(owner) : owner.policyStack
}

export interface StackMember {
  readonly volume: Volume
  readonly backup: VolumeBackup
}

/** Returns the volumes that a stack backs up to a destination. */
export function stackMembers(stack: string, destination: string): readonly StackMember[] {
  return [...tables.volume.value.values()].flatMap(volume =>
    backupsOf(volume)
      .filter(each => each.stackSet?.stack === stack)
      .filter(each => destinationName(volume, each) === destination)
      .map(backup => ({ volume, backup })),
  )
}

/**
 * Changes the given settings, and starts a backup.
 * @param backup the destination, or null to add one
 * @param settings null to change nothing, which requires fewer permissions
 */
export function backUp(
  owner: Owner,
  backup: VolumeBackup | null,
  settings: Settings | null,
  { newRepository = false, exclude = [] as readonly string[] } = {},
): Promise<unknown> {
  const { fields } = settingsRequest(settings ?? {}).update
  const selected = backup && { destination: destinationName(owner, backup) }
  const update = { fields, newRepository, severalDestinations: true }
  if (!isStack(owner))
    return control.backupVolume({ id: owner.id, settings, update: { ...update, ...selected } })
  const request = { name: ownerName(owner), exclude }
  if (!settings && owner.otherBackups.length === 0)
    return control.backupStack({ ...request, update })
  // Without settings, the request would remove the selected destination.
  return control.backupStack({
    ...request,
    settings: settings ?? {},
    update: { ...update, ...selected },
  })
}

export function removeDestination(owner: Owner, destination: string): Promise<unknown> {
  return isStack(owner)
    ? control.backupStack({ name: ownerName(owner), update: { fields: [], destination } })
    : control.removeBackupDestination({ id: owner.id, destination })
}
