import type { Node } from '../../proto/index.ts'
import { memoized, byId } from '../../runtime/collections.ts'
import type { ReadTx } from './store/types.ts'

/** Cache keyed by the node list. The store returns the same list until a node changes. */
const indexed = memoized((nodes: readonly Node[]) => byId(nodes))

/**
 * Returns all nodes by ID. The result is cached, because control loops need it for every
 * transaction or service.
 */
export function nodesById(tx: ReadTx): ReadonlyMap<string, Node> {
  return indexed(tx.list('node'))
}
