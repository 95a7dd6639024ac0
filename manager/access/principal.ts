import { CredentialKind, type Credential, type Grant } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { displayName, specName } from '../../services/kinds/object-names.ts'
import { PermissionSet } from '../../services/permissions/permissions.ts'
import type { ReadTx } from '../state/store/types.ts'
import { BUILT_IN_ROLES } from './built-in-roles.ts'

/** An authenticated user and that user's current permissions. */
export interface Principal {
  readonly name: string
  readonly roles: readonly string[]
  readonly rights: PermissionSet
  readonly credential: Credential
}

/** The fields of a caller that determine its permissions. Nodes and local sockets have no user. */
export interface CallerIdentity {
  readonly person?: { readonly credentialId: string }
}

/**
 * Returns the user that a credential authenticates. Roles are looked up on every call, so changes
 * take effect immediately.
 * @throws StatusError Unauthenticated if the credential has expired, or if it or its user was
 * removed
 */
export function principalOf(tx: ReadTx, credentialId: string, nowMs: number): Principal {
  const credential = tx.get('credential', credentialId)
  const { spec } = credential ?? {}
  if (!credential || !spec || spec.kind === CredentialKind.LOGIN_CODE)
    throw unauthenticated('the session or token no longer exists')
  if (spec.expiresAtMs !== 0 && nowMs >= spec.expiresAtMs)
    throw unauthenticated('the session or token has expired')
  // A credential that a caller created for itself has that caller's identity, and is valid only as
  // long as the credential that created it exists.
  if (credential.parentId !== '')
    return { ...principalOf(tx, credential.parentId, nowMs), credential }
  const user = spec.userId === '' ? undefined : tx.get('user', spec.userId)
  if (spec.userId !== '' && !user)
    throw unauthenticated('the user who owns this session or token was removed')
  const roles = user ? (user.spec?.roles ?? []) : spec.roles
  const name = user ? displayName(user) : specName(spec)
  return { name, roles, rights: permissionsOf(tx, roles), credential }
}

/**
 * Returns the user who made a call, or undefined for nodes and local sockets, which have all
 * permissions.
 */
export function userOf(
  tx: ReadTx,
  { person }: CallerIdentity,
  nowMs: number,
): Principal | undefined {
  return person && principalOf(tx, person.credentialId, nowMs)
}

/** Returns the combined permissions of the roles. A role that was removed grants nothing. */
export function permissionsOf(tx: ReadTx, roles: readonly string[]): PermissionSet {
  return new PermissionSet(roles.flatMap(role => grantOf(tx, role) ?? []))
}

/** Returns what a role grants, or undefined if no role has this name. */
export function grantOf(tx: ReadTx, role: string): Grant | undefined {
  const builtIn = BUILT_IN_ROLES.find(each => each.spec?.annotations?.name === role)
  const { spec } = builtIn ?? tx.byName('role', role)[0] ?? {}
  if (!spec) return undefined
  const { annotations: _, ...grant } = spec
  return grant
}

function unauthenticated(why: string): StatusError {
  return new StatusError('Unauthenticated', `${why}; log in again or use another token`)
}
