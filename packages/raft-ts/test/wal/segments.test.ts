// Goal: a log continues from segment to segment. Segments are preallocated and reused, and none is
// released while it is needed.
// Method: use small segments, and inject crashes, a full disk and disk failures at segment
// boundaries. Search reused files for old data.
import t from 'tap'
import { MemoryFs } from '../../src/testing.ts'
import { readLog } from '../../src/wal/recovery.ts'
import { entriesAfter } from '../../src/wal/restore.ts'
import { entry, open, shape, three, write } from './builders.ts'

t.test('rolls over and releases segments, and rejects a missing or corrupt segment', async t => {
  const fs = new MemoryFs()
  const { wal } = await open(fs, { segmentBytes: 150 })
  for (let i = 1; i <= 30; i++) await wal.append(write(1, i - 1, entry(i, 1)))
  t.ok(fs.paths().length > 5)
  const middle = fs.paths()[2] as string
  const bytes = fs.peek(middle) as Uint8Array
  await fs.remove(middle)
  await t.rejects(readLog(fs, 'wal'), { code: 'Corrupt', message: /missing/ })
  fs.plant(middle, bytes.slice(0, 100))
  await t.rejects(
    readLog(fs, 'wal'),
    { code: 'Corrupt', file: middle, message: /completed segment/ },
    'only the last may be torn',
  )
  fs.plant(middle, new Uint8Array(150))
  await t.rejects(readLog(fs, 'wal'), { code: 'Corrupt', file: middle, offset: 0 })
  fs.plant(middle, fs.peek(fs.paths()[1] as string) as Uint8Array)
  await t.rejects(readLog(fs, 'wal'), { message: /unexpected sequence number \(2\)/ })
  fs.plant(middle, bytes)
  await wal.release(20)
  await wal.close()
  const { found } = await open(fs)
  t.ok(found.base.index > 0 && found.base.index <= 20)
  t.equal(found.entries.at(-1)?.index, 30)
  const meta = { index: 20, term: 1, membership: { members: [], removed: [] } }
  t.equal(entriesAfter('wal', meta, found).entries[0]?.index, 21)
  t.throws(
    () => entriesAfter('wal', undefined, found),
    { code: 'Corrupt' },
    'entries 1 and up are gone',
  )
  t.strictSame(entriesAfter('wal', { ...meta, term: 9 }, found), {
    entries: [],
    contained: false,
  })
})

t.test(
  'a segment is kept until its successor has a durable record: it may hold the only vote',
  async t => {
    let isHeld = false
    const held: (() => void)[] = []
    const fs = new MemoryFs({
      before: operation =>
        isHeld && operation === 'sync'
          ? new Promise<void>(resolve => void held.push(resolve))
          : undefined,
    })
    const { wal } = await open(fs, { segmentBytes: 150 })
    let index = 0
    while (fs.paths().filter(path => path.endsWith('.wal')).length < 3)
      await wal.append(write(5, index, entry(++index, 5)))
    isHeld = true
    // This entry needs a new segment, and is still waiting for its sync when the power fails.
    void wal.append(write(5, index, entry(++index, 5, 'x'.repeat(100))))
    for (let turns = 0; held.length === 0; turns++) {
      if (turns > 1000) throw new Error('nothing waits for its sync')
      await new Promise(resume => setImmediate(resume))
    }
    await wal.release(index)
    fs.crash()
    isHeld = false
    const { found } = await open(fs, { segmentBytes: 150 })
    t.match(found.hardState, { term: 5, vote: 1 })
  },
)

t.test('the log continues in the preallocated segment when no other is left', async t => {
  const fs = new MemoryFs()
  await fs.mkdir('wal')
  fs.plant('wal/0000000007.wal', new Uint8Array(4096))
  const { wal } = await open(fs)
  await wal.append(write(3, 0, entry(1, 3)))
  await wal.close()
  const { found } = await open(fs)
  t.equal(found.tail?.sequence, 7)
  t.equal(shape(found.entries), '1/3')
})

t.test('a segment has its full size before its first record', async t => {
  const fs = new MemoryFs()
  const { wal } = await open(fs)
  await wal.append(write(1, 0, entry(1, 1)))
  fs.crash()
  t.equal(fs.peek('wal/0000000001.wal')?.length, 4096, 'zeros and name survive a crash')
  const again = await open(fs)
  for (let i = 2; i <= 70; i++) await again.wal.append(write(1, 0, entry(i, 1)))
  for (let i = 0; i < 50; i++) await Promise.resolve()
  t.ok(fs.paths().includes('wal/0000000002.wal'), 'the next is made when one is half full')
  t.equal(shape((await readLog(fs, 'wal')).entries).split(' ').length, 70)
})

