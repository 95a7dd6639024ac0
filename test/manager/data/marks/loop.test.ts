// Goal: a task waits while its data is missing, says why, and starts once the data is back or a
// user has accepted the loss.
// Method: run the leader's loops in virtual time, with agents that keep one token per data source.
import t, { type Test } from 'tap'
import { acceptData } from '../../../../manager/api/volume/accept.ts'
import { withMoveAborted, withMoveCommitted } from '../../../../manager/data/volumes/move/end.ts'
import { commitRestore } from '../../../../manager/data/volumes/restore/end.ts'
import { make } from '../../../../proto/codec.ts'
import { type StreamFrame, TaskState, v1 } from '../../../../proto/index.ts'
import { duplexPair } from '../../../../runtime/duplex.ts'
import { observedState } from '../../../../services/task/task.ts'
import type { FakeAgent } from '../../fake-agent.ts'
import { SECOND } from '../../world.ts'
import { aPathWorld, service } from '../paths/path-world.ts'

const ON_N1 = 'placement: { constraints: [node.hostname==n1] }'

function stack(source: string, deploy = '', more = ''): string {
  return `${service('db', [`${source}:/data`], `deploy: { ${ON_N1}, ${deploy} }, ${more}`)}volumes: { data: {}, own: { name: "db-{{.Node.Hostname}}" } }\n`
}

/** What a node reports if it has one of these tokens in the place of the data. */
const FINDINGS: Readonly<Record<string, (mark: string) => object>> = {
  unmounted: mark => ({ mark, missing: 'nothing is mounted at /app', unmounted: true }),
}

/** Makes the agent answer checks, create absent data, and reject tasks whose marks differ. */
function equip(agent: FakeAgent, data: Map<string, string>): void {
  const { onStream, outcome, nodeId, world } = agent
  agent.onStream = request => {
    if (request.kind !== 'volume' || request.volume.kind !== 'check') return onStream(request)
    const { source, mark } = request.volume.check
    const found = data.get(source) ?? ''
    const checked = FINDINGS[found]?.(mark) ?? {
      mark: mark || found,
      missing: mark && mark !== found ? 'it is gone' : '',
    }
    const [ours, theirs] = duplexPair<StreamFrame, StreamFrame>()
    const streamId = request.id
    world.dispatcher.attachStream({ nodeId }, make(v1.StreamFrame, { streamId }), theirs)
    ours.send(make(v1.StreamFrame, { streamId, volume: { checked }, end: true }))
  }
  agent.details = () => ({ anonymousVolumes: { names: {} } })
  agent.outcome = task => {
    const marks = Object.entries(task.storage?.dataMarks ?? {})
    if (marks.some(([source, mark]) => data.get(source) !== mark)) {
      agent.report(task, TaskState.FAILED, 'data-missing')
      return TaskState.STARTING
    }
    for (const { source } of task.spec?.container?.mounts ?? []) {
      const name = source.replace('{{.Node.Hostname}}', nodeId)
      if (!data.has(name)) data.set(name, task.id)
    }
    return outcome(task)
  }
}

async function rig(t: Test) {
  const p = await aPathWorld(t)
  const { world } = p
  const data = new Map<string, string>()
  const equipNode = (): void => {
    equip(world.agent('n1'), data)
  }
  equipNode()
  return {
    equipNode,
    p,
    world,
    data,
    async deploy(text: string) {
      await p.deploy(text, { on: 'n1' })
      await world.run(6 * SECOND)
    },
    accept: (id: string) => acceptData(p.deps, { id, nodeId: '' }),
    running: () => p.tasks('db').find(task => observedState(task) === TaskState.RUNNING)?.id,
    volume: () => world.store.view(tx => tx.byName('volume', 'shop_data')[0]),
    events: () =>
      world.store.events.map(({ action }) => action).filter(each => each.startsWith('data-')),
  }
}

