import type { Task } from '../../../../proto/index.ts'
import { inheritsVolumes, keptVolumesOf } from '../../../../services/model/kept-volumes.ts'
import type { ClusterView } from '../cluster-view.ts'
import { mayLeaveHome } from './data-home.ts'
import type { Filter } from './filter.ts'

/**
 * Keeps a task on the node that has its anonymous volumes (see mayLeaveHome()).
 * @param replicaLimit the task's filter for the number of replicas per node
 */
export function keptVolumeFilter(
  task: Task,
  view: ClusterView,
  replicaLimit: Filter | undefined,
): Filter | undefined {
  if (task.nodeId !== '' || !inheritsVolumes(task)) return undefined
  // A drain plans its volume moves while the node is still active.
  if (task.awaitsMove !== '') return undefined
  const kept = keptVolumesOf(view.volumeKeepers.get(task.serviceId), task, task.spec)
  const home = kept && view.nodes.get(kept.nodeId)
  if (!home || mayLeaveHome(task, home, view, replicaLimit)) return undefined
  const reason = `the anonymous volume at ${Object.keys(kept.volumes).join(', ')} is on node ${home.hostname}`
  return {
    name: 'anonymous-volume',
    check: info => (info.node.id === kept.nodeId ? undefined : reason),
    explain: () =>
      `${reason} (to start without it, drain the node or deploy with --renew-anon-volumes)`,
    everywhere: true,
  }
}
