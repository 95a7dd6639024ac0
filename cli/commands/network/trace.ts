import { Command } from 'commander'
import type { CommandContext } from '../../context.ts'
import { Failure } from '../../failure.ts'
import type { TracedPath } from '../../../proto/index.ts'
import { NodeNameLookup } from '../../model/lookup.ts'
import { sanitizeLine } from '../../../runtime/text.ts'
import { table } from '../../output/table.ts'
import { plainFormatOption } from '../../output/report.ts'

interface TraceFlags {
  readonly format?: string
}

/**
 * `network trace FROM TO` traces a packet's path. It exits with code 1 if any hop is misconfigured.
 */
export function command(context: CommandContext): Command {
  return new Command('trace')
    .description('Trace a packet hop by hop from a task to another task or a service')
    .argument('<from>', 'name or ID of the source task, e.g. web.1')
    .argument('<to>', 'destination task or service')
    .addOption(plainFormatOption())
    .action(async (from: string, to: string, flags: TraceFlags) => {
      const api = await context.connect()
      const [{ nodes }, { paths, unreachable }] = await Promise.all([
        api.control.listNodes({}),
        api.control.explainPath({ from, to }),
      ])
      const names = new NodeNameLookup(nodes)
      if (flags.format === 'json') context.stdout.write(`${JSON.stringify(paths)}\n`)
      else context.stdout.write(paths.map(path => pathText(path, names)).join('\n'))
      if (unreachable !== '')
        throw new Failure(`${from} cannot reach ${to}`, {
          why: [unreachable],
          next: [
            'attach both services to the same network: skein service update --network-add NETWORK SERVICE',
          ],
        })
      const wrong = paths.flatMap(({ hops }) => hops).filter(({ hop }) => (hop?.wrong ?? '') !== '')
      if (wrong.length > 0)
        throw new Failure(`the network path from ${from} to ${to} is misconfigured`, {
          why: wrong.map(({ nodeId, hop }) => `${names.of(nodeId)} ${hop?.kind}: ${hop?.wrong}`),
          next: ['skein network doctor'],
        })
    })
}

function pathText(path: TracedPath, names: NodeNameLookup): string {
  const head = `network ${path.network}: ${path.from} → ${path.to}\n`
  // The status column comes before the description because the description can be long.
  const rows = path.hops.map(({ nodeId, hop }) => [
    names.of(nodeId),
    hop?.kind ?? '',
    hop?.wrong ? 'WRONG' : 'ok',
    sanitizeLine(hop?.wrong ? `${hop.text}: ${hop.wrong}` : (hop?.text ?? '')),
  ])
  return head + table([['NODE', 'HOP', 'STATUS', 'DETAILS'], ...rows])
}
