// Goal: seeding copies the client's files faithfully, later seeds never overwrite data written by
// containers, and nothing is written outside the volume.
// Method: run the client, manager and agent in one process on temporary directories. The test
// writes to the volume as a container would.
import { createHash, randomBytes } from 'node:crypto'
import * as fs from 'node:fs'
import { dirname, join } from 'node:path'
import t from 'tap'
import { make } from '../../../proto/codec.ts'
import { NodeState, type SeedOrder, type Volume, v1 } from '../../../proto/index.ts'
import { STACK_LABEL } from '../../../services/compose/stack.ts'
import { SeedKind } from '../../../services/project/seed.ts'
import { caller } from '../../manager/api/fixture.ts'
import {
  type SeedBench,
  NOTHING,
  VOLUME,
  attributes,
  readTree,
  remove,
  seedBench,
  writeTree,
} from './seed-fixture.ts'

const CHANGED = 'containers also changed them'
const CONFLICT = 'other tracked files conflict, and a partial update could corrupt the data'
const MIB = 2 ** 20

function contentBytes(orders: readonly SeedOrder[]): number {
  const parts = orders.flatMap((order): readonly { readonly data: Uint8Array }[] =>
    order.kind === 'apply' ? order.apply.entries : order.kind === 'upload' ? [order.upload] : [],
  )
  return parts.reduce((sum, { data }) => sum + data.length, 0)
}

function changeVolume({ manager }: SeedBench, change: object): Promise<unknown> {
  const fields = make(v1.Volume, change)
  const changed = Object.keys(change).map(key => [key, fields[key as keyof Volume]])
  return manager.store.update(tx =>
    tx.update('volume', { ...tx.resolve('volume', VOLUME), ...Object.fromEntries(changed) }),
  )
}

t.test('copies contents, links, empty directories, modes and times', async t => {
  const { source, data, seed, manager, orders } = await seedBench(t)
  const files = { 'a/b/c': 'abc', empty: '', 'void/': '', link: '->/etc/passwd', 'n\n"é\\ ': 'x' }
  writeTree(source, files)
  fs.chmodSync(source, 0o750)
  fs.chmodSync(join(source, 'a/b/c'), 0o4711)
  fs.chmodSync(join(source, 'void'), 0o1777)
  fs.utimesSync(join(source, 'empty'), '-86400', '-86400')
  const copied = { ...NOTHING, copied: 4, copiedBytes: 15 }
  t.same(await seed({}, true), copied)
  t.same([manager.store.view(tx => tx.list('volume')), fs.existsSync(data)], [[], false], 'dry run')
  t.same(await seed(), copied)
  t.same(readTree(data), files)
  for (const name of ['', 'a', 'a/b', ...Object.keys(files)])
    t.same(attributes(data, name), attributes(source, name), name)
  const { copies } = manager.store.view(tx => tx.resolve('volume', VOLUME))
  t.match(copies, [{ nodeId: 'n2', owner: '' }])
  t.same(fs.readdirSync(dirname(data)), ['.skein-seed', '_data'])

  orders.length = 0
  fs.utimesSync(join(source, 'a/b/c'), 5, 5)
  t.same(await seed(), NOTHING)
  t.same(
    orders.map(({ kind }) => kind),
    ['list'],
    'a changed mtime alone is not a change',
  )
})

