// Keeps the services that a drain evacuates ahead of its volumes from returning to the node.
import type { Node, Task } from '../../../proto/index.ts'
import { pluralize } from '../../../services/format/counted.ts'
import { isDrainedFor } from '../../../services/node/node.ts'
import type { Filter } from './filter.ts'

export class DrainingNodes {
  readonly #nodes = new Map<string, Node>()

  reset(nodes: readonly Node[]): void {
    this.#nodes.clear()
    for (const node of nodes) this.put(node.id, node)
  }

  put(id: string, node: Node | undefined): void {
    if (node?.drain?.dependentIds.length) this.#nodes.set(id, node)
    else this.#nodes.delete(id)
  }

  filter({ serviceId }: Task): Filter | undefined {
    if (this.#nodes.size === 0) return undefined
    if (![...this.#nodes.values()].some(node => isDrainedFor(node, serviceId))) return undefined
    return {
      name: 'ready',
      check: ({ node }) => (isDrainedFor(node, serviceId) ? 'node is being drained' : undefined),
      explain: count => `${pluralize(count, 'node')} not available for new tasks`,
    }
  }
}
