import { Command } from 'commander'
import type { GitAttempt } from '../../../proto/index.ts'
import { GIT_STATES, shortCommit } from '../../../services/git/link-text.ts'
import type { CommandContext } from '../../context.ts'
import { ago } from '../../output/ago.ts'
import { type ListField, renderList } from '../../output/list.ts'
import { timeReport } from '../../output/report.ts'
import { addListOptions, type ListFlags } from '../list-options.ts'

export function command(context: CommandContext): Command {
  return addListOptions(new Command('history'))
    .description("List a link's last 20 attempts to deploy a commit, newest first")
    .argument('<stack>')
    .action(async (stack: string, flags: ListFlags) => {
      const { control } = await context.connect()
      const { attempts } = await control.listGitAttempts({ stack })
      context.stdout.write(renderList(attempts, fields(context.clock.now(), flags), flags))
    })
}

function fields(nowMs: number, { trunc }: ListFlags): readonly ListField<GitAttempt>[] {
  return [
    { name: 'Attempt', value: ({ number }) => String(number) },
    {
      name: 'Commit',
      value: ({ commit }) => commit,
      inTable: ({ commit }) => (trunc ? shortCommit(commit) : commit),
    },
    {
      name: 'Started',
      value: ({ startedAtMs }) => timeReport(startedAtMs) ?? '',
      inTable: ({ startedAtMs }) => ago(startedAtMs, nowMs),
    },
    { name: 'Outcome', value: ({ state }) => GIT_STATES[state] },
    { name: 'Revision', value: ({ revision }) => String(revision || '') },
    { name: 'Subject', value: ({ subject }) => subject },
    { name: 'Ended', value: ({ endedAtMs }) => timeReport(endedAtMs) ?? '', hidden: true },
    { name: 'Message', value: ({ message }) => message, hidden: true },
  ]
}