t.test('an append does not wait for a sync per megabyte of its segment', async t => {
  let syncs = 0
  const fs = new MemoryFs({
    before: (operation, path) => {
      if (operation === 'sync' && path.endsWith('.tmp')) syncs++
    },
  })
  const { wal } = await open(fs, { segmentBytes: 16 * 2 ** 20 })
  await wal.append(write(1, 0, entry(1, 1)))
  t.ok(syncs === 1 || syncs === 2, `${syncs} syncs`)
})

t.test('a released segment is reused, and its old records are not found', async t => {
  const zeroed: string[] = []
  const fs = new MemoryFs({
    before: (operation, path) => {
      if (operation === 'zero') zeroed.push(path)
    },
  })
  let { wal } = await open(fs, { segmentBytes: 400 })
  for (let i = 1; i <= 400; i++) {
    await wal.append(write(1, i - 1, entry(i, 1)))
    if (i % 20 === 0) await wal.release(i - 5)
    if (i % 7 !== 0) continue
    // After a crash, no stale record may reappear, regardless of what data follows the end of the
    // log.
    fs.crash()
    const opened = await open(fs, { segmentBytes: 400 })
    wal = opened.wal
    if (opened.found.entries.at(-1)?.index !== i) t.fail(`after ${i}`)
  }
  t.ok(fs.paths().length <= 6, `${fs.paths().length} files`)
  const segments = Number(/\d+/.exec(fs.paths().at(-1) as string)?.[0])
  t.ok(zeroed.length < segments / 4, `${zeroed.length} of ${segments} were made anew`)
})

t.test(
  'truncates a torn record in a recycled segment even though stale records follow it',
  async t => {
    const fs = new MemoryFs()
    const { wal } = await open(fs, { segmentBytes: 400 })
    let size = 0
    let index = 0
    for (let name = ''; !name.endsWith('9.wal'); name = fs.paths().at(-1) as string) {
      await wal.append(write(1, index, entry(++index, 1)))
      await wal.release(index - 1)
    }
    await wal.close()
    const { found } = await open(fs, { segmentBytes: 400 })
    const path = `wal/${String(found.tail?.sequence).padStart(10, '0')}.wal`
    size = found.tail?.size ?? 0
    const bytes = fs.peek(path) as Uint8Array
    t.ok(
      Buffer.from(bytes.subarray(size)).includes('RAFT'),
      'records of the former segment lie behind',
    )
    bytes[size - 1] = (bytes[size - 1] as number) ^ 1
    fs.plant(path, bytes)
    t.equal((await open(fs, { segmentBytes: 400 })).found.entries.at(-1)?.index, index - 1)
  },
)

t.test('without space for preallocation the log continues in a growing segment', async t => {
  let full = false
  const fs = new MemoryFs({
    before: operation => {
      if (full && operation === 'zero') throw Object.assign(new Error('full'), { code: 'ENOSPC' })
    },
  })
  const { wal } = await open(fs, { segmentBytes: 400 })
  await wal.append(write(1, 0, entry(1, 1)))
  full = true
  for (let i = 2; i <= 30; i++) await wal.append(write(1, 0, entry(i, 1)))
  t.equal((await readLog(fs, 'wal')).entries.length, 30)
  t.same(
    fs.paths().filter(path => path.endsWith('.tmp')),
    [],
  )
})

t.test('any error other than a full disk is fatal when creating the next segment', async t => {
  const fs = new MemoryFs({
    before: (operation, path) => {
      if (operation === 'sync' && path.includes('0000000002'))
        throw Object.assign(new Error('EIO: the disk is dying'), { code: 'EIO' })
    },
  })
  const { wal } = await open(fs, { segmentBytes: 400 })
  const appends = async (): Promise<void> => {
    for (let i = 1; i <= 20; i++) await wal.append(write(1, 0, entry(i, 1)))
  }
  await t.rejects(appends(), /dying/)
})

t.test('recreates a segment whose creation was interrupted', async t => {
  for (const rest of ['', 'raftw', 'raftwal2\x10half a header']) {
    const { fs } = await three({ segmentBytes: 200 })
    const bytes = new Uint8Array(200)
    bytes.set(new TextEncoder().encode(rest))
    fs.plant('wal/0000000002.wal', bytes)
    fs.plant('wal/0000000003.wal.tmp', new Uint8Array(10))
    const { wal, found } = await open(fs, { segmentBytes: 200 })
    t.equal(found.entries.length, 3)
    for (const i of [4, 5, 6, 7]) await wal.append(write(1, 3, entry(i, 1)))
    t.equal(shape((await readLog(fs, 'wal')).entries), '1/1 2/1 3/1 4/1 5/1 6/1 7/1')
    t.notOk(fs.paths().some(path => path.endsWith('.tmp')))
  }
})
