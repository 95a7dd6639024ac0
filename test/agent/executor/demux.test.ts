// Goal: log lines are complete and carry the correct timestamp and stream, no matter how the
// engine's output is chunked.
// Method: split frames in the engine's format into random chunks, and do the same with raw TTY
// streams.
import assert from 'node:assert/strict'
import * as fc from 'fast-check'
import t from 'tap'
import { readLines } from '../../../agent/executor/docker/demux.ts'
import { splitFrames } from '../../../services/docker/output-frames.ts'

const TIME = '2026-01-02T03:04:05.123456789Z'
const TIME_MS = Date.UTC(2026, 0, 2, 3, 4, 5, 123)

const frame = (stream: 1 | 2 | 3, text: string): Buffer => {
  const data = Buffer.from(text)
  const header = Buffer.alloc(8)
  header[0] = stream
  header.writeUInt32BE(data.length, 4)
  return Buffer.concat([header, data])
}

async function* chunks(bytes: Buffer, sizes: readonly number[]): AsyncGenerator<Buffer> {
  let at = 0
  for (let turn = 0; at < bytes.length; turn++) {
    const size = sizes.length > 0 ? (sizes[turn % sizes.length] ?? 1) : bytes.length
    yield bytes.subarray(at, at + size)
    at += size
  }
}

async function read(bytes: Buffer, sizes: readonly number[], tty: boolean) {
  const lines: { text: string; stderr: boolean; timeMs: number; timeSubNs: number }[] = []
  for await (const { data, ...line } of readLines(splitFrames(chunks(bytes, sizes), tty), tty)) {
    lines.push({ ...line, text: Buffer.from(data).toString() })
  }
  return lines
}

const SIZES = fc.array(fc.integer({ min: 1, max: 40 }), { maxLength: 20 })

t.test('parses frames into lines with a timestamp and a stream', async t => {
  const bytes = Buffer.concat([
    frame(1, `${TIME} out\n`),
    frame(2, `${TIME} err\n`),
    frame(1, `${TIME} \n`),
  ])
  t.strictSame(await read(bytes, [], false), [
    { text: 'out', stderr: false, timeMs: TIME_MS, timeSubNs: 456_789 },
    { text: 'err', stderr: true, timeMs: TIME_MS, timeSubNs: 456_789 },
    { text: '', stderr: false, timeMs: TIME_MS, timeSubNs: 456_789 },
  ])
})

t.test('joins a long line that spans several frames and uses the first timestamp', async t => {
  const bytes = Buffer.concat([
    frame(1, `${TIME} abc`),
    frame(2, `${TIME} e\n`),
    frame(1, '2026-01-02T03:04:06Z def\n'),
  ])
  t.strictSame(
    (await read(bytes, [], false)).map(({ text }) => text),
    ['e', 'abcdef'],
  )
})

t.test('joins a long TTY line that arrives in timestamped 16 KiB chunks', async t => {
  const text = `${'a'.repeat(16_384)}${'b'.repeat(16_384)}c ${TIME} d`
  const later = '2026-01-02T03:04:06Z'
  const pieces = [text.slice(0, 16_384), text.slice(16_384, 32_768), text.slice(32_768)]
  const bytes = Buffer.from(`${TIME} ${pieces.join(`${later} `)}\r\n${later} next\r\n`)
  for (const sizes of [[], [1_000], [16_384, 40]]) {
    const [long, next, ...more] = await read(bytes, sizes, true)
    t.ok(
      long?.text === text,
      'the chunks are joined, and a timestamp written by the program is preserved',
    )
    t.equal(long?.timeMs, TIME_MS)
    t.match(next, { text: 'next', timeMs: Date.parse(later) })
    t.same(more, [])
  }
})

t.test('an engine error ends the log after the preceding lines are delivered', async t => {
  const says = 'Error grabbing logs: invalid character'
  const framed = Buffer.concat([frame(1, `${TIME} out\n`), frame(3, `${says}\n`)])
  const raw = Buffer.from(`${TIME} out\r\n${says}\n`)
  for (const [bytes, tty] of [
    [framed, false],
    [raw, true],
  ] as const) {
    const lines: string[] = []
    const reading = async (): Promise<void> => {
      for await (const { data } of readLines(splitFrames(chunks(bytes, []), tty), tty))
        lines.push(Buffer.from(data).toString())
    }
    await t.rejects(reading(), { code: 'Unavailable', message: `engine: ${says}` })
    t.same(lines, ['out'])
  }
})

t.test('produces the same lines however the stream is chunked', async () => {
  const line = fc.record({
    stderr: fc.boolean(),
    text: fc.string({ maxLength: 60 }).filter(text => !/[\r\n]/.test(text)),
  })
  await fc.assert(
    fc.property(
      fc.array(line, { maxLength: 20 }),
      SIZES,
      fc.boolean(),
      async (lines, sizes, tty) => {
        const bytes = tty
          ? Buffer.from(lines.map(({ text }) => `${TIME} ${text}\r\n`).join(''))
          : Buffer.concat(
              lines.map(({ stderr, text }) => frame(stderr ? 2 : 1, `${TIME} ${text}\n`)),
            )
        const got = await read(bytes, sizes, tty)
        assert.deepEqual(
          got.map(({ text, stderr }) => ({ stderr, text })),
          lines.map(({ text, stderr }) => ({ stderr: !tty && stderr, text })),
        )
        return got.every(({ timeMs }) => timeMs === TIME_MS)
      },
    ),
    { numRuns: 60 },
  )
})

t.test('rejects a frame with an impossible length', async t => {
  const bytes = Buffer.from([1, 0, 0, 0, 255, 255, 255, 255, 0])
  await t.rejects(read(bytes, [], false), /log frame of 4294967295 bytes/)
})
