import { Command } from 'commander'
import type { RequestCounters, RouteTraffic } from '../../../proto/index.ts'
import { perSecond, uncountedTexts } from '../../../services/format/route-traffic.ts'
import { STATUS_CLASSES } from '../../../services/routes/counters.ts'
import type { CommandContext } from '../../context.ts'
import { Failure } from '../../failure.ts'
import { type ListField, type ListOptions, renderList } from '../../output/list.ts'
import { listFormatOption } from '../../output/report.ts'

function counterField(name: string, counter: keyof RequestCounters): ListField<RouteTraffic> {
  return { name, value: ({ total }) => String(total?.[counter] ?? 0) }
}

function timeField(
  name: string,
  header: string,
  counter: keyof RequestCounters,
): ListField<RouteTraffic> {
  return {
    ...counterField(name, counter),
    header,
    inTable: ({ total }) => (total?.requests ? `${total[counter]}ms` : '-'),
  }
}

const FIELDS: readonly ListField<RouteTraffic>[] = [
  { name: 'Route', value: ({ routeId }) => routeId },
  { name: 'Target', value: ({ ownerName }) => ownerName },
  { name: 'RequestsPerSecond', header: 'REQ/S', value: row => perSecond(row.requestsPerMinute) },
  { name: 'ErrorsPerSecond', header: '5XX/S', value: row => perSecond(row.errorsPerMinute) },
  counterField('InFlight', 'inFlight'),
  timeField('MeanMs', 'MEAN', 'meanResponseMs'),
  timeField('MaxMs', 'MAX', 'maxResponseMs'),
  { ...counterField('Requests', 'requests'), hidden: true },
  ...STATUS_CLASSES.map(([code, counter]) => ({
    ...counterField(`Status${code}`, counter),
    header: code.toUpperCase(),
    hidden: code === '1xx',
  })),
]

export function command(context: CommandContext): Command {
  return new Command('stats')
    .description('Show the request rate, response times and status classes of routes')
    .argument('[host[/path]]', 'host name, host name and path, or URL (default: all routes)')
    .addOption(listFormatOption())
    .action(async (address: string | undefined, flags: ListOptions) => {
      const api = await context.connect()
      const { routes, uncounted } = await api.control.getRouteTraffic({ address: address ?? '' })
      if (address && routes.length === 0)
        throw new Failure(`no route matches ${address}`, { next: ['skein route ls'] })
      context.stdout.write(renderList(routes, FIELDS, flags))
      for (const text of uncountedTexts(uncounted)) context.stderr.write(`Warning: ${text}\n`)
    })
}
