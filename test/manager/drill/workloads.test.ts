// Goal: a drill runs nothing until a user starts it, restores volumes, and never backs up, fires a
// schedule, mounts a network volume or contacts production's nodes. A real recovery does all that.
// Method: restore the state of one simulated cluster into another, with and without --drill.
import t, { type Test } from 'tap'
import type { ControlDeps } from '../../../manager/api/deps.ts'
import { startStack } from '../../../manager/api/stack/lifecycle.ts'
import { restoreVolume } from '../../../manager/api/volume/backup/restore.ts'
import { drillState } from '../../../manager/drill/state.ts'
import { leaderLoops } from '../../../manager/leader-loops.ts'
import { readRestorable, restoredState } from '../../../manager/cluster-backup/restore/state.ts'
import { decodeSnapshot, encodeSnapshot } from '../../../manager/state/store/snapshot.ts'
import { make } from '../../../proto/codec.ts'
import { MountType, v1 } from '../../../proto/index.ts'
import { caller } from '../api/fixture.ts'
import { DataWorld } from '../data/volumes/data-world.ts'
import { aNode, aService, aTaskSpec, aWorld, SECOND, World } from '../world.ts'

const NAMES = ['cron', 'db', 'share', 'web']

function mounting(source: string, volumeOptions = {}) {
  const mounts = [{ type: MountType.VOLUME, source, target: '/data', volumeOptions }]
  return { task: aTaskSpec({ container: { image: 'app:1', mounts } }) }
}

async function productionBackup(t: Test): Promise<Uint8Array> {
  const w = await aWorld(t, ['old'])
  await w.create(aService('web'))
  await w.create(aService('db', mounting('db-data')))
  await w.create(aService('share', mounting('files', { type: 'nfs' })))
  await w.run(2 * SECOND)
  const spec = {
    replicatedJob: { maxConcurrent: 1, totalCompletions: 1 },
    schedule: { cron: '* * * * *' },
    task: aTaskSpec(),
    annotations: { name: 'cron' },
  }
  await w.create(make(v1.Service, { id: 'cron', spec, runs: { tickedAtMs: w.clock.now() } }))
  const backup = make(v1.VolumeBackup, {
    repository: 's3:host/db-data',
    snapshot: 'a7',
    setId: 's',
    everyMs: 10 * SECOND,
  })
  await w.store.update(tx => tx.update('volume', { ...tx.resolve('volume', 'db-data'), backup }))
  return encodeSnapshot(w.store.captureSnapshot())
}

async function restored(t: Test, { drill }: { readonly drill: boolean }) {
  const saved = readRestorable(await productionBackup(t))
  const w = new World()
  await w.run(5 * SECOND)
  const atMs = w.clock.now()
  const state = drill ? drillState(saved, make(v1.RootCa, { certificatePem: 'NEW' }), atMs) : saved
  w.store.restore(
    decodeSnapshot(await restoredState(state, aNode('new'), { id: 'r1', atMs })),
    saved.version,
  )
  const probed: string[] = []
  const isReachable = async (address: string) => probed.push(address) < 0
  Object.assign(w.parts, leaderLoops({ ...w.deps, isReachable }))
  for (const loop of w.parts.loops) loop.start()
  t.teardown(() => w.stop())
  w.connect('new')
  const disks = new DataWorld(w)
  disks.snapshots.set('db-data', [{ id: 'a7', setId: 's', atMs: 2 }])
  const openStream = w.dispatcher.openStream.bind(w.dispatcher)
  const deps = { ...w.deps, openStream } as unknown as ControlDeps
  await w.run(SECOND)
  await restoreVolume(deps, make(v1.RestoreVolumeRequest, { id: 'db-data', force: true }), caller)
  await w.run(90 * SECOND)
  const tasksOf = (name: string) => w.tasks(w.store.view(tx => tx.resolve('service', name).id))
  const started = () => NAMES.filter(name => tasksOf(name).some(({ nodeId }) => nodeId === 'new'))
  return { w, deps, disks, probed, tasksOf, started }
}

t.test('a real recovery resumes everything', async t => {
  const { w, disks, probed, started } = await restored(t, { drill: false })
  t.same(started(), ['cron', 'db', 'web'], 'the old host may still write to the share')
  await w.store.update(tx => tx.delete('node', 'old'))
  await w.run(10 * SECOND)
  t.same(started(), NAMES)
  t.ok(disks.backupOrders.length > 0)
  t.ok(probed.length > 0)
})

t.test('a drill runs only what a user starts', async t => {
  const { w, deps, disks, probed, tasksOf, started } = await restored(t, { drill: true })
  t.same(started(), [])
  t.equal(disks.data.get('new'), 7)
  for (const name of NAMES) await startStack(deps, { name })
  await w.run(90 * SECOND)
  t.same(started(), ['db', 'web'])
  t.match(JSON.stringify(tasksOf('share')), /network volumes are disabled/)
  t.same([disks.backupOrders, probed], [[], []])
})
