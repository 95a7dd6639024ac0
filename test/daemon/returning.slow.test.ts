// Goal: a host that rejoins the cluster resumes its former node identity, and no other host can
// take over that identity.
// Method: run nodes on real files and ports of 127.0.0.1, without an engine. A cloned host is
// simulated by copying a data directory.
import t, { type Test } from 'tap'
import { cpSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createKey } from '../../agent/identity/identity.ts'
import { backupOf } from '../../daemon/api/local/backup.ts'
import { controlOf } from '../../daemon/api/local/local.ts'
import type { SkeinNode } from '../../daemon/node/node.ts'
import type { DaemonConfig } from '../../daemon/options.ts'
import type { Manager } from '../../manager/manager.ts'
import { make } from '../../proto/codec.ts'
import { nodeTokenSecret } from '../../proto/former-node.ts'
import { type Node, NodeAvailability, NodeRole, NodeState, v1 } from '../../proto/index.ts'
import { formatToken, parseToken } from '../../proto/join-token.ts'
import { aConfig, aDaemon, clock, filesOf, startFirstManager, until } from './node-fixture.ts'

const LOCAL = { nodeId: '', role: 'local', address: 'local' } as const
const HERE = { advertiseAddress: '127.0.0.1', dataPathAddress: '' }
const KEY_FILE = 'former-node.json'

function managerOf(node: SkeinNode): Manager {
  const manager = node.membership?.managing?.manager
  if (!manager) throw new Error('the node is not a manager')
  return manager
}

const stored = (via: SkeinNode, id: string): Node | undefined =>
  managerOf(via).store.view(tx => tx.get('node', id))

async function host(t: Test, hostname: string, original?: DaemonConfig) {
  const config = { ...(await aConfig(t)), hostname }
  if (original) cpSync(original.dataDir, config.dataDir, { recursive: true })
  const { node } = aDaemon(t, config)
  await node.start()
  return { node, config }
}

async function tokensOf(via: SkeinNode): Promise<{ worker: string; manager: string }> {
  const { worker, manager } = await controlOf(via).getJoinTokens({}, LOCAL)
  return { worker: worker ?? '', manager: manager ?? '' }
}

function enter(node: SkeinNode, via: SkeinNode, token: string, rejoin = false, activates = false) {
  const addresses = [via.membership?.ownAddress ?? '']
  return node.join(make(v1.JoinRequest, { ...HERE, addresses, token, rejoin, activates }))
}

function label(via: SkeinNode, id: string): Promise<void> {
  return managerOf(via).store.update(tx => {
    const node = tx.resolve('node', id)
    const spec = make(v1.NodeSpec, { ...node.spec, annotations: { labels: { disk: 'ssd' } } })
    tx.update('node', { ...node, spec }, { spec: true })
  })
}

async function backup(via: SkeinNode): Promise<Buffer> {
  const chunks: Uint8Array[] = []
  for await (const chunk of backupOf(managerOf(via), { stale: false, clock })) chunks.push(chunk)
  return Buffer.concat(chunks)
}

const LABELLED = { spec: { annotations: { labels: { disk: 'ssd' } } } }

t.test('rejoining after a leave', async t => {
  const { manager } = await startFirstManager(t)
  const tokens = await tokensOf(manager)
  const { node, config } = await host(t, 'db')
  const { nodeId } = await enter(node, manager, tokens.manager)
  await label(manager, nodeId)
  const nodeKey = node.membership?.identity.keyPem.split('\n')[2] ?? ''
  await node.leave(true)
  const keyFile = join(config.dataDir, KEY_FILE)
  t.same(filesOf(config.dataDir), [KEY_FILE])
  t.equal(statSync(keyFile).mode & 0o777, 0o600)
  t.notOk(readFileSync(keyFile, 'utf8').includes(nodeKey), "the node's private key is not retained")
  const [early, late] = [await host(t, 'db', config), await host(t, 'db', config)]

  await t.test(
    'a host name, or a certificate without its key, is not enough to take over a node',
    async t => {
      const stranger = await host(t, 'db', config)
      const key = { ...JSON.parse(readFileSync(keyFile, 'utf8')), keyPem: await createKey() }
      writeFileSync(join(stranger.config.dataDir, KEY_FILE), JSON.stringify(key))
      const joined = await enter(stranger.node, manager, tokens.worker)
      t.not(joined.nodeId, nodeId)
      t.match(joined.notice, `"skein swarm join-token worker --node ${nodeId}"`)
    },
  )

  await t.test(
    'a former manager keeps its labels and rejoins as a worker with a worker token',
    async t => {
      t.match(await enter(node, manager, tokens.worker), { nodeId, returned: true })
      t.equal(node.membership?.identity.role, 'worker')
      t.match(stored(manager, nodeId), LABELLED)
      t.equal(stored(manager, nodeId)?.spec?.role, NodeRole.WORKER)
      t.notOk(filesOf(config.dataDir).includes(KEY_FILE))
    },
  )

  await t.test('a used return key is invalid, whether the node is up or down', async t => {
    t.not((await enter(early.node, manager, tokens.worker)).nodeId, nodeId)
    await node.leave(false)
    const joined = await enter(late.node, manager, tokens.worker)
    t.match(joined, { returned: false, notice: /newer certificate/ })
  })

  await t.test('a node-specific token replaces a lost key, and works only once', async t => {
    rmSync(config.dataDir, { recursive: true })
    const { digest, secret: workerSecret } = parseToken(tokens.worker)
    const secrets = { workerSecret, managerSecret: parseToken(tokens.manager).secret }
    const tokenNow = (): string => {
      const former = stored(manager, nodeId) ?? make(v1.Node, {})
      return formatToken({ digest, secret: nodeTokenSecret(secrets, 'worker', former) })
    }
    const token = tokenNow()
    t.match(await enter(node, manager, token), { nodeId, role: NodeRole.WORKER, returned: true })
    const other = await host(t, 'other')
    await t.rejects(enter(other.node, manager, token), { code: 'PermissionDenied' })
    await t.rejects(enter(other.node, manager, tokenNow()), { message: /is up and connected/ })
  })

  await t.test('a clone that leaves and joins does not take over the original', async t => {
    const clone = await host(t, 'clone', config)
    await until(() => clone.node.membership?.cloneError !== undefined, 'the clone to be rejected')
    t.ok(node.membership?.working?.agent.status().connected)
    await clone.node.leave(true)
    t.match(await enter(clone.node, manager, tokens.worker), {
      returned: false,
      notice: /is running on another host/,
    })
  })

  await t.test('a removed node stays removed', async t => {
    await node.leave(false)
    await controlOf(manager).removeNode({ id: nodeId, force: true }, LOCAL)
    const joined = await enter(node, manager, tokens.worker)
    t.match(joined, { returned: false, notice: /was removed/ })
    t.equal(stored(manager, nodeId), undefined)
  })
})

