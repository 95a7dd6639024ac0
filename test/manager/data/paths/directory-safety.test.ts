// Goal: rollbacks, drains and removals neither stop healthy tasks early nor use outdated files.
// Method: run the leader's loops in virtual time, with `./data` deployed on one of three nodes.
import t from 'tap'
import { drainNode } from '../../../../manager/api/node/drain.ts'
import { rollBackStack } from '../../../../manager/api/stack/deploy.ts'
import { acceptData } from '../../../../manager/api/volume/accept.ts'
import { readSeed } from '../../../../manager/api/volume/seed.ts'
import { removeVolume } from '../../../../manager/api/volume/volume.ts'
import { beginChange, oldestVersion } from '../../../../manager/data/volumes/seed/versions.ts'
import { rolledBack } from '../../../../manager/workloads/admission/revision.ts'
import { planNodeDrain } from '../../../../manager/workloads/drain/plan.ts'
import { historyOf } from '../../../../manager/revisions/history.ts'
import { rolledBackService } from '../../../../manager/workloads/rollout/restore.ts'
import { make } from '../../../../proto/codec.ts'
import { TaskState, v1 } from '../../../../proto/index.ts'
import { aDirectoryWorld, DB, type DirectoryWorld, LOCAL, VOLUME } from './directory-world.ts'
import { constrained, service } from './path-world.ts'

const SECOND_DB = service('db', ['./data:/data'], 'environment: [A=b]')
const rollBack = (p: DirectoryWorld) =>
  p.during(
    rollBackStack(p.deps, make(v1.RollBackStackRequest, { name: 'shop', revision: 1 }), LOCAL),
  )
const accept = (p: DirectoryWorld, id: string) => acceptData(p.deps, { id, nodeId: '' })

/** Moves the directory and changes its files. The simulated nodes never finish a rollback. */
async function changeFiles(p: DirectoryWorld): Promise<void> {
  await p.move('n3')
  await p.world.store.update(tx => beginChange(tx, tx.resolve('volume', VOLUME)))
}

t.test('tasks keep running, and new ones wait, until the files are rolled back', async t => {
  const p = await aDirectoryWorld(t, DB + service('web', ['./data:/data:ro']))
  await changeFiles(p)
  await p.deploy(SECOND_DB)
  await p.settle()
  t.equal(
    p.world.store.view(tx => oldestVersion(tx, p.volume())),
    0,
    'revision 1 needs every change',
  )
  const ids = () => p.tasks('db').map(({ id }) => id)
  const before = ids()
  await rollBack(p)
  await p.settle()
  t.same(ids(), before)
  t.match(p.where('web'), [/is being rolled back/])
  const seed = make(v1.SeedHistory, { version: 2 })
  await p.world.store.update(tx => tx.update('volume', { ...p.volume(), seed }))
  await p.settle()
  t.same(
    [p.where('web'), p.where('db'), p.tasks('db')[0]?.spec?.container?.env],
    [['n3'], ['n3'], []],
  )
})

t.test('a failed atomic deploy rolls back its files', async t => {
  const p = await aDirectoryWorld(t)
  await changeFiles(p)
  p.world.agent('n3').outcome = ({ spec }) =>
    spec?.container?.env.length ? TaskState.FAILED : TaskState.RUNNING
  await p.deploy(SECOND_DB, { atomic: true })
  await p.settle()
  t.match(p.orders.at(-1)?.seed, { version: 2, revert: { toVersion: 0 } })
})

