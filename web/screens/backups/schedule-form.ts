// The form for a backup schedule, and the request and command that it produces.
import type { VolumeBackup, Volume } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { CLUSTER_REPOSITORY } from '../../../services/backup/repository.ts'
import { parseDurationMs } from '../../../services/resource/parse.ts'
import {
  type BackupOwner,
  defaultBackup,
  destinationName,
} from '../../../services/backup/destinations.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import { type CommandFlags, commandLine } from '../../model/command-line.ts'
import { shortDuration } from './status.ts'
import { type BackupMode, backupMode, updatedFields } from '../../../services/backup/mode.ts'

const INTERVALS = [
  ['1m', 'Every minute'],
  ['5m', 'Every 5 minutes'],
  ['15m', 'Every 15 minutes'],
  ['1h', 'Every hour'],
  ['6h', 'Every 6 hours'],
  ['24h', 'Every day'],
  ['168h', 'Every week'],
  ['0s', 'On request only'],
] as const

export interface ScheduleForm {
  readonly every: string
  /** A number or `all`. Empty means all too, unless there are default or stored rules by age. */
  readonly keep: string
  readonly copies: string
  readonly mode: BackupMode
  readonly before: string
  readonly beforeService: string
}

/** Where the backups go. Fields that are undefined keep their stored values. */
export interface ScheduleDestination {
  readonly repository?: string
  readonly secret?: string
}

/** A stack's name and backup settings. */
export interface StackOwner extends BackupOwner {
  readonly exclude: readonly string[]
}

export type Owner = Volume | StackOwner

export const isStack = (owner: Owner): owner is StackOwner => 'exclude' in owner

export type Settings = Partial<
  Pick<
    VolumeBackup,
    | 'repository'
    | 'secret'
    | 'everyMs'
    | 'keep'
    | 'copies'
    | 'autoPause'
    | 'pause'
    | 'stop'
    | 'before'
    | 'beforeService'
  >
>

export function scheduleFormOf(backup: VolumeBackup | null): ScheduleForm {
  if (!backup)
    return { every: '24h', keep: '14', copies: '1', mode: 'auto', before: '', beforeService: '' }
  const { everyMs, keep, copies, before, beforeService } = backup
  return {
    every: shortDuration(everyMs),
    keep: keep > 0 ? String(keep) : '',
    copies: String(copies || 1),
    mode: backupMode(backup),
    before,
    beforeService,
  }
}

/** A volume's new destination starts with the consistency settings of its default one. */
export function ownerFormOf(owner: Owner, backup: VolumeBackup | null): ScheduleForm {
  if (backup) return scheduleFormOf(backup)
  if (isStack(owner)) return { ...scheduleFormOf(null), keep: '', mode: 'pause' }
  const { mode, before, beforeService } = scheduleFormOf(defaultBackup(owner))
  return { ...scheduleFormOf(null), keep: '', mode, before, beforeService }
}

/** Returns the usual intervals, and the stored interval if it is not one of them. */
export function intervalOptions(stored: string): readonly (readonly [string, string])[] {
  return INTERVALS.some(([value]) => value === stored)
    ? INTERVALS
    : [[stored, `Every ${stored}`], ...INTERVALS]
}

/** Returns the settings that volume and cluster backups share. */
export function commonSettings(
  { every, keep }: ScheduleForm,
  destination: ScheduleDestination,
): Settings {
  return { ...destination, everyMs: parseDurationMs(every), keep: keepCount(keep) }
}

/**
 * Returns a volume's settings. The `before` command is included only if it was edited, because
 * sending it again could lift its confinement to the containers of the volume's stack.
 */
export function volumeSettings(
  form: ScheduleForm,
  destination: ScheduleDestination,
  stored: VolumeBackup | null,
): Settings {
  const initial = scheduleFormOf(stored)
  const isHeld = (destination.repository ?? stored?.repository) === CLUSTER_REPOSITORY
  const isCommandEdited = form.before !== initial.before
  const isServiceEdited = form.beforeService !== initial.beforeService
  const { keep = 0, ...common } = commonSettings(form, destination)
  const hasRules = Boolean(stored?.retention) || destination.repository === CLUSTER_REPOSITORY
  return {
    ...common,
    ...((form.keep.trim() !== '' || !hasRules) && { keep }),
    ...(isHeld && { copies: Number(form.copies) }),
    ...(form.mode === 'auto' && { autoPause: true }),
    pause: form.mode === 'pause',
    stop: form.mode === 'stop',
    ...(isCommandEdited && { before: form.before.trim() }),
    ...((isCommandEdited || isServiceEdited) &&
      form.before.trim() !== '' && { beforeService: form.beforeService.trim() }),
  }
}

function keepCount(keep: string): number {
  return /^(all)?$/i.test(keep.trim()) ? 0 : /^[1-9]\d{0,8}$/.test(keep.trim()) ? Number(keep) : NaN
}

/**
 * Returns the request fields that change the given settings and leave the others unchanged.
 * @throws StatusError InvalidArgument if the number of backups to keep is invalid
 */
export function settingsRequest(settings: Settings): {
  readonly settings: Settings
  readonly update: { readonly fields: string[] }
} {
  if (Number.isNaN(settings.keep))
    throw new StatusError(
      'InvalidArgument',
      'the number of backups to keep must be a whole number of at least 1; leave it empty to keep all',
    )
  return { settings, update: { fields: updatedFields(settings) } }
}

/**
 * Returns the command that changes the settings of a volume or stack.
 * @param backup the destination to change, or null to add one
 */
export function settingsCommand(
  owner: Owner,
  backup: VolumeBackup | null,
  settings: Settings,
  exclude: readonly string[] = [],
): string {
  const isReplaced = backup && settings.repository !== undefined
  const flags = {
    ...settingsFlags(settings),
    '--to':
      settings.repository === undefined
        ? destinationFlag(owner, backup)
        : settings.repository || 'DESTINATION',
    '--replace': isReplaced ? destinationName(owner, backup) : '',
  }
  return ownerCommand(owner, flags, ...exclude.flatMap(each => ['--exclude', each]))
}

export function ownerCommand(
  owner: Owner,
  flags: CommandFlags,
  ...more: readonly string[]
): string {
  const command = `skein ${isStack(owner) ? 'stack' : 'volume'} backup`
  return commandLine(command, flags, ...more, specName(owner.spec))
}

/** Returns the value for `--to` or `--from`, which is empty if there is nothing to choose. */
export function destinationFlag(owner: Owner, backup: VolumeBackup | null): string {
  return backup && owner.otherBackups.length > 0 ? destinationName(owner, backup) : ''
}

export function clusterCommand(settings: Settings): string {
  return commandLine('skein cluster backup', settingsFlags(settings))
}

function settingsFlags(settings: Settings): CommandFlags {
  const { repository, everyMs, keep, copies, pause, stop, before, beforeService, secret } = settings
  return {
    '--to': repository === '' ? 'DESTINATION' : repository,
    '--every': everyMs === undefined ? undefined : shortDuration(everyMs),
    '--keep': keep === 0 ? 'all' : Number.isNaN(keep) ? 'N' : keep,
    '--copies': copies,
    '--pause': pause,
    '--stop': stop,
    '--live': pause === false && backupMode(settings) === 'live',
    '--auto-pause': settings.autoPause,
    '--before': before,
    '--before=': before === '',
    '--before-service': beforeService,
    '--secret': secret,
    '--secret=': secret === '',
  }
}
