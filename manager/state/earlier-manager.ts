// Releases 0.5 and 0.6 have the same log format, so only a node's version tells them apart.
import { type Node, NodeRole } from '../../proto/index.ts'
import type { ReadTx } from './store/types.ts'

export function predatesRelease06({ description }: Node): boolean {
  return /^0\.[0-5]\./.test(description?.skeinVersion ?? '')
}

/** Returns a manager that runs a release before 0.6, if there is one. */
export function earlierManager(tx: ReadTx): Node | undefined {
  return tx.list('node').find(node => node.role === NodeRole.MANAGER && predatesRelease06(node))
}
