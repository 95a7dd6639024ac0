import type { RequestCounters } from '../../proto/index.ts'

/** The HTTP status classes, and the field of RequestCounters that counts each. */
export const STATUS_CLASSES = [
  ['1xx', 'status_1xx'],
  ['2xx', 'status_2xx'],
  ['3xx', 'status_3xx'],
  ['4xx', 'status_4xx'],
  ['5xx', 'status_5xx'],
] as const satisfies readonly (readonly [string, keyof RequestCounters])[]

/** Returns the number of requests that have received a response. */
export function responsesOf(counters: RequestCounters): number {
  return STATUS_CLASSES.reduce((sum, [, field]) => sum + counters[field], 0)
}

/** The number of recent requests that a proxy's mean response time covers. */
const MEAN_REQUESTS = 1_024

/** Combines the counters of several nodes, or of several servers of one proxy. */
export function sumCounters(all: readonly RequestCounters[]): RequestCounters {
  const sum = (value: (counters: RequestCounters) => number): number =>
    all.reduce((total, counters) => total + value(counters), 0)
  const weight = ({ requests }: RequestCounters): number => Math.min(requests, MEAN_REQUESTS)
  return {
    requests: sum(each => each.requests),
    status_1xx: sum(each => each.status_1xx),
    status_2xx: sum(each => each.status_2xx),
    status_3xx: sum(each => each.status_3xx),
    status_4xx: sum(each => each.status_4xx),
    status_5xx: sum(each => each.status_5xx),
    inFlight: sum(each => each.inFlight),
    meanResponseMs: Math.round(
      sum(each => each.meanResponseMs * weight(each)) / (sum(weight) || 1),
    ),
    maxResponseMs: Math.max(0, ...all.map(each => each.maxResponseMs)),
  }
}
