// A name can be freed and taken by another stack, so every reference by name is bound to an owner.
// @see docs/design/access.md#references-by-name
import type { Role, Service, StandaloneContainer } from '../../proto/index.ts'
import { ROUTES } from '../../services/permissions/routes.ts'
import { SERVICE_SPEC } from '../../services/permissions/specs.ts'
import { joinedService } from '../../services/service/joined.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { matches } from '../../services/permissions/permissions.ts'
import { hasPrefix, type OwnedObject, storedOwner } from './owner.ts'
import { foldName } from './store/kinds.ts'
import type { ReadTx } from './store/types.ts'
import { retainedSpecs } from '../../services/release/working-revision.ts'

export type ReferringWorkload = Service | StandaloneContainer

/**
 * Whether every role that can deploy `other` can also deploy `stack`. If so, relying on `other`
 * gives no additional user control over `stack`.
 */
export function trusts(roles: readonly Role[], stack: string, other: string): boolean {
  return roles.every(({ spec }) => {
    const covers = (name: string): boolean =>
      spec?.rights.includes('deploy') === true && spec.stacks.some(each => matches(each, name))
    return !covers(other) || covers(stack)
  })
}

/** Whether `stack` trusts the object's owner, or the object's name shows who owns it. */
export function hasExpectedOwner(
  roles: readonly Role[],
  stack: string,
  object: OwnedObject,
): boolean {
  const owner = storedOwner(object)
  return hasPrefix(`${nameOf(object)}_`, owner) || trusts(roles, stack, owner)
}

/** Whether the service that currently has a name is one that the workload's reference can mean. */
export function isBoundTo(
  roles: readonly Role[],
  referrer: ReferringWorkload,
  service: Service,
): boolean {
  const bound = boundOwner(referrer, foldName(nameOf(service)))
  if (bound === undefined) return hasExpectedOwner(roles, storedOwner(referrer), service)
  return [bound, storedOwner(referrer)].map(foldName).includes(foldName(storedOwner(service)))
}

/** Resolves a service name in a workload's spec. Control loops use this instead of `byName`. */
export function referencedService(
  tx: ReadTx,
  referrer: ReferringWorkload | undefined,
  name: string,
): Service | undefined {
  const [service] = tx.byName('service', name)
  return referrer && service && isBoundTo(tx.list('role'), referrer, service) ? service : undefined
}

/** Returns the cluster-wide service names in a spec, in lowercase. */
export function referencedNames(spec: ReferringWorkload['spec'] | undefined): readonly string[] {
  if (!spec) return []
  const references =
    'engineConfig' in spec ? ROUTES.references?.(spec.routes) : SERVICE_SPEC.references?.(spec)
  const names = (references ?? []).flatMap(each => (each.kind === 'service' ? each.name : []))
  return names.concat(joinedService(spec.task?.container) ?? []).map(foldName)
}

/**
 * Returns the owners of the names in the workload's current and earlier specs. Recorded owners are
 * kept. Other names are bound to the owner of the service that they resolve to, if there is one.
 */
export function boundOwners(
  tx: ReadTx,
  workload: ReferringWorkload,
): Readonly<Record<string, string>> {
  const specs = 'previousSpec' in workload ? retainedSpecs(workload) : [workload.spec]
  const entries = specs.flatMap(referencedNames).flatMap(name => {
    const service = referencedService(tx, workload, name)
    const owner = boundOwner(workload, name) ?? (service && storedOwner(service))
    return owner === undefined ? [] : [[name, owner] as const]
  })
  return Object.fromEntries(entries)
}

function boundOwner({ referenceOwners }: ReferringWorkload, name: string): string | undefined {
  return Object.hasOwn(referenceOwners, name) ? referenceOwners[name] : undefined
}
