// The names and IDs that Skein generates belong to the stack that they were generated for. A name
// that a user of another stack chose must not stand in for them.
// @see docs/design/access.md#generated-names
import type { Service } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { hasIdForm, identifies } from '../../services/kinds/id-reference.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { containerIdOf } from '../../services/task/target.ts'
import { trusts } from './name-binding.ts'
import { hasPrefix, ownerOf, storedOwner } from './owner.ts'
import { describe, foldName } from './store/kinds.ts'
import type { Kind, ReadTx, StoreObject } from './store/types.ts'

/** The kinds whose names a limited user can choose. `docker inspect` searches across kinds. */
export const USER_NAMED_KINDS: readonly Kind[] = [
  'container',
  'service',
  'network',
  'secret',
  'config',
  'volume',
]

/** Whether the caller may view a stack. */
export type StackVisibility = (stack: string) => boolean

export interface NameHolder {
  readonly kind: Kind
  readonly object: StoreObject
}

/** Returns the objects whose generated name or ID an object of this kind and name would hide. */
export function shadowedBy(tx: ReadTx, kind: Kind, name: string): readonly NameHolder[] {
  if (hasIdForm(name)) return holdersOfId(tx, name)
  const service = kind === 'container' ? serviceOfGeneratedName(tx, foldName(name)) : undefined
  return service ? [{ kind: 'service', object: service }] : []
}

/**
 * Checks an object that was found by its name. Admission cannot prevent every conflict, because a
 * name can be taken before the service that generates it exists.
 * @throws StatusError InvalidArgument if the name hides another stack's object, and the caller may
 * view both
 */
export function requireUnambiguousName(
  tx: ReadTx,
  { kind, object }: NameHolder,
  name: string,
  isVisible: StackVisibility = () => true,
): void {
  const owner = ownerOf(tx, kind, object)
  // A name outlives the role that chose it, so today's roles cannot vouch for a task name or an ID
  // that hides its owner. A container that was created without a stack is its own owner.
  const hidesOwner = (hasIdForm(name) || name.includes('.')) && foldName(owner) !== foldName(name)
  for (const other of shadowedBy(tx, kind, name)) {
    const stack = ownerOf(tx, other.kind, other.object)
    const isTrusted = hidesOwner ? stack === owner : trusts(tx.list('role'), stack, owner)
    if (isTrusted || !isVisible(owner) || !isVisible(stack)) continue
    const remedy =
      kind === 'container' ? `docker rename ${object.id} NAME` : `skein ${kind} rm ${object.id}`
    throw new StatusError(
      'InvalidArgument',
      `${name} is ambiguous: it is the name of a ${kind} in stack ${owner}, and also refers to ${describe(other.kind, other.object)} in stack ${stack}; use a full ID, or free the name with: ${remedy}`,
    )
  }
}

function holdersOfId(tx: ReadTx, reference: string): readonly NameHolder[] {
  const prefix = foldName(reference)
  const isMatch = (id: string): boolean => id.startsWith(prefix) && identifies(prefix, id)
  const holders = (kind: Kind, objects: readonly StoreObject[]): readonly NameHolder[] =>
    objects.map(object => ({ kind, object }))
  const tasks = tx.list('task').filter(task => isMatch(task.id) || isMatch(containerIdOf(task)))
  const recreated = tx.list('container').filter(({ formerIds }) => formerIds.some(isMatch))
  const others = USER_NAMED_KINDS.flatMap(kind =>
    holders(
      kind,
      tx.list(kind).filter(({ id }) => isMatch(id)),
    ),
  )
  return [...holders('task', tasks), ...holders('container', recreated), ...others]
}

/**
 * Matches `STACK_SERVICE`, `SERVICE.SLOT`, `SERVICE.NODE` and full task names, even if the service
 * has no task in that slot or on that node yet. Service names contain no dots.
 */
function serviceOfGeneratedName(tx: ReadTx, name: string): Service | undefined {
  const [first = '', ...rest] = name.split('.')
  const [service] = tx.byName('service', first)
  if (!service) return undefined
  const suffix = rest.join('.')
  const isGenerated =
    rest.length === 0
      ? hasPrefix(nameOf(service), storedOwner(service))
      : /^[1-9][0-9]*$/.test(suffix) ||
        tx
          .list('node')
          .some(node =>
            [node.id, foldName(node.description?.hostname ?? node.id)].includes(suffix),
          ) ||
        tx.tasksOfService(service.id).some(({ id }) => identifies(rest.at(-1) ?? '', id))
  return isGenerated ? service : undefined
}
