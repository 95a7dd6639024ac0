// Reads the counters of backends and servers.
import { ADMITTED_SUFFIX, WAITING_TABLE } from '../plan/names.ts'
import { showStat, showTracked } from './commands.ts'
import type { HaproxyConnection } from './connection.ts'

/** The name of the row with a backend's totals. */
export const BACKEND_ROW = 'BACKEND'
/** For more backends than this, it is cheaper to list all of them. */
const MAX_SINGLE_QUERIES = 100

export const COUNTS = [
  'requests',
  'status_1xx',
  'status_2xx',
  'status_3xx',
  'status_4xx',
  'status_5xx',
  'unavailable',
] as const
export type ProxyCounts = Record<(typeof COUNTS)[number], number>

export interface HaproxyStatRow {
  /** The name in HAProxy, which may be that of a twin (see ../plan/pairs.ts). */
  readonly backend: string
  /** A server's name, or BACKEND_ROW. */
  readonly server: string
  /** The number of attempts. It decreases only if the counters are reset. */
  readonly attempts: number
  readonly clientAborts: number
  readonly counts: ProxyCounts
  readonly inFlight: number
  readonly meanResponseMs: number
  readonly maxResponseMs: number
}

/** Returns the rows of at least the given backends, or of all backends by default. */
export async function readStats(
  connection: HaproxyConnection,
  backends?: readonly string[],
): Promise<readonly HaproxyStatRow[]> {
  const commands =
    backends && backends.length <= MAX_SINGLE_QUERIES
      ? backends.map(backend => showStat(backend))
      : [showStat()]
  return (await connection.run(commands)).flatMap(parseStats)
}

/** Returns the number of requests that are waiting to enter each backend, which its row omits. */
export async function readWaiting(
  connection: HaproxyConnection,
): Promise<ReadonlyMap<string, number>> {
  // If a worker has no such table, its rows include these requests.
  const [table = ''] = await connection.send([showTracked(WAITING_TABLE)])
  const entries = [...table.matchAll(/ key=(\S+) .* conn_cur=(\d+)/g)]
  const open = new Map(entries.map(([, key = '', count]) => [key, Number(count)]))
  const waiting = new Map<string, number>()
  for (const [key, count] of open)
    if (!key.endsWith(ADMITTED_SUFFIX))
      waiting.set(key, Math.max(0, count - (open.get(key + ADMITTED_SUFFIX) ?? 0)))
  return waiting
}

export function parseStats(csv: string): readonly HaproxyStatRow[] {
  const [header = '', ...lines] = csv.split('\n')
  const columns = new Map(header.split(',').map((name, at) => [name, at]))
  const needed = (columns.get('rtime_max') ?? columns.size) + 1
  return lines.map(line => {
    const fields = line.split(',', needed)
    const [backend = '', server = ''] = fields
    const value = (column: string): number => Number(fields[columns.get(column) ?? -1]) || 0
    return {
      backend,
      server,
      attempts: value('stot'),
      clientAborts: value('cli_abrt'),
      counts: countsOf(value),
      inFlight: value('scur'),
      meanResponseMs: value('rtime'),
      maxResponseMs: value('rtime_max'),
    }
  })
}

type Column = (name: string) => number

function countsOf(value: Column): ProxyCounts {
  return {
    requests: responsesOf(value),
    status_1xx: value('hrsp_1xx'),
    status_2xx: value('hrsp_2xx'),
    status_3xx: value('hrsp_3xx'),
    status_4xx: value('hrsp_4xx'),
    status_5xx: value('hrsp_5xx'),
    // See COUNT_UNAVAILABLE in plan/backend-rules.ts. These are a subset of the 5xx responses.
    unavailable: Math.min(value('wrew'), value('hrsp_5xx')),
  }
}

const responsesOf = (value: Column): number =>
  ['1xx', '2xx', '3xx', '4xx', '5xx', 'other'].reduce((sum, kind) => sum + value(`hrsp_${kind}`), 0)
