import { Command } from 'commander'
import { type Task, TaskState } from '../../../proto/index.ts'
import { STACK_LABEL } from '../../../services/project/compose-project.ts'
import { displayName } from '../../../services/kinds/object-names.ts'
import { observedState, taskName } from '../../../services/task/task.ts'
import type { CommandContext } from '../../context.ts'
import { parseFilters } from '../../filters.ts'
import { find, NodeNameLookup } from '../../model/lookup.ts'
import { TASK_FILTERS, taskFields, taskRows } from '../../model/task-rows.ts'
import { renderList } from '../../output/list.ts'
import { addListOptions, type ListFlags } from '../list-options.ts'

/**
 * `ps [NAME]` lists the tasks of a service, stack or node. Without a name, it lists all active
 * tasks.
 */
export function command(context: CommandContext): Command {
  return addListOptions(new Command('ps'), TASK_FILTERS)
    .description('List the tasks of a service, stack or node, or all active tasks in the cluster')
    .argument('[name]', 'name or ID of a service, stack, node or task')
    .option('-a, --all', 'include stopped tasks, which are always listed if a name is given')
    .action(async (name: string | undefined, flags: ListFlags & { readonly all?: boolean }) => {
      const filters = parseFilters(flags.filter, TASK_FILTERS)
      const { control } = await context.connect()
      const [{ tasks }, { nodes }] = await Promise.all([
        control.listTasks({ brief: name === undefined && flags.all !== true }),
        control.listNodes({}),
      ])
      const nodeNames = new NodeNameLookup(nodes)
      const shown =
        name === undefined
          ? tasks.filter(task => flags.all === true || lives(task))
          : tasks.filter(
              task =>
                task.serviceName === name ||
                task.serviceId === name ||
                task.nodeId === name ||
                nodeNames.of(task.nodeId) === name ||
                task.serviceLabels[STACK_LABEL] === name ||
                taskName(task) === name ||
                task.id === name,
            )
      if (name !== undefined && shown.length === 0) {
        const { services } = await control.listServices({ brief: true })
        const known = [
          ...services.map(service => ({ id: service.id, name: displayName(service) })),
          ...nodes.map(node => ({ id: node.id, name: nodeNames.of(node.id) })),
        ]
        const { id } = find(known, name, 'service, stack or node')
        shown.push(...tasks.filter(task => task.serviceId === id || task.nodeId === id))
      }
      const rows = taskRows(shown, nodes, filters, context.clock.now())
      context.stdout.write(renderList(rows, taskFields(!flags.trunc), flags))
    })
}

/** Whether a task is active: it is supposed to run, or it has not yet been observed to stop. */
function lives(task: Task): boolean {
  return task.desiredState <= TaskState.RUNNING || observedState(task) <= TaskState.RUNNING
}
