// Finds sealed copies, and the host paths that they must stay away from.
// @see docs/design/clones.md
import { type Node, NodeRole, type Stack, type StackClone, v1 } from '../../proto/index.ts'
import { claimsOfSpec } from '../../services/data/claims.ts'
import { isSystemPath, isWithin, normalPath, pathsOverlap } from '../../services/data/host-path.ts'
import { claimsOfContainer } from '../../services/data/task-claims.ts'
import { bindDevice } from '../../services/data/volume-driver.ts'
import type { ReadTx } from './store/types.ts'
import { isActive } from '../../services/task/task.ts'
import { storedOwner } from './owner.ts'
import { isOutdated } from './peer-release.ts'

/** Returns the origin of the stack with this name, if it is a sealed copy. */
export function cloneOf(tx: ReadTx, stack: string | undefined): StackClone | undefined {
  return stack ? (tx.byName('stack', stack)[0]?.clone ?? undefined) : undefined
}

export function sealedCopies(tx: ReadTx): readonly Stack[] {
  return tx.list('stack').filter(({ clone }) => clone)
}

/** Returns the nodes that do not know about the seal, and that manage the cluster or run the copy. */
export function unsealingNodes(tx: ReadTx, copy: string): readonly Node[] {
  const runsCopy = ({ id }: Node): boolean =>
    tx.tasksOnNode(id).some(task => {
      const service = tx.get('service', task.serviceId)
      return service && isActive(task) && storedOwner(service) === copy
    })
  return tx
    .list('node')
    .filter(node => isOutdated(node) && (node.role === NodeRole.MANAGER || runsCopy(node)))
}

/** See SealContext.pathObstacle. A workload may create a socket wherever it can write. */
export function pathObstacle(tx: ReadTx, path: string): string | undefined {
  const isSpecial = tx
    .list('path')
    .some(
      ({ id, copies }) =>
        isWithin(id, path) && copies.some(({ state }) => state === v1.PathCopy.State.SPECIAL),
    )
  if (isSpecial) return 'which is or contains a socket or device'
  const written = [
    ...tx.list('service').flatMap(({ spec }) => claimsOfSpec(spec?.task)),
    ...tx
      .list('container')
      .flatMap(({ spec }) => (spec ? claimsOfContainer(spec.engineConfig) : [])),
  ].flatMap(({ writes, path: source, mount }) =>
    writes ? source || (bindDevice(mount.volumeOptions) ?? []) : [],
  )
  // A tool that mounts the host's root does not keep its data in every directory.
  const isData = written.some(each => !isSystemPath(each) && pathsOverlap(normalPath(each), path))
  return isData ? 'which has the live data of another workload' : undefined
}
