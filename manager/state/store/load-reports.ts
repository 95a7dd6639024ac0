// The latest usage that each node has reported. It lives in the leader's memory only: a new leader
// starts with none, and every agent reports again when it connects.
import type { Load, LoadReport, Resources } from '../../../proto/index.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { ObjectKind, StoreTables } from '../../../services/kinds/tables.ts'
import { holdsResources } from '../../../services/task/task.ts'
import { NO_RESOURCES } from '../../../services/resource/resource.ts'

/** A report is discarded this long after the session that sent it has ended. */
export const REPORT_EXPIRY_MS = 60_000
/** An agent measures at most this many tasks. */
const TASKS_MAX = 1_000
const KERNEL_ID_MAX = 64
/**
 * New reports become visible at most this often, because the scheduler then reads all of them. The
 * interval grows with the number of tasks, so that reading takes a small share of the time.
 */
const SNAPSHOT_MS = 1_000
const SNAPSHOT_MS_PER_TASK = 0.1

/** CPU in nano-CPUs and memory in bytes. Both are whole numbers, so their sums are exact. */
export interface Amount {
  readonly cpus: number
  readonly memory: number
}

export interface ReportedTask extends Amount {
  /** Empty for a standalone container. */
  readonly serviceId: string
  readonly isWarmingUp: boolean
}

export interface ReportedNode {
  readonly outside: Amount
  readonly tasks: ReadonlyMap<string, ReportedTask>
  readonly kernelId: string
  readonly sessionId: string
}

interface Objects {
  get<K extends ObjectKind>(kind: K, id: string): StoreTables[K] | undefined
}

interface Session {
  readonly id: string
  readonly nodeId: string
}

export interface LoadSnapshot {
  readonly nodes: ReadonlyMap<string, ReportedNode>
  /** The latest sample of each service, preferably from a task that had warmed up. */
  readonly history: ReadonlyMap<string, ReportedTask>
}

export class LoadReports {
  readonly #clock: Clock
  readonly #nodes = new Map<string, ReportedNode>()
  readonly #history = new Map<string, ReportedTask>()
  /** The functions that cancel the expiry of disconnected nodes' reports. */
  readonly #expiries = new Map<string, () => void>()
  #snapshot: LoadSnapshot | undefined
  #hasChanged = false
  #nextSnapshotMs = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /**
   * Replaces a node's report. Tasks that are not running on that node are ignored, and no amount
   * can exceed the node's capacity.
   */
  record(tx: Objects, { id: sessionId, nodeId }: Session, report: LoadReport): void {
    this.#discard(nodeId)
    if (!report.outside) return
    const capacity = tx.get('node', nodeId)?.description?.resources ?? NO_RESOURCES
    const tasks = new Map<string, ReportedTask>()
    for (const sample of report.tasks.slice(0, TASKS_MAX)) {
      const task = tx.get('task', sample.taskId)
      if (task?.nodeId !== nodeId || !holdsResources(task)) continue
      const { id, serviceId } = task
      const load = { ...amountOf(sample, capacity), serviceId, isWarmingUp: sample.warmingUp }
      tasks.set(id, load)
      const isWorse = load.isWarmingUp && this.#history.get(serviceId)?.isWarmingUp === false
      if (!isWorse && tx.get('service', serviceId)) this.#history.set(serviceId, load)
    }
    const kernelId = report.kernelId.length > KERNEL_ID_MAX ? '' : report.kernelId
    const outside = amountOf(report.outside, capacity)
    this.#nodes.set(nodeId, { outside, tasks, kernelId, sessionId })
  }

  /** Lets the session's report expire, unless the node sends another one. */
  disconnected({ id, nodeId }: Session): void {
    if (this.#nodes.get(nodeId)?.sessionId !== id || this.#expiries.has(nodeId)) return
    const cancel = this.#clock.after(REPORT_EXPIRY_MS, () => this.#discard(nodeId))
    this.#expiries.set(nodeId, cancel)
  }

  /** Returns the reports, or undefined if there are none. Unchanged reports give the same object. */
  snapshot(): LoadSnapshot | undefined {
    if (this.#nodes.size === 0) this.#snapshot = undefined
    else if (!this.#snapshot || (this.#hasChanged && this.#isSnapshotDue())) this.#takeSnapshot()
    return this.#snapshot
  }

  /** Discards what is known about a node or service that was removed. */
  forget(kind: ObjectKind, id: string): void {
    if (kind === 'node') this.#discard(id)
    if (kind === 'service') this.#history.delete(id)
  }

  clear(): void {
    for (const nodeId of this.#nodes.keys()) this.#discard(nodeId)
    this.#history.clear()
    this.#snapshot = undefined
  }

  #discard(nodeId: string): void {
    this.#expiries.get(nodeId)?.()
    this.#expiries.delete(nodeId)
    this.#nodes.delete(nodeId)
    this.#hasChanged = true
  }

  #isSnapshotDue(): boolean {
    return this.#clock.monotonic() >= this.#nextSnapshotMs
  }

  #takeSnapshot(): void {
    let tasks = 0
    for (const node of this.#nodes.values()) tasks += node.tasks.size
    this.#snapshot = { nodes: new Map(this.#nodes), history: new Map(this.#history) }
    this.#hasChanged = false
    this.#nextSnapshotMs =
      this.#clock.monotonic() + Math.max(SNAPSHOT_MS, tasks * SNAPSHOT_MS_PER_TASK)
  }
}

function amountOf({ milliCpus, memoryMib }: Load, capacity: Resources): Amount {
  return {
    cpus: Math.min(milliCpus * 1e6, capacity.nanoCpus),
    memory: Math.min(memoryMib * 2 ** 20, capacity.memoryBytes),
  }
}
