// Goal: a cluster can be backed up, restored on another host, and recovered from a surviving
// manager. Unsafe attempts are rejected.
// Method: run nodes on real files and ports of 127.0.0.1. Objects are written directly to the
// store, and no engine runs them.
import t, { type Test } from 'tap'
import { Buffer } from 'node:buffer'
import { backupOf } from '../../daemon/api/local/backup.ts'
import type { SkeinNode } from '../../daemon/node/node.ts'
import type { Manager } from '../../manager/manager.ts'
import { readBackup } from '../../proto/backup-file.ts'
import { make } from '../../proto/codec.ts'
import { NodeRole, NodeState, v1 } from '../../proto/index.ts'
import { aConfig, aDaemon, clock, filesOf, init, leads, until } from './node-fixture.ts'

function managerOf(node: SkeinNode): Manager {
  const manager = node.membership?.managing?.manager
  if (!manager) throw new Error('the node is not a manager')
  return manager
}

async function backup(node: SkeinNode, stale = false): Promise<Buffer> {
  const chunks: Uint8Array[] = []
  for await (const chunk of backupOf(managerOf(node), { stale, clock })) chunks.push(chunk)
  return Buffer.concat(chunks)
}

const payload = Buffer.from('swordfish')
const HERE = { advertiseAddress: '127.0.0.1', dataPathAddress: '' }

async function write(node: SkeinNode, name: string): Promise<void> {
  await managerOf(node).store.update(tx => {
    const spec = { annotations: { name }, data: payload }
    tx.create('secret', make(v1.Secret, { id: `secret-${name}`, spec }))
    const replicated = { annotations: { name }, replicated: { replicas: 0 } }
    tx.create('service', make(v1.Service, { id: `service-${name}`, spec: replicated }))
  })
}

async function founded(t: Test, asked: object = {}): Promise<SkeinNode> {
  const { node } = aDaemon(t, await aConfig(t))
  await node.init(init({ clusterName: 'harbour', ...asked }))
  await until(leads(node), 'the first manager to become leader')
  return node
}

/** Starts a second manager and joins it with a join token. */
async function joined(t: Test, first: SkeinNode): Promise<SkeinNode> {
  const { node } = aDaemon(t, await aConfig(t))
  const tokens = await first.membership?.managing?.handlers.Control.getJoinTokens(
    {},
    { nodeId: '', role: 'local', address: '' },
  )
  const request = { addresses: [first.membership?.ownAddress ?? ''], token: tokens?.manager ?? '' }
  await node.join(make(v1.JoinRequest, { ...request, advertiseAddress: '127.0.0.1' }))
  await until(
    () =>
      managerOf(first)
        .member.status()
        .members.filter(m => !m.learner).length === 2,
    'two voters',
  )
  return node
}

for (const isEncrypted of [true, false])
  t.test(`a restored cluster keeps its setting for encryption (${isEncrypted})`, async t => {
    const file = await backup(await founded(t, { unencrypted: !isEncrypted }))
    const { node } = aDaemon(t, await aConfig(t))
    await node.restore(file, HERE)
    const { spec } = managerOf(node).store.view(tx => tx.cluster())
    t.equal(spec?.encryptNetworks, isEncrypted)
  })

