// How the working revision responded when it last served. Counters cover a task's whole life, so
// their sums show neither that an outage has ended nor that one has begun.
import type {
  ErrorSurge,
  ResponseCounts,
  RouteCounters,
  TaskCounters,
} from '../../../../proto/index.ts'
import { responsesOf } from '../../../../services/routes/counters.ts'
import { NO_RESPONSES } from '../responses.ts'
import { STRAY_MAX } from '../../../../services/release/error-rate.ts'

/** A revision works if it has this many successes in a row, or twice as many among few errors. */
const SUCCESSES_MIN = 10
/** A task's errors do not show that it is failing if it has had no request for this long. */
const IDLE_MAX_MS = 60_000
/** Every period has a response, so this many periods are always enough for a baseline. */
const PERIODS_MAX = 2 * SUCCESSES_MIN + STRAY_MAX

interface Outcomes {
  readonly successes: number
  readonly errors: number
}

/** Responses whose order is unknown. */
interface Period extends Outcomes {
  /** When the last one was seen, in Unix ms. */
  readonly atMs: number
}

export class ResponseBaseline {
  /** The latest counters, by node, route and task. */
  readonly #seen = new Map<string, Outcomes>()
  /** Newest first. */
  #periods: readonly Period[] = []

  /** @param sample the counters of each node, by node ID */
  record(
    sample: ReadonlyMap<string, readonly RouteCounters[]>,
    taskIds: ReadonlySet<string>,
    nowMs: number,
  ): void {
    const parts = [...sample].flatMap(([nodeId, routes]) =>
      routes.flatMap(({ routeId, tasks, surge }) =>
        tasks
          .filter(({ taskId }) => taskIds.has(taskId))
          .map(task => this.#increase(`${nodeId} ${routeId} ${task.taskId}`, task, surge, nowMs)),
      ),
    )
    const added = [0, 1].map(at => merge(parts.flatMap(each => each[at] ?? [])))
    this.#periods = [...added.filter(hasResponses), ...this.#periods].slice(0, PERIODS_MAX)
  }

  /**
   * Returns the latest responses in the `others` fields, or undefined if nothing was recorded.
   * @param troubledUntilMs errors up to this time are left out, because a dependency explains them
   */
  latest(troubledUntilMs: () => number): ResponseCounts | undefined {
    if (this.#seen.size === 0) return undefined
    let [successes, errors] = [0, 0]
    for (const period of this.#periods) {
      successes += period.successes
      if (period.errors > 0 && period.atMs > troubledUntilMs()) errors += period.errors
      if (errors > STRAY_MAX || successes >= SUCCESSES_MIN * (errors > 0 ? 2 : 1)) break
    }
    return { ...NO_RESPONSES, othersTotal: successes + errors, othersErrors: errors }
  }

  /** Returns a task's new responses: those of its streak or its route's surge, then the others. */
  #increase(
    key: string,
    task: TaskCounters,
    surge: ErrorSurge | null,
    nowMs: number,
  ): readonly Period[] {
    const { counters, successStreak = 0, failureStreak = 0, idleMs = 0 } = task
    if (!counters) return []
    const before = this.#seen.get(key) ?? { successes: 0, errors: 0 }
    const errors = counters.status_5xx
    const after = { successes: responsesOf(counters) - errors, errors }
    this.#seen.set(key, after)
    if (idleMs > IDLE_MAX_MS) return []
    const all = { ...subtract(after, before), atMs: nowMs - idleMs }
    const recent =
      surge && successStreak + failureStreak === 0
        ? { successes: surge.total - surge.errors, errors: surge.errors }
        : { successes: successStreak, errors: failureStreak }
    const earlier = { ...all, ...subtract(all, recent) }
    return [{ ...all, ...subtract(all, earlier) }, earlier].filter(hasResponses)
  }
}

/** Never returns a negative count, not even after an agent has restarted its counters. */
function subtract(from: Outcomes, { successes, errors }: Outcomes): Outcomes {
  return {
    successes: Math.max(0, from.successes - successes),
    errors: Math.max(0, from.errors - errors),
  }
}

function merge(periods: readonly Period[]): Period {
  return {
    successes: periods.reduce((sum, { successes }) => sum + successes, 0),
    errors: periods.reduce((sum, { errors }) => sum + errors, 0),
    atMs: periods.reduce((last, { atMs }) => Math.max(last, atMs), 0),
  }
}

function hasResponses({ successes, errors }: Outcomes): boolean {
  return successes + errors > 0
}
