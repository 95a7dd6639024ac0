// Goal: a fresh checkout never stands in for a directory that containers write to.
// Method: run the leader's loops in virtual time, with the agent's checks on a simulated disk.
import t, { type Test } from 'tap'
import { comparePath } from '../../../../agent/volumes/marks.ts'
import { explainTask } from '../../../../manager/api/service/task.ts'
import { acceptData } from '../../../../manager/api/volume/accept.ts'
import { make } from '../../../../proto/codec.ts'
import { type StreamFrame, v1 } from '../../../../proto/index.ts'
import { duplexPair } from '../../../../runtime/duplex.ts'
import type { PathIdentity } from '../../../../runtime/host-paths.ts'
import { SECOND } from '../../world.ts'
import { aDirectoryWorld, DB, VOLUME } from '../paths/directory-world.ts'
import { service } from '../paths/path-world.ts'

const [ORIGINAL, CLONE] = ['7:100', '7:200']
const CHANGED = service('db', ['./data:/data'], 'user: "7"')
const READER = service('db', ['./data:/data:ro'])
const REPLACED = /\/app\/data was replaced by another directory.*skein volume accept shop_path-data/

async function rig(t: Test, services: string = DB) {
  const p = await aDirectoryWorld(t, '')
  const files = new Map<string, string>()
  const put = (path: string, file: string): void => {
    files.set(path, file)
    if (file) p.disk.set(`n2 ${path}`, 'directory')
    else p.disk.delete(`n2 ${path}`)
  }
  const identify = async (path: string): Promise<PathIdentity> => ({
    state: p.disk.get(`n2 ${path}`) ?? '',
    file: files.get(path) ?? '',
    mountPoints: ['/'],
  })
  const agent = p.world.agent('n2')
  const { onStream } = agent
  agent.onStream = request => {
    if (request.kind !== 'volume' || request.volume.kind !== 'check') return onStream(request)
    const { source, mark, exact } = request.volume.check
    const [ours, theirs] = duplexPair<StreamFrame, StreamFrame>()
    const streamId = request.id
    p.world.dispatcher.attachStream({ nodeId: 'n2' }, make(v1.StreamFrame, { streamId }), theirs)
    void comparePath({ hostPaths: { identify } }, source, mark, exact === true).then(checked =>
      ours.send(make(v1.StreamFrame, { streamId, volume: { checked }, end: true })),
    )
  }
  const deploy = async (text: string, directory = '/app'): Promise<void> => {
    await p.deploy(text, { on: 'n2', directory })
    await p.settle()
  }
  put('/app/data', ORIGINAL)
  await deploy(services)
  return { p, put, deploy, taskId: () => p.tasks('db').find(task => task.nodeId)?.id ?? '' }
}

for (const seconds of [0, 660])
  t.test(`a deploy ${seconds} s after a fresh clone is rejected, and stops nothing`, async t => {
    const { p, put, deploy, taskId } = await rig(t)
    const first = taskId()
    put('/app/data', CLONE)
    await p.world.run(seconds * SECOND)
    const version = p.world.store.version
    await t.rejects(p.deploy(CHANGED, { dryRun: true }), REPLACED)
    t.equal(p.world.store.version, version, 'the dry run does not record what it found')
    await t.rejects(deploy(CHANGED), REPLACED)
    t.equal(taskId(), first)
    put('/app/data', ORIGINAL)
    await deploy(CHANGED)
    t.same(p.where('db'), ['n2'])
  })

t.test('a deploy is also rejected if the clone has no such directory, or an empty one', async t => {
  const { p, put, deploy } = await rig(t)
  put('/app/data', '')
  await t.rejects(deploy(DB), /does not exist.*skein volume accept shop_path-data/)
  put('/app/data', CLONE)
  p.disk.set('n2 /app/data', 'empty')
  await t.rejects(deploy(DB), /empty directory.*skein volume accept shop_path-data/)
})

t.test('`why` reports the replacement within 30 s, while the task still runs', async t => {
  const { p, put, taskId } = await rig(t)
  const id = taskId()
  put('/app/data', CLONE)
  await p.world.run(30 * SECOND)
  t.match((await explainTask(p.deps, { id })).explanation.notes.join(), REPLACED)
  t.equal(taskId(), id)
})

t.test('a restart waits for the data instead of stopping the task that still has it', async t => {
  const { p, put, taskId } = await rig(t)
  const first = taskId()
  const stored = () => p.world.store.view(tx => tx.resolve('service', 'shop_db'))
  put('/app/data', CLONE)
  await p.world.run(30 * SECOND)
  await p.world.update(stored().id, () => ({ task: { ...stored().spec?.task, forceUpdate: 1 } }))
  await p.world.run(30 * SECOND)
  t.equal(taskId(), first)
  t.match(stored().updateStatus?.message, /waiting .* is missing on node n2/)
  put('/app/data', ORIGINAL)
  await p.world.run(30 * SECOND)
  t.not(taskId(), first)
  t.same(p.where('db'), ['n2'])
})

t.test('a copy can be accepted immediately, and is then protected too', async t => {
  const { p, put, deploy } = await rig(t)
  for (const [file, id] of [
    [CLONE, VOLUME],
    ['8:300', '/app/data'],
  ] as const) {
    put('/app/data', file)
    await p.during(acceptData(p.deps, { id, nodeId: '' }))
    await deploy(CHANGED)
    t.same(p.where('db'), ['n2'])
  }
})

t.test('removing the stack does not end the protection', async t => {
  const { p, put, deploy } = await rig(t)
  await p.remove()
  put('/app/data', CLONE)
  await p.world.run(60 * SECOND)
  await t.rejects(deploy(DB), REPLACED)
})

t.test('a directory that no service writes to may be replaced', async t => {
  for (const first of [READER, DB]) {
    const { p, put, deploy } = await rig(t, first)
    put('/app/data', CLONE)
    await p.world.run(30 * SECOND)
    await deploy(READER)
    t.same([p.where('db'), p.volume().marks[0]?.missing], [['n2'], ''])
  }
})

t.test('a project may move, but a clone in another directory is not its data', async t => {
  const { p, put, deploy, taskId } = await rig(t)
  const first = taskId()
  put('/app/data', '')
  put('/clone/data', CLONE)
  await t.rejects(
    deploy(DB, '/clone'),
    /\/clone\/data is not the directory that was at \/app\/data/,
  )
  t.equal(taskId(), first)
  put('/moved/data', ORIGINAL)
  await deploy(DB, '/moved')
  t.same(p.mounted('db'), ['n2 /moved/data'])
  put('/moved/data', '')
  await p.during(acceptData(p.deps, { id: VOLUME, nodeId: '' }))
  await deploy(DB, '/clone')
  t.same(p.mounted('db'), ['n2 /clone/data'])
})
