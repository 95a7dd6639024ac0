import type { Task } from '../../../proto/index.ts'
import { claimsOf } from '../../../services/data/task-claims.ts'
import { disabledInDrill } from '../../../services/node/drill.ts'
import { isRemote } from '../../../services/data/volume-driver.ts'
import type { ClusterView } from '../cluster-view.ts'
import { type Filter, rejecting } from './filter.ts'

/** A network volume has production's live data, so a drill would be its second writer. */
export function drillFilter(task: Task, view: ClusterView): Filter | undefined {
  if (!view.isDrill) return undefined
  const isShared = claimsOf(task).some(claim => {
    const spec = view.volumes.volume(claim.name)?.spec
    return claim.isRemote || (spec && isRemote(spec.driver, spec.options))
  })
  return isShared ? rejecting('drill', disabledInDrill('network volumes').message) : undefined
}

/** A task that mounts a volume only by name is placed on its own, and needs no inputs. */
export function drillInputs(task: Task): string {
  return claimsOf(task).some(claim => claim.isRemote) ? 'remote' : ''
}
