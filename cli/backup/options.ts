// The flags that `volume backup` and `stack backup` share.
import type { Command } from 'commander'
import { usage } from '../failure.ts'
import { durationMs, durationParser, wholeNumber } from '../flags/values.ts'
import { addRetentionOptions, type RetentionFlags, retentionOfFlags } from './retention.ts'
import { settingsUpdate } from './settings.ts'

export interface SettingsFlags extends RetentionFlags {
  readonly to?: string
  readonly every?: string
  readonly copies?: string
  readonly autoPause?: boolean
  readonly pause?: boolean
  readonly stop?: boolean
  readonly live?: boolean
  readonly before?: string
  readonly beforeService?: string
  readonly secret?: string
  readonly replace?: string
  readonly remove?: string
  readonly cancel?: boolean
  readonly newRepository?: boolean
}

/** @param whose "the volume's" or "each volume's" */
export function addBackupOptions(command: Command, whose: string): Command {
  command
    .option(
      '--to <place>',
      `backup destination: "cluster" (other nodes), a backup target, a directory on ${whose} node, or s3://bucket/path`,
    )
    .option(
      '--every <duration>',
      'repeat at this interval, e.g. 6h (0s disables); with a new --to, adds a destination',
      durationParser('--every'),
    )
  return addRetentionOptions(command)
    .option(
      '--copies <n>',
      'with --to cluster: number of nodes that store the backups (default: 1)',
    )
    .option(
      '--secret <name>',
      'secret that contains the repository credentials (RESTIC_PASSWORD, AWS_ACCESS_KEY_ID, etc.)',
    )
    .option('--replace <destination>', 'with --to and --every: the destination to replace')
    .option('--remove <destination>', 'stop backing up to this destination')
    .option('--cancel', 'cancel running and queued backups to all destinations, or to --to')
    .option(
      '--new-repository',
      'initialize a new repository if the previous one was deleted or replaced',
    )
    .option('--pause', `pause ${whose} containers during the final incremental pass`)
    .option(
      '--stop',
      `stop ${whose} containers during the final incremental pass, then restart them`,
    )
    .option('--live', 'never pause the containers, even if the backup may be inconsistent')
}

/**
 * Converts the flags to an update of the backup settings.
 * @throws Failure if the flags are invalid or conflict with each other
 */
export function settingsOf(flags: SettingsFlags): ReturnType<typeof settingsUpdate> {
  const { to, every, pause, stop, live, autoPause, before, secret } = flags
  const modes = [pause, stop, live, autoPause].filter(flag => flag === true)
  if (modes.length > 1) throw usage('use only one of --pause, --stop, --live and --auto-pause')
  return settingsUpdate(
    {
      repository: to,
      everyMs: durationMs('--every', every),
      ...retentionOfFlags(flags),
      ...(modes.length > 0 && { pause: pause ?? false, stop: stop ?? false, autoPause }),
      copies: flags.copies === undefined ? undefined : wholeNumber('--copies', flags.copies, 1),
      before,
      beforeService: flags.beforeService,
      secret,
    },
    flags.newRepository,
  )
}
