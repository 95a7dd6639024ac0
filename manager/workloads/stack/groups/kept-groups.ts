// A group's limit must also protect its members during the change that renames or dissolves the
// group, so the services keep a record of it until that change has ended.
// @see docs/design/groups.md#changing-a-group
import type { Service } from '../../../../proto/index.ts'
import { equal } from '../../../../runtime/equal.ts'
import { groupOf, type MemberGroup, mayBeInGroup } from '../../../../services/group/group.ts'
import { groupSettings } from '../../../../services/group/settings.ts'
import { isDirty } from '../../../../services/task/outdated.ts'
import { isDesired } from '../../../../services/task/task.ts'
import { storedOwner } from '../../../state/owner.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'

/**
 * Records each group whose members the new specs would not hold together. Call this once the
 * services have been written, and the successors of renamed services are linked.
 * @param groups as they were before the change
 * @param stored the services that existed before the change
 */
export function keepGroups(
  tx: Tx,
  groups: readonly MemberGroup[],
  stored: readonly Service[],
): void {
  const first = groups[0]?.services[0]
  if (!first) return
  const all = tx.list('service').filter(each => storedOwner(each) === storedOwner(first))
  const storedIds = new Set(stored.map(({ id }) => id))
  const added = all.filter(({ id }) => !storedIds.has(id))
  const settled = settledServices(all)
  for (const group of groups) {
    const members = group.services.flatMap(before => nextMembers(tx, before, added))
    const next = new Set(members.map(({ id }) => groupOf(settled, id, [])))
    const isIntact = next.size === 1 && !next.has(undefined)
    if (isIntact && members.every(each => storedIds.has(each.id) && !each.keptGroup)) continue
    const { id = group.services[0]?.id ?? '' } =
      group.services.find(each => each.keptGroup)?.keptGroup ?? {}
    for (const member of new Map(members.map(each => [each.id, each])).values()) {
      const service = tx.get('service', member.id)
      const keptGroup = { id, name: group.name, isArbiter: member.isArbiter }
      if (service && !equal(service.keptGroup, keptGroup))
        tx.update('service', { ...service, keptGroup })
    }
  }
}

/** Returns the services that replace a member, the member itself, or none if it is removed. */
function nextMembers(
  tx: Tx,
  before: Service,
  added: readonly Service[],
): readonly (Service & { readonly isArbiter: boolean })[] {
  const current = tx.get('service', before.id)
  const isArbiter = before.keptGroup?.isArbiter === true
  // An earlier rename is still going on, and its successors are members themselves.
  if (current?.retiring && before.retiring && !before.keptGroup) return []
  if (current && (!current.retiring || before.retiring)) return [{ ...current, isArbiter }]
  const successors = added.filter(({ predecessors }) =>
    predecessors.some(({ serviceId }) => serviceId === before.id),
  )
  // A member without data has no successor, but a new service in its named group replaces it.
  const { name } = groupSettings(before.spec)
  const peers = added.filter(({ spec }) => name && groupSettings(spec).name === name)
  if (successors.length === 0 && peers.length > 0)
    return [...(current ? [current] : []), ...peers].map(each => ({ ...each, isArbiter: false }))
  if (current?.keptGroup) tx.update('service', { ...current, keptGroup: null })
  return successors.map(each => ({ ...each, isArbiter }))
}

/** Returns the services as they will be once their changes have ended. */
export function settledServices(services: readonly Service[]): readonly Service[] {
  const declared = services.filter(({ retiring }) => !retiring)
  const lasting = new Set(declared.filter(isInferredArbiter).map(each => each.keptGroup?.id))
  return declared.map(each => ({
    ...each,
    workingSpec: null,
    keptGroup: lasting.has(each.keptGroup?.id) ? each.keptGroup : null,
  }))
}

/** Returns the services whose kept group is no longer needed. */
export function releasedServices(tx: ReadTx): readonly Service[] {
  const kept = tx.list('service').filter(({ keptGroup }) => keptGroup)
  const isChanging = (service: Service): boolean =>
    mayBeInGroup(service) &&
    service.spec?.replicated?.replicas !== 0 &&
    (Boolean(service.retiring || service.watch) ||
      service.predecessors.some(({ serviceId }) => tx.get('service', serviceId)?.retiring) ||
      tx
        .tasksOfService(service.id)
        .some(task => isDesired(task) && isDirty(task, service, tx.get('node', task.nodeId))))
  const needed = new Set(
    kept
      .filter(each => isInferredArbiter(each) || isChanging(each))
      .map(({ keptGroup }) => keptGroup?.id),
  )
  return kept.filter(({ keptGroup }) => !needed.has(keptGroup?.id))
}

function isInferredArbiter({ keptGroup, spec, retiring }: Service): boolean {
  return keptGroup?.isArbiter === true && !retiring && groupSettings(spec).name === undefined
}
