import type { Task } from '../../../../proto/index.ts'
import { isSystemPath } from '../../../../services/model/host-path.ts'
import { isLostNode } from '../../../../services/model/node.ts'
import { isImageKnown, isStandby } from '../../../../services/model/standby.ts'
import { byAge, holdsResources, isDesired, isServing } from '../../../../services/model/task.ts'
import { isPortable, ownCopy } from '../../../data/paths/home.ts'
import { claimedPaths } from '../../../data/paths/record.ts'
import { userOf } from '../../../data/paths/task-paths.ts'
import { mountedVolumes } from '../../../data/volumes/mounted.ts'
import type { ClusterView } from '../cluster-view.ts'
import { mayLeaveHome } from './data-home.ts'
import { type Filter, rejecting } from './filter.ts'

export const LOCAL_DATA = 'local-data'

/**
 * Keeps a successor on the node where its predecessor is still using local data, because assigning
 * it to another node would record that node as the data's home (see mayLeaveHome()).
 * @param replicaLimit the task's filter for the number of replicas per node
 */
export function localDataFilter(
  task: Task,
  view: ClusterView,
  replicaLimit: Filter | undefined,
): Filter | undefined {
  if (task.slot === 0 || task.awaitsMove !== '') return undefined
  for (const { task: other } of view.slots.others(task)) {
    if (!isDesired(other) || !holdsResources(other) || byAge(other, task) > 0) continue
    const home = view.nodes.get(other.nodeId)
    const data = dataOn(other.nodeId, task, view)
    // Unless the task is a standby, its own predecessor counts toward the limit.
    const limit = isStandby(task) ? replicaLimit : undefined
    if (!home || !data) continue
    const mayLeave = mayLeaveHome(task, home, view, limit)
    // A healthy predecessor would stop before this task has pulled its image.
    const isHealthy = isServing(other) && !isLostNode(home.node)
    if (mayLeave && (!isHealthy || isImageKnown(task, [other]))) continue
    const reason = `${data} is on node ${home.hostname}, where the previous task ${mayLeave ? 'stays because the new image was not found' : 'is still using it'}`
    return rejecting(LOCAL_DATA, reason, [other.nodeId])
  }
  return undefined
}

/** Names data of the task on the node. The volume filter already handles required volumes. */
function dataOn(nodeId: string, task: Task, view: ClusterView): string | undefined {
  const volume = mountedVolumes(task).find(
    mounted => !mounted.isRequired && view.volumes.home(task, mounted).nodeIds.includes(nodeId),
  )
  if (volume) return `volume ${volume.name}`
  const written = claimedPaths(task).find(({ path }) => {
    const copy = ownCopy(view.paths.copies(path), userOf(task))
    return copy?.nodeId === nodeId && !isPortable(copy) && !isSystemPath(path)
  })
  return written && `path ${written.path}`
}
