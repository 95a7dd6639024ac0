import { Loop } from '../../../runtime/loop.ts'
import { type Release, ResourcePool } from '../../../runtime/resources.ts'
import {
  Monitoring,
  type Task,
  type TaskReport,
  TaskState,
  type TaskStatus,
} from '../../../proto/index.ts'
import { isTerminal, observedState } from '../../../services/task/task.ts'
import { isSameStatus } from '../../../services/task/fields.ts'
import { duration, incrementCounter, PHASE_SECONDS, SIZE } from '../../metrics/instruments.ts'
import type { LoopDeps } from '../../controller/loop.ts'
import type { LoopWriter, WriteWork } from '../../controller/writer.ts'
import { CLOCK_TOLERANCE_MS } from '../../controller/past-times.ts'
import type { Tx } from '../../state/store/types.ts'
import { recordKeptVolumes } from '../../state/kept-volumes.ts'
import { settleLeftVolumes } from '../../state/left-volumes.ts'
import { markVolumesIfVanished } from '../../state/kept-volume-objects.ts'
import { publicError } from './public-error.ts'

const BATCH_MAX = 500
const DEBOUNCE_MS = 1
/**
 * Pause between batches of status writes. The busier the leader is, the more reports share a
 * transaction, and the more reports are superseded by a later report for the same task.
 */
const PASS_PAUSE = { share: 1, maxMs: 200 }

interface Entry {
  readonly nodeId: string
  readonly report: TaskReport
  readonly done: () => void
}

/**
 * Writes the status reports of all agents to the store, in one transaction per batch, and
 * acknowledges them after the commit. Failed writes are retried, and each task's reports stay in
 * order.
 */
export class StatusQueue {
  readonly #deps: LoopDeps
  readonly #loop: Loop
  readonly #writer: LoopWriter
  /** The latest report for each task whose status the store rejected. */
  readonly #refusedReports = new Map<string, Entry>()
  /** Counts the unacknowledged reports of each node. */
  readonly #waiting = new Map<string, ResourcePool>()
  readonly #releases = new Set<Release>()
  #entries: Entry[] = []

  constructor(deps: LoopDeps) {
    this.#deps = deps
    this.#writer = deps.writer('status-queue', 'dispatcher')
    this.#loop = new Loop({
      name: 'status-queue',
      clock: deps.clock,
      random: deps.random,
      log: deps.log,
      debounceMs: DEBOUNCE_MS,
      rest: PASS_PAUSE,
      pass: () => this.#flush(),
    })
  }

  /**
   * Queues the reports from one message and calls `done` once all of them are stored. Returns false
   * if the node already has too many reports queued.
   */
  put(nodeId: string, reports: readonly TaskReport[], done: () => void): boolean {
    if (reports.length === 0) {
      done()
      return true
    }
    let left = reports.length
    const pool =
      this.#waiting.get(nodeId) ?? new ResourcePool(this.#deps.registry, 'status_reports')
    const release = pool.tryAcquire(reports.length)
    if (!release) return false
    this.#waiting.set(nodeId, pool)
    this.#releases.add(release)
    const one = (): void => {
      left -= 1
      if (left > 0) return
      release()
      this.#releases.delete(release)
      if (pool.inUse === 0) this.#waiting.delete(nodeId)
      done()
    }
    for (const report of reports) this.#entries.push({ nodeId, report, done: one })
    this.#loop.trigger()
    return true
  }

  async stop(): Promise<void> {
    await this.#loop.stop()
    this.#entries = []
    for (const release of this.#releases) release()
  }

  async #flush(): Promise<void> {
    this.#retryRefused()
    await this.#write(latestOf(this.#entries))
    this.#loop.triggerIn(this.#writer.dueMs - this.#deps.clock.monotonic())
  }

  async #write(entries: readonly Entry[]): Promise<void> {
    this.#entries = []
    const left = new Set(entries)
    try {
      for await (const done of this.#writer.write(entries, this.#work())) {
        this.#measure(done.map(({ value }) => value))
        for (const { item: entry, value } of done) {
          left.delete(entry)
          if (value.result === 'foreign') this.#warn(entry)
          entry.done()
        }
      }
    } catch (error) {
      this.#entries = [...left, ...this.#entries]
      throw error
    }
    for (const entry of left) this.#refused(entry)
  }

  #work(): WriteWork<Entry, Applied> {
    const { clock } = this.#deps
    return {
      subject: ({ report }) => ({ kind: 'task', id: report.taskId }),
      maxChanges: BATCH_MAX,
      isExternallyVisible: true,
      change: (tx, { nodeId, report }) => applyReport(tx, nodeId, report, clock.now()),
    }
  }

  #measure(batch: readonly Applied[]): void {
    const { registry } = this.#deps
    duration(registry, 'skein_dispatcher_status_batch_tasks', SIZE).observe(batch.length)
    const counts = new Map<Result, number>()
    const phase = { phase: 'total' }
    const total = duration(registry, 'skein_task_phase_duration_seconds', PHASE_SECONDS, phase)
    for (const { result, totalMs } of batch) {
      counts.set(result, (counts.get(result) ?? 0) + 1)
      if (totalMs !== undefined) total.observe(totalMs / 1_000)
    }
    for (const [result, count] of counts)
      incrementCounter(registry, 'skein_dispatcher_status_updates_total', { result }, count)
  }

  /**
   * Saves a status report that the store rejected so that it can be retried, and acknowledges the
   * report so that the agent can report its other tasks. If the leader changes, the agent sends the
   * report again.
   */
  #refused(entry: Entry): void {
    this.#refusedReports.set(entry.report.taskId, { ...entry, done: () => undefined })
    entry.done()
  }

  #retryRefused(): void {
    if (!this.#writer.release()) return
    this.#entries = [...this.#refusedReports.values(), ...this.#entries]
    this.#refusedReports.clear()
  }

  #warn({ nodeId, report }: Entry): void {
    this.#deps.log.warn('node reported the status of a task that is not assigned to it', {
      node: nodeId,
      task_id: report.taskId,
    })
  }
}

