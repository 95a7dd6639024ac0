import { Command } from 'commander'
import { nameOf } from '../../../services/kinds/object-names.ts'
import type { CommandContext } from '../../context.ts'
import { Failure, usage } from '../../failure.ts'
import { trackCompanions } from '../../volume/companions.ts'
import { volumeReplacement, volumeRestore } from '../../volume/operations.ts'
import { DRY_RUN_HELP, printVolumePlan } from '../../volume/plan.ts'
import { waitForOperation } from '../../wait/operation.ts'
import { backupAt, restoreTime } from '../../volume/backup-at.ts'
import { startedTasks } from '../../volume/started-tasks.ts'
import { waitLimitMs } from '../../wait/poll.ts'
import { timestamp } from '../../../services/docker/json.ts'
import { hasMixedData } from '../../../services/backup/data-identity.ts'
import { timeoutOption } from '../../spec/options.ts'
import { countdown, timeoutOf, type WaitFlags } from '../wait.ts'
import { cancelRestore } from '../../volume/cancel-restore.ts'
import { copyAdvice } from '../../volume/copy-advice.ts'
import { discardOption } from '../../volume/discard-option.ts'
import { restoreFailure } from '../../volume/restore-failure.ts'
import { getVolume } from '../get.ts'
import { volumeRestoreCommand } from '../../../services/backup/restore-command.ts'

interface RestoreFlags extends WaitFlags {
  readonly as?: string
  readonly into?: string
  readonly to?: string
  readonly snapshot?: string
  readonly at?: string
  readonly from?: string
  readonly secret?: string
  readonly stack?: string
  readonly setAside?: boolean
  readonly discardReplaced?: boolean
  readonly force?: boolean
  readonly cancel?: boolean
  readonly dryRun?: boolean
}

/**
 * `volume restore db-data` replaces the volume's data with its latest backup. With `--as`, it
 * restores into a new volume instead, and with `--into`, into another existing volume.
 */
export function command(context: CommandContext): Command {
  return new Command('restore')
    .description('Restore a backup in place, into another volume or as a new volume')
    .argument('<volume>', 'the volume that was backed up, or with --set-aside, that was set aside')
    .option('--as <name>', 'restore into a new volume with this name instead of replacing the data')
    .option('--into <volume>', "replace the data of this other volume instead, such as staging's")
    .option('--set-aside', 'copy set-aside data back to where it came from, instead of a backup')
    .addOption(discardOption())
    .option('--snapshot <id>', 'ID of the backup to restore (default: the latest)')
    .option(
      '--at <time>',
      'restore the last backup up to a timestamp (e.g. 2026-01-02T15:04:05Z) or a relative time (e.g. 30m or 2d)',
    )
    .option(
      '--to <node>',
      "node to restore the data on (default: the volume's node, or another node if that node is lost)",
    )
    .option(
      '--from <repository>',
      `where to find the backup: one of the volume's destinations, TARGET/STACK, a repository, or "removed" for a removed volume's backups on other nodes (default: the most frequent destination)`,
    )
    .option('--secret <name>', 'with --from: secret that contains the repository password')
    .option(
      '--stack <name>',
      'stack that the new volume belongs to (default: derived from the volume name)',
    )
    .option(
      '--force',
      "restore even though a container loses files, user ID ranges differ, or the volume's node is down (make sure that it is powered off)",
    )
    .option('--dry-run', DRY_RUN_HELP)
    .option('--cancel', 'cancel a restore that is in progress; removes an incomplete new volume')
    .option('-d, --detach', 'exit immediately instead of waiting for the restore and the tasks')
    .addOption(timeoutOption('no limit for the data, then 10m when not run in a terminal'))
    .allowExcessArguments()
    .action(async (id: string, flags: RestoreFlags, { args }: Command) => {
      if (args.length > 1) throw usage('too many arguments: specify one volume', copyAdvice())
      const { to: node = '', snapshot = '', from: repository = '' } = flags
      const { secret = '', stack = '', force = false } = flags
      // Reject an empty --as value (for example from an unset shell variable), because the command
      // would otherwise restore in place instead of creating a copy.
      if (flags.as === '') throw new Failure('--as requires a name')
      if (flags.into === '') throw new Failure('--into requires a volume')
      if (flags.as !== undefined && flags.into !== undefined)
        throw usage('use only one of --as and --into')
      checkReplacement(flags)
      if (flags.cancel && flags.dryRun) throw usage('use only one of --cancel and --dry-run')
      if (flags.cancel === true) return cancelRestore(context, flags.into ?? flags.as ?? id)
      if (flags.at !== undefined && flags.snapshot !== undefined)
        throw usage('use only one of --at and --snapshot')
      const atMs = flags.at === undefined ? undefined : restoreTime(flags.at, context.clock.now())
      const api = await context.connect()
      // The managers resolve SERVICE.SLOT:PATH, because an anonymous volume may have no record.
      const isSlot = flags.setAside && flags.into?.includes(':')
      const target =
        flags.into &&
        (isSlot ? flags.into : nameOf(await getVolume(api, flags.into, { askEngines: false })))
      const destination = target ? { name: target, replace: true } : { name: flags.as ?? '' }
      const { setAside = false, discardReplaced: discard = false } = flags
      const source = { id, snapshot, repository, secret, setAside }
      const request = { ...source, ...destination, node, stack, force, discard }
      const explain = (error: unknown): never => {
        throw setAside ? error : restoreFailure(error, id, flags)
      }
      if (atMs !== undefined) {
        const { backups } = await api.control.listVolumeBackups({ id, repository, secret, node })
        const backup = backupAt(`volume ${id}`, backups, atMs, each =>
          volumeRestoreCommand(request, each),
        )
        request.snapshot = backup.id
        const note = hasMixedData(backups) ? '; the repository also has backups of other data' : ''
        context.stderr.write(`selected the backup from ${timestamp(backup.atMs)}${note}\n`)
      }
      if (flags.dryRun)
        return printVolumePlan(
          context,
          api,
          await api.control.planVolumeRestore(request).catch(explain),
        )
      const companionLines = await trackCompanions(api)
      const { volume, warnings } = await api.control.restoreVolume(request).catch(explain)
      if (!volume) return
      const report = (lines: readonly string[]): void => {
        for (const line of lines) context.stderr.write(`${line}\n`)
      }
      report(warnings)
      if (flags.detach !== true) {
        const left = countdown(context, flags)
        const options = { timeoutMs: timeoutOf(flags) }
        if (volume.move?.fromNodeId === '')
          await waitForOperation(context, volumeRestore(api, volume), options)
        else {
          const replacement = volumeReplacement(api, volume)
          const result = await waitForOperation(context, replacement, options).catch(explain)
          report([...new Set([...result, ...(await companionLines(volume.id))])])
        }
        const timeoutMs = waitLimitMs(context, timeoutOf(left()))
        const ids = [volume.id, ...(volume.move?.together ?? [])]
        const tasks = startedTasks(context, api, nameOf(volume), ids)
        report(await waitForOperation(context, tasks, { timeoutMs }))
      }
      context.stdout.write(`${nameOf(volume)}\n`)
    })
}

function checkReplacement(flags: RestoreFlags): void {
  if (flags.discardReplaced && flags.as !== undefined)
    throw usage('--as replaces nothing, so it does not accept --discard-replaced')
  const other = (['snapshot', 'at', 'from', 'secret'] as const).find(flag => flag in flags)
  if (flags.setAside && other) throw usage(`use only one of --set-aside and --${other}`)
}
