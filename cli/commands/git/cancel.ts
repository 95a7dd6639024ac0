import { Command } from 'commander'
import { GitState } from '../../../proto/index.ts'
import type { Api } from '../../connection.ts'
import type { CommandContext } from '../../context.ts'
import { withGitApi } from '../../git/api.ts'
import { AttemptPrinter } from '../../git/printer.ts'

export function command(context: CommandContext): Command {
  return new Command('cancel')
    .description('End a build or a wait for an image, and skip its commit. Never ends a rollout')
    .argument('<stack>')
    .action((stack: string) => withGitApi(context, api => cancel(context, api, stack), '0.5'))
}

async function cancel({ stdout }: CommandContext, { control }: Api, stack: string): Promise<void> {
  const attempt = (await control.cancelGit({ stack })).status?.link?.attempt
  if (attempt?.state !== GitState.GIT_CANCELLED) stdout.write(`${stack} has nothing to cancel.\n`)
  if (attempt) new AttemptPrinter(stdout).printState(attempt)
}
