// A client that cannot reach its own stack's `db` must not get another stack's `db` instead.
// @see docs/design/handover.md#reserved-names
import type { Service, ServiceSpec } from '../../../../proto/index.ts'
import { addTo } from '../../../../runtime/collections.ts'
import { equal } from '../../../../runtime/equal.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { storedOwner } from '../../../state/owner.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { aliasesOf, networksOf } from '../../networks/attachments.ts'
import { partsOf, stackOf } from '../model/labels.ts'

type Names = ReadonlySet<string>

/** Storing more for each service would make a large rename too large for a transaction. */
const STORED_NAMES_MAX = 64

interface AddedNames {
  readonly added: readonly string[]
  /** Whether there were too many to list. */
  readonly isPartial: boolean
}

/** Calls reserveNames() for one service whose update or removal has been written to `tx`. */
export function reserveNamesAfter(tx: Tx, old: Service): readonly string[] {
  const stack = stackOf(old)
  if (stack !== storedOwner(old) || equal(old.spec?.task, tx.get('service', old.id)?.spec?.task))
    return []
  const others = partsOf(tx, 'service', stack).filter(({ id }) => id !== old.id)
  return reserveNames(tx, stack, [old, ...others])
}

/**
 * Updates `Service.reserved_names` and `Stack.former_names` after a change to the stack's services.
 * @param stored all services of the stack before the change
 * @returns warnings about reserved names that another stack has on a service's networks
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
  const { known, undone } = recordNames(tx, stack, stored, current, isRollback)
  const previous = new Map(stored.map(each => [each.id, each]))
  const [namesBefore, namesAfter] = [nameFinder(stored), nameFinder(current)]
  const namesEarly = nameFinder(current.map(each => previous.get(each.id) ?? each))
  const outside = tx.list('service').filter(each => stackOf(each) !== stack)
  const [namesOutside, isShared] = [nameFinder(outside), sharedNetworks(tx, stack, outside)]

  const endangered = (before: ServiceSpec | null, after: ServiceSpec): readonly string[] => {
    const [had, has] = [namesBefore(before), namesAfter(after)]
    // If no other stack is on its networks, a service stores only the names that it loses, which
    // keeps large stacks small. Those names matter if another stack joins a network later.
    if (![before, after].flatMap(networksOf).some(isShared))
      return [...had].filter(name => !has.has(name))
    // During the deploy, both old and new tasks may look up services that are or are not updated.
    const views = [has, namesEarly(after), ...(before ? [namesAfter(before)] : [])]
    return known.filter(name => views.some(names => !names.has(name)))
  }
  const listed = (before: ServiceSpec | null, after: ServiceSpec): AddedNames => {
    const [names, foreign] = [endangered(before, after), namesOutside(after)]
    const isPartial = names.length > STORED_NAMES_MAX
    return { added: isPartial ? names.filter(name => foreign.has(name)) : names, isPartial }
  }
  const byNetworks = new Map<string, AddedNames>()
  return all.flatMap(client => {
    const { spec } = client
    if (!spec?.task?.networks.length) return []
    const before = previous.get(client.id)?.spec ?? null
    const key = `${networksOf(before).join()} ${networksOf(spec).join()}`
    const { added, isPartial } = byNetworks.get(key) ?? listed(before, spec)
    byNetworks.set(key, { added, isPartial })
    const earlier = new Set(client.reservedNames)
    const reservedNames = [...new Set([...earlier, ...added])].filter(it => !undone.has(it)).sort()
    // A new number makes the dispatcher rebuild the tables of the service's networks.
    const count = isPartial || client.reservedStackNames ? known.length : 0
    if (!equal(reservedNames, client.reservedNames) || count !== (client.reservedStackNames ?? 0))
      tx.update('service', {
        ...client,
        reservedNames,
        ...(count > 0 && { reservedStackNames: count }),
      })
    const [own, foreign] = [namesAfter(spec), namesOutside(spec)]
    return reservedNames
      .filter(name => !client.retiring && foreign.has(name) && !own.has(name))
      .filter(name => !earlier.has(name) || !equal(before?.task, spec.task))
      .map(
        name =>
          `service ${nameOf(client)}: ${name} does not resolve to another stack's service, because this stack has or had that name; to reach that service, use its full name (STACK_${name})`,
      )
  })
}

/**
 * Records the names that the change removes from the stack.
 * @returns the names that the stack has or has had, and those whose addition a rollback undoes. The
 * restored revision has run without the latter, possibly with another stack's.
 */
function recordNames(
  tx: Tx,
  name: string,
  stored: readonly Service[],
  current: readonly Service[],
  isRollback: boolean,
): { readonly known: readonly string[]; readonly undone: Names } {
  const [stack] = tx.byName('stack', name)
  const former = new Set(stack?.removing ? [] : stack?.formerNames)
  const declared = shortNames(current.flatMap(({ spec }) => aliasesOf(spec)))
  const removed = [...shortNames(stored.flatMap(({ spec }) => aliasesOf(spec)))].filter(
    each => !declared.has(each) && !former.has(each),
  )
  const formerNames = [...former, ...(isRollback ? [] : removed)].sort()
  if (stack && !equal(formerNames, stack.formerNames)) tx.update('stack', { ...stack, formerNames })
  // The services are the only record if the stack has none, as after `docker stack deploy`.
  const reserved = stored.flatMap(({ reservedNames }) => reservedNames)
  return {
    known: [...new Set([...declared, ...formerNames, ...reserved])],
    undone: new Set(isRollback ? removed : []),
  }
}

/** A domain name means the same in every stack, so it may move between them. */
function shortNames(aliases: readonly string[]): Names {
  return new Set(aliases.filter(name => !name.includes('.')).map(name => name.toLowerCase()))
}

/** Returns a cached lookup of the short names that the services have on a client's networks. */
function nameFinder(services: readonly Service[]): (client: ServiceSpec | null) => Names {
  const byNetwork = new Map<string, string[]>()
  for (const { spec } of services)
    for (const { target, aliases } of spec?.task?.networks ?? [])
      for (const alias of aliases) addTo(byNetwork, target, alias)
  const cache = new Map<string, Names>()
  return client => {
    const ids = networksOf(client)
    return cache.getOrInsertComputed(ids.join(), () =>
      shortNames(ids.flatMap(id => byNetwork.get(id) ?? [])),
    )
  }
}

/** Returns a test for the networks that are external, or that outside workloads are on. */
function sharedNetworks(
  tx: ReadTx,
  stack: string,
  outside: readonly Service[],
): (id: string) => boolean {
  const own = new Set(partsOf(tx, 'network', stack).map(({ id }) => id))
  for (const { spec } of [...outside, ...tx.list('container')])
    for (const { target } of spec?.task?.networks ?? []) own.delete(target)
  return id => !own.has(id)
}
