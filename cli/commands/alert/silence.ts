import { Command } from 'commander'
import type { AlertSilence } from '../../../proto/index.ts'
import { dueText } from '../../../services/format/route-status.ts'
import type { CommandContext } from '../../context.ts'
import { usage } from '../../failure.ts'
import { durationMs } from '../../flags/values.ts'
import { type ListField, renderList } from '../../output/list.ts'
import { timeReport } from '../../output/report.ts'
import { addListOptions, type ListFlags } from '../list-options.ts'

const DEFAULT_DURATION = '1h'

interface SilenceFlags extends ListFlags {
  readonly for?: string
  readonly cancel?: boolean
}

export function command(context: CommandContext): Command {
  const silence = new Command('silence')
    .description('Suppress alerts for a while, or list the silences if no name is given')
    .argument('[name]', 'name of a node, stack or other object; * matches any characters')
    .option('--for <duration>', `how long the silence lasts (default: ${DEFAULT_DURATION})`)
    .option('--cancel', 'end the silence now')
  return addListOptions(silence).action((name: string | undefined, flags: SilenceFlags) =>
    name === undefined ? list(context, flags) : change(context, name, flags),
  )
}

async function list(context: CommandContext, flags: SilenceFlags): Promise<void> {
  if (flags.cancel || flags.for !== undefined)
    throw usage('a name is required', "to silence everything, use the name '*'")
  const { control } = await context.connect()
  const fields: readonly ListField<AlertSilence>[] = [
    { name: 'Name', value: ({ name }) => name },
    {
      name: 'Ends',
      value: ({ untilMs }) => timeReport(untilMs) ?? '',
      inTable: ({ untilMs }) => dueText(untilMs, context.clock.now()),
    },
  ]
  context.stdout.write(renderList((await control.listAlerts({})).silences, fields, flags))
}

async function change(context: CommandContext, name: string, flags: SilenceFlags): Promise<void> {
  if (flags.cancel && flags.for !== undefined) throw usage('--cancel cannot be used with --for')
  const forMs = durationMs('--for', flags.for ?? DEFAULT_DURATION)
  const { control } = await context.connect()
  if (flags.cancel) await control.removeAlertSilence({ name })
  else if (!(await control.createAlertSilence({ name, durationMs: forMs })).matches)
    context.stderr.write(`warning: no node, stack or other object is named ${name} at present\n`)
  context.stdout.write(`${name}\n`)
}