for (const remedy of ['accept', 'rename'])
  t.test(`an old directory is rejected after its volume is removed: ${remedy}`, async t => {
    const p = await aDirectoryWorld(t)
    await p.move('n3')
    await p.deploy(service('db', []))
    await p.settle()
    await removeVolume(p.deps, { id: VOLUME, force: false, nodeId: '' })
    const outdated = /\/app\/data on node n2 is outdated/
    await t.rejects(rollBack(p), outdated)
    t.throws(
      () =>
        p.world.store.view(tx =>
          rolledBack(tx, tx.resolve('service', 'shop_db'), {}, { nowMs: 0, message: '' }),
        ),
      outdated,
    )
    await p.remove()
    for (const text of [DB, service('db', ['./data:/data'], constrained('n1'))])
      await t.rejects(p.deploy(text, { on: 'n2' }), outdated)
    if (remedy === 'accept') await accept(p, '/app/data')
    else p.disk.delete('n2 /app/data')
    await p.deploy(DB, { on: 'n2' })
    t.same([p.mounted('db'), p.having('/app/data')], [['n2 /app/data'], ['n2']])
  })

t.test('a drain moves a directory with "host" permission, and no absolute path', async t => {
  const p = await aDirectoryWorld(t, DB, { 'n2 /opt/shop': 'directory' })
  await p.backUp('/opt/shop')
  const access = { viewsAll: true, allows: (permission: string) => permission !== 'host' }
  const { response } = p.world.store.view(tx =>
    planNodeDrain(
      {
        tx,
        node: tx.resolve('node', 'n2'),
        access,
        addresses: undefined,
        nowMs: p.deps.clock.now(),
      },
      { moveData: true },
    ),
  )
  t.same(
    response.volumes.map(({ name }) => name),
    [VOLUME],
  )
  t.match(response.volumes[0]?.obstacle, 'requires the "host" permission')
  await drainNode(p.deps, { id: 'n2', moveData: true, cancel: false })
  await p.settle()
  t.match(p.mounted('db'), [/^n[13] shop_path-data$/])
})

t.test('accepting a missing directory lets its nested paths be created again', async t => {
  const text = DB + service('web', ['./data/www:/www'])
  const disk = { 'n2 /app/data': 'directory', 'n2 /app/data/www': 'directory' } as const
  const p = await aDirectoryWorld(t, text, disk)
  p.disk.clear()
  t.match((await p.deploy(text, { on: 'n2' })).warnings.join('\n'), 'volume accept /app/data')
  await accept(p, '/app/data')
  await p.deploy(SECOND_DB + service('web', ['./data/www:/www'], 'environment: [A=b]'), {
    on: 'n2',
  })
  await p.settle()
  t.same([p.having('/app/data'), p.having('/app/data/www')], [['n2'], ['n2']])
})

t.test('a bound directory cannot be seeded', async t => {
  const p = await aDirectoryWorld(t)
  const request = make(v1.ReadSeedRequest, { id: VOLUME, stepId: '1', list: {} })
  await t.rejects(p.during(readSeed(p.deps, request)), /is in the host path \/app\/data/)
})

t.test('rollbacks follow a project that was moved to another directory', async t => {
  const p = await aDirectoryWorld(t)
  await p.settle()
  for (const [from, directory] of [
    ['/app', '/srv'],
    ['/srv', '/opt'],
  ] as const) {
    p.disk.delete(`n2 ${from}/data`)
    p.disk.set(`n2 ${directory}/data`, 'directory')
    const { warnings } = await p.deploy(SECOND_DB, { on: 'n2', directory })
    t.notMatch(warnings.join(), 'left behind')
    await p.settle()
  }
  p.world.store.view(tx => {
    const db = tx.resolve('service', 'shop_db')
    const first = historyOf(tx, db).find(({ number }) => number === 1)!.spec!
    for (const spec of [
      db.previousSpec,
      rolledBackService(tx, db, first, { nowMs: 0, message: '' }).spec,
    ])
      t.match(spec?.task?.container?.mounts, [{ source: '/opt/data', bindVolume: VOLUME }])
  })
  const { steps, warnings } = await rollBack(p)
  t.notMatch(JSON.stringify([steps, warnings]), '/app/data')
  await p.settle()
  t.same([p.mounted('db'), p.having('/app/data')], [['n2 /opt/data'], []])
  t.same(p.tasks('db')[0]?.spec?.container?.env, [])
})
