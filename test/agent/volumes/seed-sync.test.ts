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
import { git, readTree, remove, seedBench, writeTree } from './seed-fixture.ts'

const KEY = { synced: [''] }
const FLAG = { ...KEY, requested: [''] }

t.test('a database is synced only on request, and only while it is stopped', async t => {
  const { source, data, seed, volumes } = await seedBench(t)
  writeTree(source, { control: 'v1', table: 'v1', log: 'v1' })
  await seed(KEY)
  writeTree(data, { control: 'orders' })
  remove(data, 'log')
  writeTree(source, { control: 'dev', table: 'dev', added: 'dev' })
  await t.rejects(seed(KEY), /containers' changes to 2 files \(control, log\)/)
  volumes.users.add('db')
  await t.rejects(seed(FLAG), /containers' changes/)
  remove(source, 'control', 'table', 'log')
  await t.rejects(seed(FLAG), /containers' changes to 1 file \(control\)/)
  t.same(readTree(data), { control: 'orders', table: 'v1' })
  volumes.users.clear()
  await seed(FLAG)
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
  await t.rejects(push(KEY), /containers' changes/)
  await push(FLAG)
  t.equal(readTree(data)['a'], 'v22')
})

t.test('in a moved directory, only files that match a commit are ever updated', async t => {
  const { source, data, push, restartAgent } = await seedBench(t)
  writeTree(source, { 'conf/a': 'v1', b: 'v1', rows: 'v1' })
  await push()
  git(source, '-c', 'user.name=Ann', '-c', 'user.email=ann@example.com', 'commit', '-m', 'first')
  remove(data, '../.skein-seed')
  restartAgent()
  for (const side of [source, data]) writeTree(side, { rows: 'orders' })
  for (const options of [{}, KEY]) t.equal((await push(options)).copied, 0)
  writeTree(source, { 'conf/a': 'v22', rows: 'v1', added: 'v22' })
  remove(source, 'b')
  await push()
  t.same(readTree(data), { 'conf/a': 'v22', added: 'v22', b: 'v1', rows: 'orders' })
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

t.test('the first deploy after a move updates files that match an earlier commit', async t => {
  const { source, data, push, restartAgent } = await seedBench(t)
  const commit = (text: string): void => {
    writeTree(source, { 'theme/a': text, rows: text })
    git(source, '-c', 'user.name=Ann', '-c', 'user.email=ann@example.com', 'commit', '-am', text)
  }
  // Git never changes `state`, so a container's change to it is not a conflict.
  writeTree(source, { 'theme/a': 'v1', rows: 'v1', state: 'idle' })
  await push()
  remove(data, '../.skein-seed')
  restartAgent()
  writeTree(data, { rows: 'orders', state: 'busy' })
  for (const text of ['v1', 'v22', 'v333']) commit(text)
  t.same((await push({ isOutdated: true })).skipped, {
    "the cluster's versions match neither a deploy nor a recent commit": ['rows', 'state'],
    'other tracked files conflict, and a partial update could corrupt the data': ['theme/a'],
  })
  t.same(readTree(data), { 'theme/a': 'v1', rows: 'orders', state: 'busy' })
  await push({ isOutdated: true, synced: ['rows'] })
  t.same(readTree(data), { 'theme/a': 'v333', rows: 'v333', state: 'busy' })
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
