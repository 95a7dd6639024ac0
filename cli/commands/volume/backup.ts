import { Command } from 'commander'
import { printWarnings, settingsUpdate } from '../../backup/settings.ts'
import type { CommandContext } from '../../context.ts'
import { usage } from '../../failure.ts'
import { durationParser, durationMs, wholeNumber } from '../../flags/values.ts'
import { nameOf } from '../../../services/model/object-names.ts'
import { withDisplay } from '../../output/progress.ts'
import { volumeBackup } from '../../volume/operations.ts'
import { waitForOperation } from '../../wait/operation.ts'
import {
  addRetentionOptions,
  type RetentionFlags,
  retentionOfFlags,
} from '../../backup/retention.ts'
import { addWaitOptions } from '../../spec/options.ts'
import { timeoutOf, type WaitFlags } from '../wait.ts'

interface BackupFlags extends RetentionFlags, WaitFlags {
  readonly node?: string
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

/**
 * Implements `volume backup db-data --to s3://backups/shop --every 6h --keep 14`. Settings whose
 * flags are omitted keep their stored values.
 */
export function command(context: CommandContext): Command {
  const backup = addWaitOptions(new Command('backup'), 'no limit')
    .description('Back up a volume now, and optionally on a schedule; omitted settings are kept')
    .argument('<volume>', 'name or ID, or an absolute path on a node')
    .option('--node <node>', 'with an absolute path: the node to read it from, if several have it')
    .option(
      '--to <place>',
      'backup destination: "cluster" (other nodes), a backup target, a directory on the volume\'s node, or s3://bucket/path',
    )
    .option(
      '--every <duration>',
      'repeat at this interval, e.g. 6h (0s disables); with a new --to, adds a destination',
      durationParser('--every'),
    )
  return addRetentionOptions(backup)
    .option(
      '--copies <n>',
      'with --to cluster: number of nodes that store the backups (default: 1)',
    )
    .option('--pause', "pause the volume's containers during the final incremental pass")
    .option(
      '--stop',
      "stop the volume's containers during the final incremental pass, then restart them",
    )
    .option('--live', 'never pause the containers, even if the backup may be inconsistent')
    .option(
      '--auto-pause',
      'pause for up to 20s if a database changed during the backup, unless --before is set (default for new backups)',
    )
    .option(
      '--before <command>',
      'command to run before each backup in a container that mounts the volume, e.g. pg_dump',
    )
    .option('--before-service <name>', 'service or container in which to run the --before command')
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
    .action(async (id: string, flags: BackupFlags) => {
      if (flags.cancel === true || flags.remove !== undefined) return endBackups(context, id, flags)
      const change = settingsOf(flags)
      const { replace: destination } = flags
      if (destination !== undefined && (flags.to === undefined || flags.every === undefined))
        throw usage('--replace requires --to and --every')
      const selection = {
        severalDestinations: true,
        ...(destination !== undefined && { destination }),
      }
      const update = { ...change.update, ...selection }
      const request = { id, ...change, update, ...(flags.node && { node: flags.node }) }
      const api = await context.connect()
      const { volume, runId, warnings } = await api.control.backupVolume(request)
      if (volume && id.startsWith('/'))
        context.stderr.write(`${id} is listed as volume ${nameOf(volume)}\n`)
      printWarnings(context, warnings)
      if (!volume || flags.detach === true) {
        context.stdout.write(`${id}\n`)
        return
      }
      const timeoutMs = timeoutOf(flags)
      const text = await withDisplay(context, flags, display =>
        waitForOperation(context, volumeBackup(api, volume, runId), { display, timeoutMs }),
      )
      context.stdout.write(`${text}\n`)
    })
}

/** Implements `--cancel` and `--remove`. */
async function endBackups(context: CommandContext, id: string, flags: BackupFlags): Promise<void> {
  const { to, remove, ...others } = flags
  const flag = remove === undefined ? '--cancel' : '--remove'
  if (remove !== undefined && (to !== undefined || flags.cancel === true))
    throw usage('--remove cannot be combined with --to or --cancel')
  if (settingsOf(others).settings || flags.replace !== undefined)
    throw usage(`${flag} cannot be combined with flags that change the backup settings`)
  if (id.startsWith('/'))
    throw usage(`${flag} requires the name of the path's volume, which skein volume ls shows`)
  const { control } = await context.connect()
  if (remove === undefined)
    await control.cancelVolumeBackup({ id, ...(to !== undefined && { destination: to }) })
  else {
    const { warnings } = await control.removeBackupDestination({ id, destination: remove })
    printWarnings(context, warnings)
  }
  context.stdout.write(`${id}\n`)
}

/**
 * Converts the flags to an update of the backup settings.
 * @throws Failure if the flags are invalid or conflict with each other
 */
function settingsOf(flags: BackupFlags): ReturnType<typeof settingsUpdate> {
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
