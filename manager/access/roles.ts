import { make } from '../../proto/codec.ts'
import { type Role, type RoleSpec, type UpdateRoleRequest, v1 } from '../../proto/index.ts'
import type { Caller } from '../../proto/service.ts'
import { StatusError } from '../../runtime/errors.ts'
import { newId } from '../../runtime/random.ts'
import { isLinkRole } from '../../services/git/role.ts'
import { checkObjectName } from '../../services/kinds/names.ts'
import { nameOf, specName } from '../../services/kinds/object-names.ts'
import { PermissionSet } from '../../services/permissions/permissions.ts'
import type { ReadTx } from '../state/store/types.ts'
import { type AccessDeps, requireGrantable } from './deps.ts'
import { grantOf, userOf } from './principal.ts'
import { checkGrant, BUILT_IN_ROLES } from './built-in-roles.ts'
import { normalizeHost } from '../../services/routes/address.ts'

const isBuiltIn = (name: string): boolean =>
  BUILT_IN_ROLES.some(({ spec }) => spec?.annotations?.name === name.toLowerCase())

export function listRoles({ store }: AccessDeps): { roles: Role[] } {
  return { roles: [...BUILT_IN_ROLES, ...store.view(tx => tx.list('role'))] }
}

/** @throws StatusError InvalidArgument, AlreadyExists, PermissionDenied */
export async function createRole(
  { store, clock, random }: AccessDeps,
  request: { readonly spec: RoleSpec | null },
  caller: Caller,
): Promise<{ role: Role }> {
  const given = request.spec ?? make(v1.RoleSpec, {})
  const spec = { ...given, domains: given.domains.map(normalizeHost) }
  const name = specName(spec)
  checkObjectName(name, 'role')
  if (isBuiltIn(name))
    throw new StatusError('AlreadyExists', `role ${name} already exists as a built-in role`)
  checkGrant(name, spec)
  const id = newId(random)
  await store.update(tx => {
    requireGrantable(userOf(tx, caller, clock.now()), new PermissionSet([spec]), `role ${name}`)
    tx.create('role', make(v1.Role, { id, spec }))
  })
  return { role: store.view(tx => tx.get('role', id)) ?? make(v1.Role, { id, spec }) }
}

/**
 * Replaces what a role grants. The caller must have both the old and the new permissions.
 * @throws StatusError InvalidArgument, NotFound, FailedPrecondition, Aborted, PermissionDenied
 */
export async function updateRole(
  { store, clock }: AccessDeps,
  request: UpdateRoleRequest,
  caller: Caller,
): Promise<{ role: Role }> {
  rejectBuiltIn(request.id, 'changed')
  const given = request.spec ?? make(v1.RoleSpec, {})
  const updated = await store.update(tx => {
    const before = tx.resolve('role', request.id)
    const name = nameOf(before)
    rejectLinkRole(name, 'changed')
    const { annotations = null } = before.spec ?? {}
    const spec = { ...given, annotations, domains: given.domains.map(normalizeHost) }
    checkGrant(name, spec)
    const affected = new PermissionSet([before.spec ?? spec, spec])
    requireGrantable(userOf(tx, caller, clock.now()), affected, `role ${name}`)
    if (request.specVersion !== 0 && request.specVersion !== before.meta?.specVersion)
      throw new StatusError('Aborted', `role ${name} was modified concurrently; try again`, {
        reason: 'stale-version',
      })
    tx.update('role', { ...before, spec }, { spec: true })
    return { ...before, spec }
  })
  return { role: store.view(tx => tx.get('role', updated.id)) ?? updated }
}

function rejectLinkRole(name: string, verb: string): void {
  if (isLinkRole(name))
    throw new StatusError(
      'FailedPrecondition',
      `role ${name} is reserved for the Git link of that stack and cannot be ${verb}; create another role, and pass it with --role`,
    )
}

function rejectBuiltIn(name: string, verb: string): void {
  if (isBuiltIn(name))
    throw new StatusError('FailedPrecondition', `role ${name} is built in and cannot be ${verb}`)
}

/** @throws StatusError FailedPrecondition if the role is still assigned to a user or token */
export async function removeRole(
  { store }: AccessDeps,
  request: { readonly id: string },
): Promise<object> {
  rejectBuiltIn(request.id, 'removed')
  await store.update(tx => {
    const role = tx.resolve('role', request.id)
    const name = nameOf(role)
    const users = [...tx.list('user'), ...tx.list('credential'), ...tx.list('link')]
      .filter(({ spec }) => spec?.roles.some(each => each.toLowerCase() === name.toLowerCase()))
      .map(({ id, spec }) => spec?.annotations?.name || id)
    if (users.length > 0)
      throw new StatusError(
        'FailedPrecondition',
        `role ${name} is in use by ${[...new Set(users)].slice(0, 5).join(', ')}`,
      )
    tx.delete('role', role.id)
  })
  return {}
}

/** @throws StatusError NotFound, or FailedPrecondition if a role cannot be assigned */
export function checkRoles(tx: ReadTx, roles: readonly string[]): void {
  for (const role of roles) rejectLinkRole(role, 'assigned')
  const unknown = roles.find(role => grantOf(tx, role) === undefined)
  if (unknown !== undefined)
    throw new StatusError(
      'NotFound',
      `role ${unknown} not found; list the roles with: skein role ls`,
    )
}
