// A volume's backup destinations. Each has its own settings, schedule and results.
import type { Volume, VolumeBackup } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { CLUSTER_REPOSITORY, destinationOf, isRemoteLocation, locationOf } from './repository.ts'
import { specName } from '../kinds/object-names.ts'

export const MAX_DESTINATIONS = 4

type Destinations = Pick<Volume, 'backup' | 'otherBackups'>

/** A volume, or a stack's name and backup settings. */
export type BackupOwner = Destinations & { readonly spec: Parameters<typeof specName>[0] }

/** Lists all destinations of a stored or declared volume. */
export function backupsOf({ backup, otherBackups }: Destinations): readonly VolumeBackup[] {
  return backup ? [backup, ...otherBackups] : []
}

/** Lists the destinations by interval, shortest first. Those without a schedule are last. */
export function backupsByInterval(volume: Destinations): readonly VolumeBackup[] {
  const intervalOf = ({ everyMs }: VolumeBackup): number => everyMs || Number.MAX_SAFE_INTEGER
  return backupsOf(volume).toSorted((a, b) => intervalOf(a) - intervalOf(b))
}

/** Returns the destination that commands use if the user specifies none. */
export function defaultBackup(volume: Destinations): VolumeBackup | null {
  return backupsByInterval(volume)[0] ?? null
}

/** Whether a volume has the destination only because its stack has it. */
export function isStackOnly({ stackSet }: VolumeBackup): boolean {
  return stackSet?.shared === false
}

/** Returns when a backup to any destination last succeeded, or 0 if none has. */
export function lastSuccessMs(volume: Destinations): number {
  return Math.max(0, ...backupsOf(volume).map(({ succeededAtMs }) => succeededAtMs))
}

/** Returns the name that identifies a destination: the value of `--to`, without credentials. */
export function destinationName({ spec }: BackupOwner, backup: VolumeBackup): string {
  return withoutCredentials(
    destinationOf(backup.repository, backup.repositoryName ?? specName(spec)),
  )
}

export function destinationNames(volume: BackupOwner): readonly string[] {
  return backupsOf(volume).map(backup => destinationName(volume, backup))
}

/** Converts a destination as a user typed it to its name. */
export function normalDestination(typed: string): string {
  const isLocation = /^\s*\/+[^/\s]/.test(typed) || isRemoteLocation(typed.trim())
  return withoutCredentials(isLocation ? locationOf(typed) : typed)
}

export function findDestination(volume: BackupOwner, typed: string): VolumeBackup | undefined {
  return backupsOf(volume)[destinationNames(volume).indexOf(normalDestination(typed))]
}

/** @throws StatusError NotFound */
export function requireDestination(volume: Volume, typed: string): VolumeBackup {
  const found = findDestination(volume, typed)
  if (found) return found
  throw new StatusError(
    'NotFound',
    `${volume.id === '' ? 'stack' : 'volume'} ${specName(volume.spec)} has no backup destination "${withoutCredentials(typed).slice(0, 200)}" (destinations: ${destinationNames(volume).join(', ') || 'none'})`,
  )
}

/**
 * Returns the volume as if it had only one destination, for code that reads `Volume.backup`. Never
 * store the result.
 */
export function narrowedTo<Backup extends VolumeBackup | null>(
  volume: Volume,
  backup: Backup,
): Volume & { readonly backup: Backup } {
  return { ...volume, backup, otherBackups: [] }
}

/** Changes the state or settings of each destination, but not its repository. */
export function mapBackups<T extends Destinations>(
  volume: T,
  change: (backup: VolumeBackup) => VolumeBackup,
): T {
  const [backup = null, ...otherBackups] = backupsOf(volume).map(change)
  return { ...volume, backup, otherBackups }
}

/**
 * Replaces the list of destinations. Copies on other nodes are always recorded in the first one.
 * That is `cluster` or, after its removal, a destination whose next backup releases those copies.
 */
export function withDestinations(volume: Volume, backups: readonly VolumeBackup[]): Volume {
  const rank = ({ repository }: VolumeBackup): number => Number(repository !== CLUSTER_REPOSITORY)
  const [first, ...others] = backups.toSorted((a, b) => rank(a) - rank(b))
  return {
    ...volume,
    backup: first ? { ...first, holders: volume.backup?.holders ?? [] } : null,
    otherBackups: others.map(other => ({ ...other, holders: [] })),
  }
}

const withoutCredentials = (location: string): string => location.replace(/\/\/[^/]*@/, '//')
