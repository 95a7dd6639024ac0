// What a backup does with the containers that use its volume.
import type { VolumeBackup } from '../../proto/index.ts'
import { MAY_BE_INCONSISTENT } from './inconsistent.ts'

export type BackupMode = 'auto' | 'live' | 'pause' | 'stop'

export const TORN_BACKUP = `the latest backup ${MAY_BE_INCONSISTENT}; back it up with --pause, or dump it with --before`

const UNCHECKED_COMMAND =
  'the --before command was not fully checked: the image has no shell with pipefail, so only the last command of a pipeline can fail the backup; write the dump without a pipe, or add bash to the image'

/** Returns why a successful backup may be unusable, or an empty string. */
export function backupWarning({ torn, uncheckedCommand }: Partial<VolumeBackup>): string {
  return [torn && TORN_BACKUP, uncheckedCommand && UNCHECKED_COMMAND].filter(Boolean).join('; ')
}

export function backupMode({ stop, pause, autoPause }: Partial<VolumeBackup>): BackupMode {
  return stop ? 'stop' : pause ? 'pause' : autoPause ? 'auto' : 'live'
}

/** A command that runs first, such as a dump, provides the consistent copy instead. */
export function pausesIfNeeded(backup: VolumeBackup): boolean {
  return backupMode(backup) === 'auto' && backup.before === ''
}

/** Lists the fields of an update. The API sets `autoPause` with `pause`, and rejects its name. */
export function updatedFields(settings: object): string[] {
  return Object.keys(settings).filter(field => field !== 'autoPause')
}
