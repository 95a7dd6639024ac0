// Goal: after older cluster state is restored, or a host joins as a new node, no task starts on
// outdated files, and the advice leads to the current data.
// Method: run the leader's loops in virtual time, with the agent's checks on simulated disks.
import t, { type Test } from 'tap'
import { checkCurrentData, recordMoved } from '../../../../agent/volumes/moved.ts'
import { acceptData } from '../../../../manager/api/volume/accept.ts'
import { settleVolume } from '../../../../manager/api/volume/volume.ts'
import { addFound } from '../../../../manager/data/volumes/discovery.ts'
import { make } from '../../../../proto/codec.ts'
import { type DataMark, type StreamFrame, TaskState, v1 } from '../../../../proto/index.ts'
import { duplexPair } from '../../../../runtime/duplex.ts'
import { aDirectoryWorld, DB, type DirectoryWorld, VOLUME } from '../paths/directory-world.ts'
import { NODES, service } from '../paths/path-world.ts'
import { copyConflictFinding } from '../../../../services/status/backups.ts'
import { aSpec } from '../../api/fixture.ts'
import { aDescription, type FakeAgent } from '../../fake-agent.ts'
import { SECOND } from '../../world.ts'
import { volumeCluster } from '../anonymous/volume-cluster.ts'
import { LOG_FORMAT } from '../../../../proto/log-format.ts'

/** n3 is the host n2 under a new ID, if both have the directory. n1 can have a fresh checkout. */
function equip(p: DirectoryWorld, nodeId: string): void {
  const files = new Map<string, Uint8Array>()
  const deps: Parameters<typeof checkCurrentData>[0] = {
    random: p.deps.random,
    stateDir: '/skein/agent',
    fs: {
      read: async path => files.get(path),
      write: async (path, data) => void files.set(path, Buffer.from(data)),
      remove: async path => void files.delete(path),
    },
    hostFiles: { kind: async () => 'directory' },
    hostPaths: {
      identify: async path => ({
        state: p.disk.get(`${nodeId} ${path}`) ?? '',
        file: nodeId === 'n1' ? '7:200' : '7:100',
        mountPoints: ['/'],
      }),
    },
    volumes: {
      inspect: async name =>
        p.disks.data.has(`${name} on ${nodeId}`)
          ? { driver: 'local', options: {}, path: `/${name}/_data` }
          : undefined,
    },
  }
  const agent = p.world.agent(nodeId)
  const { onStream } = agent
  agent.onStream = request => {
    const { volume: order, id: streamId } = request
    if (order?.moved) void recordMoved(deps, order.volume, order.moved)
    if (order?.kind !== 'check') return onStream(request)
    void checkCurrentData(deps, order.check).then(checked => respond(agent, streamId, checked))
  }
}

function respond({ world, nodeId }: FakeAgent, streamId: string, checked: DataMark): void {
  const [ours, theirs] = duplexPair<StreamFrame, StreamFrame>()
  world.dispatcher.attachStream({ nodeId }, make(v1.StreamFrame, { streamId }), theirs)
  ours.send(make(v1.StreamFrame, { streamId, volume: { checked }, end: true }))
}

async function rig(t: Test, text: string = DB) {
  const p = await aDirectoryWorld(t, '', { 'n2 /app/data': 'directory' })
  const { store } = p.world
  for (const id of NODES) equip(p, id)
  const settled = async (change: Promise<unknown>): Promise<void> => {
    await p.during(change)
    await p.settle()
  }
  await p.deploy(text, { on: 'n2' })
  await p.settle()
  const [saved, paths] = store.view(tx => [p.volume(), tx.list('path')] as const)
  // The simulated nodes start any task, so a new one shows what the managers have concluded.
  const restart = () =>
    settled(store.update(tx => tx.list('task').forEach(({ id }) => tx.delete('task', id))))
  const restore = async (): Promise<void> => {
    await settled(
      store.update(tx => {
        tx.update('volume', { ...saved, meta: p.volume().meta })
        for (const path of paths)
          tx.update('path', { ...path, meta: tx.get('path', path.id)!.meta })
      }),
    )
    await restart()
  }
  const discover = (nodeId: string) =>
    settled(store.update(tx => addFound(tx, { nodeId, volume: { Name: VOLUME } }, p.deps.random)))
  const choose = (nodeId: string) => settled(settleVolume(p.deps, { id: VOLUME, nodeId }))
  const remove = async (nodeId: string): Promise<void> => {
    await p.lose(nodeId)
    await settled(store.update(tx => tx.delete('node', nodeId)))
  }
  return { p, settled, restart, restore, discover, choose, remove }
}

