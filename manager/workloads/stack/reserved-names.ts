// A client that cannot reach its own stack's `db` must not get another stack's `db` instead.
// @see docs/design/handover.md#reserved-names
import type { Service, ServiceSpec } from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { nameOf } from '../../../services/model/object-names.ts'
import { replacesTasks } from '../../../services/spec/diff.ts'
import { storedOwner } from '../../state/owner.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { aliasesOf, dependsOn, isOn, mayReferTo, refersTo } from './host-references.ts'
import { partsOf, stackOf } from './labels.ts'

/** Calls reserveNames() for one service whose update or removal has been written to `tx`. */
export function reserveNamesAfter(tx: Tx, old: Service): readonly string[] {
  const stack = stackOf(old)
  if (stack !== storedOwner(old) || equal(old.spec?.task, tx.get('service', old.id)?.spec?.task))
    return []
  const others = partsOf(tx, 'service', stack).filter(({ id }) => id !== old.id)
  return reserveNames(tx, stack, [old, ...others])
}

/**
 * Updates `Service.reserved_names` after a change to the stack's services.
 * @param stored all services of the stack before the change
 * @returns warnings about names that a service refers to and can no longer resolve
 */
export function reserveNames(
  tx: Tx,
  stack: string,
  stored: readonly Service[],
  isRollback = false,
): readonly string[] {
  const all = partsOf(tx, 'service', stack).filter(
    each => storedOwner(each) === stack && !each.rollout?.hookOf && !each.oneOff,
  )
  const current = all.filter(({ retiring }) => !retiring)
  const owned = shortNames([...stored, ...all].flatMap(({ spec }) => aliasesOf(spec)))
  const known = [...owned, ...stored.flatMap(({ reservedNames }) => reservedNames)]
  const declared = shortNames(current.flatMap(({ spec }) => aliasesOf(spec)))
  const earliest = current.map(each => stored.find(({ id }) => id === each.id) ?? each)
  const isShared = sharedNetworks(tx, stack)
  return all.flatMap(client => {
    const { spec } = client
    const task = spec?.task
    if (!task?.networks.length || !spec) return []
    const before = stored.find(({ id }) => id === client.id)?.spec ?? null
    const [had, has] = [visibleNames(before, stored), visibleNames(spec, current)]
    const isExposed = [task, before?.task].some(it => it?.networks.some(n => isShared(n.target)))
    const isUsed = (name: string): boolean => mayReferTo(tx, stack, task, name)
    // Its old and new tasks each meet the other services before and after their update.
    const [late, early] = [visibleNames(before, current), visibleNames(spec, earliest)]
    const lost = [
      ...[...had].filter(name => !has.has(name) || !late.has(name)),
      ...[...has].filter(name => !early.has(name)),
    ]
    const awaited = current
      .filter(each => dependsOn(spec, nameOf(each)) && !dependsOn(before, nameOf(each)))
      .flatMap(each => [...shortNames(aliasesOf(each.spec))])
    const missing = known
      .filter(name => refersTo(task, name) && !refersTo(before?.task, name))
      .concat(awaited)
      .filter(name => !has.has(name))
    // A restored revision has run without the names that it lacks, possibly with another stack's.
    const added = (isExposed ? [...lost, ...missing] : lost.filter(isUsed)).filter(
      name => !isRollback || declared.has(name),
    )
    const isReplaced = client.reservedNames.length > 0 && before && replacesTasks(before, spec)
    const kept = client.reservedNames.filter(
      name => !isReplaced || owned.has(name) || isUsed(name) || refersTo(before.task, name),
    )
    const reservedNames = [...new Set([...kept, ...added])].sort()
    if (!equal(reservedNames, client.reservedNames))
      tx.update('service', { ...client, reservedNames })
    return reservedNames
      .filter(name => !client.retiring && !has.has(name) && refersTo(task, name))
      .filter(name => !current.some(each => each.formerAliases.some(it => it.name === name)))
      .map(
        name =>
          `service ${nameOf(client)}: refers to ${name}, but no service of this stack has that name on its networks, so it does not resolve; for a service of another stack, use its full name (STACK_${name})`,
      )
  })
}

/** A domain name means the same in every stack, so it may move between them. */
function shortNames(aliases: readonly string[]): ReadonlySet<string> {
  return new Set(aliases.filter(name => !name.includes('.')).map(name => name.toLowerCase()))
}

function visibleNames(client: ServiceSpec | null, all: readonly Service[]): ReadonlySet<string> {
  const attachments = all.flatMap(({ spec }) => spec?.task?.networks ?? [])
  return shortNames(attachments.flatMap(it => (isOn(client?.task, it.target) ? it.aliases : [])))
}

/** Returns a test for the networks that are external, or that outside workloads are on. */
function sharedNetworks(tx: ReadTx, stack: string): (id: string) => boolean {
  const own = new Set(partsOf(tx, 'network', stack).map(({ id }) => id))
  const outside = tx.list('service').filter(each => stackOf(each) !== stack)
  for (const { spec } of [...outside, ...tx.list('container')])
    for (const { target } of spec?.task?.networks ?? []) own.delete(target)
  return id => !own.has(id)
}
