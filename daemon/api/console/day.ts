// Summarizes each service's failures, scheduling delays, restarts and changes over the last 24
// hours, in 30-minute periods. The result depends only on the events and their order.
import type { ActivityPeriod, ServiceActivity } from '../../../proto/console.ts'
import type { Event } from '../../../proto/index.ts'

export const PERIOD_MS = 30 * 60_000
const PERIODS = 48
/** A task is reported as waiting only if it has been unscheduled for at least this long. */
const WAIT_MS = 60_000

const TASK_FAILED: ReadonlySet<string> = new Set(['failed', 'rejected', 'orphaned'])
const UPDATE_FAILED: ReadonlySet<string> = new Set(['update-pause', 'rollback-pause'])
const CHANGED: ReadonlySet<string> = new Set(['create', 'update'])

/** A service's activity, keyed by period number. Periods are numbered from the Unix epoch. */
type Marks = Map<number, ActivityPeriod>

interface UnscheduledTask {
  readonly serviceId: string
  readonly sinceMs: number
}

export class ActivityTracker {
  readonly #marks = new Map<string, Marks>()
  /** Unscheduled tasks by task ID. */
  readonly #unplaced = new Map<string, UnscheduledTask>()
  /**
   * The version of each service's newest event. If a task's recorded cause has this version, the
   * task was created by a change to the service rather than by a restart.
   */
  readonly #versions = new Map<string, number>()
  /**
   * Slots whose last task completed, as job tasks do. The next task in such a slot is not counted
   * as a restart.
   */
  readonly #finished = new Set<string>()

  note(event: Event): void {
    if (event.serviceId === '') return
    if (event.kind === 'service') this.#noteService(event)
    else if (event.kind === 'task') this.#noteTask(event)
  }

  /**
   * Handles a gap in the event stream by discarding any state that a missed event might have
   * cleared.
   */
  noteGap(): void {
    this.#unplaced.clear()
    this.#versions.clear()
    this.#finished.clear()
  }

  /** Discards activity that is more than a day old. */
  prune(nowMs: number): void {
    const first = firstPeriod(nowMs)
    for (const [id, marks] of this.#marks) {
      for (const period of marks.keys()) if (period < first) marks.delete(period)
      if (marks.size === 0) this.#marks.delete(id)
    }
  }

  /**
   * Returns the last 24 hours of activity for the given services, ending with the current period.
   */
  of(serviceIds: readonly string[], nowMs: number): Omit<ServiceActivity, 'knownSinceMs'> {
    const first = firstPeriod(nowMs)
    const waits = new Map<string, Marks>()
    for (const { serviceId, sinceMs } of this.#unplaced.values())
      addWait(waits, serviceId, Math.max(sinceMs, first * PERIOD_MS), nowMs, sinceMs)
    const services: Record<string, readonly ActivityPeriod[]> = {}
    for (const id of serviceIds) {
      const found = new Map<number, ActivityPeriod>()
      for (const marks of [this.#marks.get(id), waits.get(id)])
        for (const [period, mark] of marks ?? [])
          if (period >= first)
            found.set(period, { ...found.get(period), ...mark, at: period - first })
      if (found.size > 0) services[id] = [...found.values()].toSorted((a, b) => a.at - b.at)
    }
    return { startMs: first * PERIOD_MS, periodMs: PERIOD_MS, periods: PERIODS, services }
  }

  #noteService({ action, serviceId, name, version, atMs, author }: Event): void {
    if (action === 'remove') {
      this.#versions.delete(serviceId)
      for (const slot of this.#finished)
        if (slot.startsWith(`${name}.`)) this.#finished.delete(slot)
      for (const [id, task] of this.#unplaced)
        if (task.serviceId === serviceId) this.#unplaced.delete(id)
      return
    }
    this.#versions.set(serviceId, version)
    if (CHANGED.has(action)) add(this.#marks, serviceId, atMs, 'changes')
    // A paused update counts as a failure only if a control loop paused it, because users can also
    // pause updates manually.
    const isFailure = UPDATE_FAILED.has(action) && author.startsWith('loop:')
    if (isFailure) add(this.#marks, serviceId, atMs, 'failures')
  }

  #noteTask({ action, objectId, serviceId, name, atMs, causeVersion }: Event): void {
    if (action === 'create') {
      const isForChange = causeVersion === 0 || causeVersion === this.#versions.get(serviceId)
      const isNext = this.#finished.delete(name)
      if (!isForChange && !isNext) add(this.#marks, serviceId, atMs, 'restarts')
      this.#unplaced.set(objectId, { serviceId, sinceMs: atMs })
      return
    }
    const unplaced = this.#unplaced.get(objectId)
    if (unplaced && this.#unplaced.delete(objectId))
      addWait(this.#marks, serviceId, unplaced.sinceMs, atMs, unplaced.sinceMs)
    if (TASK_FAILED.has(action)) add(this.#marks, serviceId, atMs, 'failures')
    if (action === 'complete') this.#finished.add(name)
  }
}

const periodOf = (atMs: number): number => Math.floor(atMs / PERIOD_MS)
const firstPeriod = (nowMs: number): number => periodOf(nowMs) - PERIODS + 1

type Count = 'changes' | 'failures' | 'restarts'

function markAt(
  all: Map<string, Marks>,
  serviceId: string,
  period: number,
): [Marks, ActivityPeriod] {
  const marks = all.getOrInsertComputed(serviceId, () => new Map())
  return [marks, marks.get(period) ?? { at: 0 }]
}

function add(all: Map<string, Marks>, serviceId: string, atMs: number, count: Count): void {
  const period = periodOf(atMs)
  const [marks, mark] = markAt(all, serviceId, period)
  marks.set(period, { ...mark, [count]: (mark[count] ?? 0) + 1 })
}

/**
 * @param sinceMs when the task started waiting to be scheduled, which may be more than a day ago
 */
function addWait(
  all: Map<string, Marks>,
  serviceId: string,
  fromMs: number,
  toMs: number,
  sinceMs: number,
): void {
  if (toMs - sinceMs < WAIT_MS) return
  const last = periodOf(toMs)
  for (let period = Math.max(periodOf(fromMs), last - PERIODS); period <= last; period++) {
    const [marks, mark] = markAt(all, serviceId, period)
    marks.set(period, { ...mark, hasWaited: true })
  }
}
