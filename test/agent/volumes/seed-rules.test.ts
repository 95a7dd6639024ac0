// Goal: after the first copy, a deploy does at most what `git pull` would do on a server.
// Method: run the client, manager and agent in one process on temporary directories, with simulated
// Git checkouts. The test writes to the volume as a container would.
import * as fs from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { seedWarnings } from '../../../cli/stack/seed/report.ts'
import { seedsOf, syncedPaths } from '../../../cli/stack/seed/seeds.ts'
import { make } from '../../../proto/codec.ts'
import { SeedMode, v1 } from '../../../proto/index.ts'
import type { LocatedStack } from '../../../services/compose/request/locate.ts'
import { caller } from '../../manager/api/fixture.ts'
import { SYNC_FLAG, VOLUME, readTree, remove, seedBench, writeTree } from './seed-fixture.ts'

const WRITTEN = 'containers have written to this path'
const CHANGED = 'containers also changed them'
const CONFLICT = 'other tracked files conflict, and a partial update could corrupt the data'
const UNTRACKED = 'Git does not track them'
const MISSING = 'files that are missing on this machine are not removed'

for (const via of ['seed', 'push'] as const)
  t.test(
    `a local database never changes the deployed one, ${via === 'push' ? 'in' : 'outside'} Git`,
    async t => {
      const { root, source, data, [via]: deploy } = await seedBench(t)
      writeTree(root, { '.gitignore': 'source/*' })
      writeTree(source, { VERSION: '16', 'base/1': 'dev', 'base/2': 'dev', 'empty/': '' })
      await deploy()
      writeTree(data, { 'base/1': 'orders' })
      writeTree(source, { 'base/2': 'more dev', 'base/3': 'dev' })
      t.same((await deploy()).skipped, {
        [via === 'push' ? UNTRACKED : WRITTEN]: ['base/2', 'base/3'],
      })
      remove(source, 'VERSION', 'base', 'empty')
      await deploy()
      t.same(readTree(data), { VERSION: '16', 'base/1': 'orders', 'base/2': 'dev', 'empty/': '' })
    },
  )

t.test('a database that was committed by mistake is neither updated nor removed', async t => {
  const { root, source, data, seed, push } = await seedBench(t)
  writeTree(source, { control: 'dev', 'base/table': 'real', 'app.conf': 'v1' })
  await push()
  writeTree(data, { control: 'live' })
  const database = { control: 'live', 'base/table': 'real' }
  const skipped = { [CHANGED]: ['control'], [CONFLICT]: ['base/table'] }

  writeTree(source, { control: 'more dev', 'base/table': 'test', 'app.conf': 'v2' })
  for (const dryRun of [true, false])
    t.same((await seed({ mountedFiles: ['app.conf'] }, dryRun)).skipped, skipped)
  t.same(readTree(data), { ...database, 'app.conf': 'v2' }, 'a mounted file is independent')

  writeTree(root, { '.gitignore': 'control\nbase' })
  remove(source, 'control', 'base')
  writeTree(source, { 'app.conf': 'v3' })
  t.same((await push()).skipped, skipped)
  t.same(readTree(data), { ...database, 'app.conf': 'v3' }, 'only removals are withheld')
})

t.test('outside Git, files are added and updated until a container writes', async t => {
  const { source, data, seed, compare, restartAgent } = await seedBench(t)
  writeTree(source, { a: 'v1', b: 'v1' })
  await seed()
  t.equal(await compare(), 'same')
  writeTree(data, { 'mount/point/': '' })
  writeTree(source, { a: 'v2', c: 'v2' })
  remove(source, 'b')
  t.equal(await compare(), 'changed')
  t.same((await seed()).skipped, { [MISSING]: ['b'] })
  writeTree(data, { 'mount/lock': '' })
  writeTree(source, { a: 'v3', b: 'v1', d: 'v3' })
  t.equal(await compare(), 'written')
  await seed()
  remove(data, 'mount')
  restartAgent()
  t.match(seedWarnings([], new Map([['./data', await seed()]])), [
    `./data: skipped 2 files (a, d), because ${WRITTEN}`,
    '--sync ./data, or set x-skein.paths: { ./data: { sync: true } }',
  ])
  t.same(readTree(data), { a: 'v2', b: 'v1', c: 'v2' })
})

