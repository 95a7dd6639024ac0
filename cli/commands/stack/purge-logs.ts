import { Command } from 'commander'
import type { CommandContext } from '../../context.ts'
import { printWarnings } from '../../stack/warnings.ts'
import { forEach } from '../each.ts'

/** `stack purge-logs` deletes what the nodes have retained of a stack's task and request logs. */
export function command(context: CommandContext): Command {
  return new Command('purge-logs')
    .description('Delete the retained logs of existing or removed stacks on every node')
    .argument('<stack...>')
    .action(async (names: readonly string[]) => {
      const api = await context.connect()
      await forEach(context, names, async name => {
        printWarnings(context, (await api.control.purgeLogs({ name })).warnings)
        return name
      })
    })
}
