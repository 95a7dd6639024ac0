import { Command } from 'commander'
import { STACK_LABEL } from '../../../services/project/compose-project.ts'
import type { CommandContext } from '../../context.ts'
import { Failure } from '../../failure.ts'
import { parseFilters } from '../../filters.ts'
import { SERVICE_FILTERS, serviceFields, serviceRows } from '../../model/service-rows.ts'
import { renderList } from '../../output/list.ts'
import { addListOptions, type ListFlags } from '../list-options.ts'

/** `service ls` prints the same table as Docker. */
export function command(context: CommandContext): Command {
  return addListOptions(new Command('ls'), SERVICE_FILTERS)
    .description('List services')
    .action((flags: ListFlags) => listServices(context, flags))
}

/** Prints the table of all services, or of those that carry the label of `stack`. */
export async function listServices(
  context: CommandContext,
  flags: ListFlags,
  stack?: string,
): Promise<void> {
  const filters = parseFilters(flags.filter, SERVICE_FILTERS)
  const { control } = await context.connect()
  const [{ services }, { tasks }, { nodes }] = await Promise.all([
    control.listServices({ brief: true }),
    control.listTasks({ brief: true }),
    control.listNodes({}),
  ])
  const shown = services.filter(
    ({ spec }) => stack === undefined || spec?.annotations?.labels[STACK_LABEL] === stack,
  )
  if (stack !== undefined && shown.length === 0)
    throw new Failure(`nothing found in stack: ${stack}`, { next: ['skein stack ls'] })
  const rows = serviceRows(shown, tasks, nodes, filters, context.clock.now())
  context.stdout.write(renderList(rows, serviceFields(!flags.trunc), flags))
}
