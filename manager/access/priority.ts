// Limits the priorities that a role can use, because a higher priority evicts other stacks' tasks.
import type { Grant, Service } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { priorityLimitOf } from '../../services/permissions/permissions.ts'
import { priorityOf } from '../../services/service/priority.ts'
import { equal } from '../../runtime/equal.ts'
import type { Principal } from './principal.ts'

/**
 * Rejects any change that could start tasks above the user's limit. This applies even if an
 * administrator chose the priority, because more or larger tasks would evict more.
 * @throws StatusError PermissionDenied
 */
export function requireAllowedPriority(
  user: Principal,
  stored: Service | undefined,
  requested: Service,
  { what, owner }: { readonly what: string; readonly owner: string },
): void {
  const [priority, limit] = [priorityOf(requested), user.rights.priorityLimit(owner)]
  if (priority <= limit) return
  const startsTasks =
    !equal(stored?.spec, requested.spec) ||
    stored?.jobStatus?.iteration !== requested.jobStatus?.iteration ||
    (stored?.stopped && !requested.stopped)
  if (!startsTasks) return
  throw new StatusError(
    'PermissionDenied',
    `permission denied: ${what} has priority ${priority}, but user ${user.name} may use at most ${limit}; lower the priority, or ask an administrator to raise the --max-priority of your role`,
  )
}

/** @throws StatusError PermissionDenied if the grant allows a higher priority than the grantor's */
export function requireGrantablePriority(
  { name, rights }: Principal,
  grant: Grant,
  what: string,
): void {
  if (!grant.rights.includes('deploy')) return
  const limit = Math.min(...grant.stacks.map(stack => rights.priorityLimit(stack)))
  if (priorityLimitOf(grant) <= limit) return
  throw new StatusError(
    'PermissionDenied',
    `permission denied: ${what} can use priorities above ${limit}, but user ${name} cannot`,
  )
}
