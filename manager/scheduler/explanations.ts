import type { Explanation, Task } from '../../proto/index.ts'
import type { LoopWriter, WriteWork } from '../controller/writer.ts'
import type { GaugeReaders, GaugeReading } from '../metrics/instruments.ts'
import { equal } from '../../runtime/equal.ts'
import type { Tx } from '../state/store/types.ts'
import { explainOn } from './explain.ts'
import { grouped, shapeKey } from './shape.ts'
import { isPending } from './waiting.ts'
import type { InlinePlacerDeps } from './inline-placer.ts'

/** Maximum number of nodes in a task's stored explanation. ExplainTask returns all of them. */
const STORED_NODES_MAX = 20
/**
 * Minimum interval between refreshes of the explanations for all unschedulable tasks. The interval
 * grows with the number of such tasks.
 */
const RENEW_MS = 1_000
const RENEW_MS_PER_TASK = 1

type ExplanationDeps = Pick<InlinePlacerDeps, 'clock' | 'view' | 'waiting' | 'addresses'>

/**
 * Records on each unschedulable task the reason why no node can run it, and counts these tasks by
 * reason.
 */
export class Explanations {
  readonly #deps: ExplanationDeps
  readonly #reasons = new Set<string>()
  /**
   * The monotonic time at which the explanations for all unschedulable tasks were last refreshed.
   */
  #renewedMs = -Infinity

  constructor(deps: ExplanationDeps) {
    this.#deps = deps
  }

  /**
   * Writes explanations for tasks that have just become unschedulable. Also refreshes the
   * explanations for all other unschedulable tasks if they are outdated and the minimum interval
   * has passed.
   * @returns the time of the next refresh, as a clock.now() value, or undefined if no refresh is
   * needed
   */
  async write(parked: readonly Task[], writer: LoopWriter): Promise<number | undefined> {
    const { clock, view, waiting } = this.#deps
    const dueMs = this.#renewedMs + Math.max(RENEW_MS, waiting.parked * RENEW_MS_PER_TASK)
    const isRenewal = waiting.isOutdated && clock.monotonic() >= dueMs
    if (isRenewal) {
      waiting.isOutdated = false
      this.#renewedMs = clock.monotonic()
    }
    const keyOf = (task: Task): string | undefined =>
      view.differsFromShape(task) ? undefined : shapeKey(task, view.networks)
    const changed = this.#updates(
      isRenewal ? waiting.lots() : grouped(parked, keyOf, view.networks),
    )
    await writer.all(changed, EXPLAINING)
    if (!waiting.isOutdated || waiting.parked === 0) return undefined
    return clock.now() + Math.ceil(Math.max(0, dueMs - clock.monotonic()))
  }

  /** Returns the scheduling explanations that differ from those currently stored in the tasks. */
  #updates(lots: Iterable<readonly Task[]>): readonly ExplanationUpdate[] {
    const { view, addresses } = this.#deps
    const updates: ExplanationUpdate[] = []
    for (const lot of lots) {
      const [model] = lot
      if (!model) continue
      const explanation = withoutSteps(
        view.forTask(model, () =>
          explainOn(model, view, { addresses, nodesMax: STORED_NODES_MAX }),
        ),
      )
      // Many tasks share the same explanation object, so compare each object only once.
      const known = new Map<Explanation | null, boolean>()
      const isKnown = (stored: Explanation | null): boolean => {
        return known.getOrInsertComputed(stored, () => equal(stored, explanation))
      }
      for (const task of lot)
        if (task.status?.error !== explanation.summary || !isKnown(task.explanation))
          updates.push({ id: task.id, explanation })
    }
    return updates
  }

  readonly gauges: GaugeReaders = {
    skein_scheduler_pending_tasks: () => this.#countByReason(),
    skein_scheduler_oldest_pending_seconds: () => this.#oldestSeconds(),
  }

  /**
   * Counts unschedulable tasks by reason. A reason that no longer applies to any task is reported
   * with a count of 0.
   */
  #countByReason(): GaugeReading {
    const counts = new Map<string, number>([...this.#reasons].map(reason => [reason, 0]))
    for (const lot of this.#deps.waiting.lots())
      for (const task of lot) {
        const reason = task.explanation?.rootCause || 'no-nodes'
        this.#reasons.add(reason)
        counts.set(reason, (counts.get(reason) ?? 0) + 1)
      }
    return [...counts].map(([reason, count]) => [{ reason }, count])
  }

  #oldestSeconds(): number {
    const nowMs = this.#deps.clock.now()
    let oldestMs = nowMs
    for (const lot of this.#deps.waiting.lots())
      for (const task of lot) oldestMs = Math.min(oldestMs, task.meta?.createdAtMs ?? oldestMs)
    return (nowMs - oldestMs) / 1_000
  }
}

/** Steps are not part of the log format. ExplainTask computes them for each request. */
function withoutSteps(explanation: Explanation): Explanation {
  const suggestions = explanation.suggestions.map(each => ({ ...each, steps: [] }))
  return { ...explanation, suggestions }
}

interface ExplanationUpdate {
  readonly id: string
  readonly explanation: Explanation
}

const EXPLAINING: WriteWork<ExplanationUpdate, void> = {
  subject: ({ id }) => ({ kind: 'task', id }),
  change: writeExplanation,
}

function writeExplanation(tx: Tx, { id, explanation }: ExplanationUpdate): void {
  const task = tx.get('task', id)
  if (!task?.status || !isPending(task)) return
  const status = { ...task.status, error: explanation.summary }
  tx.update('task', { ...task, status, explanation })
}
