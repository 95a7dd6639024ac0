// Decides whether a service was killed because its neighbours took its room. The room is measured
// from what the others use, so it is known even if the victim grew and exited between two samples.
// @see docs/design/memory.md#kills
import type { Task } from '../../proto/index.ts'
import type { Clock } from '../../runtime/clock.ts'
import { WATCH_MS } from '../../services/release/working-revision.ts'
import { SAMPLE_MS } from '../usage/time-series.ts'

export interface ServiceMemory {
  /** What the service's containers use on this node. */
  readonly usedBytes: number
  /** That, and the available memory. */
  readonly roomBytes: number
}

/** All times are monotonic. */
interface ServiceRecord {
  /** The newest spec version on this node. */
  specVersion: number
  /** What the service used when that version arrived, or 0 if that is unknown. */
  formerBytes: number
  /** When its latest container started. */
  startedAtMs: number
  /** Its largest room in the minute since then. */
  peakRoomBytes: number
  measuredAtMs: number
}

export class Headroom {
  readonly #clock: Clock
  readonly #measure: (task: Task) => ServiceMemory
  readonly #services = new Map<string, ServiceRecord>()

  constructor(clock: Clock, measure: (task: Task) => ServiceMemory) {
    this.#clock = clock
    this.#measure = measure
  }

  /** Call this when a container has been created, has started or has exited. */
  observed(task: Task, isRunning: boolean): void {
    const { serviceId, specVersion } = task
    if (serviceId === '') return
    const nowMs = this.#clock.monotonic()
    const record = this.#services.get(serviceId) ?? {
      specVersion,
      formerBytes: 0,
      startedAtMs: nowMs,
      peakRoomBytes: 0,
      measuredAtMs: -Infinity,
    }
    this.#services.set(serviceId, record)
    // Containers that have only just started may belong to a release that leaks.
    if (specVersion > record.specVersion && nowMs - record.startedAtMs >= WATCH_MS)
      record.formerBytes = this.#measure(task).usedBytes
    record.specVersion = Math.max(record.specVersion, specVersion)
    if (!isRunning) return
    record.startedAtMs = nowMs
    // Replicas that start together share a measurement, which reads the cgroups of all of them.
    if (task.crashCount === 0 && nowMs - record.measuredAtMs < SAMPLE_MS) return
    record.peakRoomBytes = 0
    this.#sample(record, task)
  }

  /** Call this regularly, with the tasks of all known containers. */
  update(tasks: readonly Task[]): void {
    const nowMs = this.#clock.monotonic()
    const byService = new Map(tasks.map(task => [task.serviceId, task]))
    for (const [id, record] of this.#services) {
      const task = byService.get(id)
      if (!task) this.#services.delete(id)
      else if (nowMs - record.startedAtMs < WATCH_MS && nowMs - record.measuredAtMs >= SAMPLE_MS)
        this.#sample(record, task)
    }
  }

  /**
   * Whether the room was too small for the previous revision too. It may be larger by
   * `marginBytes`, if the neighbours took most of what the service had to spare.
   * @param roomBytes the service's room at the kill
   */
  wasTaken({ serviceId }: Task, roomBytes: number, marginBytes: number): boolean {
    const record = this.#services.get(serviceId)
    if (!record) return false
    const spareBytes = Math.max(0, record.peakRoomBytes - record.formerBytes)
    return roomBytes < record.formerBytes + Math.min(marginBytes, spareBytes / 2)
  }

  #sample(record: ServiceRecord, task: Task): void {
    record.peakRoomBytes = Math.max(record.peakRoomBytes, this.#measure(task).roomBytes)
    record.measuredAtMs = this.#clock.monotonic()
  }
}
