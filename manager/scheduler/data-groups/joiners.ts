// A service that has data and joins another's namespaces can only start if that service, its
// target, runs where the data is.
import { joinedTask } from '../../../services/service/joined.ts'
import { isDirty } from '../../../services/task/outdated.ts'
import type { ReadTx } from '../../state/store/types.ts'
import type { ClusterView } from '../cluster-view.ts'
import { type Filter, rejecting } from '../filters/filter.ts'
import { JOINED_SERVICE } from '../filters/joined-service.ts'
import { filterNodes, hardFilters } from './group.ts'
import { type DataGroupMember, memberOf } from './member.ts'

/** Predicts where the member's target will run, given the specs that a deploy has staged. */
export function targetFilters(
  tx: ReadTx,
  { joins, model }: DataGroupMember,
  view: ClusterView,
): readonly Filter[] {
  const [service] = joins === undefined ? [] : tx.byName('service', joins)
  const target = service && memberOf(service)
  if (!service || !target) return []
  const task = joinedTask(model, tx.tasksOfService(service.id))
  // A staged spec gets its version at the commit, so only the content can be compared.
  const stays =
    task && !isDirty({ ...task, specVersion: Infinity }, service, tx.get('node', task.nodeId))
  const nodeIds = stays
    ? [task.nodeId]
    : filterNodes([...view.nodes.values()], hardFilters(target.model, view)).map(it => it.node.id)
  const place = stays ? `runs on ${view.referenceTo(task.nodeId)}` : 'cannot run there'
  const reason = `it joins the namespaces of ${joins}, which ${place}`
  // A target that can run nowhere is the one that is blocked.
  return nodeIds.length > 0 ? [rejecting(JOINED_SERVICE, reason, nodeIds)] : []
}
