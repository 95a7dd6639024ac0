// Goal: neither syncing nor a file that equals the client's destroys what containers wrote.
// Method: run the client, manager and agent in one process on temporary directories.
import * as fs from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { seedWarnings } from '../../../cli/stack/seed/report.ts'
import { seedsOf, syncedPaths } from '../../../cli/stack/seed/seeds.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import type { LocatedStack } from '../../../services/compose/request/locate.ts'
import { SYNC_FLAG, SYNC_KEY, readTree, remove, seedBench, writeTree } from './seed-fixture.ts'

t.test('a database is synced only on request, and only while it is stopped', async t => {
  const { source, data, seed, volumes } = await seedBench(t)
  writeTree(source, { control: 'v1', table: 'v1', log: 'v1' })
  await seed(SYNC_KEY)
  writeTree(data, { control: 'orders' })
  remove(data, 'log')
  writeTree(source, { control: 'dev', table: 'dev', added: 'dev' })
  await t.rejects(seed(SYNC_KEY), /containers' changes to 2 files \(control, log\)/)
  volumes.users.add('db')
  await t.rejects(seed(SYNC_FLAG), /containers' changes/)
  remove(source, 'control', 'table', 'log')
  await t.rejects(seed(SYNC_FLAG), /containers' changes to 1 file \(control\)/)
  t.same(readTree(data), { control: 'orders', table: 'v1' })
  volumes.users.clear()
  await seed(SYNC_FLAG)
  t.same(readTree(data), { added: 'dev' })
})

t.test('unchanged, named and tracked files are synced while containers run', async t => {
  const { source, data, seed, push, volumes } = await seedBench(t)
  writeTree(source, { a: 'v1', b: 'v1', gone: 'v1' })
  await seed()
  volumes.users.add('web')
  writeTree(data, { own: 'theirs', b: 'theirs' })
  writeTree(source, { a: 'v22' })
  remove(source, 'gone')
  await seed({ synced: ['', 'b'] })
  t.same(readTree(data), { a: 'v22', b: 'v1', own: 'theirs' })
  writeTree(data, { a: 'theirs' })
  await t.rejects(push(SYNC_KEY), /containers' changes/)
  await push(SYNC_FLAG)
  t.equal(readTree(data)['a'], 'v22')
})

t.test('the directory that a move left behind is neither synced nor copied', async t => {
  const { root, source, data, seed } = await seedBench(t)
  await seed()
  writeTree(source, { job: 'done long ago', 'app.conf': 'edited' })
  const moved = (from: string, sync = false) =>
    ({
      stack: {
        name: 'shop',
        pathSettings: new Map([['./source', { sync }]]),
        services: new Map([['db', { task: { container: { mounts: [{ source: from }] } } }]]),
      },
      locations: [make(v1.PathLocation, { name: './source', volume: 'v', nodeId: 'n2' })],
      paths: [{ name: './source', source, mounts: [{ readOnly: false }] }],
    }) as unknown as LocatedStack
  t.throws(() => syncedPaths(moved(source, true), root), /has been outdated/)
  t.throws(() => syncedPaths(moved(source), root, ['source']), /has been outdated/)
  t.same(syncedPaths(moved('/srv/other', true), root).synced, ['./source'])
  const one = { isOutdated: true, synced: ['app.conf'] }
  t.match(seedsOf(moved(source), root, syncedPaths(moved(source), root, ['source/app.conf'])), [
    one,
  ])
  await seed(one)
  t.same(readTree(data), { 'app.conf': 'edited' })
})

t.test('a dry run stores nothing on the node', async t => {
  const { source, data, seed, compare } = await seedBench(t)
  await seed()
  writeTree(data, { lock: '' })
  writeTree(source, { a: 'v1' })
  t.same([(await seed({}, true)).copied, await compare()], [0, 'written'])
  t.same(fs.readdirSync(join(data, '../.skein-seed')), ['record'])
})

t.test('syncing is not suggested for files that Git ignores', async t => {
  const { root, push } = await seedBench(t)
  await push()
  writeTree(root, { '.gitignore': 'rows', 'source/rows': 'dev' })
  t.same(seedWarnings([], new Map([['./data', await push()]])), [
    './data: skipped 1 file (rows), because Git does not track them',
  ])
})

t.test('a file in the place of a deployed directory is rejected with a remedy', async t => {
  const { root, seed } = await seedBench(t)
  await seed()
  remove(root, 'source')
  writeTree(root, { source: 'file' })
  await t.rejects(seed(), { message: /made it a directory/, next: [/skein volume rm shop_data/] })
})
