// An inferred group depends on its members' images and volumes, so an edit can dissolve it.
// @see docs/design/groups.md#leaving-a-group
import type { Service } from '../../../proto/index.ts'
import { objectError } from '../../../runtime/errors.ts'
import { namesText } from '../../../services/format/counted.ts'
import { groupOf, groupsOf, type MemberGroup } from '../../../services/model/group.ts'
import { groupSettings, NO_GROUP } from '../../../services/model/group-settings.ts'
import { nameOf } from '../../../services/model/object-names.ts'
import { replacesTasks } from '../../../services/spec/diff.ts'
import { type DataMount, dataMounts } from '../../data/mount-changes.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { sharedData } from './data-checks.ts'
import { partsOf } from './labels.ts'
import { hasServingTask } from './takeover.ts'
import { desiredReplicas } from '../../../services/model/service.ts'

interface MemberChange {
  readonly before: Service
  readonly after: Service
}

/**
 * Returns a warning for each group that services leave without an explicit setting.
 * @param earlier the stack's services before the deploy
 * @throws StatusError FailedPrecondition if members would share their data, or stop together
 */
export function checkLeavingMembers(
  tx: ReadTx,
  stack: string,
  earlier: readonly Service[],
): readonly string[] {
  const updated = partsOf(tx, 'service', stack).map(each => ({ ...each, workingSpec: null }))
  const groups = groupsOf(earlier).filter(({ services }) => services.length > 1)
  return groups.flatMap(group => {
    const members = group.services.flatMap(before => {
      const after = updated.find(({ id, retiring }) => id === before.id && !retiring)
      return after && groupSettings(after.spec).name !== NO_GROUP ? { before, after } : []
    })
    checkSeparateData(group, members)
    const leaving = members.filter(
      ({ after }) =>
        !groupSettings(after.spec).name && (groupOf(updated, after.id)?.services.length ?? 0) < 2,
    )
    if (leaving.length === 0) return []
    const text = `${namesText(leaving.map(({ after }) => nameOf(after)))} would leave the group, which needs three services with the same image and data path`
    const advice = `Set x-skein.group to ${group.name} on all members to keep the group, or to false if they are independent`
    const stopping = members.filter(
      ({ before, after }) =>
        before.spec &&
        after.spec &&
        replacesTasks(before.spec, after.spec) &&
        hasServingTask(tx, before),
    )
    if (stopping.length <= group.maxUnavailable) return `group ${group.name}: ${text}. ${advice}`
    throw objectError(
      'FailedPrecondition',
      `group ${group.name}`,
      `${text}, so several members would stop together. ${advice}`,
    )
  })
}

/**
 * Returns a warning for each group that keeps running with at most half of its members.
 * @param earlier the services of the groups' owner, as they were before the change
 */
export function quorumWarnings(tx: ReadTx, earlier: readonly Service[]): readonly string[] {
  const countOf = (service: Service | undefined): number =>
    (service?.spec && desiredReplicas(service.spec, service.scaling)) ?? 0
  const sum = (counts: readonly number[]): number => counts.reduce((a, b) => a + b, 0)
  return groupsOf(earlier).flatMap(({ name, services, maxUnavailable }) => {
    const had = services.map(countOf)
    const left = sum(services.map(({ id }) => countOf(tx.get('service', id))))
    // The peers of a service that is scaled to zero still count on it.
    const members = sum(had.map(count => Math.max(1, count)))
    const isDeclared = maxUnavailable > 1 && members - left <= maxUnavailable
    if (left === 0 || left >= sum(had) || 2 * left > members || isDeclared) return []
    return `group ${name} keeps ${left} of its ${members} members, which is not a majority. If the application needs a quorum, restore the count, and remove members from its own configuration before you stop them`
  })
}

function checkSeparateData(group: MemberGroup, members: readonly MemberChange[]): void {
  for (const { before, after } of members) {
    const earlier = dataMounts(before.spec)
    const isRedirected = ({ mount, location }: DataMount): boolean =>
      earlier.some(each => each.mount.target === mount.target && each.location !== location)
    if (!dataMounts(after.spec).some(isRedirected)) continue
    for (const owner of members.filter(each => each.after !== after)) {
      const takenFrom = (service: Service): DataMount | undefined =>
        sharedData(after, service).find(([ours]) => isRedirected(ours))?.[0]
      const taken = takenFrom(owner.before) && takenFrom(owner.after)
      if (taken)
        throw objectError(
          'FailedPrecondition',
          `service ${nameOf(after)}`,
          `would write to ${taken.location}, which has the data of ${nameOf(owner.after)} in group ${group.name}. Give each member its own volume or, if they can share it, set x-skein.group to false`,
        )
    }
  }
}
