// Admission of the names that are resolved later, when another stack may have taken them. These
// checks apply to administrators too, who cannot see from a name who controls the object.
import { objectError } from '../../runtime/errors.ts'
import { SERVICE_SPEC, STANDALONE_CONTAINER_SPEC } from '../../services/permissions/specs.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { matches } from '../../services/permissions/permissions.ts'
import { shadowedBy, USER_NAMED_KINDS } from '../state/generated-names.ts'
import {
  boundOwners,
  hasExpectedOwner,
  referencedNames,
  type ReferringWorkload,
  trusts,
} from '../state/name-binding.ts'
import { hasPrefix, type OwnedObject, ownerOf, storedOwner } from '../state/owner.ts'
import { describe, foldName } from '../state/store/kinds.ts'
import type { Kind, ReadTx, StoreObject } from '../state/store/types.ts'
import type { Principal } from './principal.ts'
import { permissionDenied, requireEverywhere } from './require.ts'
import { retainedSpecs } from '../../services/release/working-revision.ts'

/**
 * Checks the names that an authorized write takes or refers to, and returns the object to store.
 * @throws StatusError AlreadyExists, FailedPrecondition or PermissionDenied
 */
export function admitNames(
  tx: ReadTx,
  user: Principal | undefined,
  kind: Kind,
  stored: StoreObject | undefined,
  requested: StoreObject,
): StoreObject {
  const owned = requested as OwnedObject
  if (
    user &&
    USER_NAMED_KINDS.includes(kind) &&
    nameOf(owned) !== nameOf(stored as OwnedObject | undefined)
  )
    requireNoShadowing(tx, user, kind, nameOf(owned))
  if (kind === 'secret' && !stored && user) requireUnreservedSecret(tx, user, nameOf(owned))
  if (kind === 'volume' && !stored) requireUnclaimedVolume(tx, nameOf(owned), storedOwner(owned))
  if (kind !== 'service' && kind !== 'container') return requested
  const [before, after] = [stored as ReferringWorkload | undefined, requested as ReferringWorkload]
  // The mounts and routes of a container never change.
  if (before && (kind === 'container' || before.spec === after.spec)) return requested
  const mounted = volumeNames(before?.spec)
  for (const name of volumeNames(after.spec))
    if (!mounted.includes(name)) requireUnclaimedVolume(tx, name, storedOwner(after))
  return withBoundNames(tx, user, before, after, describe(kind, requested))
}

function withBoundNames(
  tx: ReadTx,
  user: Principal | undefined,
  before: ReferringWorkload | undefined,
  after: ReferringWorkload,
  what: string,
): ReferringWorkload {
  const [stack, kept] = [storedOwner(after), referencedNames(before?.spec)]
  const owners = new Map(Object.entries(before?.referenceOwners ?? {}))
  for (const name of referencedNames(after.spec).filter(each => !kept.includes(each))) {
    const [service] = tx.byName('service', name)
    if (service && !hasExpectedOwner(tx.list('role'), stack, service))
      throw objectError(
        'FailedPrecondition',
        what,
        `service ${name} belongs to another stack, ${storedOwner(service)}, which other users can deploy; to rely on that stack, use a service named ${storedOwner(service)}_*`,
      )
    // A deploy writes its services one at a time, so a sibling may not exist yet.
    const isSibling = hasPrefix(name, stack) && hasPrefix(nameOf(after), stack)
    const isForeignName = user?.rights.allows('view', name) === false
    if (service) owners.set(name, storedOwner(service))
    else if (isSibling || isForeignName) owners.set(name, stack)
  }
  const referenceOwners = boundOwners(tx, { ...after, referenceOwners: Object.fromEntries(owners) })
  return { ...after, referenceOwners }
}

function requireNoShadowing(tx: ReadTx, user: Principal, kind: Kind, name: string): void {
  for (const other of shadowedBy(tx, kind, name)) {
    const stack = ownerOf(tx, other.kind, other.object)
    if (user.rights.allows('deploy', stack)) continue
    const hint = `it refers to a ${other.kind} of that stack, so choose another name`
    throw permissionDenied(user, 'deploy', `the ${kind} name ${name}`, stack, hint)
  }
}

/** The cluster's settings refer to these secrets by name, even after they have been removed. */
function requireUnreservedSecret(tx: ReadTx, user: Principal, name: string): void {
  const { backup, spec } = tx.cluster()
  const reserved = [backup?.secret ?? '', spec?.proxy?.acme?.eabSecret ?? '']
  if (reserved.map(foldName).includes(foldName(name)))
    requireEverywhere(user, 'cluster', `secret ${name}, which the cluster's settings refer to,`)
}

/**
 * The stacks `shop` and `shop_a` can both mount `shop_a_data` while it does not exist. Rejects the
 * second one, because the first would get its data.
 * @param name ends in `*` if it is a template
 */
function requireUnclaimedVolume(tx: ReadTx, name: string, stack: string): void {
  const roles = tx.list('role')
  if (roles.length === 0 || !hasPrefix(name, stack) || tx.byName('volume', name).length > 0) return
  for (const workload of [...tx.list('service'), ...tx.list('container')]) {
    const other = storedOwner(workload)
    if (!(hasPrefix(stack, other) || hasPrefix(other, stack)) || trusts(roles, stack, other))
      continue
    const specs = 'previousSpec' in workload ? retainedSpecs(workload) : [workload.spec]
    const names = specs.flatMap(volumeNames)
    if (names.some(each => matches(each, name) || matches(name, each)))
      throw objectError(
        'AlreadyExists',
        `volume ${name}`,
        `stack ${other} already mounts a volume with this name; use another name, or remove ${nameOf(workload)}`,
      )
  }
}

function volumeNames(spec: ReferringWorkload['spec'] | undefined): readonly string[] {
  if (!spec) return []
  const references =
    'engineConfig' in spec
      ? STANDALONE_CONTAINER_SPEC.references?.(spec)
      : SERVICE_SPEC.references?.(spec)
  return (references ?? []).flatMap(each => (each.kind === 'volume' ? each.name : []))
}
