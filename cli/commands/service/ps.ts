import { Command } from 'commander'
import type { CommandContext } from '../../context.ts'
import { rolloutText } from '../../../services/release/rollout.ts'
import { servingText } from '../../../services/release/serving-text.ts'
import { pauseText } from '../../../services/release/update.ts'
import { toFailure } from '../../failure.ts'
import { parseFilters } from '../../filters.ts'
import { TASK_FILTERS, taskFields, taskRows } from '../../model/task-rows.ts'
import { renderList } from '../../output/list.ts'
import { forEach } from '../each.ts'
import { getService } from '../get.ts'
import { addListOptions, type ListFlags } from '../list-options.ts'
import type { Task } from '../../../proto/index.ts'
import { hasFailedRevision } from '../../../services/release/working-revision.ts'
import { checkpointsOf } from '../../model/stack-checkpoints.ts'

/** `service ps` lists the tasks of the given services. */
export function command(context: CommandContext): Command {
  return addListOptions(new Command('ps'), TASK_FILTERS)
    .description('List the tasks of one or more services')
    .argument('<service...>', 'names or IDs')
    .option('--no-resolve', 'ignored; accepted for compatibility with Docker')
    .action(async (names: readonly string[], flags: ListFlags) => {
      const filters = parseFilters(flags.filter, TASK_FILTERS)
      const api = await context.connect()
      const { nodes } = await api.control.listNodes({})
      const tasks: Task[] = []
      const failure = await forEach(context, names, async name => {
        const service = await getService(api, name)
        const waits = rolloutText(service, context.clock.now()) || pauseText(service)
        const own = (await api.control.listTasks({ serviceId: service.id })).tasks
        const undo = hasFailedRevision(service) ? (await checkpointsOf(api, service)).undo : ''
        for (const note of [waits, servingText(service, own, undo)])
          if (note !== '') context.stderr.write(`${name}: ${note}\n`)
        tasks.push(...own)
        return undefined
      }).catch(toFailure)
      if (failure === undefined || tasks.length > 0) {
        const rows = taskRows(tasks, nodes, filters, context.clock.now())
        context.stdout.write(renderList(rows, taskFields(!flags.trunc), flags))
      }
      if (failure !== undefined) throw failure
    })
}
