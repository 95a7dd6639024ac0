// What a backup does with the containers that use its volume.
import type { VolumeBackup } from '../../proto/index.ts'

export type BackupMode = 'auto' | 'live' | 'pause' | 'stop'

export function backupMode({ stop, pause, live }: Partial<VolumeBackup>): BackupMode {
  return stop ? 'stop' : pause ? 'pause' : live ? 'live' : 'auto'
}

/** A command that runs first, such as a dump, provides the consistent copy instead. */
export function pausesIfNeeded(backup: VolumeBackup): boolean {
  return backupMode(backup) === 'auto' && backup.before === ''
}

/** Lists the fields of an update. `pause` covers `live`, whose name a 0.4 manager would reject. */
export function updatedFields(settings: object): string[] {
  return Object.keys(settings).filter(field => field !== 'live')
}
