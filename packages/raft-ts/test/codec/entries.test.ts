// Goal: an entry always has the same encoding, regardless of earlier encodings and neighbouring
// entries.
// Method: repeatedly encode and decode random slices of random logs, and compare the results with
// the encodings of individual entries.
import assert from 'node:assert/strict'
import * as fc from 'fast-check'
import t from 'tap'
import { ByteReader, ByteWriter, joined } from '../../src/codec/bytes.ts'
import { readEntries, writeEntries } from '../../src/codec/entries.ts'
import { writeEntry } from '../../src/codec/entry.ts'
import { RaftError } from '../../src/index.ts'
import type { Entry } from '../../src/types.ts'

const written = (entries: readonly Entry[]): Uint8Array => {
  const writer = new ByteWriter()
  writeEntries(writer, entries)
  return writer.finish().slice()
}
const oneByOne = (entries: readonly Entry[]): Uint8Array => {
  const writer = new ByteWriter()
  writer.uint(entries.length)
  for (const entry of entries) writeEntry(writer, entry)
  return writer.finish().slice()
}
const logOf = (data: readonly Uint8Array[]): Entry[] =>
  data.map((bytes, i) => ({ index: i + 1, term: 1 + (i >> 4), kind: 'normal', data: bytes }))
const log = fc.array(fc.uint8Array({ maxLength: 30 }), { minLength: 1, maxLength: 80 }).map(logOf)
const range = fc.tuple(fc.nat(80), fc.nat(80))

t.test('a range of entries encodes to the same bytes regardless of encoding order', async () => {
  await fc.assert(
    fc.property(log, fc.array(range, { maxLength: 12 }), (entries, ranges) => {
      for (const [from, length] of ranges) {
        const part = entries.slice(from, from + length)
        assert.deepEqual(written(part), oneByOne(part))
      }
    }),
    { numRuns: 200 },
  )
})

t.test('entries survive decoding, and are encoded in the same way again', async () => {
  await fc.assert(
    fc.property(log, range, (entries, [from, length]) => {
      const bytes = oneByOne(entries)
      const read = readEntries(new ByteReader(bytes))
      assert.deepEqual(read, entries)
      // Simulate the receiver reusing the message's buffer.
      bytes.fill(0)
      assert.deepEqual(read, entries)
      const part = [...entries.slice(0, from), ...read.slice(from, from + length)]
      assert.deepEqual(written(part), oneByOne(part))
    }),
    { numRuns: 200 },
  )
})

t.test('reuses the cached encoding of a long range of entries without copying it', async t => {
  const entries = logOf(Array.from({ length: 50 }, () => new Uint8Array(256)))
  const partsOf = (part: readonly Entry[]): readonly Uint8Array[] => {
    const writer = new ByteWriter()
    writeEntries(writer, part)
    return writer.finishParts()
  }
  const [first] = partsOf(entries)
  const again = partsOf(entries)
  t.equal(again.length, 2)
  t.equal(again.at(-1)?.buffer, first?.buffer)
  t.strictSame(joined(again), oneByOne(entries))
  const bytes = oneByOne(entries)
  const [kept] = readEntries(new ByteReader(bytes), true)
  t.equal(kept?.data.buffer, bytes.buffer, 'bytes that are ours are not copied')
  const much = new Uint8Array(3 * bytes.length)
  much.set(bytes)
  const [copied] = readEntries(new ByteReader(much.subarray(0, bytes.length)), true)
  t.not(copied?.data.buffer, much.buffer, 'but what would keep much more in memory is')
})

t.test('equal but distinct entries have separate bytes', async t => {
  const first = logOf(Array.from({ length: 20 }, (_, i) => Uint8Array.of(i)))
  written(first)
  const second = first.map((entry, i) => (i === 7 ? { ...entry, data: Uint8Array.of(99) } : entry))
  t.strictSame(written(second), oneByOne(second))
})

t.test('rejects truncated and overlong encodings', async t => {
  const bytes = oneByOne(logOf(Array.from({ length: 10 }, (_, i) => Uint8Array.of(i))))
  for (const wrong of [bytes.subarray(0, -1), Uint8Array.of(...bytes, 0)])
    t.throws(() => readEntries(new ByteReader(wrong)), RaftError)
})
