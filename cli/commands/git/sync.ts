import { Command } from 'commander'
import { requireCommitSync } from '../../../services/git/sync-commit.ts'
import type { CommandContext } from '../../context.ts'
import { readLink, withGitApi } from '../../git/api.ts'
import { waitForAttempt } from '../../git/wait.ts'
import { addRolloutWaitOptions } from '../../spec/options.ts'
import type { WaitFlags } from '../wait.ts'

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
      'deploy a commit that was rejected for leaving data behind or interrupting a service',
    )
    .action(
      (stack: string, flags: WaitFlags & { readonly force?: boolean; readonly commit?: string }) =>
        withGitApi(context, async api => {
          const { commit } = flags
          if (commit !== undefined) requireCommitSync(await readLink(api, stack))
          const request = {
            stack,
            ...(commit !== undefined && { commit }),
            ...(flags.force && { force: true }),
          }
          const link = (await api.control.syncGit(request)).status?.link
          if (link && !flags.detach) await waitForAttempt(context, api, link, flags)
          else context.stdout.write(`${stack}\n`)
        }),
    )
}
