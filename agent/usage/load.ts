// Smooths the usage samples, and decides when the leader needs a new report for placement.
import type { Load, LoadReport } from '../../proto/index.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { UsageReading } from './meters.ts'

/** The time constant of the moving averages. */
const SMOOTHING_MS = 60_000
/** For this long after its first sample, a task may use less than it will later. */
export const WARM_UP_MS = 120_000
/** If no sample has been taken for this long, the node withdraws its report. */
const STALE_MS = 60_000
/** A change is reported if it exceeds both the share of the reported value and the fixed amount. */
const NOTICEABLE = { share: 0.1, milliCpus: 100, memoryMib: 32 } as const

const WITHDRAWN: LoadReport = { outside: null, tasks: [], kernelId: '' }

/** In cores and bytes. */
interface Rates {
  readonly cpus: number
  readonly memory: number
}

interface Tracked extends Rates {
  readonly sinceMs: number
  readonly cpuSeconds: number
}

export class LoadTracker {
  readonly #clock: Clock
  readonly #kernelId: string
  #tasks = new Map<string, Tracked>()
  #outside: Tracked | undefined
  #sampledMs = 0
  #current = WITHDRAWN
  #sent = WITHDRAWN

  constructor(clock: Clock, kernelId: string) {
    this.#clock = clock
    this.#kernelId = kernelId
  }

  /** Adds one reading of the host and of each running task, by task ID. */
  add(host: UsageReading | undefined, readings: ReadonlyMap<string, UsageReading>): void {
    const nowMs = this.#clock.monotonic()
    const elapsedMs = nowMs - this.#sampledMs
    this.#sampledMs = nowMs
    const tasks = new Map<string, Tracked>()
    const inside = { cpus: 0, memory: 0 }
    for (const [id, reading] of readings) {
      if (!isKnown(reading)) continue
      const before = this.#tasks.get(id)
      const rates = ratesOf(reading, before, elapsedMs)
      inside.cpus += rates.cpus
      inside.memory += rates.memory
      const mean = smoothed(before, rates, elapsedMs)
      // Memory that a task has taken is unavailable at once, so only decreases are smoothed.
      const memory = Math.max(mean.memory, rates.memory)
      const sinceMs = before?.sinceMs ?? nowMs
      tasks.set(id, { cpus: mean.cpus, memory, sinceMs, cpuSeconds: reading.cpuSeconds })
    }
    this.#tasks = tasks
    this.#outside = host && isKnown(host) ? this.#remainder(host, inside, elapsedMs) : undefined
    this.#current = this.#report(nowMs)
  }

  /**
   * Returns the report to send with the next heartbeat, or undefined if the leader's copy is still
   * accurate.
   * @param isNewSession whether the leader must be assumed to have no report
   */
  take(isNewSession: boolean): LoadReport | undefined {
    if (isNewSession) this.#sent = WITHDRAWN
    if (this.#clock.monotonic() - this.#sampledMs > STALE_MS) this.#current = WITHDRAWN
    if (!isNoticeable(this.#sent, this.#current)) return undefined
    this.#sent = this.#current
    return this.#sent
  }

  #remainder(host: UsageReading, inside: Rates, elapsedMs: number): Tracked {
    const all = ratesOf(host, this.#outside, elapsedMs)
    const rest = {
      cpus: Math.max(0, all.cpus - inside.cpus),
      memory: Math.max(0, all.memory - inside.memory),
    }
    return { ...smoothed(this.#outside, rest, elapsedMs), sinceMs: 0, cpuSeconds: host.cpuSeconds }
  }

  #report(nowMs: number): LoadReport {
    if (!this.#outside) return WITHDRAWN
    const tasks = Array.from(this.#tasks, ([id, task]) =>
      toLoad(id, task, nowMs - task.sinceMs < WARM_UP_MS),
    )
    return { outside: toLoad('', this.#outside, false), tasks, kernelId: this.#kernelId }
  }
}

function isKnown({ cpuSeconds, residentBytes }: UsageReading): boolean {
  return Number.isFinite(cpuSeconds) && Number.isFinite(residentBytes)
}

function ratesOf(reading: UsageReading, before: Tracked | undefined, elapsedMs: number): Rates {
  // The counter starts at 0 again when a container is restarted.
  const seconds = before ? Math.max(0, reading.cpuSeconds - before.cpuSeconds) : 0
  return {
    cpus: elapsedMs > 0 ? (seconds * 1_000) / elapsedMs : 0,
    memory: Math.max(0, reading.residentBytes),
  }
}

function smoothed(before: Rates | undefined, now: Rates, elapsedMs: number): Rates {
  if (!before) return now
  const weight = 1 - Math.exp(-elapsedMs / SMOOTHING_MS)
  return {
    cpus: before.cpus + weight * (now.cpus - before.cpus),
    memory: before.memory + weight * (now.memory - before.memory),
  }
}

function toLoad(taskId: string, { cpus, memory }: Rates, warmingUp: boolean): Load {
  const [milliCpus, memoryMib] = [Math.round(cpus * 1_000), Math.round(memory / 2 ** 20)]
  return { taskId, milliCpus, memoryMib, warmingUp }
}

function isNoticeable(sent: LoadReport, now: LoadReport): boolean {
  if (sent === now) return false
  if (!sent.outside || !now.outside || sent.tasks.length !== now.tasks.length) return true
  const known = new Map(sent.tasks.map(load => [load.taskId, load]))
  return (
    differs(sent.outside, now.outside) ||
    now.tasks.some(load => differs(known.get(load.taskId), load)) ||
    // Many small changes can add up to a large one.
    differs(sumOf(sent.tasks), sumOf(now.tasks))
  )
}

function differs(sent: Load | undefined, now: Load): boolean {
  if (sent?.warmingUp !== now.warmingUp) return true
  return (['milliCpus', 'memoryMib'] as const).some(
    key => Math.abs(now[key] - sent[key]) > Math.max(NOTICEABLE[key], NOTICEABLE.share * sent[key]),
  )
}

function sumOf(loads: readonly Load[]): Load {
  const sum = (key: 'milliCpus' | 'memoryMib'): number =>
    loads.reduce((total, load) => total + load[key], 0)
  return { taskId: '', milliCpus: sum('milliCpus'), memoryMib: sum('memoryMib'), warmingUp: false }
}