t.test(
  'updates tracked files that changed on the client, unless a container also changed one',
  async t => {
    const { source, data, push: seed, orders, restartAgent } = await seedBench(t)
    const names = [
      'ours',
      'both',
      'theirs',
      'deleted',
      'gone',
      'gone-used',
      'old/x',
      'used/x',
      'lost/x',
    ]
    writeTree(source, Object.fromEntries(names.map(name => [name, 'v1'])))
    await seed()
    const before = fs.statSync(join(data, 'both'))
    writeTree(data, { both: 'c1', theirs: 'c1', 'gone-used': 'c1', created: 'c1', 'used/y': 'c1' })
    fs.utimesSync(join(data, 'both'), before.atime, before.mtime)
    remove(data, 'deleted', 'lost')
    writeTree(source, { ours: 'v2', both: 'v2', deleted: 'v2', created: 'v2', 'lost/new': 'v2' })
    remove(source, 'gone', 'gone-used', 'old', 'used')
    restartAgent()

    const skipped = {
      [CHANGED]: ['both', 'created', 'deleted', 'gone-used'],
      [CONFLICT]: ['gone', 'lost/new', 'old/x', 'ours', 'used/x'],
    }
    t.same(await seed(), { ...NOTHING, skipped, skippedEdits: ['both', 'created', 'deleted'] })
    orders.length = 0
    t.same(await seed(), { ...NOTHING, skipped, skippedEdits: ['both', 'created', 'deleted'] })
    t.same(
      orders.map(({ kind }) => kind),
      ['list', 'plan'],
    )

    writeTree(source, { both: 'v1', deleted: 'v1', 'gone-used': 'v1' })
    remove(source, 'created')
    const expected = { copied: 2, copiedBytes: 4, removed: 3, skipped: {}, skippedEdits: [] }
    const untouched = readTree(dirname(data))
    t.same(await seed({}, true), expected)
    t.same(readTree(dirname(data)), untouched, 'dry run')
    t.same(await seed(), expected)
    t.same(readTree(data), {
      ours: 'v2',
      'lost/new': 'v2',
      both: 'c1',
      theirs: 'c1',
      'gone-used': 'c1',
      created: 'c1',
      'used/y': 'c1',
    })
    t.same(await seed(), NOTHING)
  },
)

t.test('replaces files, directories and links with each other', async t => {
  const { source, data, push: seed } = await seedBench(t)
  writeTree(source, { a: 'file', 'b/x': 'x', c: '->a', d: '->a', 'e/x': 'x' })
  await seed()
  writeTree(data, { 'e/y': 'theirs' })
  remove(source, 'c', 'd', 'a', 'b', 'e')
  const files = { 'a/x/y': 'y', b: 'file', c: 'file', d: '->b' }
  writeTree(source, { ...files, e: 'file' })
  const planned = await seed({ mountedFiles: ['e'] }, true)
  t.same(await seed({ mountedFiles: ['e'] }), planned)
  t.same(planned.skipped, { [CHANGED]: ['e'] })
  t.same(readTree(data), { ...files, 'e/y': 'theirs' })
})

t.test('does not change existing files if the volume has no seed record', async t => {
  const { source, data, push: seed } = await seedBench(t)
  writeTree(data, { a: 'theirs', b: 'theirs' })
  fs.chmodSync(data, 0o700)
  writeTree(source, { a: 'ours', 'b/x': 'ours', c: 'ours' })
  t.same((await seed()).skipped, { [CHANGED]: ['a', 'b/x'], [CONFLICT]: ['c'] })
  remove(source, 'a', 'b')
  await seed()
  t.same(readTree(data), { a: 'theirs', b: 'theirs', c: 'ours' })
  t.equal(attributes(data, '')[0], 0o700)
})

t.test('a missing source and excluded paths remove nothing', async t => {
  const { root, source, data, seed } = await seedBench(t)
  t.same(await seed({ source: join(root, 'missing') }), NOTHING)
  writeTree(source, { a: '1', 'logs/x': '1', 'db/x': '1', env: '1' })
  await seed({ excluded: ['db', 'env'] })
  const seeded = { a: '1', 'logs/x': '1', 'db/': '' }
  t.same(readTree(data), seeded)
  t.same(await seed({ excluded: ['db', 'env', 'logs'] }), NOTHING)
  t.same(await seed({ source: join(root, 'missing') }), NOTHING)
  t.same(readTree(data), seeded)
})

t.test('a file that containers mount keeps its inode; the source may be a link', async t => {
  const { root, source, data, seed, volumes } = await seedBench(t)
  writeTree(source, { real: 'first' })
  writeTree(root, { 'app.conf': '->source/real' })
  const file = { source: join(root, 'app.conf'), fileName: 'app.conf' }
  await seed(file)
  volumes.subpaths.add('app.conf')
  const mounted = fs.openSync(join(data, 'app.conf'), 'r')
  t.teardown(() => fs.closeSync(mounted))
  for (const content of ['a longer version', 'short']) {
    writeTree(source, { real: content })
    await seed(file)
    t.equal(fs.readFileSync(`/proc/self/fd/${mounted}`, 'utf8'), content)
  }
  t.same(readTree(data), { 'app.conf': 'short' })
})

