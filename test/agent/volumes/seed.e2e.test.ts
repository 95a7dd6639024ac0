// Goal: seeding preserves file owners, and reads Git's index and history correctly.
// Method: run the client, manager and agent in one process on temporary directories, as root and
// with real Git checkouts. The test writes to the volume as a container would.
import { once } from 'node:events'
import * as fs from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import t from 'tap'
import {
  NOTHING,
  SYNC_FLAG,
  SYNC_KEY,
  attributes,
  readTree,
  remove,
  seedBench,
  writeTree,
} from './seed-fixture.ts'
import { git, realGit } from './seed-git.ts'

t.test('copies names that are not UTF-8, and skips sockets with a warning', async t => {
  const { source, data, push: seed, stderr, restartAgent } = await seedBench(t, realGit)
  const odd = (root: string): Buffer => Buffer.from(`${root}/\xff\xfe`, 'latin1')
  fs.writeFileSync(odd(source), 'odd')
  const server = createServer().listen(join(source, 'app.sock'))
  t.teardown(() => void server.close())
  await once(server, 'listening')
  await seed()
  t.equal(fs.readFileSync(odd(data), 'utf8'), 'odd')
  t.equal(fs.readdirSync(data).length, 1)
  t.match(stderr.join(''), /^Warning: skipped \S+app\.sock: sockets/)
  restartAgent()
  fs.rmSync(odd(source))
  t.same(await seed(), { ...NOTHING, removed: 1 })
})

t.test('preserves ownership, including an owner and mode set by an entrypoint', async t => {
  const { source, data, seed } = await seedBench(t, realGit)
  writeTree(source, { chowned: 'v1', plain: 'v1', link: '->plain', 'dir/': '' })
  const names = ['', 'chowned', 'plain', 'link', 'dir']
  for (const name of names) fs.lchownSync(join(source, name), 1000, 1001)
  await seed()
  for (const name of names) t.same(attributes(data, name).slice(1, 3), [1000, 1001], name)
  for (const name of ['', 'chowned']) {
    fs.chownSync(join(data, name), 999, 999)
    fs.chmodSync(join(data, name), 0o700)
  }
  writeTree(source, { chowned: 'v2' })
  for (const name of ['', 'plain']) fs.chmodSync(join(source, name), 0o751)
  t.same(await seed(), { ...NOTHING, copied: 2, copiedBytes: 4 })
  t.equal(readTree(data)['chowned'], 'v2')
  for (const name of ['', 'chowned']) t.same(attributes(data, name).slice(0, 3), [0o700, 999, 999])
  t.same(attributes(data, 'plain').slice(0, 3), [0o755, 1000, 1001])
})

t.test('a fresh clone removes neither uploads nor the files of a submodule', async t => {
  const { root, source, data, seed, push } = await seedBench(t, realGit)
  const files = { '.gitkeep': '', 'cat.jpg': 'cat', 'module/a': 'a', indexed: 'x', ignored: 'x' }
  writeTree(root, { '.gitignore': '*.jpg', '.gitmodules': '' })
  writeTree(source, files)
  await push()
  git(source, 'rm', '--cached', 'module/a', 'ignored')
  remove(source, 'cat.jpg', 'module/a', 'indexed')
  t.same((await seed()).skipped, {
    'files that are missing on this machine are not removed': ['indexed', 'module/a'],
  })
  t.same(readTree(data), files)
})

t.test('another user changes no owner or mode, even with sync', async t => {
  const { source, data, push } = await seedBench(t, realGit)
  writeTree(source, { old: 'v1' })
  fs.chmodSync(source, 0o700)
  for (const name of ['', 'old']) fs.chownSync(join(source, name), 999, 999)
  await push()
  for (const [index, options] of [{}, SYNC_FLAG].entries()) {
    writeTree(source, { old: `${index}`, [`${index}/new`]: 'x' })
    const names = ['', 'old', `${index}`, `${index}/new`]
    for (const name of names) fs.chownSync(join(source, name), 501, 20)
    fs.chmodSync(source, 0o775)
    t.equal((await push(options)).copied, 2)
    t.same(
      names.map(name => fs.statSync(join(data, name)).uid),
      [999, 999, 999, 999],
    )
    t.equal(fs.statSync(data).mode & 0o777, 0o700)
  }
})

t.test('nothing changes if Git fails', async t => {
  const { root, source, data, seed, push } = await seedBench(t, realGit)
  writeTree(source, { a: 'v1', b: 'v1' })
  await push()
  writeTree(root, { '.git/index': 'damaged', 'source/a': 'v22' })
  remove(source, 'b')
  t.match(Object.keys((await seed()).skipped), [/tracked files could not be listed .*index/])
  t.same(readTree(data), { a: 'v1', b: 'v1' })
})

t.test('in a moved directory, only files that match a commit are ever updated', async t => {
  const { source, data, push, restartAgent } = await seedBench(t, realGit)
  writeTree(source, { 'conf/a': 'v1', b: 'v1', rows: 'v1' })
  await push()
  git(source, '-c', 'user.name=Ann', '-c', 'user.email=ann@example.com', 'commit', '-m', 'first')
  remove(data, '../.skein-seed')
  restartAgent()
  for (const side of [source, data]) writeTree(side, { rows: 'orders' })
  for (const options of [{}, SYNC_KEY]) t.equal((await push(options)).copied, 0)
  writeTree(source, { 'conf/a': 'v22', rows: 'v1', added: 'v22' })
  remove(source, 'b')
  await push()
  t.same(readTree(data), { 'conf/a': 'v22', added: 'v22', b: 'v1', rows: 'orders' })
})

t.test('the first deploy after a move updates files that match an earlier commit', async t => {
  const { source, data, push, restartAgent } = await seedBench(t, realGit)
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
