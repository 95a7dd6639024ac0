import { Command } from 'commander'
import {
  backupsOf,
  destinationName,
  normalDestination,
} from '../../../services/backup/destinations.ts'
import { addBackupOptions, type SettingsFlags, settingsOf } from '../../backup/options.ts'
import { printWarnings } from '../../backup/settings.ts'
import type { Api } from '../../connection.ts'
import type { CommandContext } from '../../context.ts'
import { Failure, usage } from '../../failure.ts'
import { collect } from '../../filters.ts'
import { withDisplay } from '../../output/progress.ts'
import { addWaitOptions } from '../../spec/options.ts'
import { volumeBackup } from '../../volume/operations.ts'
import { waitForOperation } from '../../wait/operation.ts'
import { countdown, timeoutOf, type WaitFlags } from '../wait.ts'
import { isStackRun, repositoryNameOf } from '../../../services/backup/stack-backup.ts'

interface BackupFlags extends SettingsFlags, WaitFlags {
  readonly exclude?: readonly string[]
}

/** Implements `stack backup shop --to cluster --every 1h`. */
export function command(context: CommandContext): Command {
  const backup = addWaitOptions(new Command('backup'), 'no limit')
    .description(
      "Back up all of a stack's volumes and relative paths as of one instant, now and optionally on a schedule; omitted settings are kept, and --pause is the default",
    )
    .argument('<stack>')
  return addBackupOptions(backup, "each volume's")
    .option(
      '--exclude <name>',
      'a volume, ./PATH or SERVICE:/TARGET to leave out; repeat for several, or pass "" for none',
      collect,
    )
    .action(async (name: string, flags: BackupFlags) => {
      const { settings, update } = settingsOf(flags)
      const { to, remove, replace, cancel, exclude = [], ...others } = flags
      const isChanged =
        settingsOf(others).settings !== null || replace !== undefined || exclude.length > 0
      if (remove !== undefined && (isChanged || to !== undefined || cancel))
        throw usage('--remove cannot be combined with --cancel or with other settings')
      if (cancel && isChanged)
        throw usage('--cancel cannot be combined with flags that change the backup settings')
      if (replace !== undefined && (to === undefined || flags.every === undefined))
        throw usage('--replace requires --to and --every')
      const api = await context.connect()
      if (cancel) {
        await cancelBackups(api, name, to)
        return context.stdout.write(`${name}\n`)
      }
      const destination = remove ?? replace
      const { volumes, runIds, warnings } = await api.control.backupStack({
        name,
        settings,
        update: { ...update, ...(destination !== undefined && { destination }) },
        exclude,
      })
      printWarnings(context, warnings)
      if (flags.detach === true || volumes.length === 0) return context.stdout.write(`${name}\n`)
      const left = countdown(context, flags)
      for (const [at, volume] of volumes.entries()) {
        const operation = {
          ...volumeBackup(api, volume, runIds[at] ?? ''),
          name,
          continues: `stack ${name} is still being backed up`,
          next: [`skein stack backup --cancel ${name}`],
        }
        const text = await withDisplay(context, flags, display =>
          waitForOperation(context, operation, { display, timeoutMs: timeoutOf(left()) }),
        )
        context.stdout.write(`${repositoryNameOf(volume)}: ${text}\n`)
      }
    })
}

/** Cancelling the backup of one volume cancels that of its whole set. */
async function cancelBackups(api: Api, stack: string, to: string | undefined): Promise<void> {
  const running = new Map<string, string>()
  for (const volume of (await api.control.listVolumes({})).volumes)
    for (const backup of backupsOf(volume))
      if (backup.stackSet?.stack === stack && backup.runId !== '' && isStackRun(backup))
        running.set(destinationName(volume, backup), volume.id)
  const chosen = [...running].filter(([name]) => to === undefined || name === normalDestination(to))
  if (chosen.length === 0) throw new Failure(`stack ${stack} has no running backup`)
  for (const [destination, id] of chosen) await api.control.cancelVolumeBackup({ id, destination })
}
