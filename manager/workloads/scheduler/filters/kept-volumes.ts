import { NodeAvailability, type Task } from '../../../../proto/index.ts'
import { inheritsVolumes, keptVolumesOf } from '../../../../services/model/kept-volumes.ts'
import { isLostNode } from '../../../../services/model/node.ts'
import type { ClusterView } from '../cluster-view.ts'
import { type Filter, passesAll } from './filter.ts'
import { hostPathFilter } from './host-paths.ts'
import { joinedServiceFilter } from './joined-service.ts'
import { nodeFilters } from './node-filters.ts'
import { volumeFilter } from './volumes.ts'

/**
 * Keeps a task on the node that has its anonymous volumes, unless that node is lost, drained or
 * excluded by the spec. Other obstacles do not justify losing data. For example, the node may be
 * restarting, or the task's predecessor may still hold a port or a reservation.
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
  if (!home || isLostNode(home.node)) return undefined
  if (home.node.spec?.availability === NodeAvailability.DRAIN) return undefined
  const requirements = [
    ...nodeFilters(task, [kept.nodeId]).filter(({ name }) => name !== 'ready'),
    ...[volumeFilter, hostPathFilter, joinedServiceFilter].flatMap(
      create => create(task, view) ?? [],
    ),
  ]
  if (!passesAll(requirements, home) || replicaLimit?.check(home)) return undefined
  const reason = `the anonymous volume at ${Object.keys(kept.volumes).join(', ')} is on node ${home.hostname}`
  return {
    name: 'anonymous-volume',
    check: info => (info.node.id === kept.nodeId ? undefined : reason),
    explain: () =>
      `${reason} (to start without it, drain the node or deploy with --renew-anon-volumes)`,
    everywhere: true,
  }
}
