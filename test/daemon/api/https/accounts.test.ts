// Goal: users can manage their own password and credentials, but cannot gain permissions by doing
// so.
// Method: make authorized calls, as the console does, to a manager with in-memory state.
import t, { type Test } from 'tap'
import { principalOf } from '../../../../manager/access/principal.ts'
import { type InitOf, make } from '../../../../proto/codec.ts'
import { type Credential, CredentialKind, v1 } from '../../../../proto/index.ts'
import { isWithin } from '../../../../services/net/origin.ts'
import { startHttpsApi, ROOT } from './fixture.ts'

type Spec = InitOf<typeof v1.CredentialSpec>
interface Created {
  readonly credential: Credential
  readonly secret: string
}

const HOUR_MS = 3_600_000
const DENIED = { code: 'PermissionDenied' }

/** Starts a manager with the users ann and bob, who have a role that is limited to one stack. */
async function managerFor(t: Test, password = '') {
  const manager = await startHttpsApi(t)
  const { access, call } = manager
  await manager.roleOf('shop', ['view', 'deploy'], ['shop'])
  for (const name of ['ann', 'bob']) {
    const spec = make(v1.UserSpec, { annotations: { name }, roles: ['shop'] })
    await access.createUser({ spec, password: name === 'ann' ? password : '' }, ROOT)
  }
  const issue = async (name: string, init: Spec): Promise<string> => {
    const spec = make(v1.CredentialSpec, { annotations: { name }, ...init })
    return (await access.createCredential({ spec, csrPem: '' }, ROOT)).secret ?? ''
  }
  const logIn = async (login: InitOf<typeof v1.OpenSessionRequest>): Promise<string> =>
    (await access.openSession(make(v1.OpenSessionRequest, login), ROOT)).secret ?? ''
  const create = (token: string, name: string, spec: Spec = {}) =>
    call(token, 'Access', 'createCredential', {
      spec: { annotations: { name }, ...spec },
    }) as Promise<Created>
  const names = async (token: string): Promise<readonly string[]> => {
    const response = await call(token, 'Access', 'listCredentials', {})
    const { credentials } = response as { credentials: Credential[] }
    return credentials.map(({ spec }) => spec?.annotations?.name ?? '').toSorted()
  }
  const remove = (token: string, id: string) => call(token, 'Access', 'removeCredential', { id })
  const whoAmI = (token: string) => call(token, 'Access', 'whoAmI', {})
  return { ...manager, issue, logIn, create, names, remove, whoAmI }
}

t.test(
  "a token created in a session outlives the session and has the user's current roles",
  async t => {
    const { access, issue, logIn, create, remove, whoAmI } = await managerFor(t)
    const code = await issue('ann', { kind: CredentialKind.LOGIN_CODE, userId: 'ann' })
    const session = await logIn({ code })
    const { secret } = await create(session, 'laptop')
    await remove(session, 'ann')
    await t.rejects(whoAmI(session), { code: 'Unauthenticated' })
    t.match(await whoAmI(secret), { name: 'ann', roles: ['shop'], expiresAtMs: 0 })
    const update = make(v1.UpdateUserRequest, { id: 'ann', spec: { roles: ['viewer'] } })
    await access.updateUser(update, ROOT)
    t.match(await whoAmI(secret), { roles: ['viewer'] })
    await access.removeUser({ id: 'ann' }, ROOT)
    await t.rejects(whoAmI(secret), { code: 'Unauthenticated' })
  },
)

t.test('users see and remove only their own credentials', async t => {
  const { issue, create, names, remove } = await managerFor(t)
  const [ann, bob] = [await issue('a', { userId: 'ann' }), await issue('b', { userId: 'bob' })]
  const admin = await issue('admin', { roles: ['admin'] })
  await issue('ci', { roles: ['shop'] })
  const { credential } = await create(bob, 'ci')
  t.same(await names(ann), ['a'])
  for (const reference of ['b', 'ci', credential.id, credential.id.slice(0, 8)])
    await t.rejects(remove(ann, reference), { code: 'NotFound' }, reference)
  await create(ann, 'ci', { userId: 'ann' })
  await t.rejects(create(ann, 'ci'), { code: 'AlreadyExists' })
  await remove(admin, 'ci')
  t.same(await names(ann), ['a', 'ci'], 'the administrator removed the token with roles')
  await remove(ann, 'ci')
  t.same(await names(admin), ['a', 'admin', 'b', 'ci'])
  t.same(await names(bob), ['b', 'ci'])
})

t.test('creating credentials for other users requires the "people" permission', async t => {
  const { issue, create } = await managerFor(t)
  const ann = await issue('a', { userId: 'ann' })
  for (const [spec, message] of [
    [{ userId: 'bob' }, /user bob .*"people" permission/],
    [{ userId: 'unknown' }, /user unknown .*"people" permission/],
    [{ roles: ['shop'] }, /roles shop .*"people" permission/],
    [{ userId: 'ann', kind: CredentialKind.LOGIN_CODE }, /login link .*"people" permission/],
  ] satisfies [Spec, RegExp][])
    await t.rejects(create(ann, 'x', spec), { ...DENIED, message })
  const { credential } = await create(ann, 'x', { userId: 'ann', roles: ['admin'] })
  t.same(credential.spec?.roles, [])
})

