import type { Task } from '../../proto/index.ts'
import type { Addresses } from '../allocator/addresses.ts'
import type { AddressReservation } from '../allocator/address-reservation.ts'
import { finalizeAttachments } from '../allocator/settle.ts'
import type { LoopDeps } from '../controller/loop.ts'
import { duration, incrementCounter, PHASE_SECONDS } from '../metrics/instruments.ts'
import type { Tx } from '../state/store/types.ts'
import type { ClusterView } from './cluster-view.ts'
import { Placeholders } from './data-groups/placeholders.ts'
import { hasOwnRequirements } from './filters/capacity-filters.ts'
import type { TaskPlacement } from './node-info.ts'
import { toAssignedTask } from './place.ts'
import { grouped, groupKey } from './shape.ts'
import { isPending, type PendingQueue } from './waiting.ts'
import { placeReplicas } from './place-replicas.ts'

/**
 * Schedules new tasks in the transaction that creates them, so that each task is only written once.
 */
export interface Placer {
  /** Called at the start of every transaction attempt, and again after the last attempt. */
  begin(): void
  /**
   * Returns the tasks with nodes assigned. Tasks that were not assigned a node are left for the
   * scheduler loop.
   * @param reservation the address reservation, which holds the lock on the address pools
   */
  place(tx: Tx, reservation: AddressReservation, tasks: readonly Task[]): readonly Task[]
}

export interface InlinePlacerDeps extends Pick<LoopDeps, 'clock' | 'registry'> {
  readonly view: ClusterView
  readonly waiting: PendingQueue
  readonly addresses: Addresses
  /** Whether the view is in sync with the store. */
  readonly isCurrent: () => boolean
  /** Called for each placement that was not committed. */
  readonly dropped: (nodeId: string) => void
}

/**
 * Places tasks with the same logic and cluster view as the scheduler loop. Tasks with individual
 * requirements, such as volumes, are left to that loop. While any other tasks are pending, all new
 * tasks are left to the loop too, so that the oldest tasks are scheduled first.
 */
export class InlinePlacer implements Placer {
  readonly #deps: InlinePlacerDeps
  /** The placements made in the current transaction attempt. */
  readonly #made: TaskPlacement[] = []

  constructor(deps: InlinePlacerDeps) {
    this.#deps = deps
  }

  begin(): void {
    const { view, registry, dropped } = this.#deps
    let written = 0
    for (const { task, nodeId } of this.#made.splice(0))
      if (view.withdraw(task.id)) dropped(nodeId)
      else written += 1
    if (written === 0) return
    incrementCounter(registry, 'skein_scheduler_attempts_total', { result: 'placed' }, written)
    const phase = { phase: 'schedule' }
    const waited = duration(registry, 'skein_task_phase_duration_seconds', PHASE_SECONDS, phase)
    for (let count = 0; count < written; count++) waited.observe(0)
  }

  /** Reapplies the placements of an in-flight transaction after the view has been rebuilt. */
  restore(): void {
    const { view } = this.#deps
    for (const placement of this.#made) {
      const info = view.nodes.get(placement.nodeId)
      if (info && view.task(placement.task.id) === undefined) view.place(placement, info)
    }
  }

  place(tx: Tx, reservation: AddressReservation, tasks: readonly Task[]): readonly Task[] {
    const { view, waiting, clock, addresses, isCurrent } = this.#deps
    if (!isCurrent() || !waiting.isEmpty) return tasks
    const open = tasks.filter(
      task =>
        isPending(task) &&
        task.nodeId === '' &&
        !hasOwnRequirements(task) &&
        !view.links.groupedMember(task),
    )
    const options = { nowMs: clock.now(), addresses }
    const nodes = new Map<string, TaskPlacement>()
    const placeholders = new Placeholders(view)
    placeholders.show(options.nowMs)
    try {
      for (const group of grouped(open, groupKey, view.networks)) {
        const { assigned, unplaced } = placeReplicas(group, view, options)
        this.#made.push(...assigned)
        for (const placement of assigned) nodes.set(placement.task.id, placement)
        if (unplaced.length > 0) break
      }
    } finally {
      placeholders.hide()
    }
    return tasks.map(task => {
      const placement = nodes.get(task.id)
      const networks = placement && finalizeAttachments(tx, reservation, task, placement.nodeId)
      return placement && networks
        ? toAssignedTask({ ...task, networks }, placement, clock.now())
        : task
    })
  }
}
