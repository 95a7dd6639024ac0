// Goal: the archive returns what was stored, in time order and within its limits, and a failed copy
// is recorded without blocking.
// Method: use a real archive in a temporary directory, and call the eviction rules directly.
import { randomBytes } from 'node:crypto'
import { readFileSync, readdirSync, truncateSync, writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { gunzipSync } from 'node:zlib'
import t from 'tap'
import type { LogArchive } from '../../../agent/logs/archive.ts'
import { surplusSegments } from '../../../agent/logs/eviction.ts'
import type { ArchiveQuery } from '../../../agent/logs/read.ts'
import type { LogSource, Segment } from '../../../agent/logs/segment.ts'
import { SimClock, systemClock } from '../../../runtime/clock.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { MemoryLog } from '../../../runtime/log.ts'
import { START_MS, aLabel, aLine, archiveFor } from './fixture.ts'

async function texts(
  archive: LogArchive,
  query: Partial<ArchiveQuery> = {},
  kind: LogSource['kind'] = 'task',
): Promise<string[]> {
  const found: string[] = []
  const { signal } = new AbortController()
  const all = { sinceMs: 0, untilMs: 0, tail: -1, signal, warn: (text: string) => found.push(text) }
  for await (const { data } of archive.read(await archive.segments(kind), { ...all, ...query }))
    found.push(Buffer.from(data).toString())
  return found
}

async function eventually(isDone: () => boolean | Promise<boolean>): Promise<void> {
  for (let waits = 0; waits < 2_000 && !(await isDone()); waits++) await sleep(5)
}

const noise = (count: number, fromMs = 0) =>
  Array.from({ length: count }, (_, at) =>
    aLine(fromMs + at, `${at} ${randomBytes(50).toString('hex')}`),
  )

t.test('merges overlapping logs, and filters before it applies the tail', async t => {
  const { archive, keep } = archiveFor(t)
  await keep(aLabel('a'), [
    aLine(1, 'Error one'),
    aLine(4, ''),
    aLine(6, 'İİ ÜBER error'),
    aLine(9, 'x'),
  ])
  await keep(aLabel('b'), [aLine(2, 'a.c'), aLine(5, 'an ERROR'), aLine(7, 'abc 7')])
  const all = ['Error one', 'a.c', '', 'an ERROR', 'İİ ÜBER error', 'abc 7', 'x']
  t.strictSame(await texts(archive), all)
  t.strictSame(await texts(archive, { tail: 2 }), ['abc 7', 'x'])
  t.strictSame(await texts(archive, { grep: 'eRRor', tail: 2 }), ['an ERROR', 'İİ ÜBER error'])
  t.strictSame(await texts(archive, { grep: 'über' }), ['İİ ÜBER error'])
  t.strictSame(await texts(archive, { grep: 'a.c' }), ['a.c'], 'not a regular expression')
  t.strictSame(await texts(archive, { grep: '7' }), ['abc 7'], 'timestamps are not searched')
  t.strictSame(await texts(archive, { sinceMs: START_MS + 2, untilMs: START_MS + 4 }), ['a.c', ''])
})

t.test('a restarted agent finds complete files only, and does not copy a log twice', async t => {
  const { directory, keep } = archiveFor(t)
  await keep(aLabel('a'), noise(20_000))
  const file = readFileSync(`${directory}/a.gz`)
  t.match(gunzipSync(file).toString(), /^\d{13}000007 o 0 \w+\n/, 'standard tools can read it')
  writeFileSync(`${directory}/b.gz.tmp`, file)
  const next = archiveFor(t, { directory })
  await next.keep(aLabel('a'), [aLine(1, 'again')])
  const lines = await texts(next.archive)
  t.equal(lines.length, 20_000)
  t.ok(lines.every((line, at) => line.startsWith(`${at} `) && line.length > 100))
  t.strictSame(
    readdirSync(directory).filter(name => name.includes('.gz')),
    ['a.gz'],
  )
})

t.test('a damaged file is reported, and the others are read', async t => {
  const { archive, directory, keep } = archiveFor(t)
  await keep(aLabel('a'), [aLine(1, 'one')])
  await keep(aLabel('b'), [aLine(2, 'two')])
  truncateSync(`${directory}/a.gz`, 11)
  t.match(await texts(archive), [/^failed to read the archived log of web\.1/, 'two'])
})

t.test('appended lines can be read at once, and after a restart', async t => {
  const { archive, directory } = archiveFor(t)
  const source = { ...aLabel('a').source, kind: 'requests' as const }
  archive.append(source, aLine(1, 'one'))
  t.strictSame(await texts(archive, {}, 'requests'), ['one'])
  archive.append(source, aLine(2, 'two\nlines'))
  await archive.stop()
  const next = archiveFor(t, { directory })
  t.strictSame(await texts(next.archive, {}, 'requests'), ['one', 'two lines'])
})

t.test('a noisy service stays within the limit and does not evict a quiet one', async t => {
  let isTight = false
  const { archive, directory, keep } = archiveFor(t, {
    maxBytes: 256 * 1024,
    isUnderPressure: () => isTight,
  })
  const usedBytes = async (): Promise<number> =>
    (await archive.segments('task')).reduce((sum, { bytes }) => sum + bytes, 0)
  await keep(aLabel('quiet', 'db'), [aLine(0, 'ready')])
  for (let n = 1; n <= 5; n++) await keep(aLabel(`noisy${n}`), noise(10_000, n * 10_000))
  await eventually(async () => (await usedBytes()) <= 256 * 1024)
  t.ok((await usedBytes()) <= 256 * 1024)
  const lines = await texts(archive)
  t.equal(lines[0], 'ready')
  t.match(lines.at(-1), /^9999 /, 'a log that is too large keeps its end')
  t.match(await archive.segment('noisy5'), { loss: /too large to archive; its last \d+ lines/ })
  t.ok(archive.evictedMs(aLabel('noisy1').source) > START_MS)
  t.equal(archive.evictedMs(aLabel('quiet', 'db').source), 0)
  isTight = true
  archive.trim()
  const files = (): string[] => readdirSync(directory).filter(name => name.endsWith('.gz'))
  await eventually(() => files().length === 1)
  t.strictSame(files(), ['quiet.gz'])
})

t.test('logs expire', async t => {
  const { archive, keep } = archiveFor(t, { retentionMs: 1_800_000 })
  await keep(aLabel('new'), [aLine(3_000_000, 'new')])
  await keep(aLabel('old'), [aLine(0, 'old')])
  await eventually(async () => !(await archive.segment('old')))
  t.strictSame(await texts(archive), ['new'])
})

t.test('a clock jump expires nothing, whether or not the agent is running', async t => {
  const DAY_MS = 86_400_000
  let jumpMs = 0
  const skipped = new SimClock()
  const clock = {
    after: (ms: number, fn: () => void) => (ms > 60_000 ? skipped : systemClock).after(ms, fn),
    now: () => Date.now() + jumpMs + skipped.now(),
    monotonic: () => performance.now() + skipped.now(),
  }
  /** The deletion of an ancient log shows that the archive has been trimmed. */
  const trimmed = async ({ archive, keep }: ReturnType<typeof archiveFor>): Promise<string[]> => {
    await keep(aLabel('ancient'), [aLine(-9 * DAY_MS, 'ancient')])
    await eventually(async () => !(await archive.segment('ancient')))
    return texts(archive)
  }
  const first = archiveFor(t, { clock })
  await first.keep(aLabel('a'), [aLine(0, 'kept')])
  jumpMs = 365 * DAY_MS
  t.strictSame(await trimmed(first), ['kept'])
  await first.archive.stop()
  jumpMs *= 2
  const second = archiveFor(t, { clock, directory: first.directory })
  t.strictSame(await trimmed(second), ['kept'])
  await second.keep(aLabel('b'), [aLine(jumpMs, 'after the jump')])
  await trimmed(second)
  skipped.advance(DAY_MS + 1)
  t.strictSame(await trimmed(second), [], 'logs still expire if the new time was correct')
})

t.test("a purge deletes one stack's earlier lines, even if the clocks differ", async t => {
  const { archive, directory, keep } = archiveFor(t)
  const label = (id: string) => aLabel(id, 'web', 'Shop')
  const route = { ...label('').source, kind: 'requests' as const }
  const [before, after] = [aLine(0, 'secret'), aLine(3_590_000, 'later')]
  await keep(label('old'), [before])
  await keep(aLabel('other'), [aLine(1, 'other')])
  archive.append(route, before)
  await archive.segments('requests')
  archive.purge({ purges: [{ owner: 'shop', atMs: 5 }], nowMs: 1_800_000 })
  t.strictSame(await texts(archive), ['other'])
  const files = (): string[] => readdirSync(directory).filter(name => name.endsWith('.gz'))
  await eventually(() => files().length === 1)
  t.strictSame(files(), ['other.gz'])
  for (const line of [before, after]) archive.append(route, line)
  t.strictSame(await texts(archive, {}, 'requests'), ['later'])
  await archive.stop()

  const next = archiveFor(t, { directory })
  await next.keep(label('was-running'), [before, after])
  t.strictSame(await texts(next.archive), ['other', 'later'], 'the purge outlasts a restart')
  next.archive.purge({ purges: [{ owner: 'shop', atMs: 5 }], nowMs: 5 })
  t.strictSame(await texts(next.archive), ['other', 'later'], 'and is applied only once')
})

t.test('a crash loop keeps its first failure and its newest tasks', async t => {
  const loop = Array.from({ length: 1_003 }, (_, at): Segment => {
    return { ...aLabel(`t${at}`), isFirstFailure: at === 1, firstMs: at, lastMs: at, bytes: 200 }
  })
  const evicted = (maxBytes: number) => surplusSegments(loop, maxBytes).map(({ id }) => id)
  t.strictSame(evicted(2 ** 30), ['t0', 't2', 't3'])
  const gone = evicted(2 * 4_096)
  t.strictSame(
    loop.map(({ id }) => id).filter(id => !gone.includes(id)),
    ['t1', 't1002'],
  )
})

t.test('a failed copy is recorded and replaced by a later one', async t => {
  const log = new MemoryLog()
  const { archive, copier, keep } = archiveFor(t, { log })
  const failing = (id: string, error: StatusError): Promise<void> =>
    copier.copy({
      label: aLabel(id),
      async *lines() {
        yield aLine(1, 'one')
        throw error
      },
    })
  await failing('a', new StatusError('Unavailable', 'the engine restarted'))
  t.match(await archive.segment('a'), { loss: 'was not archived: the engine restarted' })
  t.match(JSON.stringify(log), /failed to archive a task's log/)
  await keep(aLabel('a'), [aLine(1, 'one'), aLine(2, 'two')])
  t.strictSame(await texts(archive), ['one', 'two'])
  await failing('b', new StatusError('Unimplemented', 'the log driver does not support reading'))
  t.equal(await archive.segment('b'), undefined)
})

t.test('a copy that hangs delays the removal by one minute at most', async t => {
  const clock = new SimClock(START_MS)
  const { copier } = archiveFor(t, { clock })
  const copied = copier.copy({
    label: aLabel('a'),
    async *lines() {
      yield await new Promise<never>(() => undefined)
    },
  })
  clock.advance(60_000)
  await t.resolves(copied)
})
