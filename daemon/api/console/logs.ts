// Relays the logs of services, tasks and stacks, for display in the console or for download.
import type { LogBatch, LogLine } from '../../../proto/console.ts'
import { type LogEntry, type LogsMessage, v1 } from '../../../proto/index.ts'
import { make } from '../../../proto/codec.ts'
import type { Caller } from '../../../proto/service.ts'
import { onAbort } from '../../../runtime/abort.ts'
import { hasCode, messageOf } from '../../../runtime/errors.ts'
import { taskName } from '../../../services/task/task.ts'
import { OutletQueue } from '../docker/swarm/outlet-queue.ts'
import type { UserCalls } from '../https/site.ts'
import { controlOf } from './bridge.ts'
import type { ConsoleSocket } from './sockets.ts'

/** The parsed query string: `?of=web&stack=shop&tail=500&since=…&until=…&find=error&follow`. */
interface ConsoleLogsQuery {
  readonly targets: readonly string[]
  readonly stacks: readonly string[]
  readonly tail: number
  readonly sinceMs: number
  /** End of the time range, or 0 for no limit. */
  readonly untilMs: number
  readonly follow: boolean
  /** True after a reconnect, when the user did not choose `since`. */
  readonly isResumed: boolean
  /** Only lines that contain this string are returned. The match is case-insensitive. */
  readonly grep: string
}

function parseLogsQuery(query: URLSearchParams): ConsoleLogsQuery {
  return {
    targets: query.getAll('of'),
    stacks: query.getAll('stack'),
    tail: Math.trunc(Number(query.get('tail') ?? -1)) || -1,
    sinceMs: Math.trunc(Number(query.get('since') ?? 0)) || 0,
    untilMs: Math.trunc(Number(query.get('until') ?? 0)) || 0,
    follow: query.has('follow'),
    isResumed: query.has('resumed'),
    grep: query.get('find') ?? '',
  }
}

/** Sends log lines until the client disconnects or, without `follow`, until all lines are sent. */
export async function showLogs(
  calls: UserCalls,
  client: ConsoleSocket,
  query: URLSearchParams,
  caller: Caller,
): Promise<void> {
  const request = parseLogsQuery(query)
  let end = ''
  try {
    for await (const message of read(calls, request, client.signal, caller)) {
      const { entries, warning, emptyHistory } = message
      await client.send({
        ...(entries.length > 0 && { lines: entries.map(lineOf) }),
        ...(warning !== '' && { warning }),
        ...(emptyHistory && { isEmpty: true }),
      } satisfies LogBatch)
    }
  } catch (error) {
    if (client.signal.aborted) return
    // Close the connection without an `end` message, which makes the console reconnect.
    if (request.follow && hasCode(error, 'Unavailable')) return
    end = messageOf(error)
  }
  await client.send({ end } satisfies LogBatch)
}

/** Yields the logs as plain text. Each line has the time, the task name and the message. */
export async function* logFile(
  calls: UserCalls,
  query: URLSearchParams,
  signal: AbortSignal,
  caller: Caller,
): AsyncGenerator<Uint8Array, void, undefined> {
  const names = new Map<string, string>()
  const { tasks } = await controlOf(calls, caller).listTasks({})
  for (const task of tasks) names.set(task.id, taskName(task))
  const request = { ...parseLogsQuery(query), follow: false }
  try {
    for await (const { entries, warning } of read(calls, request, signal, caller)) {
      const lines = entries.map(entry => {
        const [timeMs, , taskId, , text] = lineOf(entry)
        return `${new Date(timeMs).toISOString()} ${names.get(taskId) ?? (entry.taskName || taskId)} ${text}\n`
      })
      if (warning !== '') lines.push(`# ${warning}\n`)
      yield Buffer.from(lines.join(''))
    }
  } catch (error) {
    if (!hasCode(error, 'Cancelled')) yield Buffer.from(`# ${messageOf(error)}\n`)
  }
}

async function* read(
  calls: UserCalls,
  { targets, stacks, isResumed, ...query }: ConsoleLogsQuery,
  signal: AbortSignal,
  caller: Caller,
): AsyncGenerator<LogsMessage, void, undefined> {
  const queue = new OutletQueue<LogsMessage>()
  onAbort(signal, () => queue.end())
  const all = make(v1.LogsQuery, { ...query, stdout: true, stderr: true })
  const request = make(v1.LogsRequest, { targets, stacks, query: all, history: true })
  calls.stream('Logs', 'subscribe', request, queue, caller)
  try {
    for await (const message of queue) {
      const warning = message.warning || (isResumed ? '' : message.notice) || ''
      if (message.entries.length > 0 || warning !== '' || message.emptyHistory)
        yield { ...message, warning }
    }
  } finally {
    queue.end()
  }
}

const textOf = ({ data }: LogEntry): string => Buffer.from(data).toString('utf8')

function lineOf(entry: LogEntry): LogLine {
  const line = [entry.timeMs, entry.timeSubNs, entry.taskId, entry.stderr, textOf(entry)] as const
  return entry.taskName ? [...line, entry.taskName] : line
}
