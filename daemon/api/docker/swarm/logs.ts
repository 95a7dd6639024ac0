// Streams service and task logs in Docker's format, with one line per frame so that clients can
// prefix each line with the task's name.
import type {
  LogEntry,
  Service,
  Task,
  LogsMessage,
  LogsRequestInit,
} from '../../../../proto/index.ts'
import { onAbort } from '../../../../runtime/abort.ts'
import { StatusError, hasCode, messageOf } from '../../../../runtime/errors.ts'
import { logDetails } from '../../../../services/docker/log-details.ts'
import type { HttpResponse } from '../../http/response.ts'
import type { Backend } from '../backend.ts'
import type { DockerApiCall } from '../call.ts'
import { OutletQueue } from './outlet-queue.ts'
import { type DockerRoute, route } from '../router.ts'
import { STDERR, STDOUT, errorOutput, framed } from '../../../../services/docker/output-frames.ts'
import { atLeast } from '../../../../services/docker/api-compat.ts'

const NEWLINE = Buffer.from('\n')
/** Starting with this API version, the content type indicates whether the stream is multiplexed. */
const TYPED = '1.42'

export function logRoutes(backend: Backend): readonly DockerRoute[] {
  const { control } = backend
  return [
    route('GET', '/services/{id}/logs', async call => {
      const { service } = await control.getService({ id: call.id })
      return logs(backend, call, { targets: [service?.id ?? call.id] }, service, undefined)
    }),
    route('GET', '/tasks/{id}/logs', async call => {
      const { task } = await control.getTask({ id: call.id })
      return logs(backend, call, { targets: [task?.id ?? call.id] }, null, task ?? undefined)
    }),
  ]
}

function logs(
  backend: Backend,
  call: DockerApiCall,
  request: LogsRequestInit,
  service: Service | null,
  task: Task | undefined,
): HttpResponse {
  const query = queryOf(call)
  const outlet = new OutletQueue<LogsMessage>()
  onAbort(call.signal, () => outlet.end())
  backend.logs({ ...request, query }, outlet)
  const spec = service?.spec?.task ?? task?.spec
  const isTty = spec?.container?.tty ?? false
  const line = {
    isTty,
    timestamps: call.flag('timestamps'),
    details: call.flag('details'),
    serviceId: service?.id ?? task?.serviceId ?? '',
  }
  const isTyped = atLeast(call.version, TYPED) && !isTty
  return {
    status: 200,
    type: `application/vnd.docker.${isTyped ? 'multiplexed' : 'raw'}-stream`,
    stream: frames(outlet, line, query.follow),
  }
}

function queryOf(
  call: DockerApiCall,
): NonNullable<LogsRequestInit['query']> & { readonly follow: boolean } {
  const [stdout, stderr] = [call.flag('stdout'), call.flag('stderr')]
  if (!stdout && !stderr)
    throw new StatusError('InvalidArgument', 'Bad parameters: you must choose at least one stream')
  const tail = call.text('tail')
  const isAll = tail === '' || tail.toLowerCase() === 'all' || tail.startsWith('-')
  if (!isAll && !/^\d{1,9}$/.test(tail))
    throw new StatusError('InvalidArgument', `invalid value for tail: "${tail.slice(0, 40)}"`)
  return {
    follow: call.flag('follow'),
    sinceMs: call.time('since') ?? 0,
    untilMs: call.time('until') ?? 0,
    tail: isAll ? -1 : Number(tail),
    stdout,
    stderr,
  }
}

interface LineFormat {
  readonly isTty: boolean
  readonly timestamps: boolean
  readonly details: boolean
  readonly serviceId: string
}

async function* frames(
  messages: AsyncIterable<LogsMessage>,
  format: LineFormat,
  follow: boolean,
): AsyncGenerator<Uint8Array, void, undefined> {
  const warnings = new Set<string>()
  try {
    for await (const { entries, warning } of messages) {
      if (warning !== '') warnings.add(warning)
      if (entries.length > 0) yield Buffer.concat(entries.map(entry => frameOf(entry, format)))
    }
  } catch (error) {
    // The cluster has lost its leader, or the requested object was removed. Clients expect the
    // error to be reported inside the stream.
    if (hasCode(error, 'Cancelled')) return
    if (hasCode(error, 'PermissionDenied', 'Unauthenticated'))
      return yield errorOutput(messageOf(error), !format.isTty)
    warnings.add(messageOf(error))
  }
  if (warnings.size === 0 || follow || format.isTty) return
  const text = `warning: incomplete log stream. some logs could not be retrieved for the following reasons: ${[...warnings].join(', ')}`
  yield errorOutput(text, true)
}

/** Encodes one log entry, prefixed with its timestamp and details. @internal exported for tests */
export function frameOf(entry: LogEntry, format: LineFormat): Uint8Array {
  const time = format.timestamps ? `${nanoTime(entry)} ` : ''
  const details = format.details ? `${logDetails(entry, format.serviceId)} ` : ''
  const line = Buffer.concat([Buffer.from(time + details), entry.data, NEWLINE])
  return format.isTty ? line : framed(entry.stderr ? STDERR : STDOUT, line)
}

/** Formats the timestamp as RFC 3339 with nine fractional digits, as in Docker's logs. */
function nanoTime({ timeMs, timeSubNs }: LogEntry): string {
  const digits = String(timeSubNs).padStart(6, '0')
  return new Date(timeMs).toISOString().replace('Z', `${digits}Z`)
}
