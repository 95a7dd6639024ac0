import type { Task } from '../../../proto/index.ts'
import { mountedVolumes } from '../../../services/data/selections.ts'
import type { ClusterView } from '../cluster-view.ts'
import { groupOf } from '../data-groups/group.ts'
import type { DataGroupMember } from '../data-groups/member.ts'
import type { SchedulerNodeInfo } from '../node-info.ts'
import { type Filter, rejecting } from './filter.ts'

/** Maximum number of nodes listed in the reason. */
const NAMES_MAX = 3

/**
 * Rejects nodes on which other members of the task's data group cannot run, because those members
 * could not access the data that the task creates there.
 */
export function dataGroupFilter(task: Task, view: ClusterView): Filter | undefined {
  const member = task.awaitsMove === '' ? view.links.groupedMember(task) : undefined
  if (!member || !isUndecided(task, member, view)) return undefined
  const { nodes, limitedBy } = groupOf(member, task, view)
  if (!limitedBy) return undefined
  const allowed = nodes.map(({ node }) => node.id)
  const reason = `the task shares data with service ${limitedBy.name}, which must run on ${namesOf(nodes)}`
  return rejecting('data-group', reason, allowed)
}

/** Whether the task requires data but is not yet tied to a node by any of its volumes. */
function isUndecided(task: Task, { paths }: DataGroupMember, view: ClusterView): boolean {
  const required = mountedVolumes(task).filter(({ isRequired }) => isRequired)
  if (required.some(mounted => view.volumes.home(task, mounted).nodeIds.length === 1)) return false
  return required.length + paths.length > 0
}

function namesOf(nodes: readonly SchedulerNodeInfo[]): string {
  if (nodes.length > NAMES_MAX) return `one of ${nodes.length} other nodes`
  const names = nodes.map(({ hostname }) => hostname).toSorted()
  return `node ${names.join(' or ')}`
}
