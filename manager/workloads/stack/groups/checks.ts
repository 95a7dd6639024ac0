// An inferred group depends on its members' images and volumes, so an edit can dissolve it.
// @see docs/design/groups.md#changing-a-group
import type { Node, Service } from '../../../../proto/index.ts'
import { namesText } from '../../../../services/format/counted.ts'
import { groupOf, groupsOf, type MemberGroup } from '../../../../services/group/group.ts'
import { groupSettings, NO_GROUP } from '../../../../services/group/settings.ts'
import { isReady } from '../../../../services/node/node.ts'
import { nodeMatches } from '../../../../services/task/constraints.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { type DataMount, dataMounts } from '../../../data/mount-changes.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { sharedData } from '../data/checks.ts'
import { partsOf } from '../model/labels.ts'
import { desiredReplicas } from '../../../../services/service/service.ts'
import { settledServices } from './kept-groups.ts'

interface MemberChange {
  readonly before: Service
  readonly after: Service
}

/**
 * Returns a warning for each group that services leave without an explicit setting, and for each
 * member that is pointed at another's data.
 * @param groups the stack's groups before the deploy
 */
export function groupWarnings(
  tx: ReadTx,
  stack: string,
  groups: readonly MemberGroup[],
): readonly string[] {
  const updated = settledServices(partsOf(tx, 'service', stack))
  return groups.flatMap(group => {
    if (group.services.length < 2) return []
    const members = group.services.flatMap(before => {
      const after = updated.find(({ id }) => id === before.id)
      return after && groupSettings(after.spec).name !== NO_GROUP ? { before, after } : []
    })
    const leaving = members
      .map(({ after }) => after)
      // No setting could keep a global service in the group.
      .filter(({ spec }) => !groupSettings(spec).name && spec?.mode !== 'global')
      .filter(({ id }) => (groupOf(updated, id, [])?.services.length ?? 0) < 2)
    const text = `group ${group.name}: after this deploy, ${namesText(leaving.map(nameOf))} would leave the group, which needs three services with the same image and data path. Set x-skein.group to ${group.name} on all members to keep the group, or to false if they are independent`
    return [...sharedDataWarnings(group, members), ...(leaving.length > 0 ? [text] : [])]
  })
}

/**
 * Returns a warning for each group that keeps running with at most half of its members.
 * @param earlier the services of the groups' owner, as they were before the change
 */
export function quorumWarnings(tx: ReadTx, earlier: readonly Service[]): readonly string[] {
  const countOf = (service: Service | undefined): number => {
    if (!service?.spec) return 0
    const runsTask = (node: Node): boolean => isReady(node) && nodeMatches(service, node)
    return desiredReplicas(service.spec, service.scaling) ?? tx.list('node').filter(runsTask).length
  }
  const sum = (counts: readonly number[]): number => counts.reduce((a, b) => a + b, 0)
  return groupsOf(earlier, tx.list('volume')).flatMap(({ name, services, maxUnavailable }) => {
    const had = services.map(countOf)
    const left = sum(services.map(({ id }) => countOf(tx.get('service', id))))
    // A service that is scaled to zero is still a member in the application's own configuration.
    const members = sum(had.map(count => Math.max(1, count)))
    const isDeclared = maxUnavailable > 1 && members - left <= maxUnavailable
    if (left === 0 || left >= sum(had) || 2 * left > members || isDeclared) return []
    return `group ${name} keeps ${left} of its ${members} members, which is not a majority. If the application needs a quorum, restore the count, and remove members from its own configuration before you stop them`
  })
}

function sharedDataWarnings(
  group: MemberGroup,
  members: readonly MemberChange[],
): readonly string[] {
  return members.flatMap(({ before, after }) => {
    const earlier = dataMounts(before.spec)
    const isRedirected = ({ mount, location }: DataMount): boolean =>
      earlier.some(each => each.mount.target === mount.target && each.location !== location)
    if (!dataMounts(after.spec).some(isRedirected)) return []
    const takenFrom = (service: Service): DataMount | undefined =>
      sharedData(after, service).find(([ours]) => isRedirected(ours))?.[0]
    return members.flatMap(owner => {
      const taken = owner.after !== after && takenFrom(owner.before) && takenFrom(owner.after)
      return taken
        ? `service ${nameOf(after)}: would write to ${taken.location}, which has the data of ${nameOf(owner.after)} in group ${group.name}. Give each member its own volume, unless they can share it`
        : []
    })
  })
}
