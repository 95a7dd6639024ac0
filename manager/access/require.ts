// Permission checks. Each error message includes the missing permission and the object.
import { StatusError } from '../../runtime/errors.ts'
import { namesText } from '../../services/format/counted.ts'
import type { Permission } from '../../services/permissions/permissions.ts'
import type { Principal } from './principal.ts'

/** Maximum number of reasons listed in one error message. */
const REASONS_MAX = 3

/** Thrown when the caller may not view an object. The error reports the object as not found. */
export class HiddenObjectError extends StatusError {
  constructor(what: string) {
    super('NotFound', `${what} not found`)
  }
}

/**
 * Requires a permission on the stack that owns an existing object.
 * @param what the object as the caller specified it, for example `service web`
 */
export function requirePermission(
  user: Principal,
  permission: Permission,
  owner: string,
  what: string,
): void {
  if (user.rights.allows(permission, owner)) return
  if (!user.rights.allows('view', owner)) throw new HiddenObjectError(what)
  throw permissionDenied(user, permission, what, owner)
}

export function requireEverywhere(user: Principal, permission: Permission, what: string): void {
  if (!user.rights.allowsAllStacks(permission)) throw permissionDenied(user, permission, what, '*')
}

/**
 * Requires the `host` permission if `reasons` is not empty. The reasons come from a field
 * declaration's `hostAccess`.
 */
export function requireHostAccess(
  user: Principal,
  reasons: readonly string[],
  owner: string,
  what: string,
): void {
  if (reasons.length === 0 || user.rights.allows('host', owner)) return
  const listed = namesText(reasons, REASONS_MAX)
  throw permissionDenied(user, 'host', `${what} with host access (${listed})`, owner)
}

/**
 * Creates a PermissionDenied error.
 * @param owner the stack on which the permission is required: `*` for all stacks, or empty for any
 * stack
 */
export function permissionDenied(
  user: Principal,
  permission: Permission,
  what: string,
  owner = '',
  hint = '',
): StatusError {
  const scope = owner === '' ? '' : owner === '*' ? ' on all stacks' : ` on ${owner}`
  const roles = user.roles.join(', ') || 'none'
  return new StatusError(
    'PermissionDenied',
    `permission denied: ${what} requires the "${permission}" permission${scope} (user ${user.name}, roles: ${roles})${hint && `; ${hint}`}`,
  )
}