t.test(
  'a manager that left without notifying the others rejoins without leaving a stale Raft member',
  async t => {
    const { manager } = await startFirstManager(t, { heartbeatMs: 1_000 })
    const tokens = await tokensOf(manager)
    const [second, third] = [await host(t, 'h2'), await host(t, 'h3')]
    await enter(second.node, manager, tokens.manager)
    const { nodeId } = await enter(third.node, manager, tokens.manager)
    const voters = () =>
      managerOf(manager)
        .member.status()
        .members.filter(({ learner }) => !learner)
    await until(() => voters().length === 3, 'three voters')
    await third.node.stop()
    writeFileSync(join(third.config.dataDir, 'manager', 'member.json'), 'damaged')
    const { node } = aDaemon(t, third.config)
    await node.start()
    await node.leave(true)
    t.match(await enter(node, manager, tokens.manager), { nodeId, role: NodeRole.MANAGER })
    const raftId = managerOf(node).member.status().id
    await until(() => voters().some(({ id }) => id === raftId), 'the new member to become a voter')
    t.equal(managerOf(manager).member.status().members.length, 3)
  },
)

t.test('rejoining after a restore', async t => {
  const { manager: lost } = await startFirstManager(t)
  const tokens = await tokensOf(lost)
  const [first, second, newer] = [await host(t, 'h2'), await host(t, 'h3'), await host(t, 'h4')]
  const firstId = (await enter(first.node, lost, tokens.worker)).nodeId
  const secondId = (await enter(second.node, lost, tokens.worker)).nodeId
  for (const id of [firstId, secondId]) await label(lost, id)
  const file = await backup(lost)
  await enter(newer.node, lost, tokens.worker)
  await t.rejects(enter(second.node, lost, tokens.worker, true), {
    message: /is already connected/,
  })
  await lost.stop()

  await t.test(
    "a host that only shares a node's name receives instructions for taking over that node",
    async t => {
      const { node } = await host(t, 'h3')
      await t.rejects(node.restore(file, { ...HERE, node: 'h9' }), { message: /matches no node/ })
      const { restoration } = await node.restore(file, HERE)
      t.not(restoration.identity.nodeId, secondId)
      t.match(restoration.former.notice, `--node ${secondId}`)
      await node.leave(true)
      await node.restore(file, { ...HERE, node: secondId })
      t.equal(node.membership?.identity.nodeId, secondId)
    },
  )

  await first.node.leave(true)
  await first.node.restore(file, HERE)
  const restored = first.node
  t.equal(
    restored.membership?.identity.nodeId,
    firstId,
    'the restoring host resumes its former node',
  )
  t.match(stored(restored, firstId), { ...LABELLED, role: NodeRole.MANAGER })

  await t.test('--rejoin changes nothing when it is rejected', async t => {
    const { manager: other } = await startFirstManager(t)
    const { worker } = await tokensOf(other)
    await t.rejects(enter(second.node, other, worker, true), {
      message: /belongs to a different cluster/,
    })
    t.equal(second.node.membership?.identity.nodeId, secondId)
  })

  t.match(await enter(second.node, restored, tokens.worker, true), { nodeId: secondId })
  t.match(stored(restored, secondId), LABELLED)
  t.not(stored(restored, secondId)?.status?.state, NodeState.DOWN)
  t.match(await enter(newer.node, restored, tokens.worker, true), {
    returned: false,
    notice: /newer than the backup/,
  })
})

t.test('a drained node stays drained, unless the join activates it', async t => {
  const { manager } = await startFirstManager(t)
  const { worker } = await tokensOf(manager)
  const { node } = await host(t, 'db')
  const { nodeId } = await enter(node, manager, worker)
  const spec = make(v1.NodeSpec, { annotations: {}, availability: NodeAvailability.DRAIN })
  await managerOf(manager).store.update(tx =>
    tx.update('node', { ...tx.resolve('node', nodeId), spec }),
  )
  await node.leave(false)
  t.match((await enter(node, manager, worker)).warnings?.join(), 'is still drained')
  t.equal(stored(manager, nodeId)?.spec?.availability, NodeAvailability.DRAIN)
  await node.leave(false)
  await enter(node, manager, worker, false, true)
  t.equal(stored(manager, nodeId)?.spec?.availability, NodeAvailability.ACTIVE)
})
