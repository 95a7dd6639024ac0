import { Command } from 'commander'
import type { Event } from '../../../proto/index.ts'
import { sleep } from '../../../runtime/clock.ts'
import type { DockerFilters } from '../../../services/docker/filters.ts'
import type { Api } from '../../connection.ts'
import type { CommandContext } from '../../context.ts'
import { Exit, Failure, isTransient, usage } from '../../failure.ts'
import { collect, matchExact, matchPrefix, parseFilters } from '../../filters.ts'
import { durationMs } from '../../flags/values.ts'
import { type ListField, renderList } from '../../output/list.ts'
import { listFormatOption } from '../../output/report.ts'

const POLL_MS = 300
/** How long the command keeps retrying after the --until time if the cluster has no leader. */
const LAST_PAGE_MS = 30_000
const FILTERS = ['type', 'event', 'name', 'service', 'node', 'id'] as const

interface EventFlags {
  readonly since?: string
  readonly until?: string
  readonly filter?: readonly string[]
  readonly format?: string
  readonly follow?: boolean
}

const FIELDS: readonly ListField<Event>[] = [
  { name: 'Time', value: event => new Date(event.atMs).toISOString() },
  { name: 'Type', value: event => event.kind },
  { name: 'Action', value: event => event.action },
  { name: 'ID', value: event => event.objectId },
  { name: 'Name', value: event => event.name },
  { name: 'Service', value: event => event.serviceName },
  { name: 'Node', value: event => event.nodeName },
  { name: 'Message', value: event => event.message },
  { name: 'Cause', value: event => event.cause },
  { name: 'Index', value: event => String(event.version) },
  { name: 'CauseIndex', value: event => String(event.causeVersion || '') },
  { name: 'Author', value: event => event.author },
]

/**
 * `events` streams cluster events together with their causes. Events are stored in the cluster
 * state, so they survive manager restarts and are neither lost nor duplicated when the leader
 * changes.
 */
export function command(context: CommandContext): Command {
  return new Command('events')
    .description(
      'Show cluster events and their causes; streams new events until the --until time, unless --no-follow is set',
    )
    .option(
      '--since <time>',
      'show events since a timestamp (e.g. 2026-11-24T20:00:00Z) or a relative time (e.g. 10m)',
    )
    .option('--until <time>', 'show events until a timestamp or a relative time')
    .option('-f, --filter <k=v>', `filter events by ${FILTERS.join(', ')} (repeatable)`, collect)
    .addOption(listFormatOption())
    .option('--no-follow', 'print the stored events and exit')
    .action(async (flags: EventFlags) => {
      const filters = parseFilters(flags.filter, FILTERS)
      const nowMs = context.clock.now()
      const since = flags.since === undefined ? undefined : timeOf('--since', flags.since, nowMs)
      const untilMs =
        flags.until === undefined ? Number.POSITIVE_INFINITY : timeOf('--until', flags.until, nowMs)
      const api = await context.connect()
      const follows = flags.follow !== false && untilMs > nowMs
      const sinceMs = since ?? (follows ? nowMs : 0)
      for await (const event of eventsFrom(context, api, sinceMs, untilMs, follows)) {
        if (!isWanted(event, filters)) continue
        context.stdout.write(
          flags.format === undefined
            ? `${eventLine(event)}\n`
            : renderList([event], FIELDS, { format: flags.format }),
        )
      }
      if (context.interrupt.aborted) throw new Failure('interrupted', { exit: Exit.INTERRUPTED })
    })
}

async function* eventsFrom(
  context: CommandContext,
  api: Api,
  sinceMs: number,
  untilMs: number,
  follows: boolean,
): AsyncGenerator<Event, void, undefined> {
  const { clock, interrupt } = context
  let place = { afterVersion: 0, afterPosition: 0 }
  let isFirst = true
  for (;;) {
    // Read the clock before sending the request, so that the last page includes all events up to
    // `untilMs`.
    const isLast = !follows || clock.now() > untilMs
    const page = await api.control.listEvents({ ...place, sinceMs }).catch((error: unknown) => {
      // A leader election can outlast the client's retries. Keep polling, because no events are
      // lost in the meantime.
      const isPatient = follows && clock.now() < untilMs + LAST_PAGE_MS
      if (isPatient && isTransient(error)) return undefined
      throw error
    })
    if (page?.cut === true && isFirst)
      context.stderr.write('Warning: earlier events are no longer available\n')
    isFirst = isFirst && page === undefined
    for (const event of page?.events ?? []) {
      if (event.atMs > untilMs) return
      place = { afterVersion: event.version, afterPosition: event.position }
      yield event
    }
    if (page?.more === true) continue
    if (isLast && page !== undefined) return
    await sleep(clock, POLL_MS, interrupt).catch(() => undefined)
    if (interrupt.aborted) return
  }
}

/**
 * Formats an event: `2026-… task stop web.3 (4kx1…) on n2: to be shutdown, because node n2 is down
 * (#1234)`.
 */
export function eventLine(event: Event): string {
  const { kind, action, name, objectId, nodeName, message, cause, causeVersion } = event
  const place = kind === 'task' && nodeName !== '' ? ` on ${nodeName}` : ''
  const because = cause === '' ? '' : `because ${cause}`
  const link = causeVersion === 0 ? '' : ` (#${causeVersion})`
  const texts = [message, because + (because === '' ? '' : link)].filter(text => text !== '')
  const tail = texts.length === 0 ? '' : `: ${texts.join(', ')}`
  const time = new Date(event.atMs).toISOString()
  return `${time} #${event.version} ${kind} ${action} ${name} (${objectId.slice(0, 12)})${place}${tail}`
}

function isWanted(event: Event, filters: DockerFilters): boolean {
  return (
    matchExact(filters, 'type', event.kind) &&
    matchExact(filters, 'event', event.action) &&
    matchPrefix(filters, 'name', event.name) &&
    matchPrefix(filters, 'id', event.objectId) &&
    (matchExact(filters, 'service', event.serviceName) ||
      matchExact(filters, 'service', event.serviceId)) &&
    (matchExact(filters, 'node', event.nodeName) || matchExact(filters, 'node', event.nodeId))
  )
}

/**
 * Converts a relative time such as `10m`, an ISO 8601 timestamp or Unix seconds to Unix
 * milliseconds.
 */
function timeOf(flag: string, text: string, nowMs: number): number {
  if (/^\d+(\.\d+)?$/.test(text)) return Number(text) * 1_000
  const parsed = Date.parse(text)
  if (/^\d{4}-/.test(text)) {
    if (Number.isNaN(parsed))
      throw usage(`${flag}: "${text}" is not a valid timestamp (for example 2026-11-24T20:00:00Z)`)
    return parsed
  }
  return nowMs - durationMs(flag, text)
}
