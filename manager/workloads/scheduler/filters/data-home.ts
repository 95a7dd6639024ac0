import { NodeAvailability, type Task } from '../../../../proto/index.ts'
import { isLostNode } from '../../../../services/model/node.ts'
import type { ClusterView } from '../cluster-view.ts'
import type { SchedulerNodeInfo } from '../node-info.ts'
import { type Filter, passesAll } from './filter.ts'
import { hostPathFilter } from './host-paths.ts'
import { joinedServiceFilter } from './joined-service.ts'
import { nodeFilters } from './node-filters.ts'
import { volumeFilter } from './volumes.ts'

/**
 * Whether the node that has a task's data is lost, drained or excluded by the spec. Other obstacles
 * do not justify leaving data behind. For example, the node may be restarting, or full.
 * @param replicaLimit the task's filter for the number of replicas per node
 */
export function mayLeaveHome(
  task: Task,
  home: SchedulerNodeInfo,
  view: ClusterView,
  replicaLimit: Filter | undefined,
): boolean {
  const { node } = home
  if (isLostNode(node) || node.spec?.availability === NodeAvailability.DRAIN) return true
  const requirements = [
    ...nodeFilters(task, [node.id]).filter(({ name }) => name !== 'ready'),
    ...[volumeFilter, hostPathFilter, joinedServiceFilter].flatMap(
      create => create(task, view) ?? [],
    ),
  ]
  return !passesAll(requirements, home) || replicaLimit?.check(home) !== undefined
}
