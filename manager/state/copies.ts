// Finds sealed copies, and the nodes that keep them from running.
// @see docs/design/clones.md
import { type Node, NodeRole, type Stack, type StackClone } from '../../proto/index.ts'
import { nodeName } from '../../services/kinds/object-names.ts'
import { copiesOnNode } from '../../services/status/copies.ts'
import type { ReadTx } from './store/types.ts'
import { isActive } from '../../services/task/task.ts'
import { storedOwner } from './owner.ts'
import { isOutdated, outdatedNodesText } from './peer-release.ts'

/** Returns the origin of the stack with this name, if it is a sealed copy. */
export function cloneOf(tx: ReadTx, stack: string | undefined): StackClone | undefined {
  return stack ? (tx.byName('stack', stack)[0]?.clone ?? undefined) : undefined
}

export function sealedCopies(tx: ReadTx): readonly Stack[] {
  return tx.list('stack').filter(({ clone }) => clone)
}

/** Returns why the copy must not run now, if it must not. */
export function stopReasonOf(tx: ReadTx, copy: string): string | undefined {
  const outdated = unsealingNodes(tx, copy)
  if (outdated.length > 0) return `it cannot be sealed while ${outdatedNodesText(outdated)}`
  const full = tx
    .list('node')
    .find(({ id, description }) => description?.diskPressure && copiesOnNode(tx, id).includes(copy))
  return full && `node ${nodeName(full)} is low on disk space`
}

/** Returns the nodes that do not know about the seal, and that manage the cluster or run the copy. */
function unsealingNodes(tx: ReadTx, copy: string): readonly Node[] {
  const runsCopy = ({ id }: Node): boolean =>
    tx.tasksOnNode(id).some(task => {
      const service = tx.get('service', task.serviceId)
      return service && isActive(task) && storedOwner(service) === copy
    })
  return tx
    .list('node')
    .filter(node => isOutdated(node) && (node.role === NodeRole.MANAGER || runsCopy(node)))
}
