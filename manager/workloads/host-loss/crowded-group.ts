// Finds a group that would lose more members with one node than necessary. It is a dry run of the
// remedy, so members that cannot move are not reported.
import type { CrowdedGroup } from '../../../proto/index.ts'
import { shellQuote } from '../../../runtime/text.ts'
import type { MemberGroup } from '../../../services/group/group.ts'
import { nameOf, nodeNameOf } from '../../../services/kinds/object-names.ts'
import type { DrainAccess } from '../drain/dry-run.ts'
import { memberNodes, movingMembers, type SpreadInput, spreadGroup } from '../rebalance/members.ts'

/** With fewer nodes, one of them always has at least half of the members. */
export const SPREAD_NODES_MIN = 3

/** The result is shared by all callers, and filtered for each. */
const FULL_ACCESS: DrainAccess = { viewsAll: true, allows: () => true }

/** The planner keeps the room for the moves reserved. @param memberIds see spreadGroup() */
export function crowdingOf(
  group: MemberGroup,
  memberIds: ReadonlySet<string>,
  input: Pick<SpreadInput, 'planner' | 'nowMs'>,
): CrowdedGroup | undefined {
  const { tx } = input.planner
  const { name, services } = group
  if (movingMembers(tx, group).length > 0) return undefined
  const [move] = spreadGroup({ ...input, services, access: FULL_ACCESS }, group, memberIds).moves
  if (!move) return undefined
  const nodeIds = [...memberNodes(tx, group).values()]
  const names = services.map(service => shellQuote(nameOf(service))).sort()
  return {
    name,
    serviceIds: services.map(({ id }) => id),
    node: nodeNameOf(tx, move.fromNodeId),
    members: nodeIds.length,
    membersOnNode: nodeIds.filter(id => id === move.fromNodeId).length,
    remedy: `skein rebalance --move-data ${names.join(' ')}`,
  }
}
