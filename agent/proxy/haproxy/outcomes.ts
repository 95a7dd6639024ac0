// Determines how each server's requests ended between two samples of HAProxy's counters.
import { BACKEND_ROW, type HaproxyStatRow } from './socket/stats.ts'

export interface ServerOutcomes {
  readonly row: HaproxyStatRow
  readonly successes: number
  /** Requests that ended with a 5xx status, or without a response. */
  readonly failures: number
  /** The failures that the row's own counters omit. */
  readonly uncounted: number
}

type Measure = (row: HaproxyStatRow) => number
type Increase = (row: HaproxyStatRow, of: Measure) => number

export function serverOutcomes(
  rows: readonly HaproxyStatRow[],
  previousOf: (row: HaproxyStatRow) => HaproxyStatRow | undefined,
): readonly ServerOutcomes[] {
  const increase: Increase = (row, of) => {
    const previous = previousOf(row)
    return Math.max(0, of(row) - (previous ? of(previous) : 0))
  }
  return [...Map.groupBy(rows, row => row.backend).values()].flatMap(group =>
    backendOutcomes(group, increase),
  )
}

/** The sum keeps the first row. */
export function addOutcomes(a: ServerOutcomes, b: ServerOutcomes): ServerOutcomes {
  return {
    row: a.row,
    successes: a.successes + b.successes,
    failures: a.failures + b.failures,
    uncounted: a.uncounted + b.uncounted,
  }
}

/**
 * A server's row counts only the task's own responses, so this looks for attempts that are not
 * accounted for. Those include retries. The backend's row counts each request once, with a status
 * even if the client cancels it, so its other failures are divided among those attempts.
 */
function backendOutcomes(rows: readonly HaproxyStatRow[], increase: Increase): ServerOutcomes[] {
  const backend = rows.find(({ server }) => server === BACKEND_ROW)
  const servers = rows.filter(row => row !== backend)
  const sum = (of: Measure): number => servers.reduce((all, row) => all + increase(row, of), 0)
  const lost = sum(lostAttemptsOf)
  const dropped = backend ? Math.min(lost, increase(backend, droppedOf)) : 0
  const failed = backend ? increase(backend, errorsOf) + dropped - sum(errorsOf) : lost
  // HAProxy also counts a client abort if a 502 interrupts the request's body.
  const weightOf = failed > lost ? unansweredOf : lostAttemptsOf
  let weights = sum(weightOf)
  let remaining = Math.max(0, Math.min(failed, weights))
  const outcomes = servers.map(row => {
    const own = increase(row, weightOf)
    const uncounted = own && Math.round((remaining * own) / weights)
    weights -= own
    remaining -= uncounted
    const failures = increase(row, errorsOf) + uncounted
    return { row, successes: increase(row, successesOf), failures, uncounted }
  })
  if (!backend) return outcomes
  // A backend's own outcomes are its proxy's responses. Reaching any server counts as a success.
  const successes = increase(backend, successesOf) + sum(({ attempts }) => attempts)
  const failures = increase(backend, errorsOf)
  return [...outcomes, { row: backend, successes, failures, uncounted: dropped }]
}

/** A server's attempts that have ended without a response. */
function unansweredOf({ attempts, counts, inFlight }: HaproxyStatRow): number {
  // A request in flight already has its response if it is a download or a WebSocket.
  return Math.max(0, attempts - counts.requests - inFlight)
}

function lostAttemptsOf(row: HaproxyStatRow): number {
  return unansweredOf(row) - row.clientAborts
}

/** A backend's requests that have ended without any status. */
function droppedOf({ attempts, counts, inFlight }: HaproxyStatRow): number {
  return attempts - counts.requests - inFlight
}

function errorsOf({ counts }: HaproxyStatRow): number {
  return counts.status_5xx
}

function successesOf({ counts }: HaproxyStatRow): number {
  return counts.status_1xx + counts.status_2xx + counts.status_3xx + counts.status_4xx
}