/** Drops each report that is superseded by a later report for the same task. */
function latestOf(entries: readonly Entry[]): readonly Entry[] {
  const latest = new Map<string, Entry>()
  const others: Entry[] = []
  for (const entry of entries) {
    const { taskId, status } = entry.report
    const before = latest.get(taskId)
    const isSuperseded =
      before?.nodeId === entry.nodeId && (before.report.status?.state ?? 0) <= (status?.state ?? 0)
    if (before && !isSuperseded) others.push(before)
    const done = (): void => {
      before?.done()
      entry.done()
    }
    latest.set(taskId, isSuperseded ? { ...entry, done } : entry)
  }
  return [...others, ...latest.values()]
}

type Result = 'applied' | 'unknown' | 'foreign' | 'stale' | 'unchanged'

interface Applied {
  readonly result: Result
  /** Time since the task was created. Set only if the task has just started running. */
  readonly totalMs?: number | undefined
}

function applyReport(tx: Tx, nodeId: string, report: TaskReport, nowMs: number): Applied {
  const task = tx.get('task', report.taskId)
  if (!task) return { result: 'unknown' }
  if (task.nodeId !== nodeId) return { result: 'foreign' }
  if (!report.status) return { result: 'unchanged' }
  const merged = mergeStatus(task, report.status, nowMs)
  if (merged === 'stale' || merged === 'unchanged') return { result: merged }
  const updated = { ...task, status: merged }
  tx.update('task', updated)
  recordKeptVolumes(tx, task, updated)
  settleLeftVolumes(tx, task, updated, nowMs)
  markVolumesIfVanished(tx, task, updated)
  return { result: 'applied', totalMs: totalMsOf(task, merged, nowMs) }
}

/**
 * Merges a reported status into the stored status. The state can only advance, and a terminal state
 * never changes. Transition times come from the manager's clock, because the agents' clocks may be
 * skewed.
 */
export function mergeStatus(
  task: Task,
  reported: TaskStatus,
  nowMs: number,
): TaskStatus | 'stale' | 'unchanged' {
  const before = task.status
  const state = observedState(task)
  if (reported.state < state || reported.state < TaskState.ASSIGNED) return 'stale'
  if (isTerminal(state) && reported.state !== state) return 'stale'
  const same = reported.state === state
  // After a restart, an agent may no longer know that the task has passed its monitoring period.
  const wasProven = before?.monitoring === Monitoring.PROVEN
  const isProven = reported.monitoring === Monitoring.PROVEN
  if (same && before && isOlder(reported, before) && (wasProven || !isProven)) return 'stale'
  const runs = reported.state === TaskState.RUNNING
  const merged: TaskStatus = {
    ...reported,
    error: publicError(reported.error, task),
    appliedAtMs: same ? (before?.appliedAtMs ?? nowMs) : nowMs,
    runningAtMs: before?.runningAtMs || (runs ? nowMs : 0),
    monitoring: wasProven ? Monitoring.PROVEN : reported.monitoring,
  }
  const isSame = before?.runningAtMs === merged.runningAtMs && isSameStatus(before, merged)
  return isSame ? 'unchanged' : merged
}

/**
 * Returns whether the reported status is older than the stored status. If the report is much older,
 * it is not treated as stale, because that indicates that the node's clock was set back.
 */
function isOlder(reported: TaskStatus, before: TaskStatus): boolean {
  const ageMs = before.observedAtMs - reported.observedAtMs
  return ageMs > 0 && ageMs < CLOCK_TOLERANCE_MS
}

function totalMsOf(task: Task, status: TaskStatus, nowMs: number): number | undefined {
  const ran = task.status?.runningAtMs === 0 && status.runningAtMs !== 0
  const createdAtMs = task.meta?.createdAtMs
  return ran && createdAtMs !== undefined ? nowMs - createdAtMs : undefined
}
