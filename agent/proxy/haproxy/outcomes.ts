// Determines how each server's requests ended between two samples of HAProxy's counters.
import { BACKEND_ROW, type HaproxyStatRow } from './socket/stats.ts'

export interface ServerOutcomes {
  readonly row: HaproxyStatRow
  readonly successes: number
  /** Requests that ended with a 5xx status, or that the server closed without a response. */
  readonly failures: number
}

/**
 * No counter shows that a server closed a request without a response, so this looks for attempts
 * that are not accounted for. Those include retries. The backend's row counts each request once,
 * with a status even if the client cancels it, and therefore limits the failures of its servers.
 */
export function serverOutcomes(
  rows: readonly HaproxyStatRow[],
  previousOf: (row: HaproxyStatRow) => HaproxyStatRow | undefined,
): readonly ServerOutcomes[] {
  const increase = (row: HaproxyStatRow, of: (row: HaproxyStatRow) => number): number => {
    const previous = previousOf(row)
    return Math.max(0, of(row) - (previous ? of(previous) : 0))
  }
  const limits = new Map<string, number>()
  for (const row of rows.filter(({ server }) => server === BACKEND_ROW)) {
    const failed = increase(
      row,
      ({ attempts, inFlight, counts }) => attempts - inFlight - counts.requests + counts.status_5xx,
    )
    limits.set(row.backend, failed)
  }
  const reached = new Set<string>()
  const servers = rows.flatMap(row => {
    if (row.server === BACKEND_ROW) return []
    if (increase(row, ({ attempts }) => attempts) > 0) reached.add(row.backend)
    const errors = increase(row, ({ counts }) => counts.status_5xx)
    const lost = increase(row, each => each.attempts - each.clientAborts - successesOf(each))
    const limit = limits.get(row.backend)
    const failures = Math.min(limit ?? errors, Math.max(errors, lost - row.inFlight))
    if (limit) limits.set(row.backend, limit - failures)
    return { row, successes: increase(row, successesOf), failures }
  })
  // A backend's own outcomes are its proxy's responses. Reaching any server counts as a success.
  const backends = rows
    .filter(({ server }) => server === BACKEND_ROW)
    .map(row => ({
      row,
      successes: increase(row, successesOf) + Number(reached.has(row.backend)),
      failures: increase(row, ({ counts }) => counts.status_5xx),
    }))
  return [...servers, ...backends]
}

function successesOf({ counts }: HaproxyStatRow): number {
  return counts.status_1xx + counts.status_2xx + counts.status_3xx + counts.status_4xx
}
