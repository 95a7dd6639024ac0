import { make } from '../../proto/codec.ts'
import { type UpdateUserRequest, type User, type UserSpec, v1 } from '../../proto/index.ts'
import type { Caller } from '../../proto/service.ts'
import { StatusError } from '../../runtime/errors.ts'
import { newId } from '../../runtime/random.ts'
import { redact } from '../../services/kinds/redact.ts'
import type { RateLimit } from '../../runtime/rate-limit.ts'
import { specName } from '../../services/kinds/object-names.ts'
import type { ReadTx, Tx } from '../state/store/types.ts'
import { type AccessDeps, requireGrantableRoles } from './deps.ts'
import { type Passwords, requireAttempt } from './password.ts'
import { userOf } from './principal.ts'
import { checkRoles } from './roles.ts'

const NAME = /^[a-z0-9][\w.@+-]{0,199}$/i

export function listUsers({ store }: AccessDeps): { users: User[] } {
  return { users: store.view(tx => tx.list('user')).map(each => redact('user', each)) }
}

/** @throws StatusError InvalidArgument, AlreadyExists, NotFound (a role), PermissionDenied */
export async function createUser(
  { store, clock, random }: AccessDeps,
  passwords: Passwords,
  request: { readonly spec: UserSpec | null; readonly password: string },
  caller: Caller,
): Promise<{ user: User }> {
  const spec = request.spec ?? make(v1.UserSpec, {})
  const name = specName(spec)
  if (!NAME.test(name))
    throw new StatusError(
      'InvalidArgument',
      `invalid user name "${name.slice(0, 200)}": only letters, digits and . _ @ + - are allowed`,
    )
  const password = request.password === '' ? null : await passwords.hash(request.password)
  const user = { ...make(v1.User, { id: newId(random), spec }), password }
  await store.update(tx => {
    checkRoles(tx, spec.roles)
    requireGrantableRoles(tx, userOf(tx, caller, clock.now()), spec.roles)
    tx.create('user', user)
  })
  return { user: redact('user', user) }
}

/**
 * Updates a user. Setting or removing the password closes the user's sessions.
 * @throws StatusError in the same cases as createUser()
 */
export async function updateUser(
  { store, clock }: AccessDeps,
  passwords: Passwords,
  request: UpdateUserRequest,
  caller: Caller,
): Promise<{ user: User }> {
  const hash = request.password === '' ? null : await passwords.hash(request.password)
  const user = await store.update(tx => {
    const before = tx.resolve('user', request.id)
    const grantor = userOf(tx, caller, clock.now())
    requireGrantableRoles(tx, grantor, before.spec?.roles ?? [])
    const specVersion = before.meta?.specVersion ?? 0
    if (request.specVersion !== 0 && request.specVersion !== specVersion)
      throw new StatusError('Aborted', `user ${request.id} was modified concurrently; try again`, {
        reason: 'stale-version',
      })
    const { annotations = null } = before.spec ?? {}
    const spec = request.spec ? { ...request.spec, annotations } : before.spec
    checkRoles(tx, spec?.roles ?? [])
    requireGrantableRoles(tx, grantor, spec?.roles ?? [])
    const password = request.removePassword ? null : (hash ?? before.password)
    const after = { ...before, spec, password }
    tx.update('user', after, { spec: true })
    if (hash || request.removePassword) removeLogins(tx, before.id, v1.CredentialKind.SESSION)
    return after
  })
  return { user: redact('user', user) }
}

/**
 * Changes the caller's own password and closes the user's other sessions.
 * @param attempts rate limit per user. An attempt is recorded before the password is checked, so
 * that concurrent guesses are limited too.
 * @throws StatusError PermissionDenied for a wrong password, FailedPrecondition, ResourceExhausted
 */
export async function changePassword(
  { store, clock }: AccessDeps,
  passwords: Passwords,
  attempts: RateLimit,
  request: { readonly currentPassword: string; readonly password: string },
  caller: Caller,
): Promise<object> {
  const ownUser = (tx: ReadTx): User => {
    const principal = userOf(tx, caller, clock.now())
    const user = tx.get('user', principal?.credential.spec?.userId ?? '')
    if (user?.password) return user
    throw new StatusError(
      'FailedPrecondition',
      `${principal?.name ?? 'root'} has no password in this cluster; an administrator can set a user's password: skein user update --password USER`,
    )
  }
  const before = store.view(ownUser)
  const name = before.spec?.annotations?.name
  requireAttempt(attempts, before.id, `attempts to change the password of ${name}`)
  attempts.count(before.id)
  if (!(await passwords.isCorrect(request.currentPassword, before.password)))
    throw new StatusError('PermissionDenied', `the current password for ${name} is incorrect`)
  const password = await passwords.hash(request.password)
  await store.update(tx => {
    const user = ownUser(tx)
    if (user.meta?.specVersion !== before.meta?.specVersion)
      throw new StatusError('Aborted', `user ${name} was modified concurrently; try again`, {
        reason: 'stale-version',
      })
    tx.update('user', { ...user, password }, { spec: true })
    removeLogins(tx, user.id, v1.CredentialKind.SESSION, caller.person?.credentialId)
  })
  return {}
}

/** Removes the user and all of the user's sessions, tokens and certificates. */
export async function removeUser(
  { store, clock }: AccessDeps,
  request: { readonly id: string },
  caller: Caller,
): Promise<object> {
  await store.update(tx => {
    const { id, spec } = tx.resolve('user', request.id)
    requireGrantableRoles(tx, userOf(tx, caller, clock.now()), spec?.roles ?? [])
    removeLogins(tx, id)
    tx.delete('user', id)
  })
  return {}
}

function removeLogins(tx: Tx, userId: string, kind?: number, keptId?: string): void {
  for (const { id, spec } of tx.list('credential'))
    if (id !== keptId && spec?.userId === userId && (kind === undefined || spec.kind === kind))
      tx.delete('credential', id)
}
