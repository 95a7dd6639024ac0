import { Command, Option } from 'commander'
import { GitState } from '../../../proto/index.ts'
import type { Api } from '../../connection.ts'
import type { CommandContext } from '../../context.ts'
import { AttemptPrinter } from '../../git/printer.ts'
import { waitForAttempt } from '../../git/wait.ts'
import { addRolloutWaitOptions } from '../../spec/options.ts'
import type { WaitFlags } from '../wait.ts'

interface SyncFlags extends WaitFlags {
  readonly force?: boolean
  readonly commit?: string
  readonly ignoreMigrationErrors?: boolean
  readonly checkpoint?: boolean
  readonly cancel?: boolean
}

export function command(context: CommandContext): Command {
  return addRolloutWaitOptions(new Command('sync'))
    .description(
      'Deploy the newest commit now, even if it has been tried. The exit codes are those of skein deploy',
    )
    .argument('<stack>')
    .option(
      '--commit <id>',
      'deploy this commit of the branch instead, and keep it until the next push or sync',
    )
    .option(
      '--force',
      'deploy a commit that was rejected for leaving data behind, adding a second writer or interrupting a service',
    )
    .option(
      '--ignore-migration-errors',
      'continue if a migration or hook exits with an error (implied by a --commit that has worked before)',
    )
    .option('--no-checkpoint', 'deploy without the checkpoint that the Compose file asks for')
    .addOption(
      new Option(
        '--cancel',
        'end the build or image wait of a sync or push, and skip its commit',
      ).conflicts(['commit', 'force', 'ignoreMigrationErrors', 'checkpoint']),
    )
    .action(async (stack: string, flags: SyncFlags) => {
      const api = await context.connect()
      await (flags.cancel ? cancel(context, api, stack) : sync(context, api, stack, flags))
    })
}

async function sync(
  context: CommandContext,
  api: Api,
  stack: string,
  flags: SyncFlags,
): Promise<void> {
  const { commit } = flags
  const request = {
    stack,
    ...(commit !== undefined && { commit }),
    ...(flags.force && { force: true }),
    ...(flags.ignoreMigrationErrors && { ignoreMigrationErrors: true }),
    ...(flags.checkpoint === false && { noCheckpoint: true }),
  }
  const link = (await api.control.syncGit(request)).status?.link
  if (link && !flags.detach) await waitForAttempt(context, api, link, flags)
  else context.stdout.write(`${stack}\n`)
}

async function cancel({ stdout }: CommandContext, { control }: Api, stack: string): Promise<void> {
  const attempt = (await control.cancelGit({ stack })).status?.link?.attempt
  if (attempt?.state !== GitState.GIT_CANCELLED) stdout.write(`${stack} has nothing to cancel.\n`)
  if (attempt) new AttemptPrinter(stdout).printState(attempt)
}
