// Goal: a restored cluster holds only the nodes that have newer work, starts no second writer
// beside them, and never deletes or hides a copy of a volume that may be newer than the backup.
// Method: restore a snapshot, and run the leader's loops with fake agents in virtual time.
import t, { type Test } from 'tap'
import { settleVolume } from '../../../../manager/api/volume/volume.ts'
import { addFound } from '../../../../manager/data/volumes/discovery.ts'
import { readRestorable, restoredState } from '../../../../manager/cluster-backup/restore/state.ts'
import { decodeSnapshot, encodeSnapshot } from '../../../../manager/state/store/snapshot.ts'
import { make } from '../../../../proto/codec.ts'
import {
  MountType,
  NodeState,
  type NodeWorkInit,
  TaskState,
  v1,
  type VolumeLeftover,
} from '../../../../proto/index.ts'
import { INVENTORY_WAIT_MS } from '../../../../services/data/restored-copy.ts'
import { copyConflictFinding } from '../../../../services/status/backups.ts'
import { nodeFindings } from '../../../../services/status/nodes.ts'
import { aDirectoryWorld, VOLUME } from '../../data/paths/directory-world.ts'
import { aDescription, tablesAt } from '../../fake-agent.ts'
import { aNode, aService, SECOND } from '../../world.ts'

t.setTimeout(240 * SECOND)
const PAST_WAIT_MS = INVENTORY_WAIT_MS + 40 * SECOND
const { Kind } = v1.VolumeLeftover
const NEWER = { taskIds: ['newer'] }

/** Restores on n2, which has the volume. The backup still plans to delete an old copy on n3. */
async function restored(
  t: Test,
  { kind = Kind.SOURCE as VolumeLeftover['kind'], isStarting = false } = {},
) {
  const p = await aDirectoryWorld(t)
  const { world: w } = p
  await w.create(aService('web', { endpoint: { ports: [{ target: 80, published: 8080 }] } }))
  await p.settle()
  for (const agent of w.agents.values()) agent.cut()
  await w.stop()
  await w.store.update(tx => {
    tx.update('cluster', { ...tx.cluster(), rootCa: make(v1.RootCa, {}) })
    const leftover = make(v1.VolumeLeftover, { nodeId: 'n3', kind })
    tx.update('volume', { ...p.volume(), leftovers: [leftover] })
    for (const task of p.tasks('db')) {
      tx.delete('task', task.id)
      const status = make(v1.TaskStatus, { state: TaskState.ASSIGNED })
      if (isStarting) tx.create('task', { ...task, id: `${task.id}x`, meta: null, status })
    }
  })
  const saved = readRestorable(await encodeSnapshot(w.store.captureSnapshot()))
  const atMs = w.clock.now()
  const data = await restoredState(saved, aNode('n2'), { id: 'r1', atMs })
  w.store.restore(decodeSnapshot(data), saved.version)
  for (const loop of w.parts.loops) loop.start()
  p.connect('n2')
  await p.settle()
  const node = (id: string) => w.store.view(tx => tx.resolve('node', id))
  const release = (id: string) =>
    w.store.update(tx => tx.update('node', { ...node(id), spec: aNode(id).spec }))
  const connect = async (id: string, work: NodeWorkInit) => {
    w.agent(id).connect({ work })
    await w.run(5 * SECOND)
    return node(id).status?.state === NodeState.NODE_READY
  }
  const held = () =>
    w.store
      .view(tx => nodeFindings(tx, { nowMs: 0, oneSuffices: false }))
      .filter(([, findings]) => JSON.stringify(findings).includes('--label-rm skein.restore-hold'))
      .map(([{ id }]) => id)
  return { p, w, atMs, node, release, connect, held }
}

for (const work of [NEWER, { endpoints: { newer: 'n9' } }])
  t.test(`a node that reports ${JSON.stringify(work)} is held until it is released`, async t => {
    const { w, release, connect, held } = await restored(t)
    const attempt = async () => [
      await connect('n3', work),
      tablesAt(w.agent('n2')).peers.has('n3'),
      held(),
    ]
    t.same(await attempt(), [false, false, ['n3']])
    await release('n3')
    t.same(await attempt(), [true, true, []])
  })

t.test('status reports that connected nodes cannot reach a held node', async t => {
  const { w, connect } = await restored(t)
  t.same([await connect('n3', NEWER), await connect('n1', {})], [false, true])
  t.notOk(tablesAt(w.agent('n1')).peers.has('n3'))
  const findings = w.store.view(tx => nodeFindings(tx, { nowMs: 0, oneSuffices: false }))
  t.match(JSON.stringify(findings), /is held because .*cut off from the connected nodes/)
})

t.test('nodes without newer work connect, even after their tasks were replaced', async t => {
  const { w, connect, held } = await restored(t)
  await w.run(PAST_WAIT_MS)
  t.same(held(), [])
  const tasks = ['n1', 'n3'].flatMap(id => [...w.agent(id).tasks.values()])
  t.equal(tasks.length, 1)
  const endpoints = Object.fromEntries(tasks.map(({ id, nodeId }) => [id, nodeId]))
  for (const id of ['n1', 'n3'])
    t.ok(await connect(id, { taskIds: [...w.agent(id).tasks.keys()], endpoints }))
})

