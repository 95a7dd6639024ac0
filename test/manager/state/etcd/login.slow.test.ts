// Goal: managers keep working when etcd stops accepting their login token, and they present their
// client certificate to etcd.
// Method: run a real etcd for each kind of token, change its users, and restart it.
import { generateKeyPairSync } from 'node:crypto'
import { join } from 'node:path'
import { writeFileSync } from 'node:fs'
import t, { type Test } from 'tap'
import { optionsOf } from '../../../../manager/state/etcd/client.ts'
import type { EtcdMember, EtcdPlacement } from '../../../../manager/state/etcd/member.ts'
import { sleep, systemClock } from '../../../../runtime/clock.ts'
import { until } from '../../../daemon/node-fixture.ts'
import { aSecret } from '../store/builders.ts'
import { EtcdGroup } from './group.ts'
import { EtcdServer, etcdSkipReason } from './server.ts'

const base64 = (text: string): string => Buffer.from(text).toString('base64')
const skip = etcdSkipReason()
/** This duration is longer than the leader's lease. */
const LEASE_MS = 4_500

/**
 * Starts two managers that log in to etcd as user `skein`. Also returns a function for
 * administrator calls.
 */
async function loggedIn(t: Test, flags: readonly string[], more: Partial<EtcdPlacement> = {}) {
  const server = await EtcdServer.up(t, flags)
  for (const name of ['root', 'skein']) {
    await server.call('auth/user/add', { name, password: name })
    await server.call('auth/role/add', { name })
    await server.call('auth/user/grant', { user: name, role: name })
  }
  const everything = { permType: 'READWRITE', key: base64('/'), range_end: base64('0') }
  await server.call('auth/role/grant', { name: 'skein', perm: everything })
  await server.call('auth/enable', {})
  const group = new EtcdGroup(t, server)
  const as = {
    etcd: { ...group.options(1).etcd, user: 'skein', password: 'skein', ...more },
  }
  const first = await group.open(1, { bootstrap: true, ...as })
  await until(() => first.leadership.leader, 'the first member to become leader')
  const second = await group.join(2, as)
  const administer = async (path: string, request: object): Promise<void> => {
    const login = await server.call('auth/authenticate', { name: 'root', password: 'root' })
    const answer = await server.call(path, request, String(login['token']))
    if (answer['error'] !== undefined) throw new Error(JSON.stringify(answer['error']))
  }
  return { server, first, second, administer }
}

const goesOn = async (t: Test, id: string, first: EtcdMember, second: EtcdMember) => {
  await first.store.update(tx => tx.create('secret', aSecret(id, id, 10)))
  const isThere = (): boolean => second.store.view(tx => tx.get('secret', id)) !== undefined
  await until(isThere, `the second member to receive ${id}`)
  t.equal(first.status().trouble, undefined)
  t.equal(second.status().trouble, undefined)
}

t.test(
  'managers continue when etcd users change while signed tokens are in use',
  { skip },
  async t => {
    const { publicKey, privateKey } = generateKeyPairSync('rsa', {
      modulusLength: 2_048,
      publicKeyEncoding: { type: 'spki', format: 'pem' },
      privateKeyEncoding: { type: 'pkcs1', format: 'pem' },
    })
    const dir = t.testdir({})
    writeFileSync(join(dir, 'public.pem'), publicKey)
    writeFileSync(join(dir, 'private.pem'), privateKey)
    const keys = `pub-key=${join(dir, 'public.pem')},priv-key=${join(dir, 'private.pem')}`
    const flags = [`--auth-token=jwt,${keys},sign-method=RS256,ttl=10m`]
    const { first, second, administer } = await loggedIn(t, flags)
    await goesOn(t, 'before', first, second)
    await administer('auth/user/add', { name: 'other', password: 'o' })
    await goesOn(t, 'after', first, second)
    await sleep(systemClock, LEASE_MS)
    t.equal(first.leadership.leader, true, 'its lease is renewed as well')
    await goesOn(t, 'later', first, second)
  },
)

t.test(
  'managers log in again after a restart of etcd invalidates their simple tokens',
  { skip },
  async t => {
    const { server, first, second } = await loggedIn(t, [])
    await server.kill()
    await server.start()
    const leads = (): boolean => [first, second].some(({ leadership }) => leadership.leader)
    await until(leads, 'a member to become leader')
    const [leader, other] = first.leadership.leader ? [first, second] : [second, first]
    await until(() => leader.status().trouble === undefined, 'the leader to reconnect to etcd')
    await until(() => other.status().trouble === undefined, 'the follower to reconnect to etcd')
    await goesOn(t, 'after', leader, other)
  },
)

t.test('managers follow a password change without a restart', { skip }, async t => {
  // The file has changed first, so the old password must work until etcd rejects it.
  const { first, second, administer } = await loggedIn(t, ['--bcrypt-cost=4'], {
    readPassword: async () => 'changed',
  })
  await administer('auth/user/changepw', { name: 'skein', password: 'changed' })
  await goesOn(t, 'after', first, second)
  await t.resolves(second.readIndex())
})

t.test('presents the client key and certificate with or without a custom CA', async t => {
  const pem = Buffer.from('pem')
  const place = { endpoints: ['https://127.0.0.1:2379'], prefix: '/skein' }
  const credentials = (more: object) =>
    optionsOf({ ...place, certPem: pem, keyPem: pem, ...more }, () => ({ deadline: 0 })).credentials
  t.same(credentials({}), { rootCertificate: undefined, privateKey: pem, certChain: pem })
  t.same(credentials({ caPem: pem }), { rootCertificate: pem, privateKey: pem, certChain: pem })
})
