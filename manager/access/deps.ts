import type { Registry } from 'prom-client'
import type { Clock } from '../../runtime/clock.ts'
import type { Random } from '../../runtime/random.ts'
import {
  ALL_STACKS,
  type Permission,
  type PermissionSet,
} from '../../services/permissions/permissions.ts'
import type { ReadTx, Store } from '../state/store/types.ts'
import { type Principal, permissionsOf } from './principal.ts'
import { permissionDenied } from './require.ts'
import { isInDomain } from '../../services/routes/hosts.ts'
import { StatusError } from '../../runtime/errors.ts'
import type { Grant } from '../../proto/index.ts'
import { requireGrantablePriority } from './priority.ts'

export interface AccessDeps {
  readonly store: Store
  readonly clock: Clock
  readonly random: Random
  readonly registry: Registry
  /** See `current` in ControlDeps. */
  readonly current?: () => Promise<void>
}

/**
 * Prevents a caller from granting or revoking permissions that the caller does not have.
 * @throws StatusError PermissionDenied, or NotFound for a role that does not exist
 */
export function requireGrantableRoles(
  tx: ReadTx,
  grantor: Principal | undefined,
  roles: readonly string[],
): void {
  if (grantor)
    requireGrantable(grantor, permissionsOf(tx, roles), `the roles ${roles.join(', ') || '(none)'}`)
}

export function requireGrantable(
  grantor: Principal | undefined,
  permissions: PermissionSet,
  what: string,
): void {
  if (!grantor) return
  for (const grant of permissions.grants)
    for (const permission of grant.rights as readonly Permission[]) {
      const stack = grant.stacks.find(each => !grantor.rights.allows(permission, each))
      if (stack !== undefined)
        throw permissionDenied(grantor, permission, `granting or changing ${what}`, stack)
    }
  for (const grant of permissions.grants) {
    requireGrantableDomains(grantor, grant, what)
    requireGrantablePriority(grantor, grant, what)
  }
}

/**
 * Both directions can widen a grant: a role without domains can route any unused name, and a role
 * with domains can route their names even if another stack serves them.
 */
function requireGrantableDomains({ name, rights }: Principal, grant: Grant, what: string): void {
  if (!grant.rights.includes('deploy') || rights.allowsAnyDomain(ALL_STACKS)) return
  for (const stack of grant.stacks) {
    const own = rights.domainsOf(stack)
    const wider = grant.domains.find(domain => !own.some(each => isInDomain(domain, each)))
    if (wider === undefined && (grant.domains.length > 0 || rights.allowsAnyDomain(stack))) continue
    const asked = wider === undefined ? 'any domain' : `domain ${wider}`
    throw new StatusError(
      'PermissionDenied',
      `permission denied: ${what} can route ${asked}, but user ${name} can grant only these domains: ${own.join(', ') || '(none)'}`,
    )
  }
}
