// Determines the owner of an object that a request writes to the store. The object's labels and
// name suggest an owner but are not authoritative.
import type { SpecReference } from '../../services/permissions/field.ts'
import { specName } from '../../services/kinds/object-names.ts'
import { hasPrefix, labelledStack, type OwnedObject } from '../state/owner.ts'
import type { Kind } from '../state/store/types.ts'
import type { Principal } from './principal.ts'
import { permissionDenied } from './require.ts'

/**
 * Returns the owner of a new object: the stack named in its labels or, if there is none, the
 * object's own name. If the user may not deploy under that name, the owner is the user's stack
 * whose name is a prefix of that name. A container may have any name.
 */
export function claimedOwner(
  user: Principal | undefined,
  kind: Kind,
  { spec }: OwnedObject,
  references: readonly SpecReference[],
): string {
  const name = specName(spec)
  const labelled = labelledStack(spec?.annotations)
  if (labelled !== undefined || !user) return labelled ?? name
  const candidates = [name, ...prefixes(name)]
  if (kind === 'container') {
    const volumes = references.flatMap(each => (each.kind === 'volume' ? prefixes(each.name) : []))
    candidates.push(...volumes, ...user.rights.grants.flatMap(({ stacks }) => stacks))
  }
  return candidates.find(stack => user.rights.allows('deploy', stack)) ?? name
}

/**
 * Prevents a user from creating an object under a name that another stack would later treat as its
 * own. Volume names must always have the stack's prefix, because engines can have volumes that the
 * managers do not track.
 * @throws StatusError PermissionDenied
 */
export function requireName(user: Principal, kind: Kind, name: string, owner: string): void {
  const isAdopted = kind === 'volume' || (kind !== 'container' && name.includes('_'))
  if (!isAdopted || hasPrefix(name, owner) || user.rights.allows('deploy', name)) return
  const hint = `${kind}s in stack ${owner} must be named ${owner}_*`
  throw permissionDenied(user, 'deploy', `${kind} ${name}`, name, hint)
}

/** Returns a name's prefixes, longest first: `shop_eu_data` yields `shop_eu` and `shop`. */
function prefixes(name: string): readonly string[] {
  return [...name.matchAll(/_/g)].map(({ index }) => name.slice(0, index)).toReversed()
}
