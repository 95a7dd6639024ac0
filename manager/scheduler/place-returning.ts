// Places the tasks of a rollback where their image is: the bad release would serve during a copy.
// @see docs/design/placement.md#choosing-a-node
import { RolloutStage, type Task } from '../../proto/index.ts'
import { rolloutOf } from '../../services/release/rollout-record.ts'
import { hasFallenBack } from '../../services/release/working-revision.ts'
import type { ClusterView } from './cluster-view.ts'
import { rejecting } from './filters/filter.ts'
import type { TaskPlacement } from './node-info.ts'
import { placeGroup, type PlacementResult, type PlaceOptions } from './place.ts'

/** Like placeGroup(), but a rollback first puts one task on each free node that ran its build. */
export function placeReturning(
  tasks: readonly Task[],
  view: ClusterView,
  options: PlaceOptions,
): PlacementResult {
  const [model] = tasks
  if (!model || !returnsToBuild(model, view)) return placeGroup(tasks, view, options)
  const nodeIds = formerNodes(model, view, options.nowMs)
  const assigned: TaskPlacement[] = []
  for (const task of tasks.slice(0, nodeIds.size)) {
    const filter = rejecting('image', 'has not run the image', [...nodeIds])
    const [placement] = placeGroup([task], view, { ...options, refused: () => {} }, filter).assigned
    if (!placement) break
    nodeIds.delete(placement.nodeId)
    assigned.push(placement)
  }
  const rest = placeGroup(tasks.slice(assigned.length), view, options)
  return { assigned: [...assigned, ...rest.assigned], unplaced: rest.unplaced }
}

function returnsToBuild(task: Task, view: ClusterView): boolean {
  const { container, placement } = task.spec ?? {}
  if (!container?.imageId || container.imageDigest || placement?.preferences.length) return false
  const service = view.serviceOf(task)
  if (!service) return false
  return rolloutOf(service).stage === RolloutStage.STAGE_ROLLING_BACK || hasFallenBack(service)
}

/** Returns the nodes that had a task of this image, and that only their load could rank lower. */
function formerNodes(task: Task, view: ClusterView, nowMs: number): Set<string> {
  const { serviceId, specVersion, spec } = task
  const occupied = new Set(view.spreadOf(serviceId))
  const nodeIds = new Set<string>()
  for (const other of view.tasks()) {
    if (other.spec?.container?.imageId !== spec?.container?.imageId) continue
    const info = view.nodes.get(other.nodeId)
    if (!info || !other.status?.runningAtMs || occupied.has(info.number)) continue
    if (info.brokenPaths === 0 && info.failures(serviceId, specVersion, nowMs) === 0)
      nodeIds.add(other.nodeId)
  }
  return nodeIds
}
