import type { Amount, LoadReports, LoadSnapshot } from '../state/store/load-reports.ts'
import { Estimates } from './estimates.ts'
import type { PlacedTask, SchedulerNodeInfo } from './node-info.ts'

/**
 * Maintains `SchedulerNodeInfo.excess` for the nodes of a cluster view. It does nothing while no
 * node has reported its usage, and reads new reports only when a ranking is needed.
 */
export class UsageLedger {
  readonly #nodes: ReadonlyMap<string, SchedulerNodeInfo>
  readonly #touched: (info: SchedulerNodeInfo) => void
  #reports: LoadReports | undefined
  #snapshot: LoadSnapshot | undefined
  #estimates: Estimates | undefined
  /** The amount that each counted task has added to its node. */
  readonly #counted = new Map<PlacedTask, Amount>()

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
      for (const occupant of info.occupants) if (occupant.isCounted) this.add(occupant)
  }

  /** Starts a node's account with the usage outside its tasks. */
  open(info: SchedulerNodeInfo): void {
    info.excess = this.#estimates?.outside(info.node.id)
    this.#touched(info)
  }

  /** @param occupant a task that counts for ranking */
  add(occupant: PlacedTask): void {
    if (!this.#estimates) return
    const amount = this.#estimates.excess(occupant.task)
    this.#counted.set(occupant, amount)
    this.#change(occupant, amount, 1)
  }

  /** Call this while the task is still on its node. Does nothing if it was not added. */
  remove(occupant: PlacedTask): void {
    if (!this.#estimates) return
    const amount = this.#counted.get(occupant)
    if (!amount) return
    this.#counted.delete(occupant)
    this.#change(occupant, amount, -1)
  }

  #begin(snapshot: LoadSnapshot | undefined): void {
    this.#snapshot = snapshot
    this.#estimates = snapshot && new Estimates(snapshot)
    this.#counted.clear()
  }

  #change({ info }: PlacedTask, { cpus, memory }: Amount, sign: 1 | -1): void {
    if (!info?.excess) return
    const { excess } = info
    info.excess = { cpus: excess.cpus + sign * cpus, memory: excess.memory + sign * memory }
    this.#touched(info)
  }
}
