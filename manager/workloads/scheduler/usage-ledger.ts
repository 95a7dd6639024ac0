import { type Task, TaskState } from '../../../proto/index.ts'
import { addTo } from '../../../runtime/collections.ts'
import { byAge, isActive } from '../../../services/model/task.ts'
import type { Amount, LoadReports, LoadSnapshot } from '../../state/store/load-reports.ts'
import { Estimates } from './estimates.ts'
import type { PlacedTask, SchedulerNodeInfo } from './node-info.ts'

/**
 * Maintains `SchedulerNodeInfo.excess` for the nodes of a cluster view. It does nothing while no
 * node has reported its usage, and reads new reports only when a ranking is needed.
 *
 * Of the active tasks in a slot, only the newest counts. Otherwise an update of many services
 * would balance the new tasks against old ones that are about to stop.
 */
export class UsageLedger {
  readonly #nodes: ReadonlyMap<string, SchedulerNodeInfo>
  readonly #touched: (info: SchedulerNodeInfo) => void
  #reports: LoadReports | undefined
  #snapshot: LoadSnapshot | undefined
  #estimates: Estimates | undefined
  /** The amount that each counted task has added to its node. */
  readonly #counted = new Map<PlacedTask, Amount>()
  readonly #slots = new Map<string, PlacedTask[]>()

  constructor(
    nodes: ReadonlyMap<string, SchedulerNodeInfo>,
    touched: (info: SchedulerNodeInfo) => void,
  ) {
    this.#nodes = nodes
    this.#touched = touched
  }

  /** The estimates that the nodes are currently ranked by. */
  get estimates(): Estimates | undefined {
    return this.#estimates
  }

  /** Call this when the view's nodes have been discarded. */
  reset(reports: LoadReports | undefined): void {
    this.#reports = reports
    this.#begin(undefined)
  }

  /** Recomputes every node if there are new reports. */
  refresh(): void {
    const snapshot = this.#reports?.snapshot()
    if (snapshot === this.#snapshot) return
    this.#begin(snapshot)
    for (const info of this.#nodes.values()) this.open(info)
    for (const info of this.#nodes.values())
      for (const occupant of info.occupants) if (isActive(occupant.task)) this.add(occupant)
  }

  /** Starts a node's account with the usage outside its tasks. */
  open(info: SchedulerNodeInfo): void {
    info.excess = this.#estimates?.outside(info.node.id)
    this.#touched(info)
  }

  /** @param occupant an active task on a node */
  add(occupant: PlacedTask): void {
    if (!this.#estimates) return
    const key = slotKey(occupant.task)
    addTo(this.#slots, key, occupant)
    this.#countNewest(this.#slots.get(key) ?? [])
  }

  /** Call this while the task is still on its node. Does nothing if it was not added. */
  remove(occupant: PlacedTask): void {
    if (!this.#estimates) return
    this.#uncount(occupant)
    const key = slotKey(occupant.task)
    const others = (this.#slots.get(key) ?? []).filter(other => other !== occupant)
    if (others.length === 0) this.#slots.delete(key)
    else this.#slots.set(key, others)
    this.#countNewest(others)
  }

  /**
   * Stops counting the tasks that must stop before the given ones start. They are told to stop in
   * the transaction that places their replacements, so the view still has them as active.
   * @param nodes the node index of each of the service's active tasks
   * @returns `nodes` without the entries of those tasks
   */
  vacate(tasks: readonly Task[], nodes: readonly number[]): readonly number[] {
    if (!this.#estimates) return nodes
    let left: number[] | undefined
    for (const task of tasks) {
      if (task.desiredState !== TaskState.READY) continue
      for (const predecessor of this.#slots.get(slotKey(task)) ?? []) {
        this.#uncount(predecessor)
        left ??= [...nodes]
        const at = left.indexOf(predecessor.info?.number ?? -1)
        if (at >= 0) left.splice(at, 1)
      }
    }
    return left ?? nodes
  }

  #begin(snapshot: LoadSnapshot | undefined): void {
    this.#snapshot = snapshot
    this.#estimates = snapshot && new Estimates(snapshot)
    this.#counted.clear()
    this.#slots.clear()
  }

  #countNewest(slot: PlacedTask[]): void {
    const newest = slot.sort((a, b) => byAge(a.task, b.task)).at(-1)
    for (const occupant of slot) if (occupant !== newest) this.#uncount(occupant)
    if (!newest || !this.#estimates || this.#counted.has(newest)) return
    const amount = this.#estimates.excess(newest.task)
    this.#counted.set(newest, amount)
    this.#change(newest, amount, 1)
  }

  #uncount(occupant: PlacedTask): void {
    const amount = this.#counted.get(occupant)
    if (!amount) return
    this.#counted.delete(occupant)
    this.#change(occupant, amount, -1)
  }

  #change({ info }: PlacedTask, { cpus, memory }: Amount, sign: 1 | -1): void {
    if (!info?.excess) return
    const { excess } = info
    info.excess = { cpus: excess.cpus + sign * cpus, memory: excess.memory + sign * memory }
    this.#touched(info)
  }
}

/** Standalone containers and the tasks of global services have no numbered slot to share. */
function slotKey({ id, serviceId, slot }: Task): string {
  return slot === 0 || serviceId === '' ? id : `${serviceId}.${slot}`
}
