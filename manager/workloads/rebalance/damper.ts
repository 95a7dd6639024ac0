import type { Task } from '../../../proto/index.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { MoveGain } from './gain.ts'

/** Measurements must call for an automatic move in every pass for this long. */
export const SUSTAINED_MS = 5 * 60_000
/** How often to plan again while a move is waiting. */
const RECHECK_MS = 60_000
/** After a move because of measurements, the service is not moved for load again for this long. */
export const REST_MS = 6 * 3_600_000

/** Keeps automatic rebalancing from following peaks and cycles in usage. */
export class MoveDamper {
  readonly #clock: Clock
  /** Since when measurements have called for moving each task, as of the previous pass. */
  #wanted = new Map<string, number>()
  #wantedNow = new Map<string, number>()
  #passedMs = 0
  /** When each service's last move because of measurements began. */
  readonly #movedMs = new Map<string, number>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  allows({ id, serviceId }: Task, { level, isByUsage }: MoveGain): boolean {
    // Moves that spread a service's replicas do not depend on measurements.
    if (level !== Infinity) return true
    const nowMs = this.#clock.monotonic()
    if (nowMs - (this.#movedMs.get(serviceId) ?? -Infinity) < REST_MS) return false
    if (!isByUsage) return true
    // Nothing is planned while the cluster is busy, so a long gap proves nothing.
    if (nowMs - this.#passedMs > 3 * RECHECK_MS) this.#wanted.clear()
    const sinceMs = this.#wanted.get(id) ?? nowMs
    this.#wantedNow.set(id, sinceMs)
    return nowMs - sinceMs >= SUSTAINED_MS
  }

  /**
   * Ends a planning pass.
   * @returns when to plan again, in Unix ms, if a move is waiting
   */
  passed(moved: readonly Task[]): number | undefined {
    const nowMs = this.#clock.monotonic()
    this.#passedMs = nowMs
    for (const [id, atMs] of this.#movedMs) if (nowMs - atMs >= REST_MS) this.#movedMs.delete(id)
    for (const { id, serviceId } of moved)
      if (this.#wantedNow.has(id)) this.#movedMs.set(serviceId, nowMs)
    this.#wanted = this.#wantedNow
    this.#wantedNow = new Map()
    return this.#wanted.size > 0 ? this.#clock.now() + RECHECK_MS : undefined
  }
}
