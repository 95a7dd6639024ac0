import { Command } from 'commander'
import type { CommandContext } from '../../context.ts'
import { SERVICE_FILTERS } from '../../model/service-rows.ts'
import { addListOptions, type ListFlags } from '../list-options.ts'
import { listServices } from '../service/ls.ts'

/** `stack services` lists the services that carry the stack's label. */
export function command(context: CommandContext): Command {
  return addListOptions(new Command('services'), SERVICE_FILTERS)
    .description('List the services in a stack')
    .argument('<stack>')
    .action((stack: string, flags: ListFlags) => listServices(context, flags, stack))
}
