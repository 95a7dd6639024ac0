import { Command } from 'commander'
import type { AlertChannel } from '../../../proto/index.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import type { CommandContext } from '../../context.ts'
import { ago } from '../../output/ago.ts'
import { type ListField, renderList } from '../../output/list.ts'
import { timeReport } from '../../output/report.ts'
import { addListOptions, type ListFlags } from '../list-options.ts'

export function command(context: CommandContext): Command {
  return addListOptions(new Command('ls'))
    .description('List alert channels. Their URLs are never shown')
    .action(async (flags: ListFlags) => {
      const { control } = await context.connect()
      const { channels, queued } = await control.listAlertChannels({})
      context.stdout.write(renderList(channels, fields(queued, context.clock.now()), flags))
    })
}

function fields(
  queued: Readonly<Record<string, number>>,
  nowMs: number,
): readonly ListField<AlertChannel>[] {
  return [
    { name: 'Name', value: nameOf },
    { name: 'Type', value: ({ spec }) => spec?.type ?? '' },
    { name: 'Destination', value: ({ destination }) => destination },
    { name: 'Stacks', value: ({ spec }) => spec?.stacks.join(', ') ?? '' },
    { name: 'Severity', value: ({ spec }) => spec?.severity ?? '' },
    { name: 'Deploys', value: ({ spec }) => spec?.deploys ?? false },
    { name: 'Queued', value: ({ id }) => String(queued[id] ?? 0) },
    {
      name: 'Delivered',
      value: ({ deliveredAtMs }) => timeReport(deliveredAtMs) ?? '',
      inTable({ deliveredAtMs, spec, error }) {
        if (deliveredAtMs === 0) return ''
        if (spec?.type !== 'heartbeat') return ago(deliveredAtMs, nowMs)
        return error === '' ? 'every minute' : ''
      },
    },
    { name: 'Error', value: ({ error }) => error },
  ]
}
