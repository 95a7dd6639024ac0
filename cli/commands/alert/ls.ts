import { Command } from 'commander'
import type { Alert, AlertItem } from '../../../proto/index.ts'
import { namesText } from '../../../services/format/counted.ts'
import { dueText } from '../../../services/format/route-status.ts'
import type { CommandContext } from '../../context.ts'
import { ago } from '../../output/ago.ts'
import { type ListField, renderList } from '../../output/list.ts'
import { timeReport } from '../../output/report.ts'
import { addListOptions, type ListFlags } from '../list-options.ts'

export function command(context: CommandContext): Command {
  return addListOptions(new Command('ls'))
    .description('List the current alerts with their age and delivery state, and the silences')
    .action(async (flags: ListFlags) => {
      const { control } = await context.connect()
      const { alerts, silences } = await control.listAlerts({})
      const nowMs = context.clock.now()
      context.stdout.write(renderList(alerts, fields(nowMs), flags))
      if (flags.format !== undefined || flags.quiet) return
      for (const { name, untilMs } of silences)
        context.stdout.write(`The silence of ${name} ends ${dueText(untilMs, nowMs)}.\n`)
    })
}

function fields(nowMs: number): readonly ListField<Alert>[] {
  const text =
    (key: Exclude<keyof AlertItem, 'sinceMs' | 'affected'>) =>
    ({ item }: Alert): string =>
      item?.[key] ?? ''
  return [
    { name: 'Name', value: text('name') },
    { name: 'Severity', value: text('severity') },
    { name: 'Code', value: text('code') },
    {
      name: 'Since',
      value: ({ item }) => timeReport(item?.sinceMs ?? 0) ?? '',
      inTable: ({ item }) => (item?.sinceMs ? ago(item.sinceMs, nowMs) : ''),
    },
    { name: 'State', value: ({ state }) => state },
    {
      name: 'Channels',
      value: ({ deliveries }) =>
        deliveries.map(each => `${each.channel}: ${each.state}`).join(', '),
    },
    {
      name: 'Message',
      value: text('message'),
      inTable: ({ item }) =>
        `${item?.message}${item?.affected.length ? `; affects ${namesText(item.affected)}` : ''}`,
    },
    { name: 'Kind', value: text('kind'), hidden: true },
    { name: 'Stack', value: text('stack'), hidden: true },
    { name: 'Remedy', value: text('remedy'), hidden: true },
    { name: 'Affected', value: ({ item }) => item?.affected.join(', ') ?? '', hidden: true },
    { name: 'SilencedUntil', value: row => timeReport(row.silencedUntilMs) ?? '', hidden: true },
  ]
}