for (const endpoints of [{}, { newer: 'n1' }])
  t.test(`a peer that uses ${JSON.stringify(endpoints)} connects with the held node`, async t => {
    const { w, node, release, connect, held } = await restored(t)
    const web = () => connect('n3', { endpoints, peerIds: ['n1', 'n2'] })
    const db = () => connect('n1', { ...NEWER, peerIds: ['n3'] })
    t.same([await web(), await db(), await web(), held()], [false, false, false, ['n1']])
    t.match(node('n3').status, { message: 'is waiting for n1 to', survived: true })
    await release('n1')
    t.notOk(await web(), 'the released node has not retried yet')
    await w.run(60 * SECOND)
    t.notOk(await db(), 'its peer has stopped retrying')
    t.same([await web(), await db()], [true, true])
    t.ok(tablesAt(w.agent('n3')).peers.has('n1'))
  })

for (const end of ['lost', 'removed'])
  t.test(`a node waits for the peer of its peer until that node is ${end}`, async t => {
    const { w, node, connect } = await restored(t)
    await w.store.update(tx => tx.create('node', { ...aNode('n4'), status: node('n1').status }))
    const attempt = async (...peerIds: string[]) => [
      await connect('n1', { peerIds }),
      await connect('n3', { peerIds: ['n1'] }),
    ]
    t.same(await attempt('n3', 'n4'), [false, false])
    if (end === 'removed') await w.store.update(tx => tx.delete('node', 'n4'))
    t.same(await (end === 'lost' ? attempt('n3') : attempt('n3', 'n4')), [true, true])
  })

t.test('no task starts on a volume while a held node may be writing to a newer copy', async t => {
  const { p, w, release, connect } = await restored(t)
  await connect('n3', NEWER)
  await w.run(PAST_WAIT_MS)
  await release('n3')
  await w.run(PAST_WAIT_MS)
  t.match(p.where('db'), [/held/])
  await connect('n3', NEWER)
  await w.run(PAST_WAIT_MS)
  t.same(p.mounted('db'), ['n2 /app/data'])
})

t.test('a task that was about to start waits like a new one', async t => {
  const { p, w } = await restored(t, { isStarting: true })
  t.match(p.where('db'), [/may have moved/])
  await w.run(PAST_WAIT_MS)
  t.same(p.mounted('db'), ['n2 /app/data'])
})

for (const volumeExclusive of [false, true])
  t.test(`no second writer starts on a plugin volume (exclusive: ${volumeExclusive})`, async t => {
    const { w, atMs, release, connect } = await restored(t)
    const mount = { type: MountType.VOLUME, source: 'share', target: '/data', volumeDriver: 'nas' }
    const engine = { version: '28.5.2', plugins: [{ type: 'Volume', name: 'nas' }] }
    w.agent('n2').send({ description: { ...aDescription('n2'), engine } })
    const container = { image: 'app', mounts: [{ ...mount, volumeExclusive }] }
    await w.create(aService('files', { task: { container } }))
    const isPlacedAfter = async (ms: number) => {
      await w.run(ms)
      return w.store.view(tx => tx.list('task').some(it => it.serviceName === 'files' && it.nodeId))
    }
    t.notOk(await isPlacedAfter(30 * SECOND), 'before the node is known to have survived')
    await connect('n3', NEWER)
    t.notOk(await isPlacedAfter(PAST_WAIT_MS), 'while it is held')
    await release('n3')
    await connect('n3', NEWER)
    t.notOk(await isPlacedAfter(PAST_WAIT_MS), 'while its container stops')
    w.agent('n3').send({ description: { ...aDescription('n3'), settledRestoreMs: atMs } })
    t.notOk(await isPlacedAfter(PAST_WAIT_MS), "n1 may only lack the new manager's address")
    await w.store.update(tx => tx.delete('node', 'n1'))
    t.ok(await isPlacedAfter(15 * SECOND), 'once n1 is removed')
  })

for (const [isSettled, kind] of [
  [false, Kind.SOURCE],
  [true, Kind.SOURCE],
  [false, Kind.SUPERSEDED],
] as const)
  t.test(`a copy found after the ${isSettled ? 'choice' : 'wait'} is kept and named`, async t => {
    const { p, w, atMs, node, connect } = await restored(t, { kind })
    const choose = () => p.during(settleVolume(p.deps, { id: VOLUME, nodeId: 'n2' }))
    const finding = () => copyConflictFinding(p.volume(), new Map([['n3', node('n3')]]), atMs)
    if (isSettled) await choose()
    await w.run(PAST_WAIT_MS)
    const orders = new Set<string | undefined>()
    w.agent('n3').onStream = ({ volume }) => void (volume && orders.add(volume.kind))
    t.ok(await connect('n3', {}))
    const found = { nodeId: 'n3', volume: { Name: VOLUME } }
    await w.store.update(tx => addFound(tx, found, p.deps.random))
    await w.run(PAST_WAIT_MS)
    t.same(p.mounted('db'), ['n2 /app/data'])
    t.same([...orders], [])
    t.match(finding(), { message: 'copy on n3', remedy: 'skein volume settle' })
    await choose()
    t.notOk(finding())
  })
