import type { Node, Task } from '../../../proto/index.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { isLive } from './assignments.ts'

/**
 * Caches the networks that each node uses, for one store version. The cache is needed because
 * hundreds of nodes may be disconnected, and the leader does this lookup for every pair of a
 * disconnected node and a stopping task.
 */
export class UsedNetworks {
  #version = -1
  readonly #byNode = new Map<string, ReadonlySet<string>>()

  /**
   * Whether the node may send traffic to the task, either as an entry point of the ingress network
   * or from another task.
   */
  isUsing(tx: ReadTx, node: Node, task: Task): boolean {
    if (tx.version !== this.#version) this.#byNode.clear()
    this.#version = tx.version
    const used = this.#byNode.getOrInsertComputed(node.id, () => usedBy(tx, node))
    return task.networks.some(
      ({ networkId }) =>
        used.has(networkId) || tx.get('network', networkId)?.spec?.ingress === true,
    )
  }
}

function usedBy(tx: ReadTx, node: Node): ReadonlySet<string> {
  const ids = new Set<string>()
  for (const task of tx.tasksOnNode(node.id))
    if (isLive(task)) for (const { networkId } of task.networks) ids.add(networkId)
  return ids
}
