import { Command } from 'commander'
import type { CommandContext } from '../../context.ts'
import { usage } from '../../failure.ts'
import { addLogOptions, type LogFlags, showLogs } from '../logs.ts'

/** `logs NAME…` prints the merged logs of several services, tasks and stacks. */
export function command(context: CommandContext): Command {
  return addLogOptions(new Command('logs'))
    .description('Show the logs of services, tasks and stacks in time order')
    .argument('[name...]', 'service, task or stack, which may be a removed one, e.g. web or web.2')
    .option('--stack <name>', 'show the logs of a whole stack')
    .action((targets: readonly string[], flags: LogFlags) => {
      if (targets.length === 0 && flags.stack === undefined)
        throw usage("missing required argument 'name'", 'skein logs --help')
      if (targets.length > 0 && flags.stack !== undefined)
        throw usage('specify either names or --stack, but not both')
      return showLogs(context, targets, flags)
    })
}