t.test('the next seed repairs a mounted file that a crash left half written', async t => {
  const { source, data, push: seed, volumes, hooks, restartAgent } = await seedBench(t)
  writeTree(source, { conf: 'old old' })
  await seed()
  volumes.subpaths.add('conf')
  writeTree(source, { conf: 'new new' })
  hooks.sync = () => {
    if (readTree(data)['conf'] !== 'new new') return
    writeTree(data, { conf: 'new old' })
    throw new Error('power failure')
  }
  await t.rejects(seed(), /power failure/)
  hooks.sync = () => undefined
  restartAgent()
  t.match(await seed(), { copied: 1 })
  t.same(readTree(data), { conf: 'new new' })
  writeTree(data, { conf: 'theirs' })
  writeTree(source, { conf: 'newer' })
  t.same((await seed()).skipped, { [CHANGED]: ['conf'] })
})

t.test('an interrupted upload is invisible, and the next seed continues it', async t => {
  const { source, data, seed, hooks, orders, restartAgent } = await seedBench(t)
  const big = randomBytes(2 * MIB + 5)
  for (const name of ['big', 'twin']) fs.writeFileSync(join(source, name), big)
  hooks.order = order => {
    if (order.kind === 'upload' && order.upload.offset > 0) throw new Error('cut off')
  }
  await t.rejects(seed(), /cannot copy \.\/data to its volume: node h2: cut off/)
  t.same(fs.readdirSync(data), [])
  hooks.order = () => undefined
  orders.length = 0
  restartAgent()
  t.match(await seed(), { copied: 2 })
  t.equal(contentBytes(orders), 2 * big.length - MIB)
  for (const name of ['big', 'twin']) t.ok(fs.readFileSync(join(data, name)).equals(big))
  t.same(fs.readdirSync(dirname(data)), ['.skein-seed', '_data'])
})

for (const failingSync of [1, 2]) {
  t.test(`a seed that fails at sync ${failingSync} is completed by a later version`, async t => {
    const { source, data, push: seed, hooks, restartAgent } = await seedBench(t)
    writeTree(source, { changed: 'v1', back: 'v1', reverted: 'v1' })
    await seed()
    writeTree(source, { changed: 'v2', reverted: 'v2', added: 'v2', 'brief/x': 'v2' })
    remove(source, 'back')
    let syncs = 0
    hooks.sync = () => ++syncs === failingSync && Promise.reject(new Error('power failure'))
    await t.rejects(seed(), /power failure/)
    fs.appendFileSync(join(dirname(data), '.skein-seed/record'), '["torn",{"see')
    restartAgent()
    const files = { changed: 'v3', back: 'v1', reverted: 'v1', added: 'v3' }
    writeTree(source, files)
    remove(source, 'brief')
    t.same((await seed()).skipped, {})
    t.same(readTree(data), files)
  })
}

t.test(
  'keeps data that containers write during a seed, and never follows their symlinks',
  async t => {
    for (const when of ['before', 'during']) {
      const { root, source, data, push: seed, hooks } = await seedBench(t)
      const outside = { x: 'v1', gone: 'v1', file: 'v1' }
      writeTree(join(root, 'outside'), outside)
      writeTree(source, { 'dir/x': 'v1', 'dir/gone': 'v1', file: 'v1', raced: 'v1' })
      await seed()
      writeTree(source, { 'dir/x': 'v2', 'dir/new/y': 'v2', file: 'v2', raced: 'v2', late: 'v2' })
      remove(source, 'dir/gone')
      fs.chmodSync(join(source, 'dir'), 0o777)
      const before = attributes(root, 'outside')
      const theirs = {
        dir: `->${root}/outside`,
        file: `->${root}/outside/file`,
        raced: 'c11',
        late: 'c1',
      }
      const write = (): void => {
        hooks.sync = () => undefined
        remove(data, 'dir', 'file')
        writeTree(data, theirs)
      }
      if (when === 'before') write()
      else hooks.sync = write
      t.match(await seed(), { copied: 0, removed: 0 }, when)
      t.same(readTree(data), theirs)
      t.same([readTree(join(root, 'outside')), attributes(root, 'outside')], [outside, before])
    }
  },
)

t.test('a large record is listed in pages, and its invalid lines are ignored', async t => {
  const { data, seed, orders } = await seedBench(t)
  await seed()
  const seeded = { kind: SeedKind.DIRECTORY, mode: 0, uid: 0, gid: 0, size: 0, hash: '', stamp: '' }
  const deep = `${'d'.repeat(249)}/`.repeat(16)
  const keys = [...Array.from({ length: 270 }, (_, index) => deep + index), '../outside']
  const lines = keys.map(key => `${JSON.stringify([key, { seeded, tracked: true }])}\n`)
  fs.appendFileSync(join(dirname(data), '.skein-seed/record'), lines.join(''))
  orders.length = 0
  await seed({ synced: [''], requested: [''] }, true)
  const sizes = orders.map(order =>
    order.kind === 'plan' ? order.plan.entries.length : order.kind,
  )
  t.same(sizes, ['list', 'list', 261, 9])
})

