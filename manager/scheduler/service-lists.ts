import type { Task } from '../../proto/index.ts'
import { PlacedTask } from './node-info.ts'

/**
 * A service's tasks, with a parallel list of node indexes for callers that only need task counts.
 */
interface ServiceList {
  readonly occupants: PlacedTask[]
  readonly nodes: number[]
}

const NOWHERE: readonly number[] = []

/**
 * The active, assigned tasks of each service, in no particular order. Most services are small, so a
 * single task is stored without a list.
 */
export class ServiceLists {
  readonly #lists = new Map<string, PlacedTask | ServiceList>()

  clear(): void {
    this.#lists.clear()
  }

  /**
   * Returns the node index for each of the service's tasks. An index is repeated if the node runs
   * several of these tasks.
   */
  nodesOf(serviceId: string): readonly number[] {
    const list = this.#lists.get(serviceId)
    if (list === undefined) return NOWHERE
    return list instanceof PlacedTask ? [numberOf(list)] : list.nodes
  }

  tasksOf(serviceId: string): readonly Task[] {
    const list = this.#lists.get(serviceId)
    if (list === undefined) return []
    return list instanceof PlacedTask ? [list.task] : list.occupants.map(({ task }) => task)
  }

  /** @param occupant a task that is assigned to a node */
  add(occupant: PlacedTask): void {
    const { serviceId } = occupant.task
    const list = this.#lists.get(serviceId)
    occupant.atService = 0
    if (list === undefined) this.#lists.set(serviceId, occupant)
    else if (list instanceof PlacedTask) {
      occupant.atService = 1
      const nodes = [numberOf(list), numberOf(occupant)]
      this.#lists.set(serviceId, { occupants: [list, occupant], nodes })
    } else {
      occupant.atService = list.occupants.length
      list.occupants.push(occupant)
      list.nodes.push(numberOf(occupant))
    }
  }

  /** Removes a task. Does nothing if the task is not in the list. */
  remove(occupant: PlacedTask): void {
    const { atService, task } = occupant
    if (atService < 0) return
    occupant.atService = -1
    const list = this.#lists.get(task.serviceId)
    if (list === undefined || list instanceof PlacedTask) {
      this.#lists.delete(task.serviceId)
      return
    }
    const last = list.occupants.pop()
    const node = list.nodes.pop()
    if (last && node !== undefined && last !== occupant) {
      list.occupants[atService] = last
      list.nodes[atService] = node
      last.atService = atService
    }
    if (list.nodes.length === 0) this.#lists.delete(task.serviceId)
  }
}

function numberOf({ info }: PlacedTask): number {
  return info?.number ?? -1
}
