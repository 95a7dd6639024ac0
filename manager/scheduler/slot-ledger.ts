// Accounts for slots that have several tasks, as they do while a task is being replaced.
// @see docs/design/scheduler.md#successors
import type { Task } from '../../proto/index.ts'
import { isStandby } from '../../services/task/standby.ts'
import { byAge, isActive } from '../../services/task/task.ts'
import { addResources, NO_RESOURCES, resourcesBeyond } from '../../services/resource/resource.ts'
import type { PlacedTask, SchedulerNodeInfo, SharedRoom } from './node-info.ts'
import { needsCapacity } from './priority/place.ts'

interface SlotLedgerDeps {
  readonly nodes: ReadonlyMap<string, SchedulerNodeInfo>
  /** Called when `isCounted` has changed. */
  recounted(occupant: PlacedTask, info: SchedulerNodeInfo): void
  touched(info: SchedulerNodeInfo): void
}

interface ServiceSlots {
  size: number
  /** The head of each slot's linked list, by slot number or, for a global service, node number. */
  readonly heads: (PlacedTask | undefined)[]
}

const NONE: readonly PlacedTask[] = []

/**
 * Indexes the live tasks on the view's nodes by slot, and maintains two rules. Only the newest
 * active task of a slot counts for ranking. A standby occupies only what it needs beyond the other
 * tasks of its slot on that node.
 */
export class SlotLedger {
  readonly #deps: SlotLedgerDeps
  readonly #services = new Map<string, ServiceSlots>()

  constructor(deps: SlotLedgerDeps) {
    this.#deps = deps
  }

  clear(): void {
    this.#services.clear()
  }

  /** Call this after the task was put on its node. */
  add(occupant: PlacedTask): void {
    const { task } = occupant
    const at = occupant.holds || isActive(task) ? this.#indexOf(task) : -1
    if (at >= 0) {
      let slots = this.#services.get(task.serviceId)
      // Most services have only slot 1, and an array that has to grow allocates many elements.
      if (!slots)
        this.#services.set(task.serviceId, (slots = { size: 0, heads: [undefined, undefined] }))
      occupant.atSlot = at
      occupant.nextInSlot = slots.heads[at]
      slots.heads[at] = occupant
      slots.size += 1
    }
    if (occupant.nextInSlot) this.#settle(listFrom(occupant))
    else this.#count(occupant, isActive(task))
  }

  /** Call this while the task is still on its node. */
  remove(occupant: PlacedTask): void {
    this.#count(occupant, false)
    this.#share(occupant, undefined)
    const { atSlot, nextInSlot, task } = occupant
    const slots = atSlot < 0 ? undefined : this.#services.get(task.serviceId)
    if (!slots) return
    if (slots.heads[atSlot] === occupant) slots.heads[atSlot] = nextInSlot
    for (let each = slots.heads[atSlot]; each; each = each.nextInSlot)
      if (each.nextInSlot === occupant) each.nextInSlot = nextInSlot
    occupant.atSlot = -1
    occupant.nextInSlot = undefined
    slots.size -= 1
    if (slots.size === 0) this.#services.delete(task.serviceId)
    else if (slots.heads[atSlot]) this.#settle(listFrom(slots.heads[atSlot]))
  }

  /** Returns the other live tasks of the task's slot that have a node, even during vacate(). */
  others(task: Task): readonly PlacedTask[] {
    const head = this.#headOf(task)
    return head ? listFrom(head).filter(other => other.task.id !== task.id) : NONE
  }

  /** Returns the tasks that vacate() sets aside for this task. */
  predecessors(task: Task): readonly PlacedTask[] {
    const others = this.others(task)
    if (others.length === 0) return others
    // The room of an evicted task belongs to the task that evicted it.
    if (isStandby(task)) return others.filter(other => !other.task.eviction)
    return others.filter(other => isActive(other.task))
  }

  /** Whether the task may fit where a similar task of another slot does not. */
  hasOwnRoom(task: Task): boolean {
    if (!isStandby(task) || this.predecessors(task).length === 0) return false
    return needsCapacity(task) || Boolean(task.spec?.placement?.maxReplicasPerNode)
  }

  /**
   * Runs `work` with the tasks' predecessors left out of the ranking. The predecessors of a standby
   * are also taken off their nodes. `work` must not change or remove the predecessors.
   */
  vacate<T>(tasks: readonly Task[], work: () => T): T {
    const aside: (readonly [PlacedTask, SchedulerNodeInfo])[] = []
    for (const task of tasks)
      for (const other of this.predecessors(task)) {
        const { info } = other
        if (!info || other.isVacated) continue
        aside.push([other, info])
        other.isVacated = true
        this.#count(other, false)
        if (isStandby(task)) info.remove(other)
        this.#deps.touched(info)
      }
    try {
      return work()
    } finally {
      for (const [other, info] of aside) {
        other.isVacated = false
        if (!other.info) info.put(other)
        this.#deps.touched(info)
      }
      for (const [{ task }] of aside) this.#settle(listFrom(this.#headOf(task)))
    }
  }

  #headOf(task: Task): PlacedTask | undefined {
    return this.#services.get(task.serviceId)?.heads[this.#indexOf(task)]
  }

  #indexOf({ serviceId, slot, nodeId }: Task): number {
    if (serviceId === '') return -1
    return slot > 0 ? slot : (this.#deps.nodes.get(nodeId)?.number ?? -1)
  }

  #settle(slot: PlacedTask[]): void {
    slot.sort((a, b) => byAge(a.task, b.task))
    const newest = slot.findLast(each => !each.isVacated && isActive(each.task))
    for (const each of slot) this.#count(each, each === newest)
    const holders = slot.filter(({ holds, info }) => holds && info)
    const charged = holders.filter(({ task }) => !isStandby(task))
    for (const standby of holders.filter(({ task }) => isStandby(task))) {
      this.#share(standby, sharedRoom(standby, charged))
      charged.push(standby)
    }
  }

  #count(occupant: PlacedTask, isCounted: boolean): void {
    if (occupant.isCounted === isCounted || !occupant.info) return
    occupant.isCounted = isCounted
    this.#deps.recounted(occupant, occupant.info)
  }

  #share(occupant: PlacedTask, shared: SharedRoom | undefined): void {
    const { info } = occupant
    if (!info || occupant.shared === shared) return
    info.remove(occupant)
    occupant.shared = shared
    info.put(occupant)
    this.#deps.touched(info)
  }
}

function sharedRoom(standby: PlacedTask, others: readonly PlacedTask[]): SharedRoom | undefined {
  const here = others.filter(({ info }) => info === standby.info)
  if (here.length === 0) return undefined
  const covered = here.reduce((sum, { held }) => addResources(sum, held), NO_RESOURCES)
  return {
    extra: resourcesBeyond(standby.reserved, covered),
    isSameReplica: here.some(({ task }) => isActive(task)),
  }
}

function listFrom(head: PlacedTask | undefined): PlacedTask[] {
  const list: PlacedTask[] = []
  for (let each = head; each; each = each.nextInSlot) list.push(each)
  return list
}