for (const [source, name, deploy] of [
  ['data', 'shop_data', ''],
  ['data', 'shop_data', 'mode: global'],
  ['data', 'shop_data', 'restart_policy: { condition: none }'],
  ['./db', 'shop_path-db', ''],
  ['/mnt/db', '/mnt/db', ''],
  ['/mnt/db', '/mnt/db', 'mode: global'],
  ['/mnt/{{.Node.Hostname}}', '/mnt/n1', 'mode: global'],
  ['own', 'db-n1', 'mode: global'],
] as const)
  t.test(`a task waits for ${name} until the loss is accepted (${deploy})`, async t => {
    const r = await rig(t)
    await r.deploy(stack(source, deploy))
    await t.rejects(r.accept(name), { code: 'FailedPrecondition' })
    r.data.clear()
    await r.deploy(stack(source, deploy, 'user: "7"'))
    t.equal(r.data.size, 0, 'no stand-in is created')
    t.match(r.p.where('db')[0], `skein volume accept ${name} --node n1`)
    t.equal(r.p.tasks('db')[0]?.crashCount, 0)
    t.same(r.events(), ['data-missing'])
    await r.accept(name)
    await r.world.run(3 * SECOND)
    t.ok(r.running())
  })

t.test('a running task is left alone, and its successor starts when the data is back', async t => {
  const r = await rig(t)
  await r.deploy(stack('data'))
  const [first, token = '', dataId] = [r.running(), r.data.get('shop_data'), r.volume()?.dataId]
  r.data.clear()
  // The leader checks a node's data when the node returns.
  r.world.agent('n1').cut()
  await r.world.run(SECOND)
  r.p.connect('n1')
  r.equipNode()
  await r.world.run(SECOND)
  t.same([r.events(), r.running()], [['data-missing'], first])
  await r.deploy(stack('data', '', 'user: "7"'))
  t.same(r.running(), first, 'the update waits')
  r.data.set('shop_data', token)
  await r.world.run(20 * SECOND)
  t.ok(r.running())
  t.notSame(r.running(), first)
  t.same([r.events(), r.volume()?.dataId], [['data-missing', 'data-available'], dataId])
})

t.test('a volume with preferred locality waits too, because its node is not lost', async t => {
  const r = await rig(t)
  const preferred = 'x-skein: { volumes: { data: { locality: preferred } } }'
  await r.deploy(stack('data', '', preferred))
  const dataId = r.volume()?.dataId
  r.data.clear()
  await r.deploy(stack('data', '', `${preferred}, user: "7"`))
  t.same([r.events(), r.data.size], [['data-missing'], 0])
  await r.accept('shop_data')
  await r.world.run(3 * SECOND)
  t.has(r.volume()?.marks, [{ mark: r.running(), missing: '' }])
  t.not(r.volume()?.dataId, dataId)
})

t.test('a deleted path is created again once it is accepted or its service is removed', async t => {
  const r = await rig(t)
  await r.deploy(stack('/mnt/db'))
  for (const lost of [r.data, r.p.disk]) lost.clear()
  await r.deploy(stack('/mnt/db', '', 'user: "7"'))
  t.match(r.p.where('db')[0], 'skein volume accept /mnt/db --node n1')
  await r.accept('/mnt/db/')
  await r.world.run(3 * SECOND)
  t.same(r.p.having('/mnt/db'), ['n1'])
  await r.p.remove()
  for (const lost of [r.data, r.p.disk]) lost.clear()
  await r.deploy(stack('/mnt/db'))
  t.ok(r.running())
})

t.test('a move drops the mark only if it is committed', async t => {
  const move = { fromNodeId: 'n1', toNodeId: 'n2' }
  const volume = make(v1.Volume, { marks: [{ nodeId: 'n1', mark: 'a' }], move })
  t.same(withMoveCommitted(volume, 1).marks, [])
  t.same(withMoveAborted(volume, 'failed', 1).marks, volume.marks)
})

t.test('a waiting task starts on restored data, which keeps its ID', async t => {
  const r = await rig(t)
  await r.deploy(stack('data'))
  r.data.clear()
  await r.deploy(stack('data', '', 'user: "7"'))
  const volume = r.volume() ?? make(v1.Volume, {})
  const move = make(v1.VolumeMove, { id: 'm', fromNodeId: 'n1', toNodeId: 'n1', restore: {} })
  r.data.set('shop_data', 'restored')
  await r.world.store.update(tx =>
    commitRestore(tx, { ...volume, move }, { hasSetAside: false, id: '', nowMs: 1 }),
  )
  await r.world.run(3 * SECOND)
  t.ok(r.running())
  t.has(r.volume(), { dataId: volume.dataId, marks: [{ mark: 'restored', missing: '' }] })
})

