import { make } from '../../../proto/codec.ts'
import type { RecentRequests } from '../../../proto/console.ts'
import { type AccessLogEntry, type AccessLogMessage, v1 } from '../../../proto/index.ts'
import type { Caller } from '../../../proto/service.ts'
import { onAbort } from '../../../runtime/abort.ts'
import { OutletQueue } from '../docker/swarm/outlet-queue.ts'
import type { UserCalls } from '../https/site.ts'

const TAIL = 200

/** Returns the latest requests that match a query such as `?route=…&status=5xx&slow&find=…`. */
export async function recentRequests(
  calls: UserCalls,
  { query, signal }: { readonly query: URLSearchParams; readonly signal: AbortSignal },
  caller: Caller,
): Promise<RecentRequests> {
  const request = make(v1.ReadAccessLogRequest, {
    routeId: query.get('route') ?? '',
    statuses: query.getAll('status'),
    ...(query.has('slow') && { slow: true }),
    grep: query.get('find') ?? '',
    tail: TAIL,
  })
  const queue = new OutletQueue<AccessLogMessage>()
  onAbort(signal, () => queue.end())
  calls.stream('Control', 'readAccessLog', request, queue, caller)
  const [entries, notes]: [AccessLogEntry[], string[]] = [[], []]
  for await (const message of queue) {
    entries.push(...message.entries)
    notes.push(...[message.warning, message.notice].filter(Boolean))
  }
  return { entries, notes, limit: TAIL }
}