t.test('a task waits for the moved copy instead of using the old directory', async t => {
  const { p, restore, discover, choose } = await rig(t)
  await p.move('n3')
  await restore()
  t.match(p.where('db'), [/moved to a volume on n3.*join it and run: skein volume settle/])
  await discover('n3')
  t.match(p.where('db'), [`skein volume settle ${VOLUME} --node n3`])
  await choose('n3')
  t.same([p.mounted('db'), p.volume().copies.length], [[`n3 ${VOLUME}`], 1])
})

t.test("the data may have returned to a volume on the directory's node", async t => {
  const { p, restore, choose } = await rig(t)
  await p.move('n3')
  await p.move('n2')
  await restore()
  t.match(p.where('db'), [`skein volume settle ${VOLUME} --node n2`])
  await choose('n2')
  t.same(p.mounted('db'), [`n2 ${VOLUME}`])
})

t.test('the old directory is used once it is accepted', async t => {
  const { p, restore, restart, settled } = await rig(t)
  await p.move('n3')
  await restore()
  await settled(acceptData(p.deps, { id: VOLUME, nodeId: '' }))
  await restart()
  t.same([p.mounted('db'), p.volume().marks[0]?.missing], [['n2 /app/data'], ''])
})

t.test('a read-only directory is not outdated', async t => {
  const { p, restore } = await rig(t, service('db', ['./data:/data:ro']))
  await p.move('n3')
  await restore()
  t.same(p.mounted('db'), ['n2 /app/data'])
})

t.test("the advice for a removed node's volume names the other copy first", async t => {
  const { p, remove, discover } = await rig(t)
  await p.move('n3')
  await remove('n3')
  await discover('n1')
  t.match(p.where('db'), [/removed; another copy .* skein volume settle \S+ --node n1/])
})

t.test('a host that joins as a new node regains its directory, but a clone does not', async t => {
  const { p, remove, choose, restart } = await rig(t)
  p.disk.set('n1 /app/data', 'directory')
  await t.rejects(choose('n1'), /has no data/)
  await remove('n2')
  t.match(p.where('db'), ['skein volume settle'])
  await t.rejects(choose('n3'), /has no data/)
  await choose('n1')
  await restart()
  t.match(p.where('db'), ['was replaced by another directory'])
  p.disk.set('n3 /app/data', 'directory')
  await choose('n3')
  await p.deploy(DB, { on: 'n3' })
  t.same(p.mounted('db'), ['n3 /app/data'])
})

t.test('status reports a copy that neither the managers nor the old node expected', async t => {
  const { p, discover, choose } = await rig(t)
  const restoredAtMs = p.deps.clock.now()
  const nodes = new Map(p.world.store.view(tx => tx.list('node')).map(node => [node.id, node]))
  const finding = (atMs = restoredAtMs) => copyConflictFinding(p.volume(), nodes, atMs)
  t.notOk(finding())
  await discover('n3')
  t.match(finding(), { message: 'unused copy on n3' })
  t.notOk(finding(0), 'in a cluster that was never restored')
  await choose('n2')
  t.same([finding(), p.mounted('db')], [false, ['n2 /app/data']])
})

t.test('a slot waits for anonymous volumes that have moved, and follows them', async t => {
  const { w, deploy, task } = await volumeCluster(t)
  const names = { '/data': 'a'.repeat(64), '/more': 'b'.repeat(64) }
  for (const agent of w.agents.values())
    agent.details = (_, state) =>
      state === TaskState.RUNNING ? { anonymousVolumes: { names } } : {}
  await deploy(aSpec('shop_db', { replicated: { replicas: 1 } }))
  const home = w.agent(task().nodeId)
  const nodeId = home.nodeId === 'n1' ? 'n2' : 'n1'
  home.onStream = ({ id, volume }) => {
    const mark = volume?.check?.mark
    if (mark) respond(home, id, { nodeId: '', mark, missing: 'it moved', moved: true })
  }
  home.send({ description: { ...aDescription(home.nodeId), logFormat: LOG_FORMAT } })
  home.outcome = next => {
    home.report(next, TaskState.FAILED, 'data-moved')
    return TaskState.STARTING
  }
  home.report(task(), TaskState.FAILED)
  await w.run(20 * SECOND)
  const id = names['/data']
  t.match(
    w.store.view(tx => tx.list('task').find(each => !each.nodeId)?.status?.error),
    `skein volume settle ${id}`,
  )
  await w.store.update(tx => addFound(tx, { nodeId, volume: { Name: id } }, w.deps.random))
  await settleVolume({ ...w.deps, nodeId: () => 'n1' }, { id, nodeId })
  await w.run(10 * SECOND)
  t.same([task().nodeId, task().storage?.inheritedVolumes], [nodeId, names])
  t.same(
    w.store.view(tx => tx.list('volume').flatMap(({ copies }) => copies.map(it => it.nodeId))),
    [nodeId, nodeId],
  )
})
