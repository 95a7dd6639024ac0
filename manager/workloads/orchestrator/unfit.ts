// Finds the tasks whose node no longer satisfies their constraints or reservations.
import {
  type Node,
  type Resources,
  type Service,
  type Task,
  TaskState,
} from '../../../proto/index.ts'
import { acceptsTasks } from '../../../services/node/node.ts'
import { releasedService } from '../../../services/release/rollout.ts'
import { meetsOwnConstraints } from '../../../services/task/constraints.ts'
import { byAge, holdsResources, isDesired, ownerId } from '../../../services/task/task.ts'
import { boundPortProblem } from '../../../services/net/reserved-ports.ts'
import { heldBy } from '../../../services/resource/demand.ts'
import { fits, NO_RESOURCES, subtractResources } from '../../../services/resource/resource.ts'
import type { ReadTx } from '../../state/store/types.ts'

/**
 * Returns the tasks that are no longer allowed to run on a node after the node has changed. Tasks
 * are checked, oldest first, against their own revision's constraints and the node's remaining
 * capacity. Only active, ready nodes are checked, because drained nodes are emptied anyway.
 */
export function violators(
  node: Node,
  tasks: readonly Task[],
  serviceOf: (id: string) => Service | undefined,
): readonly Task[] {
  if (!acceptsTasks(node)) return []
  const found: Task[] = []
  const slots = new Set<string>()
  let left: Resources = node.description?.resources ?? NO_RESOURCES
  for (const task of tasks.toSorted(byAge)) {
    if (!holdsResources(task) || !isDesired(task)) continue
    const slot = `${ownerId(task)}/${task.slot}`
    const sharesRoom = task.desiredState === TaskState.READY && slots.has(slot)
    slots.add(slot)
    const need = sharesRoom ? NO_RESOURCES : heldBy(task)
    const service = serviceOf(task.serviceId)
    const fitsService =
      !service || meetsOwnConstraints(task, releasedService(service, task.slot), node)
    if (!fitsService || !fits(need, left)) found.push(task)
    else if (boundPortProblem(task, node) !== undefined) found.push(task)
    else left = subtractResources(left, need)
  }
  return found
}

/** Remembers which nodes have unfit tasks, so that a plan does not have to check every node. */
export class UnfitTasks {
  readonly #nodeIds = new Set<string>()

  /** Call this when the node has changed. */
  check(tx: ReadTx, nodeId: string): void {
    if (unfitOn(tx, nodeId).length > 0) this.#nodeIds.add(nodeId)
    else this.#nodeIds.delete(nodeId)
  }

  idsIn(tx: ReadTx): ReadonlySet<string> {
    return new Set([...this.#nodeIds].flatMap(id => unfitOn(tx, id)).map(({ id }) => id))
  }
}

export function unfitOn(tx: ReadTx, nodeId: string): readonly Task[] {
  const node = tx.get('node', nodeId)
  return node ? violators(node, tx.tasksOnNode(nodeId), id => tx.get('service', id)) : []
}
