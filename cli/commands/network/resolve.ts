import { Command } from 'commander'
import type { CommandContext } from '../../context.ts'
import { Exit, Failure } from '../../failure.ts'
import type { NameSource } from '../../../proto/index.ts'
import { taskName } from '../../../services/task/task.ts'
import { NodeNameLookup } from '../../model/lookup.ts'
import { type ListField, renderList } from '../../output/list.ts'
import { listFormatOption } from '../../output/report.ts'

interface ResolveFlags {
  readonly from: string
  readonly type: string
  readonly format?: string
}

/**
 * `network resolve NAME --from TASK` shows how a task resolves a DNS name. It exits with code 1 if
 * the name has no records for that task.
 */
export function command(context: CommandContext): Command {
  return new Command('resolve')
    .description(
      'Show how a task resolves a DNS name, and which endpoint table entries produce the result',
    )
    .argument('<name>', 'DNS name, e.g. web, tasks.web, web.2, web.blue or _http._tcp.web')
    .requiredOption('--from <task>', 'name or ID of the task that performs the lookup, e.g. web.1')
    .option('--type <type>', 'record type: A, AAAA, SRV or PTR', 'A')
    .addOption(listFormatOption())
    .action(async (name: string, flags: ResolveFlags) => {
      const api = await context.connect()
      const [{ nodes }, { task, answer }] = await Promise.all([
        api.control.listNodes({}),
        api.control.explainName({ name, type: flags.type, task: flags.from }),
      ])
      if (task === null || answer === null)
        throw new Failure(
          "unexpected response from the manager: the node's lookup result is missing",
        )
      const names = new NodeNameLookup(nodes)
      const { status, records, from, note, sources } = answer
      if (flags.format === undefined) {
        const text = records.join(', ') || status
        context.stdout.write(`${name} → ${text}\n`)
        context.stdout.write(
          `queried by ${taskName(task)} on ${names.of(task.nodeId)}, resolved by ${from} (${status})\n`,
        )
        if (note !== '') context.stdout.write(`${note}\n`)
        if (sources.length > 0) context.stdout.write('\n')
      }
      if (sources.length > 0 || flags.format !== undefined)
        context.stdout.write(renderList(sources, sourceFields(names), flags))
      if (records.length === 0 && status !== 'FORWARDED')
        throw new Failure(`task ${taskName(task)} cannot resolve ${name}: ${status}`, {
          exit: Exit.FAILED,
          why: note === '' ? [] : [note],
        })
    })
}

function sourceFields(names: NodeNameLookup): readonly ListField<NameSource>[] {
  return [
    { name: 'Network', value: row => row.network },
    { name: 'Row', value: row => row.kind },
    { name: 'Name', value: row => row.name },
    { name: 'Address', value: row => row.address },
    { name: 'Node', value: row => names.of(row.nodeId) },
    { name: 'State', value: row => row.state },
    {
      name: 'Given',
      value: row => row.isGiven,
      inTable: row => (row.isGiven ? 'yes' : 'no'),
    },
  ]
}