t.test('a stack that is removed and deployed again waits for its unmounted disk', async t => {
  const r = await rig(t)
  r.data.set('/mnt/db', '7:7:/mnt')
  await r.deploy(stack('/mnt/db'))
  await r.p.remove()
  await r.world.run(15 * SECOND)
  t.has(
    r.world.store.view(tx => tx.get('path', '/mnt/db')?.marks),
    [{ mark: '::/mnt' }],
  )
  for (const lost of [r.data, r.p.disk]) lost.clear()
  await r.deploy(service('db', ['/mnt/db:/data']))
  t.match(r.p.where('db')[0], 'skein volume accept /mnt/db --node n1')
  await r.accept('/mnt/db')
  await r.world.run(3 * SECOND)
  t.ok(r.running())
})

t.test('missing data is the root cause, even if constraints reject more nodes', async t => {
  const r = await rig(t)
  await r.deploy(stack('data'))
  r.data.clear()
  await r.deploy(stack('data', '', 'user: "7"'))
  t.has(r.p.tasks('db')[0]?.explanation, { rootCause: 'missing-data' })
  t.match(r.p.where('db')[0], 'constraint')
})

t.test('a clone on another node does not stand in for a disk that is not mounted', async t => {
  const r = await rig(t)
  const db = service('db', ['./data:/data'])
  await r.deploy(db)
  r.data.set('/app/data', 'unmounted')
  r.p.disk.delete('n1 /app/data')
  await r.world.run(11 * 60 * SECOND)
  r.p.disk.set('n2 /app/data', 'directory')
  await r.p.deploy(db, { on: 'n2' })
  const volume = r.world.store.view(tx => tx.resolve('volume', 'shop_path-data'))
  t.has(volume.directory, { nodeId: 'n1' })
})

t.test('a preferred path waits for its disk, but needs nothing else', async t => {
  const r = await rig(t)
  const preferred = 'x-skein: { volumes: { /mnt/db: { locality: preferred } } }'
  r.data.set('/mnt/db', '7:7:/mnt')
  await r.deploy(stack('/mnt/db', '', preferred))
  t.equal(
    r.world.store.view(tx => tx.get('path', '/mnt/db')?.marks[0]?.mark),
    '::/mnt',
  )
  r.data.set('/mnt/db', 'unmounted')
  await r.deploy(stack('/mnt/db', '', `user: "7", ${preferred}`))
  t.match(r.p.where('db').join(), 'skein volume accept /mnt/db --node n1')
  r.data.set('/mnt/db', '::/mnt')
  await r.world.run(20 * SECOND)
  t.equal(r.p.tasks('db').find(({ id }) => id === r.running())?.spec?.container?.user, '7')
})

for (const mode of ['replicated', 'global'])
  t.test(
    `a ${mode} task waits for an anonymous volume that vanished with its container`,
    async t => {
      const r = await rig(t)
      const agent = r.world.agent('n1')
      const anonymousVolumes = { names: { '/data': 'anon' } }
      agent.details = (_, state) =>
        state === TaskState.RUNNING ? { anonymousVolumes, container: { containerId: 'c1' } } : {}
      await r.deploy(service('db', [], `deploy: { ${ON_N1}, mode: ${mode} }`))
      const { details } = agent
      agent.details = () => ({ anonymousVolumes, container: null })
      for (const task of r.p.tasks('db')) agent.report(task, TaskState.FAILED, 'exit')
      agent.details = details
      await r.world.run(20 * SECOND)
      t.match(r.p.where('db')[0], 'skein volume accept anon --node n1')
      await r.accept('anon')
      await r.world.run(3 * SECOND)
      t.ok(r.running())
    },
  )

t.test('a new leader marks existing data and restarts no task', async t => {
  const r = await rig(t)
  const loop = r.world.loop('data-marks')
  await loop.stop()
  await r.deploy(stack('data'))
  const first = r.running()
  t.same(r.volume()?.marks, [])
  loop.start()
  await r.world.run(SECOND)
  t.same([r.volume()?.marks.length, r.running()], [1, first])
})
