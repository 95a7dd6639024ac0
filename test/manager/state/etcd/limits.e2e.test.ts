// Goal: when etcd rejects a request, the error suggests a fix, no data is lost, and the cluster
// continues once the cause is fixed.
// Method: run a real etcd with low limits, and use a separate client to fill it and enable
// authentication.
import t from 'tap'
import type { EtcdMember } from '../../../../manager/state/etcd/member.ts'
import { systemRandom } from '../../../../runtime/random.ts'
import { until } from '../../../daemon/node-fixture.ts'
import { aSecret } from '../store/builders.ts'
import { EtcdGroup } from './group.ts'
import { EtcdServer } from './server.ts'

const KIB = 1024
const base64 = (text: string): string => Buffer.from(text).toString('base64')
const create = (member: EtcdMember, id: string, bytes = 10): Promise<void> =>
  member.store.update(tx => tx.create('secret', aSecret(id, id, bytes)))

t.test('etcd limits', async t => {
  const server = await EtcdServer.up(t, [
    `--max-request-bytes=${256 * KIB}`,
    `--quota-backend-bytes=${4096 * KIB}`,
  ])
  const group = new EtcdGroup(t, server)
  const first = await group.bootstrap()

  await t.test('reports a transaction that exceeds the request size limit', async t => {
    await t.rejects(create(first, 'large', 900 * KIB), {
      code: 'ResourceExhausted',
      message:
        /etcd rejected the request because it is too large; start etcd with --max-request-bytes=1572864/,
    })
    await create(first, 'small')
  })

  await t.test('reports an exceeded quota and recovers', async t => {
    const junk = { key: base64('junk'), value: base64('x'.repeat(200 * KIB)) }
    while ((await server.call('kv/put', junk))['error'] === undefined);
    await t.rejects(create(first, 'full'), {
      code: 'ResourceExhausted',
      message:
        /its database has reached its quota; compact and defragment it, then run: etcdctl alarm/,
    })
    t.equal(first.leadership.leader, true)
    t.match(first.status().trouble, /has reached its quota/)
    await first.readIndex()
    const { header } = (await server.call('kv/range', junk)) as { header: { revision: string } }
    await server.call('kv/compaction', { revision: header.revision, physical: true })
    await server.call('maintenance/defragment', {})
    // Equivalent to `etcdctl alarm disarm`.
    const { alarms } = (await server.call('maintenance/alarm', {})) as { alarms: object[] }
    for (const alarm of alarms)
      await server.call('maintenance/alarm', { ...alarm, action: 'DEACTIVATE' })
    await until(() => !first.status().trouble, 'the error to clear without another change')
    await create(first, 'again')
    t.equal(
      first.store.view(tx => tx.list('secret').length),
      2,
    )
  })

  await t.test('rejects a different cluster ID or data key', async t => {
    const { etcd } = group.options(2)
    await t.rejects(group.open(2, { clusterId: 'other' }), {
      code: 'FailedPrecondition',
      message:
        /this manager belongs to cluster other, but etcd has cluster lab under .*; check that --etcd/,
    })
    await t.rejects(group.open(2, { etcd: { ...etcd, prefix: '/none' } }), {
      message: /etcd has no cluster under \/none/,
    })
    const dataKeys = { current: systemRandom.bytes(32), former: [] }
    await t.rejects(group.open(2, { etcd: { ...etcd, dataKeys } }), {
      code: 'DataLoss',
      message:
        /cannot decrypt .* with the key in --etcd-data-key-file; all managers must use the same/,
    })
    const both = { ...dataKeys, former: [etcd.dataKeys.current] }
    await group.join(2, { etcd: { ...etcd, dataKeys: both } })
  })

  await t.test('reports authentication and permission errors', async t => {
    await server.call('auth/user/add', { name: 'root', password: 'r' })
    await server.call('auth/role/add', { name: 'root' })
    await server.call('auth/user/grant', { user: 'root', role: 'root' })
    await server.call('auth/user/add', { name: 'skein', password: 's' })
    await server.call('auth/role/add', { name: 'skein' })
    await server.call('auth/role/grant', {
      name: 'skein',
      perm: { permType: 'READWRITE', key: base64('/allowed/'), range_end: base64('/allowed0') },
    })
    await server.call('auth/user/grant', { user: 'skein', role: 'skein' })
    await server.call('auth/enable', {})
    const { etcd } = group.options(3)
    const refused = (more: object, message: RegExp): Promise<unknown> =>
      t.rejects(group.open(3, { bootstrap: true, etcd: { ...etcd, ...more } }), {
        code: 'FailedPrecondition',
        message,
      })
    await refused({}, /etcd authentication failed because no user is configured; check --etcd-user/)
    await refused({ user: 'skein', password: 'x' }, /etcd authentication failed for user skein/)
    const user = { user: 'skein', password: 's' }
    await refused(user, /denied user skein read and write access to .*grant-permission/)
    const member = await group.open(3, {
      bootstrap: true,
      etcd: { ...etcd, ...user, prefix: '/allowed' },
    })
    await until(() => member.leadership.leader, 'the authorized member to become leader')
    await create(member, 'a')
  })
})
