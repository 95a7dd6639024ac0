import { Command } from 'commander'
import type { RouteStatus } from '../../../proto/index.ts'
import {
  routeCertificateText,
  routeReadyText,
  routeTargetText,
  servingNodesText,
} from '../../../services/format/route-status.ts'
import type { CommandContext } from '../../context.ts'
import { matchExact, matchPrefix, parseFilters, requireValidValues } from '../../filters.ts'
import { type ListField, renderList } from '../../output/list.ts'
import { timeReport } from '../../output/report.ts'
import { addListOptions, type ListFlags } from '../list-options.ts'

const FILTERS = ['host', 'target', 'state']
const STATES = [
  'serving',
  'closed',
  'no task',
  'no port',
  'not listening',
  'failing',
  'no node',
  'unknown',
  'stopped',
]

function fields(nodes: string, nowMs: number): readonly ListField<RouteStatus>[] {
  return [
    { name: 'Route', value: ({ id }) => id },
    { name: 'Target', value: routeTargetText },
    { name: 'State', value: ({ state }) => state },
    { name: 'Ready', value: routeReadyText },
    { name: 'Nodes', value: () => nodes },
    { name: 'DNS', value: ({ dns }) => dns?.verdict ?? 'not checked' },
    { name: 'Certificate', value: ({ certificate }) => routeCertificateText(certificate, nowMs) },
    { name: 'URL', value: ({ url }) => url, hidden: true },
    { name: 'Error', value: ({ problems }) => problems[0]?.reason ?? '', hidden: true },
    {
      name: 'NextAttempt',
      value: ({ certificate }) => timeReport(certificate?.nextAttemptMs ?? 0) ?? '',
      hidden: true,
    },
  ]
}

export function command(context: CommandContext): Command {
  return addListOptions(new Command('ls'), FILTERS)
    .description('List routes')
    .option('--no-dns', 'do not check whether the host names point to the cluster')
    .action(async (flags: ListFlags & { readonly dns: boolean }) => {
      const filters = parseFilters(flags.filter, FILTERS)
      requireValidValues(filters, 'state', STATES)
      const api = await context.connect()
      const isTable = flags.quiet !== true && (flags.format ?? 'table') === 'table'
      const checkDns = flags.dns && flags.quiet !== true
      const { routes, nodes } = await api.control.listRoutes({ checkDns })
      const rows = routes.filter(
        ({ host, ownerName, state }) =>
          matchPrefix(filters, 'host', host) &&
          matchPrefix(filters, 'target', ownerName) &&
          matchExact(filters, 'state', state),
      )
      const columns = fields(servingNodesText(nodes), context.clock.now())
      context.stdout.write(renderList(rows, columns, flags))
      const troubled = rows.find(({ problems }) => problems.length > 0)
      if (troubled && isTable)
        context.stderr.write(
          `To see what needs attention, run: skein route why ${troubled.host.includes('*') ? `'${troubled.host}'` : troubled.host}\n`,
        )
    })
}