t.test('administrators cannot grant permissions that they do not have', async t => {
  const { roleOf, issue, create } = await managerFor(t)
  await roleOf('staff', ['people', 'view'], ['*'])
  const staff = await issue('staff', { roles: ['staff'] })
  const message = /roles shop requires the "deploy" permission on shop/
  await t.rejects(create(staff, 'x', { userId: 'ann' }), { ...DENIED, message })
})

t.test(
  "a derived token inherits its parent's networks and expiry, and is revoked with it",
  async t => {
    const { issue, create, names, remove } = await managerFor(t)
    const limits = { networks: ['10.1.0.0/16'], expiresAtMs: Date.now() + HOUR_MS }
    const parent = await issue('parent', { userId: 'ann', ...limits })
    const other = await issue('other', { userId: 'ann' })
    const child = await create(parent, 'child')
    t.match(child.credential.spec, limits)
    await t.rejects(create(parent, 'x', { expiresAtMs: limits.expiresAtMs + 1 }), DENIED)
    await t.rejects(create(parent, 'x', { networks: ['10.1.2.0/24', '10.1.0.0/15'] }), DENIED)
    await create(child.secret, 'grandchild', { networks: ['10.1.2.3'] })
    await remove(other, 'parent')
    t.same(await names(other), ['other'])
  },
)

t.test('a network is within another only when all of its addresses are', async t => {
  const outer = ['10.0.0.0/8', 'fd00::/16']
  for (const each of ['10.0.0.0/8', '10.9.0.0/16', '10.1.1.1', 'fd00:1::/32'])
    t.ok(isWithin(each, outer), each)
  for (const each of ['10.0.0.0/7', '11.0.0.0/8', '::ffff:10.0.0.0/8', 'fd00::/8', '0.0.0.0/0'])
    t.notOk(isWithin(each, outer), each)
})

t.test('without a user, a token acts as its creator and does not outlive it', async t => {
  const { store, issue, logIn, create, names, remove, whoAmI } = await managerFor(t)
  for (const open of [
    () => issue('eve', { roles: ['shop'], expiresAtMs: Date.now() + HOUR_MS }),
    () => logIn({ name: 'eve', roles: ['shop'] }),
  ]) {
    const parent = await open()
    const { secret, credential } = await create(parent, 'root')
    t.match(await whoAmI(secret), { name: 'eve', roles: ['shop'] })
    t.same(await names(parent), ['eve', 'root'])
    t.same(await names(secret), ['root'])
    const tomorrowMs = Date.now() + 24 * HOUR_MS
    t.throws(() => store.view(tx => principalOf(tx, credential.id, tomorrowMs) as never), /expired/)
    await t.rejects(create(parent, 'x', { expiresAtMs: tomorrowMs }), DENIED)
    await remove(parent, 'eve')
    await t.rejects(whoAmI(secret), { code: 'Unauthenticated' })
  }
  const namesake = await logIn({ name: 'ann', roles: ['shop'] })
  await issue('a', { userId: 'ann' })
  t.same(
    await names(namesake),
    ['ann'],
    'the same name at an identity provider is a different user',
  )
  await t.rejects(create(namesake, 'x', { userId: 'ann' }), DENIED)
})

t.test("a single caller cannot exhaust the cluster's credential limit", async t => {
  const { issue, create } = await managerFor(t)
  let token = await issue('ci', { roles: ['shop'] })
  for (let i = 0; i < 50; i++) token = (await create(token, `t${i}`)).secret
  await t.rejects(create(token, 'more'), { code: 'ResourceExhausted' })
})

t.test(
  'changing a password requires the current password, and attempts are rate-limited',
  async t => {
    const { call, issue, logIn, whoAmI } = await managerFor(t, 'old password')
    const change = (token: string, currentPassword: string) =>
      call(token, 'Access', 'changePassword', { currentPassword, password: 'new password' })
    const open = async () =>
      logIn({ code: await issue('ann', { kind: CredentialKind.LOGIN_CODE, userId: 'ann' }) })
    const [here, elsewhere] = [await open(), await open()]
    await change(here, 'old password')
    await t.rejects(whoAmI(elsewhere), { code: 'Unauthenticated' })
    await logIn({ name: 'ann', password: 'new password' })
    const guesses = Array.from({ length: 12 }, () =>
      change(here, 'old password').catch((error: { code: string }) => error.code),
    )
    t.same(await Promise.all(guesses), [
      ...Array<string>(9).fill('PermissionDenied'),
      ...Array<string>(3).fill('ResourceExhausted'),
    ])
    const bob = await issue('b', { userId: 'bob' })
    await t.rejects(change(bob, ''), { code: 'FailedPrecondition', message: /bob has no password/ })
  },
)

t.test('listing users requires the "people" permission, not the "secrets" permission', async t => {
  const { call, roleOf, tokenOf } = await managerFor(t)
  await roleOf('hr', ['view', 'people'], ['*'])
  const response = await call(await tokenOf('hr', 'hr'), 'Access', 'listUsers', {})
  t.equal((response as { users: unknown[] }).users.length, 2)
})
