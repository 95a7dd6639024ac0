import { Command } from 'commander'
import { keepCount, printWarnings, settingsUpdate } from '../../backup/settings.ts'
import type { CommandContext } from '../../context.ts'
import { usage } from '../../failure.ts'
import { durationParser, durationMs, wholeNumber } from '../../flags/values.ts'
import { nameOf } from '../../../services/model/object-names.ts'
import { withDisplay } from '../../output/progress.ts'
import { volumeBackup } from '../../volume/operations.ts'
import { waitForOperation } from '../../wait/operation.ts'

interface BackupFlags {
  readonly node?: string
  readonly to?: string
  readonly every?: string
  readonly keep?: string
  readonly copies?: string
  readonly pause?: boolean
  readonly stop?: boolean
  readonly live?: boolean
  readonly before?: string
  readonly beforeService?: string
  readonly secret?: string
  readonly cancel?: boolean
  readonly newRepository?: boolean
  readonly detach?: boolean
  readonly quiet?: boolean
}

/**
 * Implements `volume backup db-data --to s3://backups/shop --every 6h --keep 14`. Settings whose
 * flags are omitted keep their stored values.
 */
export function command(context: CommandContext): Command {
  return new Command('backup')
    .description('Back up a volume now, and optionally on a schedule; omitted settings are kept')
    .argument('<volume>', 'name or ID, or an absolute path on a node')
    .option('--node <node>', 'with an absolute path: the node to read it from, if several have it')
    .option(
      '--to <place>',
      'backup destination: "cluster" (other nodes), a backup target, a directory on the volume\'s node, or s3://bucket/path',
    )
    .option(
      '--every <duration>',
      'repeat at this interval, e.g. 6h (0s disables)',
      durationParser('--every'),
    )
    .option(
      '--keep <n>',
      'number of backups to retain, or "all" (default: all, or 10 with --to cluster)',
    )
    .option(
      '--copies <n>',
      'with --to cluster: number of nodes that store the backups (default: 1)',
    )
    .option('--pause', "pause the volume's containers during the final incremental pass")
    .option(
      '--stop',
      "stop the volume's containers during the final incremental pass, then restart them",
    )
    .option('--live', 'leave the containers running during the backup (default)')
    .option(
      '--before <command>',
      'command to run before each backup in a container that mounts the volume, e.g. pg_dump',
    )
    .option('--before-service <name>', 'service or container in which to run the --before command')
    .option(
      '--secret <name>',
      'secret that contains the repository credentials (RESTIC_PASSWORD, AWS_ACCESS_KEY_ID, etc.)',
    )
    .option('--cancel', 'cancel running and queued backups without changing the schedule')
    .option(
      '--new-repository',
      'initialize a new repository if the previous one was deleted or replaced',
    )
    .option('-d, --detach', 'exit immediately instead of waiting for the backup to finish')
    .option('-q, --quiet', 'suppress progress output')
    .action(async (id: string, flags: BackupFlags) => {
      const change = settingsOf(flags)
      if (flags.cancel === true && change.settings)
        throw usage('--cancel cannot be combined with flags that change the backup settings')
      if (flags.cancel === true && id.startsWith('/'))
        throw usage("--cancel requires the name of the path's volume, which skein volume ls shows")
      const api = await context.connect()
      if (flags.cancel === true) {
        await api.control.cancelVolumeBackup({ id })
        context.stdout.write(`${id}\n`)
        return
      }
      const request = { id, ...change, ...(flags.node && { node: flags.node }) }
      const { volume, runId, warnings } = await api.control.backupVolume(request)
      if (volume && id.startsWith('/'))
        context.stderr.write(`${id} is listed as volume ${nameOf(volume)}\n`)
      printWarnings(context, warnings)
      if (!volume || flags.detach === true) {
        context.stdout.write(`${id}\n`)
        return
      }
      const text = await withDisplay(context, flags, display =>
        waitForOperation(context, volumeBackup(api, volume, runId), { display }),
      )
      context.stdout.write(`${text}\n`)
    })
}

/**
 * Converts the flags to an update of the backup settings.
 * @throws Failure if the flags are invalid or conflict with each other
 */
function settingsOf(flags: BackupFlags): ReturnType<typeof settingsUpdate> {
  const { to, every, keep, pause, stop, live, before, secret } = flags
  const modes = [pause, stop, live].filter(flag => flag === true)
  if (modes.length > 1) throw usage('use only one of --pause, --stop and --live')
  return settingsUpdate(
    {
      repository: to,
      everyMs: durationMs('--every', every),
      keep: keepCount(keep),
      ...(modes.length > 0 && { pause: pause ?? false, stop: stop ?? false }),
      copies: flags.copies === undefined ? undefined : wholeNumber('--copies', flags.copies, 1),
      before,
      beforeService: flags.beforeService,
      secret,
    },
    flags.newRepository,
  )
}
