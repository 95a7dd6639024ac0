// The managers stop a healthy task only when its successor serves or is prepared, or for another
// reason that docs/design/replacement.md names. An update leaves at most `parallelism` gaps.
import { type Task, TaskState } from '../../../proto/index.ts'
import { isDesired, isRunnable, observedState, taskName } from '../../../services/task/task.ts'
import type { World } from '../cluster.ts'
import { DECIDED_MS } from '../invariants.ts'
import { bySlot, serves } from '../slots.ts'
import type { ReportViolation } from './observer.ts'
import { type StopReason, stopReason } from './stop-reasons.ts'

export class Handovers {
  readonly stats = { 'prepared handovers': 0 }
  readonly #world: World
  readonly #report: ReportViolation
  /** For each serving task, the latest reason to stop it, and until when that reason held. */
  #serving = new Map<string, { readonly reason?: StopReason; readonly untilMs: number }>()
  /** The successors for which an update has stopped a task first, and which do not run yet. */
  #gaps: readonly Task[] = []

  constructor(world: World, report: ReportViolation) {
    this.#world = world
    this.#report = report
  }

  committed(): void {
    const { invariants, timeline } = this.#world
    const nowMs = timeline.monotonic()
    const before = this.#serving
    this.#serving = new Map()
    const running = [...invariants.tasks.values()].filter(t => isDesired(t) || before.has(t.id))
    for (const slot of bySlot(running).values())
      for (const task of slot) {
        // Only a manager can reject a task that runs.
        const isRejected = observedState(task) === TaskState.REJECTED && before.has(task.id)
        if (observedState(task) !== TaskState.RUNNING && !isRejected) continue
        const others = slot.filter(other => other !== task && isRunnable(other))
        const reason = stopReason(task, others, invariants)
        const last = before.get(task.id) ?? { untilMs: 0 }
        const latest = reason
          ? { reason, untilMs: Infinity }
          : { ...last, untilMs: Math.min(last.untilMs, nowMs) }
        if (serves(task)) this.#serving.set(task.id, latest)
        else if (isDesired(task) && !isRejected) continue
        else if (latest.untilMs < nowMs - DECIDED_MS)
          this.#report(
            `task ${taskName(task)} (${task.id}) is stopped before its successor is ready`,
          )
        else if (reason === 'prepared for an update' && last.reason === reason) this.#gap(others)
      }
  }

  #gap(others: readonly Task[]): void {
    const { invariants } = this.#world
    const successor = others.at(-1) as Task
    this.stats['prepared handovers'] += 1
    this.#gaps = [...this.#gaps, successor]
      .flatMap(({ id }) => invariants.tasks.get(id) ?? [])
      .filter(task => isRunnable(task) && !serves(task) && invariants.works(task.nodeId))
    const { spec, meta } = invariants.services.get(successor.serviceId) ?? {}
    const limits = [spec?.update, spec?.rollback].map(config => config?.parallelism ?? 1)
    const { length } = this.#gaps.filter(
      task => task.serviceId === successor.serviceId && task.specVersion === meta?.specVersion,
    )
    if (limits.every(limit => limit > 0 && length > limit))
      this.#report(`the update of ${successor.serviceName} has stopped ${length} slots at once`)
  }
}