t.test('rejects invalid entries', async t => {
  const { data, seed, manager } = await seedBench(t)
  await seed()
  const hash = createHash('sha256').update('x').digest('hex')
  const file = { kind: SeedKind.FILE, mode: 0o644, size: 1, hash, data: Buffer.from('x') }
  let stepId = 0
  const write = async (step: object): Promise<unknown> =>
    manager.control.writeSeed(
      make(v1.WriteSeedRequest, { id: VOLUME, stepId: `${stepId++}`, ...step }),
      caller,
    )
  const apply = (path: string, more = {}): Promise<unknown> =>
    write({ apply: { entries: [{ ...file, path: Buffer.from(path), ...more }] } })
  const invalid = { code: 'InvalidArgument' }
  for (const path of ['../x', 'a/../../x', '/x', 'a//b', './a', 'a\0', '', 'n'.repeat(256)])
    await t.rejects(apply(path), invalid, JSON.stringify(path.slice(0, 9)))
  for (const more of [{ kind: 7 }, { mode: 0o20644 }, { hash: '../record' }, { size: 2 }])
    await t.rejects(apply('a', more), invalid)
  await t.rejects(write({ upload: { hash: '../_data/x', data: file.data } }), invalid)
  await t.rejects(write({ upload: { hash, data: Buffer.alloc(MIB + 1) } }), invalid)
  await t.rejects(
    apply('a', { data: Buffer.from('y') }),
    /a: file changed while it was being copied/,
  )
  t.same(fs.readdirSync(data), [])
})

t.test('reports why a volume cannot be seeded, and waits for a backup', async t => {
  const bench = await seedBench(t)
  const { source, data, seed, hooks, manager, stderr, volumes } = bench
  await seed()
  await changeVolume(bench, { move: { fromNodeId: 'n2', toNodeId: 'm1' } })
  t.same(await seed(), NOTHING, 'a move in progress does not block a seed that has no changes')
  writeTree(source, { a: '1' })
  await t.rejects(seed(), /volume shop_data is being moved/)
  await changeVolume(bench, { move: null, backup: { stoppedSinceMs: 1 } })
  hooks.retry = () => changeVolume(bench, { backup: null })
  await seed()
  t.same(readTree(data), { a: '1' })
  t.match(stderr.join(''), /\.\/data: waiting: volume shop_data is temporarily locked for a backup/)

  await volumes.create({ name: VOLUME, labels: { [STACK_LABEL]: 'bank' }, options: {} })
  await t.rejects(seed(), /belongs to another stack/)
  await changeVolume(bench, { copies: [{ nodeId: 'm1' }] })
  const status = make(v1.NodeStatus, { state: NodeState.DOWN })
  await manager.store.update(tx => tx.update('node', { ...tx.resolve('node', 'm1'), status }))
  await t.rejects(seed(), /is on node host-m1, which is down/)
  await changeVolume(bench, { copies: [{ nodeId: 'm1' }, { nodeId: 'n2' }] })
  await t.rejects(seed(), /has data on several nodes/)
  await changeVolume(bench, { spec: { annotations: { name: VOLUME }, options: { device: '/' } } })
  await t.rejects(seed(), /only plain local volumes/)
})

t.test(
  'a step that outlasts its request runs only once, while the client retries the request',
  async t => {
    const { source, data, seed, hooks, orders, agentClock } = await seedBench(t)
    writeTree(source, { a: '1' })
    hooks.sync = async () => {
      hooks.sync = () => undefined
      const repeated = new Promise(resolve => (hooks.order = resolve))
      agentClock.advance(4_000)
      await repeated
    }
    t.match(await seed(), { copied: 1 })
    t.equal(orders.length - new Set(orders.map(({ stepId }) => stepId)).size, 1)
    t.same(readTree(data), { a: '1' })
  },
)

t.test('reports an unreadable path in the error', async t => {
  const { root, seed } = await seedBench(t)
  writeTree(root, { loop: '->loop' })
  await t.rejects(seed({ source: join(root, 'loop') }), /cannot read \S+\/loop: too many symbolic/)
})
