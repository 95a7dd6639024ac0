// Goal: a node tells its data from an empty stand-in, without writing inside the data.
// Method: use real directories as engine volumes and as a host's root with its mount table.
import { mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { backupVolumes } from '../../../agent/volumes/backup.ts'
import type { VolumeLinks } from '../../../agent/volumes/links.ts'
import { checkData, requireData } from '../../../agent/volumes/marks.ts'
import { make } from '../../../proto/codec.ts'
import { MountType, v1, type StreamFrame } from '../../../proto/index.ts'
import { systemHostPaths } from '../../../runtime/host-paths.ts'
import { directoryNode } from './two-nodes.ts'
import { DiskWatch, recordDisks, requireRecordedDisks } from '../../../agent/standalone/disks.ts'
import { mayHaveKeptVolumes } from '../../../agent/executor/docker/anonymous-volumes.ts'
import { VolumeOrders } from '../../../agent/volumes/orders.ts'
import { duplexPair } from '../../../runtime/duplex.ts'
import { requireTaskData } from '../../../agent/executor/docker/task-mounts.ts'
import { checkCurrentData, recordMoved } from '../../../agent/volumes/moved.ts'

const MISSING = { code: 'FailedPrecondition', reason: 'data-missing' }
const DB = { name: 'db', labels: {}, options: {} }

function rig(t: Test) {
  const mountinfo = '2 1 8:1 / /mnt rw - ext4 /dev/sdb rw\n'
  const root = t.testdir({ proc: { 1: { mountinfo } }, mnt: { db: { file: 'x' } } })
  const node = { ...directoryNode(root, 'n1', {} as VolumeLinks), hostPaths: systemHostPaths(root) }
  const markOf = async (source: string) => (await checkData(node, { source, mark: '' })).mark
  return { root, node, markOf }
}

t.test('a pruned volume is missing, even after it was created again', async t => {
  const { node, markOf } = rig(t)
  t.equal(await markOf('db'), '', 'there is nothing to mark')
  await node.volumes.create(DB)
  const [mark, again] = await Promise.all([markOf('db'), markOf('db')])
  t.equal(again, mark)
  t.same(readdirSync(node.path('db')), [], 'initdb finds an empty directory')
  await t.resolves(requireData(node, 'db', mark))
  await node.volumes.remove('db')
  await t.rejects(requireData(node, 'db', mark), MISSING)
  await node.volumes.create(DB)
  await t.rejects(requireData(node, 'db', mark), MISSING)
  const order = make(v1.BackupOrder, { dataMark: mark, backup: { repository: node.heldDir } })
  const set = { id: 's', members: [{ volume: 'db', order }] }
  await t.rejects(
    backupVolumes(node, set, new AbortController().signal, () => undefined),
    MISSING,
  )
})

t.test('a path may be emptied or copied back, but not replaced by an empty directory', async t => {
  const { root, node, markOf } = rig(t)
  const mark = await markOf('/mnt/db')
  rmSync(`${root}/mnt/db/file`)
  await t.resolves(requireData(node, '/mnt/db', mark))
  renameSync(`${root}/mnt/db`, `${root}/old`)
  await t.rejects(requireData(node, '/mnt/db', mark), MISSING)
  mkdirSync(`${root}/mnt/db`)
  await t.rejects(requireData(node, '/mnt/db', mark), MISSING)
  writeFileSync(`${root}/mnt/db/.gitkeep`, '')
  await t.rejects(requireData(node, '/mnt/db', mark), MISSING)
  writeFileSync(`${root}/mnt/db/file`, 'x')
  t.has(await checkData(node, { source: '/mnt/db', mark }), {
    mark: await markOf('/mnt/db'),
    missing: '',
  })
  writeFileSync(`${root}/proc/1/mountinfo`, '')
  await t.rejects(requireData(node, '/mnt/db', mark), /nothing is mounted at \/mnt/)
  t.has(await checkData(node, { source: '/mnt/db', mark }), { unmounted: true })
})

t.test('an exact mark accepts only the same directory, but any version of a file', async t => {
  const { root, node } = rig(t)
  const markOf = async (source: string) =>
    (await checkData(node, { source, mark: '', exact: true })).mark
  const [directory, file] = [await markOf('/mnt/db'), await markOf('/mnt/db/file')]
  // Birth times have the resolution of the kernel's tick.
  await delay(20)
  renameSync(`${root}/mnt/db`, `${root}/old`)
  mkdirSync(`${root}/mnt/db`)
  writeFileSync(`${root}/mnt/db/file`, 'x')
  await t.rejects(requireData(node, '/mnt/db', directory), MISSING)
  await t.resolves(requireData(node, '/mnt/db/file', file))
  rmSync(`${root}/mnt/db`, { recursive: true })
  renameSync(`${root}/old`, `${root}/mnt/db`)
  writeFileSync(`${root}/mnt/db/new`, 'x')
  await t.resolves(requireData(node, '/mnt/db', directory))
})

t.test('restored cluster state and a hidden data root do not block a volume', async t => {
  const { root, node, markOf } = rig(t)
  const volume = await node.volumes.create(DB)
  const mark = await markOf('db')
  t.has(await checkData(node, { source: 'db', mark: 'older' }), { mark, missing: '' })
  const volumes = { inspect: async () => ({ ...volume, path: `${root}/hidden/db/_data` }) }
  await t.resolves(requireData({ ...node, volumes }, 'db', mark))
  rmSync(volume.path, { recursive: true })
  await t.rejects(requireData(node, 'db', mark), MISSING)
})

t.test('a path may move to another disk, and a RAM disk may be empty after a reboot', async t => {
  const { root, node, markOf } = rig(t)
  await t.resolves(requireData(node, '/mnt/db', '1:1:/old'))
  writeFileSync(`${root}/proc/1/mountinfo`, '2 1 0:9 / /mnt rw - tmpfs tmpfs rw\n')
  const mark = await markOf('/mnt/db')
  renameSync(`${root}/mnt/db`, `${root}/old`)
  mkdirSync(`${root}/mnt/db`)
  await t.resolves(requireData(node, '/mnt/db', mark))
})

t.test("docker start requires a container's disk, but not its directory", async t => {
  const { root, node } = rig(t)
  const config = Buffer.from(JSON.stringify({ HostConfig: { Binds: ['/mnt/db:/db'] } }))
  const task = make(v1.Task, { id: 't1', engine: { config } })
  await recordDisks(node, task)
  const running = { State: { Running: true, StartedAt: '' } } as never
  await new DiskWatch(node as never, { ...task, id: 'upgraded' }).check(running)
  rmSync(`${root}/mnt/db`, { recursive: true })
  await t.resolves(requireRecordedDisks(node, 't1'))
  writeFileSync(`${root}/proc/1/mountinfo`, '')
  await t.rejects(requireRecordedDisks(node, 't1'), MISSING)
  await t.rejects(requireRecordedDisks(node, 'upgraded'), MISSING)
  await t.resolves(requireRecordedDisks(node, 'other'))

  const stopped: string[] = []
  const adapter = { stop: async (id: string) => void stopped.push(id) }
  const deps = { ...node, adapter, clock: { now: () => 3_600_000 } }
  const startedAt = (Id: string, ms: number) =>
    ({ Id, Config: {}, State: { Running: true, StartedAt: new Date(ms).toISOString() } }) as never
  t.match(await new DiskWatch(deps, task).check(startedAt('old', 0)), 'nothing is mounted')
  t.match(await new DiskWatch(deps, task).check(startedAt('new', 3_590_000)), 'nothing is mounted')
  t.equal(
    await new DiskWatch(deps, { ...task, id: 'other' }).check(startedAt('other', 3_590_000)),
    '',
  )
  t.same(stopped, ['new'], 'only a container that the engine has just restarted is stopped')
})

t.test('a stray container is removed with its volumes only if none is kept', async t => {
  const { node, markOf } = rig(t)
  const { name } = await node.volumes.create({ ...DB, name: 'a'.repeat(64) })
  const stray = {
    Config: { Labels: {} },
    Mounts: [{ Destination: '/data', Name: name }],
  }
  t.notOk(await mayHaveKeptVolumes(node, stray as never))
  await markOf(name)
  t.ok(await mayHaveKeptVolumes(node, stray as never))
})

t.test('a stand-in is not offered for a move', async t => {
  const { node } = rig(t)
  await node.volumes.create(DB)
  const order = make(v1.VolumeOrder, { volume: 'db', offer: { dataMark: 'pruned' } })
  const [stream] = duplexPair<StreamFrame, StreamFrame>()
  const sent = t.capture(stream, 'send', () => true)
  await new VolumeOrders(node).serve(make(v1.StreamRequest, {}), order, stream)
  t.match(JSON.stringify(sent.args()), 'the data of volume db is missing')
})

t.test('a directory that a move left is not used, even after the node left', async t => {
  const { root, node, markOf } = rig(t)
  const source = '/mnt/db'
  const mark = await markOf(source)
  const start = (bindVolume: string) => {
    const spec = { container: { mounts: [{ type: MountType.BIND, source, bindVolume }] } }
    return requireTaskData(
      node as never,
      make(v1.Task, { spec, storage: { dataMarks: { [source]: mark } } }),
    )
  }
  const moved = { volumeId: 'v1', source, nodeName: 'h3' }
  const remove = { kind: v1.VolumeLeftover.Kind.WORKSPACE }
  const notice = make(v1.VolumeOrder, { volume: 'db', moveId: 'v1', remove, moved })
  const [stream] = duplexPair<StreamFrame, StreamFrame>()
  await new VolumeOrders(node).serve(make(v1.StreamRequest, {}), notice, stream)
  await node.fs.remove(node.stateDir)
  t.same(readdirSync(root + source), ['file'])
  await t.rejects(start('db'), MISSING)
  await t.resolves(start(''), 'a plain host path')
  const order = make(v1.BackupOrder, {
    directory: source,
    dataMark: mark,
    backup: { repository: node.heldDir },
  })
  const set = { id: 's', members: [{ volume: 'db', order }] }
  await t.rejects(
    backupVolumes(node, set, new AbortController().signal, () => undefined),
    MISSING,
  )
  await checkCurrentData(node, { source, mark, volume: 'db', volumeId: 'v2' })
  await t.resolves(start('db'), 'a new volume with the same name')
})

t.test('the move is reported as the cause of an emptied volume', async t => {
  const { node } = rig(t)
  await node.volumes.create(DB)
  await recordMoved(node, 'db', { volumeId: 'v1', source: 'db', nodeName: 'h3' })
  const check = { source: 'db', mark: 'older', volume: 'db', volumeId: 'v1' }
  t.match(await checkCurrentData(node, check), { missing: 'moved to a volume on h3', moved: true })
})

t.test('an anonymous volume that has moved is not replaced, until that is accepted', async t => {
  const { node } = rig(t)
  const deps = { ...node, adapter: { inspectVolume: (name: string) => node.volumes.inspect(name) } }
  const task = make(v1.Task, { storage: { inheritedVolumes: { '/data': 'db' } } })
  await recordMoved(node, 'db', { volumeId: 'db', source: 'db', nodeName: 'h3' })
  await t.rejects(requireTaskData(deps as never, task), { ...MISSING, reason: 'data-moved' })
  await checkCurrentData(node, { source: 'db', mark: '', volume: 'db', volumeId: 'db' })
  await t.resolves(requireTaskData(deps as never, task))
})