t.test('a backup restored on another host yields the same cluster with new nodes', async t => {
  const first = await founded(t)
  await write(first, 'web')
  const file = await backup(first)
  const cluster = managerOf(first).store.view(tx => tx.cluster())
  t.match(readBackup(file).header, { clusterId: cluster.id, clusterName: 'harbour' })

  const { node: second } = aDaemon(t, await aConfig(t))
  const { restoration, address } = await second.restore(file, HERE)
  t.match(restoration.objects, { service: 1, secret: 1, node: 1 })
  const restored = managerOf(second)
  t.ok(restored.isLeader(), 'the node is the leader when the call returns')
  t.equal(second.membership?.identity.clusterId, cluster.id)
  t.not(second.membership?.identity.nodeId, first.membership?.identity.nodeId)
  restored.store.view(tx => {
    t.same(
      tx.cluster().rootCa,
      cluster.rootCa,
      'the CA is unchanged, so certificates and tokens stay valid',
    )
    t.same(tx.resolve('secret', 'web').spec?.data, payload)
    t.ok(tx.resolve('service', 'web'))
    const old = tx.get('node', first.membership?.identity.nodeId ?? '')
    t.equal(old?.status?.state, NodeState.DOWN)
    t.equal(old?.manager, null)
    t.equal(old?.spec?.role, NodeRole.WORKER)
    const own = tx.get('node', second.membership?.identity.nodeId ?? '')
    t.match(own, { role: NodeRole.MANAGER, manager: { address, leader: true } })
  })
  t.ok(
    restored.store.version > managerOf(first).store.version + 1_000_000,
    'object versions continue well above those in the backup',
  )
  await write(second, 'more')
  await second.stop()
  await second.start()
  await until(leads(second), 'the node to become leader again after a restart')
  t.ok(managerOf(second).store.view(tx => tx.resolve('service', 'more')))
})

t.test('a failed restore leaves no trace', async t => {
  const first = await founded(t)
  const file = await backup(first)
  await t.rejects(first.restore(file, HERE), {
    code: 'FailedPrecondition',
    message: /already part of a cluster/,
  })
  const config = await aConfig(t)
  const { node } = aDaemon(t, config)
  const refused = async (bytes: Uint8Array, code: string): Promise<void> => {
    await t.rejects(node.restore(bytes, HERE), { code })
    t.equal(node.membership, undefined)
    t.same(filesOf(config.dataDir), [])
  }
  await refused(file.subarray(0, -20), 'DataLoss')
  const altered = Buffer.from(file)
  altered[300] = (altered[300] ?? 0) ^ 1
  await refused(altered, 'DataLoss')
  const newer = Buffer.concat([Buffer.from('skein-backup 9\n'), file.subarray(15)])
  await refused(newer, 'FailedPrecondition')
  await refused(Buffer.from('no backup'), 'InvalidArgument')
  await node.restore(file, HERE)
  t.ok(leads(node)(), 'the unmodified backup can be restored')
})

t.test('rejects recovery when the cluster has a leader or the node is not a manager', async t => {
  const first = await founded(t)
  await t.rejects(first.recover({ confirm: true, force: true }), {
    code: 'FailedPrecondition',
    message: /not needed because the cluster has a leader/,
  })
  const { node } = aDaemon(t, await aConfig(t))
  await t.rejects(node.recover({ confirm: true, force: true }), {
    message: /not part of a cluster/,
  })
})

t.test(
  'after one of two managers is lost, the survivor recovers alone and the lost manager rejoins',
  async t => {
    const first = await founded(t)
    const second = await joined(t, first)
    await write(second, 'web').catch(() => write(first, 'web'))
    const before = managerOf(first).member.status().id
    await second.stop()
    await t.rejects(backup(first), { message: /skein cluster backup --stale FILE/ })
    t.equal(
      readBackup(await backup(first, true)).header.clusterName,
      'harbour',
      'a stale read still succeeds',
    )

    const seen = await first.recover({ confirm: false, force: false })
    t.match(seen, { done: false, raftId: before })
    t.equal(seen.managers.filter(manager => manager.facts).length, 1)
    t.equal(leads(first)(), false, 'a dry run changes nothing')
    t.equal((await first.recover({ confirm: true, force: false })).done, true)
    t.ok(leads(first)())
    t.equal(managerOf(first).member.status().members.length, 1)
    t.ok(managerOf(first).store.view(tx => tx.resolve('service', 'web')))
    await write(first, 'after')

    await second.start()
    await until(
      () =>
        managerOf(first)
          .member.status()
          .members.filter(m => !m.learner).length === 2,
      'the lost manager to rejoin',
    )
    await until(
      () => managerOf(second).store.view(tx => tx.byName('service', 'after').length === 1),
      'the rejoined manager to catch up',
    )
  },
)
