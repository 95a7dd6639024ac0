import { Command } from 'commander'
import { addBackupOptions, type SettingsFlags, settingsOf } from '../../backup/options.ts'
import { printWarnings } from '../../backup/settings.ts'
import type { CommandContext } from '../../context.ts'
import { usage } from '../../failure.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { withDisplay } from '../../output/progress.ts'
import { volumeBackup } from '../../volume/operations.ts'
import { waitForOperation } from '../../wait/operation.ts'
import { addWaitOptions } from '../../spec/options.ts'
import { timeoutOf, type WaitFlags } from '../wait.ts'

interface BackupFlags extends SettingsFlags, WaitFlags {
  readonly node?: string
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
  return addBackupOptions(backup, "the volume's")
    .option(
      '--auto-pause',
      'pause for up to 20s if a file was modified during the backup, unless --before is set (default for new backups)',
    )
    .option(
      '--before <command>',
      'command to run before each backup in a container that mounts the volume, e.g. pg_dump',
    )
    .option('--before-service <name>', 'service or container in which to run the --before command')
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
