// The backup settings of a stack, and the sets that they produce.
// @see docs/design/volume-data.md#stack-backups
import { make } from '../../proto/codec.ts'
import {
  type Stack,
  type StackBackupSettings,
  v1,
  type Volume,
  type VolumeBackup,
} from '../../proto/index.ts'
import { backupsOf, isStackOnly } from './destinations.ts'
import { nameOf } from '../kinds/object-names.ts'
import { policyOf } from './volume-policy.ts'

/**
 * Presents a stack's settings as those of a volume without an ID, so that they are merged,
 * authorized and described by the same code. Never store the result.
 */
export function settingsVolume(stack: Stack): Volume {
  const name = nameOf(stack)
  const { backup = null, otherBackups = [] } = stack.backupSettings ?? {}
  const owned = { spec: { annotations: { name } }, owner: name, policyStack: name }
  return { ...make(v1.Volume, owned), backup, otherBackups }
}

/** Returns "volume NAME" or, for the result of settingsVolume(), "stack NAME". */
export function backupSubject(volume: Volume): string {
  return `${volume.id === '' ? 'stack' : 'volume'} ${nameOf(volume)}`
}

/** The inverse of settingsVolume(). */
export function withBackupSettings(
  stack: Stack,
  { backup, otherBackups }: Pick<Volume, 'backup' | 'otherBackups'>,
  exclude: readonly string[],
): Stack {
  const { backupSettings: _, ...others } = stack
  return backup ? { ...others, backupSettings: { backup, otherBackups, exclude } } : others
}

/** Returns the settings that the stack's Compose file has declared, if there are any. */
export function declaredBackupSettings(stack: Stack): StackBackupSettings | undefined {
  const { backup, otherBackups } = policyOf(settingsVolume(stack))
  return backup ? { backup, otherBackups, exclude: stack.backupSettings?.exclude ?? [] } : undefined
}

/** Whether the destination's current run, or else its next one, belongs to its stack's set. */
export function isStackRun({ stackSet, runId, requests }: VolumeBackup): boolean {
  if (!stackSet || requests.some(({ id, extra }) => id === runId && extra !== null)) return false
  return !stackSet.shared || (runId !== '' && runId === stackSet.runId)
}

/** Returns the volume's name or, for an anonymous volume, the name of its backups. */
export function repositoryNameOf(volume: Volume): string {
  return backupsOf(volume).find(each => each.repositoryName)?.repositoryName ?? nameOf(volume)
}

/** Keeps the stack from overwriting the settings of a volume's destination. */
export function withOwnSettings(backup: VolumeBackup): VolumeBackup {
  const { stackSet } = backup
  return stackSet ? { ...backup, stackSet: { ...stackSet, shared: true } } : backup
}

export function hasOwnSchedule(backup: VolumeBackup): boolean {
  return backup.everyMs > 0 && !isStackOnly(backup)
}

/** The ID includes the number of volumes, so that the repositories alone show if any is missing. */
export function stackSetId(random: string, size: number): string {
  return `${random}-of-${size}`
}

/** Returns the number of volumes in a stack's set, or 0 for any other set. */
export function stackSetSize(setId: string): number {
  return Number(/-of-(\d+)$/.exec(setId)?.[1] ?? 0)
}
