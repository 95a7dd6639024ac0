import { Command } from 'commander'
import type { RestoreStackResponse } from '../../../proto/index.ts'
import { shellQuote } from '../../../runtime/text.ts'
import { backupRestoreSummary } from '../../../services/format/checkpoint.ts'
import { printWarnings } from '../../backup/settings.ts'
import { addSourceOptions, sourceOf, type StackSourceFlags } from '../../backup/stack-source.ts'
import type { Api } from '../../connection.ts'
import type { CommandContext } from '../../context.ts'
import { Failure, usage } from '../../failure.ts'
import { confirm, confirmedPlan } from '../../output/confirm.ts'
import { timeoutOption } from '../../spec/options.ts'
import { setAsideText, summaryText } from '../../stack/data-rollback.ts'
import { backupAt, restoreTime } from '../../volume/backup-at.ts'
import { discardOption } from '../../volume/discard-option.ts'
import { volumeReplacement } from '../../volume/operations.ts'
import { startedTasks } from '../../volume/started-tasks.ts'
import { waitForOperation } from '../../wait/operation.ts'
import { waitLimitMs } from '../../wait/poll.ts'
import { countdown, timeoutOf, type WaitFlags } from '../wait.ts'
import { stackRestoreCommand } from '../../../services/backup/restore-command.ts'
import { requirePlannedSource } from '../../../services/backup/restore-source.ts'

interface RestoreFlags extends StackSourceFlags, WaitFlags {
  readonly into?: string
  readonly snapshot?: string
  readonly at?: string
  readonly force?: boolean
  readonly discardReplaced?: boolean
  readonly cancel?: boolean
  readonly dryRun?: boolean
  readonly yes?: boolean
}

/** `stack restore shop` replaces the data of all of the stack's volumes with one backup. */
export function command(context: CommandContext): Command {
  const restore = new Command('restore')
    .description("Replace all of a stack's data with one backup; if any volume fails, none changes")
    .argument('<stack>')
    .option('--into <stack>', 'replace the data of this other stack, which keeps its configuration')
    .option('--snapshot <id>', 'ID of the backup to restore (default: the latest)')
    .option(
      '--at <time>',
      'restore the last backup up to a timestamp (e.g. 2026-01-02T15:04:05Z) or a relative time (e.g. 30m or 2d)',
    )
  return addSourceOptions(restore)
    .option(
      '--force',
      "restore even though user ID ranges differ or a volume's node is down (make sure that it is powered off)",
    )
    .addOption(discardOption())
    .option('--dry-run', 'show what would be restored and discarded, without changing anything')
    .option('-y, --yes', 'do not prompt for confirmation')
    .option('--cancel', 'cancel a restore that is in progress')
    .option('-d, --detach', 'exit immediately instead of waiting for the restore and the tasks')
    .addOption(timeoutOption('no limit for the data, then 10m when not run in a terminal'))
    .action(async (name: string, flags: RestoreFlags) => {
      if (flags.at !== undefined && flags.snapshot !== undefined)
        throw usage('use only one of --at and --snapshot')
      if (flags.cancel && flags.dryRun) throw usage('use only one of --cancel and --dry-run')
      // An unset shell variable must not select the wrong stack.
      if (flags.into !== undefined && (flags.into === '' || name === ''))
        throw usage('--into requires the names of both stacks')
      const atMs = flags.at === undefined ? undefined : restoreTime(flags.at, context.clock.now())
      const api = await context.connect()
      if (flags.cancel !== true) return restoreStack(context, api, name, { ...flags, atMs })
      await cancelRestore(api, flags.into ?? name)
      context.stdout.write(`${flags.into ?? name}\n`)
    })
}

async function restoreStack(
  context: CommandContext,
  api: Api,
  backedUp: string,
  flags: RestoreFlags & { readonly atMs: number | undefined },
): Promise<void> {
  const { atMs, into, force = false, discardReplaced: discard = false } = flags
  const [name, source] = [into ?? backedUp, sourceOf(backedUp, flags)]
  const request = { ...source, name, ...(into && { source: backedUp }), force, discard }
  const commandFor = (id: string): string => stackRestoreCommand(request, id)
  const snapshot =
    atMs === undefined
      ? (flags.snapshot ?? '')
      : backupAt(
          `stack ${backedUp}`,
          (await api.control.listStackBackups(source)).backups,
          atMs,
          commandFor,
        ).id
  const preview = await api.control.restoreStack({ ...request, snapshot, dryRun: true })
  requirePlannedSource(request.source, preview)
  const { plan, backup } = preview
  if (!plan || !backup) throw new Failure(`the leader returned no plan for stack ${name}`)
  context.stdout.write(summaryText(backupRestoreSummary(name, preview, plan, context.clock.now())))
  printWarnings(context, preview.warnings)
  if (flags.dryRun) return
  if (!flags.yes) await confirm(context, commandFor(backup.id))
  // A newer backup may have been made since the plan was shown.
  const begun = await api.control.restoreStack({
    ...request,
    snapshot: backup.id,
    ...confirmedPlan(preview, flags),
  })
  printWarnings(
    context,
    begun.warnings.filter(each => !preview.warnings.includes(each)),
  )
  if (!flags.detach) return followRestore(context, api, name, begun, flags)
  const hint = ` To find the replaced data afterwards, run: skein stack checkpoints ${shellQuote(name)}`
  context.stdout.write(`${name} is being restored.${discard ? '' : hint}\n`)
}

async function followRestore(
  context: CommandContext,
  api: Api,
  name: string,
  { volumes, plan }: RestoreStackResponse,
  flags: WaitFlags,
): Promise<void> {
  const report = (lines: readonly string[]): void => {
    for (const line of lines) context.stderr.write(`${line}\n`)
  }
  if (volumes.length === 0) return
  const left = countdown(context, flags)
  const continues = `stack ${name} is still being restored`
  const next = [`skein stack restore --cancel ${name}`]
  for (const volume of volumes) {
    const operation = { ...volumeReplacement(api, volume), continues, next }
    report(await waitForOperation(context, operation, { timeoutMs: timeoutOf(left()) }))
  }
  const { checkpoints } = await api.control.listCheckpoints({ name })
  const setAside = checkpoints.find(({ id }) => id === plan?.setAsideId)
  try {
    const timeoutMs = waitLimitMs(context, timeoutOf(left()))
    const ids = volumes.map(({ id }) => id)
    report(await waitForOperation(context, startedTasks(context, api, name, ids), { timeoutMs }))
  } finally {
    if (setAside) context.stdout.write(setAsideText(name, setAside.id, 'restore'))
  }
}

/** Cancelling the restore of one volume cancels that of all. */
async function cancelRestore(api: Api, name: string): Promise<void> {
  const { volumes } = await api.control.listVolumes({})
  const volume = volumes.find(({ move }) => move?.restore?.stack === name)
  if (!volume) throw new Failure(`stack ${name} is not being restored`)
  await api.control.cancelVolumeMove({ id: volume.id })
}
