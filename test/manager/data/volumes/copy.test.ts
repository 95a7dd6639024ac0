// Goal: a backup of one volume replaces the data of another, and leaves the source alone.
// Method: run the Control API and the leader's loops with in-memory agents in virtual time.
import t, { type Test } from 'tap'
import type { ControlDeps } from '../../../../manager/api/deps.ts'
import { restoreVolume } from '../../../../manager/api/volume/backup/restore.ts'
import { backupOrder } from '../../../../manager/data/volumes/backup/order.ts'
import { predatesData } from '../../../../manager/data/volumes/identity.ts'
import { make } from '../../../../proto/codec.ts'
import { type RestoreVolumeRequest, v1 } from '../../../../proto/index.ts'
import { caller } from '../../api/fixture.ts'
import { SECOND } from '../../world.ts'
import { destinationWorld, FAR } from './destination-world.ts'
import { HolderWorld } from './holder-world.ts'

const copy = (deps: ControlDeps, changes: Partial<RestoreVolumeRequest> = {}) =>
  restoreVolume(
    deps,
    make(v1.RestoreVolumeRequest, { id: 'live', name: 'staging', replace: true, ...changes }),
    caller,
  )

t.test('a copy from a bucket changes only the data of the target', async t => {
  const { w, disks, deps, request, completed, volume } = await destinationWorld(t, [
    ['live'],
    ['staging'],
  ])
  for (const name of ['live', 'staging']) await request(FAR, name)
  const [live, staging] = [volume('live'), volume('staging')]
  const backups = ['a1', 'a2'].map((id, atMs) => ({ id, atMs, setId: id, dataId: live.id }))
  disks.snapshots.set('live', backups)
  const tasksOf = (name: string) =>
    w.running(w.store.view(tx => tx.resolve('service', name)).id).map(({ id }) => id)
  const [liveTasks, stagingTasks] = [tasksOf('db0'), tasksOf('db1')]

  const started = await completed(copy(deps), 10 * SECOND)
  t.has(started.volume.move?.restore, { repository: 's3:far/live', volume: 'live', snapshot: 'a2' })
  t.has(volume('staging').lastMove, { restored: true, error: '', reason: 'copy of live' })
  t.same([volume('live'), tasksOf('db0')], [live, liveTasks])
  t.notSame(tasksOf('db1'), stagingTasks)
  const order = w.store.view(tx => backupOrder(tx, volume('staging'), 'n1'))
  t.equal(order.backup?.repository, 's3:far/staging')
  t.not(order.dataId, staging.id, 'the backups of the replaced data do not expire')
  t.ok(predatesData(volume('staging'), staging.backup?.capturedAtMs ?? Infinity, w.clock.now()))

  const from = { id: 'removed', repository: 's3:old/removed', snapshot: 'b1' }
  t.has((await completed(copy(deps, from))).volume, {
    id: staging.id,
    move: { restore: { repository: from.repository, volume: 'removed', snapshot: 'b1' } },
  })
})

t.test('a directory on another node causes a warning with the remedy', async t => {
  const { deps, request, completed, volume } = await destinationWorld(t, [['live'], ['staging']])
  await request({ repository: '/b' }, 'live')
  const home = volume('live').copies[0]?.nodeId
  t.match((await completed(copy(deps))).warnings.join(), `add --to ${home}`)
})

t.test("a copy reads the source's holder, and restores no other volume of a set", async t => {
  const h = new HolderWorld()
  t.teardown(() => h.world.stop())
  await h.start(2, ['live', 'staging'])
  await h.backUp()
  const { deps, dispatcher } = h.world
  const api = { ...deps, nodeId: () => 'n1', openStream: dispatcher.openStream.bind(dispatcher) }
  const [{ warnings }] = await Promise.all([copy(api), h.world.run(10 * SECOND)])
  t.has(h.volume('staging').lastMove, { error: '', snapshot: h.backup('live').snapshot })
  t.equal(h.volume('live').lastMove, null)
  t.match(warnings.join(), 'volume live is mounted together with staging but is not being restored')
})

t.test('no mistake restores the source', async t => {
  const { deps, request, volume } = await destinationWorld(t, [['live'], ['staging']])
  await request(FAR, 'live')
  for (const name of ['', 'live', volume('live').id])
    await t.rejects(copy(deps, { name }), { code: 'InvalidArgument' })
  await t.rejects(copy(deps, { name: 'missing' }), { code: 'NotFound' })
  t.equal(volume('live').move, null)
})

const KINDS = {
  into: {},
  as: { name: 'new', replace: false },
  'in place': { name: '', replace: false },
}

for (const [kind, target] of Object.entries(KINDS))
  for (const [flaw, problem, choice] of [
    [{ torn: true, rootIds: '' }, /inconsistent.*--snapshot a1/, { snapshot: 'a2' }],
    [{ rootIds: '9:9' }, /9:9 in the backup but n.:0/, { force: true }],
  ] as const)
    t.test(
      `the user decides about a backup with ${JSON.stringify([flaw, choice])} (${kind})`,
      async t => {
        const { w, disks, deps, completed, volume } = await remapped(t)
        const good = { id: 'a1', atMs: 1, setId: 'a1', dataId: volume('live').id }
        disks.snapshots.set('live', [good, { ...good, id: 'a2', atMs: 2, setId: 'a2', ...flaw }])
        const request = { ...target, force: false }
        await completed(t.rejects(copy(deps, request), problem))
        t.notOk(w.store.view(tx => tx.list('volume').some(each => each.move ?? each.lastMove)))
        t.match((await completed(copy(deps, { ...request, ...choice }))).warnings.join(), problem)
      },
    )

t.test("a backup without an ID range has that of its volume's node", async t => {
  const { w, deps, completed, volume } = await remapped(t)
  await completed(t.rejects(copy(deps), /wrong owners/))
  t.equal(w.store.view(tx => backupOrder(tx, volume('live'), 'n1')).rootIds, 'n1:0')
})

/** Gives each node its own ID range. */
async function remapped(t: Test) {
  const world = await destinationWorld(t, [['live'], ['staging']])
  await world.request({ ...FAR, pause: true }, 'live')
  await world.w.store.update(tx => {
    for (const node of tx.list('node')) {
      const engine = { ...node.description?.engine, rootIds: `${node.id}:0` }
      const description = make(v1.NodeDescription, { ...node.description, engine })
      tx.update('node', { ...node, description })
    }
  })
  return world
}
