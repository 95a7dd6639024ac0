import { Command } from 'commander'
import type { GitLinkStatus } from '../../../proto/index.ts'
import { sanitizeLine } from '../../../runtime/text.ts'
import { naturalCompare } from '../../../services/format/natural.ts'
import {
  isChangedByHand,
  linkedStack,
  linkFindings,
  linkOutcome,
  linkState,
  shortCommit,
} from '../../../services/git/link-text.ts'
import type { CommandContext } from '../../context.ts'
import { ago } from '../../output/ago.ts'
import { type ListField, renderList } from '../../output/list.ts'
import { timeReport } from '../../output/report.ts'
import { addListOptions, type ListFlags } from '../list-options.ts'

type LinkField = ListField<GitLinkStatus>

export function command(context: CommandContext): Command {
  return addListOptions(new Command('ls'))
    .description('List Git links with their deployed and newest commits, and any failures')
    .action(async (flags: ListFlags) => {
      const { control } = await context.connect()
      const links = (await control.listGitLinks({})).links.toSorted((a, b) =>
        naturalCompare(linkedStack(a), linkedStack(b)),
      )
      const fields = [...columns(context.clock.now(), flags), ...DETAILS]
      context.stdout.write(renderList(links, fields, flags))
      if (flags.format !== undefined || flags.quiet) return
      for (const status of links)
        for (const finding of linkFindings(status, context.clock.now()))
          context.stdout.write(`${linkedStack(status)}: ${sanitizeLine(finding)}\n`)
    })
}

function columns(nowMs: number, { trunc }: ListFlags): readonly LinkField[] {
  const commit = (name: string, value: (status: GitLinkStatus) => string): LinkField => ({
    name,
    value,
    inTable: status => (trunc ? shortCommit(value(status)) : value(status)),
  })
  return [
    { name: 'Stack', value: linkedStack },
    {
      name: 'Branch',
      value: ({ link }) => link?.spec?.branch ?? '',
      inTable: ({ link }) => link?.spec?.branch || '(default)',
    },
    commit('Deployed', status => status.commit),
    commit('Newest', ({ link }) => link?.head ?? ''),
    { name: 'Outcome', value: linkState, inTable: linkOutcome },
    {
      name: 'Checked',
      header: 'LAST CHECK',
      value: ({ checkedAtMs }) => timeReport(checkedAtMs) ?? '',
      inTable: ({ checkedAtMs }) => ago(checkedAtMs, nowMs),
    },
  ]
}

const DETAILS: readonly LinkField[] = Object.entries<LinkField['value']>({
  URL: ({ link }) => link?.spec?.url ?? '',
  Files: ({ link }) => link?.spec?.files.join(', ') ?? '',
  Watch: ({ link }) => link?.spec?.watch.join(', ') ?? '',
  Roles: ({ link }) => link?.spec?.roles.join(', ') ?? '',
  Variables: ({ variables }) => variables.join(', '),
  Credentials: ({ credentials }) => credentials.join(', '),
  PublicKey: ({ link }) => link?.publicKey ?? '',
  WebhookPath: ({ webhookPath }) => webhookPath,
  Attempted: ({ link }) => link?.attempt?.commit ?? '',
  Message: ({ link }) => link?.attempt?.message ?? '',
  ChangedByHand: isChangedByHand,
  Paused: ({ link }) => link?.paused ?? '',
  CheckError: ({ link }) => link?.checkError ?? '',
  StatusError: ({ link }) => link?.reportError ?? '',
}).map(([name, value]) => ({ name, value, hidden: true }))
