import { Command } from 'commander'
import type { AccessLogEntry, AccessLogMessage } from '../../../proto/index.ts'
import { sleep } from '../../../runtime/clock.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { isInterruption, RESUME_MS } from '../../../services/logs/resume.ts'
import { requestFilter } from '../../../services/routes/request-filter.ts'
import type { AccessLogRequest } from '../../connection.ts'
import type { CommandContext } from '../../context.ts'
import { Exit, Failure, requireCompleteOutput } from '../../failure.ts'
import { collect } from '../../filters.ts'
import { parseTime, read, wholeNumber } from '../../flags/values.ts'
import { shortId } from '../../model/lookup.ts'
import { renderObject } from '../../output/object.ts'
import { formatOption, type ReportFlags, timeReport } from '../../output/report.ts'

/** A follower gives up after a minute without a leader. */
const MAX_RESUMES = 60_000 / RESUME_MS

interface RouteLogFlags extends ReportFlags {
  readonly status?: readonly string[]
  readonly slow?: boolean
  readonly follow?: boolean
  readonly since?: string
  readonly until?: string
  readonly tail: string
  readonly grep?: string
  readonly strict?: boolean
}

export function command(context: CommandContext): Command {
  return new Command('logs')
    .description('Show the requests that the proxies have recorded, oldest first')
    .argument('[host[/path]]', 'host name, host name and path, or URL (default: all requests)')
    .option(
      '--status <codes>',
      'show only these statuses, such as 404 or 5xx (repeatable)',
      collect,
    )
    .option('--slow', 'show only requests that took longer than a second')
    .option('-f, --follow', 'follow new requests')
    .option('--since <time>', 'show requests since a timestamp or a relative time (e.g. 5m)')
    .option('--until <time>', 'show requests until a timestamp or a relative time')
    .option('-n, --tail <lines>', 'number of requests to show from the end', 'all')
    .option('--grep <text>', 'show only requests that contain this text, ignoring case')
    .option('--strict', 'exit with code 8 if some requests could not be retrieved')
    .addOption(formatOption())
    .action(async (address: string | undefined, flags: RouteLogFlags) => {
      const request = requestOf(address ?? '', flags, context.clock.now())
      const showsHost = address === undefined || address.includes('*')
      const lineOf = (entry: AccessLogEntry): string =>
        flags.format === undefined
          ? requestText(entry, showsHost)
          : renderObject(requestReport(entry), flags.format)
      let warnings = 0
      for await (const { entries, warning, notice } of messages(context, request)) {
        if (warning !== '') warnings++
        if (warning !== '') context.stderr.write(`Warning: ${warning}\n`)
        if (notice !== '') context.stderr.write(`Note: ${notice}\n`)
        if (entries.length > 0) context.stdout.write(entries.map(lineOf).join(''))
      }
      if (context.interrupt.aborted) throw new Failure('interrupted', { exit: Exit.INTERRUPTED })
      if (flags.strict === true) requireCompleteOutput(warnings)
    })
}

function requestOf(address: string, flags: RouteLogFlags, nowMs: number): AccessLogRequest {
  const statuses = (flags.status ?? []).flatMap(text => text.split(','))
  read('--status', statuses.join(','), () => requestFilter({ address: '', routeId: '', statuses }))
  return {
    address,
    statuses,
    ...(flags.slow && { slow: true }),
    grep: flags.grep ?? '',
    follow: flags.follow ?? false,
    sinceMs: flags.since === undefined ? 0 : parseTime('--since', flags.since, nowMs),
    untilMs: flags.until === undefined ? 0 : parseTime('--until', flags.until, nowMs),
    ...(flags.tail !== 'all' && { tail: wholeNumber('--tail', flags.tail) }),
  }
}

/** Yields the leader's messages. When following, it resumes after a leader change or a restart. */
async function* messages(
  context: CommandContext,
  request: AccessLogRequest,
): AsyncGenerator<AccessLogMessage, void, undefined> {
  const { clock, interrupt, stderr } = context
  const api = await context.connect()
  let resume: AccessLogRequest | undefined
  for (let failures = 0; !interrupt.aborted;) {
    try {
      for await (const message of api.accessLog(resume ?? request, interrupt)) {
        resume = message.resume ?? resume
        if (message.resume) failures = 0
        yield message
      }
      return
    } catch (error) {
      if (!resume || !isInterruption(error) || ++failures > MAX_RESUMES) throw error
      if (failures === 2) stderr.write(`Warning: ${messageOf(error)}; reconnecting\n`)
    }
    await sleep(clock, RESUME_MS, interrupt).catch(() => undefined)
  }
}

function requestText(entry: AccessLogEntry, showsHost: boolean): string {
  const { timeMs, client, method, host, path, status, bytes, durationMs, taskId, taskName } = entry
  const target = showsHost ? host + path : path
  const task = taskName || shortId(taskId, false)
  const fields = [
    timeReport(timeMs),
    client,
    method,
    target,
    status,
    `${bytes}B`,
    `${durationMs}ms`,
    task,
  ]
  return `${fields.map(field => field || '-').join(' ')}\n`
}

function requestReport(entry: AccessLogEntry): object {
  return {
    Time: timeReport(entry.timeMs),
    Client: entry.client,
    Method: entry.method,
    Host: entry.host,
    Path: entry.path,
    Status: entry.status,
    Bytes: entry.bytes,
    DurationMs: entry.durationMs,
    Task: entry.taskName,
    TaskID: entry.taskId,
    Route: entry.routeId,
    Node: entry.node,
  }
}
