import { Command } from 'commander'
import { printWarnings } from '../../backup/settings.ts'
import type { CommandContext } from '../../context.ts'

export function command(context: CommandContext): Command {
  return new Command('accept')
    .description(
      'Stop waiting for missing data, and let tasks use what is in its place, even if that is empty',
    )
    .argument('<volume>', 'name or ID of a volume, or an absolute host path')
    .option(
      '--node <node>',
      'name or ID of the node; required if the data is missing on several nodes',
    )
    .action(async (id: string, flags: { readonly node?: string }) => {
      const api = await context.connect()
      const { warnings } = await api.control.acceptData({ id, nodeId: flags.node ?? '' })
      printWarnings(context, warnings)
      context.stdout.write(`${id}\n`)
    })
}