t.test('sync overwrites and removes deployed files, only below the given path', async t => {
  const { source, data, seed } = await seedBench(t)
  writeTree(source, { 'theme/a': 'v1', 'theme/gone': 'v1', db: 'v1' })
  await seed()
  writeTree(data, { 'theme/a': 'c1', 'theme/own': 'c1', db: 'c1' })
  remove(source, 'theme/gone', 'db')
  await seed({ synced: ['theme'], requested: ['theme'] })
  t.same(readTree(data), { 'theme/a': 'v1', 'theme/own': 'c1', db: 'c1' })
  t.match(await seed({ synced: ['theme'] }), { copied: 0, removed: 0 })
})

t.test('selects synced paths by flag and by key', async t => {
  const locations = [
    { name: './a', volume: 'a' },
    { name: './b', volume: 'b' },
    { name: './c', volume: 'c' },
    { name: './bound', path: '/srv/bound' },
  ].map(each => make(v1.PathLocation, { ...each, nodeId: 'n2' }))
  const stack = { name: 'shop', pathSettings: new Map([['./b', { sync: true }]]) }
  const located = { stack, locations, paths: [] } as unknown as LocatedStack
  const seeds = seedsOf(located, '/p', syncedPaths(located, '/p', ['a/theme/']))
  t.same(
    seeds.map(({ synced }) => synced),
    [['theme'], [''], []],
  )
  t.throws(() => syncedPaths(located, '/p', ['./typo']), /not a data path of stack shop/)
  t.throws(() => syncedPaths(located, '/p', ['./bound']), /mounted from .srv.bound on its node/)
})

t.test('neither a 0.3 record nor a matching file justifies a removal', async t => {
  const { source, data, push, manager } = await seedBench(t)
  writeTree(source, { old: 'v1', updated: 'v1' })
  await push()
  const record = join(data, '../.skein-seed/record')
  fs.writeFileSync(record, fs.readFileSync(record, 'utf8').replaceAll(/,"tracked":[^}]*/g, ''))
  for (const side of [source, data]) writeTree(side, { twin: 'same' })
  await push()
  await push(SYNC_FLAG)
  remove(source, 'old', 'twin')
  writeTree(source, { updated: 'v2' })
  await push()
  const entries = ['old', 'twin'].map(name => ({ path: Buffer.from(name) }))
  for (const mode of [SeedMode.SEED_UNTIL_WRITTEN, SeedMode.SEED_TRACKED, SeedMode.SEED_SYNC]) {
    const request = { id: VOLUME, stepId: `${mode}`, apply: { entries, mode } }
    await manager.control.writeSeed(make(v1.WriteSeedRequest, request), caller)
  }
  t.same(readTree(data), { old: 'v1', twin: 'same', updated: 'v2' })
})

t.test('an interrupted first copy is completed, unless a container uses the volume', async t => {
  const { root, data, push, hooks, volumes, restartAgent } = await seedBench(t)
  writeTree(root, { '.gitignore': 'rows', 'source/rows': 'dev' })
  hooks.sync = () => Promise.reject(new Error('power failure'))
  await t.rejects(push(), /power failure/)
  hooks.sync = () => undefined
  restartAgent()
  volumes.users.add('db')
  t.equal((await push({}, true)).copied, 0)
  volumes.users.clear()
  await push()
  t.same(readTree(data), { rows: 'dev' })
})

t.test('a volume whose data is missing is not seeded again', async t => {
  const { data, seed, manager, volumes } = await seedBench(t)
  await seed()
  const marks = [{ nodeId: 'n2', mark: 'token', missing: '' }]
  await manager.store.update(tx => tx.update('volume', { ...tx.resolve('volume', VOLUME), marks }))
  await volumes.remove(VOLUME)
  await t.rejects(seed(), /the data of volume shop_data is missing/)
  t.notOk(fs.existsSync(data))
})

t.test('a deleted file that 0.3 copied is reported only by a sync, without a hint', async t => {
  const { source, data, push } = await seedBench(t)
  writeTree(source, { old: 'v1', other: 'v1' })
  await push()
  const record = join(data, '../.skein-seed/record')
  fs.writeFileSync(record, fs.readFileSync(record, 'utf8').replaceAll(/,"tracked":[^}]*/g, ''))
  remove(source, 'old')
  t.same((await push()).skipped, {})
  const warnings = seedWarnings([], new Map([['./data', await push(SYNC_FLAG)]]))
  t.match(warnings[0], /old.*does not show that a deploy wrote them/)
  t.notMatch(warnings.join(), '--sync')
})
