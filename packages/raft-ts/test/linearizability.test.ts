// Goal: the history checker reports exactly the histories that no register can produce.
// Method: check small hand-written histories, pairing each violation with a valid history. Check
// random runs of a real register, both unchanged and with one wrong result. Compare small histories
// with a brute-force search.
import * as fc from 'fast-check'
import t from 'tap'
import { type Operation, type Value, checkRegister, checkRegisters } from '../src/testing.ts'

const write = (value: Value, invokedMs: number, returnedMs?: number): Operation => ({
  client: `w${value}`,
  kind: 'write',
  value,
  invokedMs,
  returnedMs,
})
const read = (value: Value, invokedMs: number, returnedMs?: number): Operation => ({
  ...write(value, invokedMs, returnedMs),
  client: `r${invokedMs}`,
  kind: 'read',
})
const isLegal = (history: readonly Operation[]): boolean | undefined => {
  const verdict = checkRegister(history)
  return 'ok' in verdict ? verdict.ok : undefined
}

const CASES: readonly (readonly [string, boolean, readonly Operation[]])[] = [
  ['an empty history', true, []],
  ['a read of an unwritten register returns undefined', true, [read(undefined, 0, 1)]],
  ['sequential operations', true, [write('a', 0, 1), read('a', 2, 3), write('b', 4, 5)]],
  ['a stale read', false, [write('a', 0, 1), write('b', 2, 3), read('a', 4, 5)]],
  [
    'a read of the old value while the second write is in progress',
    true,
    [write('a', 0, 1), write('b', 2, 6), read('a', 4, 5)],
  ],
  ['a lost acknowledged write', false, [write('a', 0, 1), read(undefined, 2, 3)]],
  ['a read of a value that was never written', false, [write('a', 0, 1), read('z', 2, 3)]],
  ['a read of a value that is only written later', false, [read('a', 0, 1), write('a', 2, 3)]],
  ['a read of a write in progress', true, [write('a', 0, 9), read('a', 2, 3)]],
  [
    'a write is visible and then disappears',
    false,
    [write('a', 0, 9), read('a', 1, 2), read(undefined, 3, 4)],
  ],
  [
    'a write in progress becomes visible between two reads',
    true,
    [write('a', 0, 9), read(undefined, 1, 2), read('a', 3, 4)],
  ],
  [
    'two readers disagree about the order of two writes',
    false,
    [write('a', 0, 20), write('b', 0, 20), read('a', 1, 3), read('b', 4, 6), read('a', 7, 9)],
  ],
  ['a write with an unknown outcome is never read', true, [write('a', 0), read(undefined, 50, 51)]],
  [
    'a write with an unknown outcome becomes visible late',
    true,
    [write('a', 0), read(undefined, 50, 51), read('a', 60, 61)],
  ],
  [
    'a write with an unknown outcome is visible and then disappears',
    false,
    [write('a', 0), read('a', 50, 51), read(undefined, 60, 61)],
  ],
  [
    'a write with an unknown outcome overwrites a later write',
    true,
    [write('a', 0), write('b', 10, 20), read('b', 30, 31), read('a', 40, 41)],
  ],
  [
    'a write with an unknown outcome cannot take effect before its call',
    false,
    [read('a', 0, 1), write('a', 2)],
  ],
  ['a read that never returned is ignored', true, [write('a', 0, 1), read(undefined, 2)]],
  [
    'operations that end and start at the same time are concurrent',
    true,
    [write('a', 0, 5), read(undefined, 5, 6)],
  ],
]

for (const [name, legal, history] of CASES)
  t.test(name, async t => {
    t.equal(isLegal(history), legal)
    t.equal(isLegal(history.toReversed()), legal, 'the order of the records does not matter')
  })

t.test('a violation report identifies the operation', async t => {
  const verdict = checkRegisters([
    { key: 'x', ...write('a', 0, 1) },
    { key: 'x', ...write('b', 2, 3) },
    { key: 'x', ...read('a', 4, 5) },
    { key: 'y', ...read(undefined, 4, 5) },
  ])
  t.match(verdict, { ok: false, reason: /key x: .*client r4 read "a"/ })
})

t.test('keys are checked separately', async t => {
  t.same(
    checkRegisters([
      { key: 1, ...write('a', 0, 1) },
      { key: 2, ...read(undefined, 2, 3) },
    ]),
    { ok: true },
  )
})

t.test('a search that takes too long is reported', async t => {
  const crowd = Array.from({ length: 16 }, (_, i) => write(`v${i}`, 0, 100))
  const history = [...crowd, read('v0', 200, 201), read('v1', 202, 203)]
  t.same(checkRegister(history, { maxSteps: 1000 }), { undecided: true })
})

/**
 * Records operations on a real register. Each operation takes effect at some point between its call
 * and its return.
 */
function record(random: () => number, count: number, clients: number): Operation[] {
  const free = Array.from({ length: clients }, () => random() * 10)
  const plans = Array.from({ length: count }, (_, i) => {
    const client = Math.floor(random() * clients)
    const invokedMs = (free[client] ?? 0) + random() * 5
    const [effect, returnedMs] = [invokedMs + random() * 10, invokedMs + 10 + random() * 10]
    const unknown = random() < 0.1
    free[client] = returnedMs
    return {
      i,
      client,
      invokedMs,
      effect: unknown && random() < 0.5 ? Infinity : effect,
      returnedMs,
      unknown,
    }
  })
  let value: Value
  return plans
    .toSorted((a, b) => a.effect - b.effect)
    .map(({ i, client, invokedMs, effect, returnedMs, unknown }): Operation => {
      const isWrite = unknown || i % 3 === 0
      if (isWrite && effect < Infinity) value = `v${i}`
      const kind = isWrite ? 'write' : 'read'
      return {
        client,
        kind,
        value: isWrite ? `v${i}` : value,
        invokedMs,
        returnedMs: unknown ? undefined : returnedMs,
      }
    })
}

const chance = fc.iterator(fc.double({ min: 0, max: 1, maxExcluded: true, noNaN: true }), {
  minLength: Infinity,
})
const drawFrom = (stream: Iterator<number>) => (): number => stream.next().value as number

t.test('every history of a real register is accepted', async t => {
  await fc.assert(
    fc.property(
      chance,
      fc.integer({ min: 1, max: 120 }),
      fc.integer({ min: 1, max: 8 }),
      (stream, count, clients) => isLegal(record(drawFrom(stream), count, clients)) === true,
    ),
    { numRuns: 200 },
  )
  t.pass()
})

/**
 * A brute-force linearizability checker. It tries every ordering of the operations, including every
 * subset of those that never returned.
 */
function explain(history: readonly Operation[], value?: Value): boolean {
  if (history.every(o => o.returnedMs === undefined)) return true
  const firstEnd = Math.min(...history.map(o => o.returnedMs ?? Infinity))
  return history.some((o, i) => {
    if (o.invokedMs > firstEnd || (o.kind === 'read' && o.value !== value)) return false
    return explain(history.toSpliced(i, 1), o.kind === 'write' ? o.value : value)
  })
}

t.test('small histories have the same result as trying every order', async t => {
  const operation = fc.record({
    kind: fc.constantFrom('read' as const, 'write' as const),
    value: fc.constantFrom('a', 'b', 'c', undefined),
    invokedMs: fc.integer({ min: 0, max: 12 }),
    tookMs: fc.option(fc.integer({ min: 1, max: 6 }), { nil: undefined, freq: 8 }),
  })
  const verdicts = new Map<boolean, number>()
  await fc.assert(
    fc.property(fc.array(operation, { maxLength: 6 }), drawn => {
      const history = drawn
        .map(({ kind, value, invokedMs, tookMs }, client) => ({
          client,
          kind,
          value,
          invokedMs,
          returnedMs: tookMs === undefined ? undefined : invokedMs + tookMs,
        }))
        .filter(o => o.kind === 'write' || o.returnedMs !== undefined)
      const expected = explain(history)
      verdicts.set(expected, (verdicts.get(expected) ?? 0) + 1)
      return isLegal(history) === expected
    }),
    { numRuns: 3000 },
  )
  for (const verdict of [true, false])
    t.ok((verdicts.get(verdict) ?? 0) > 100, `${verdict}: ${verdicts.get(verdict)}`)
})

t.test('thousands of operations of a few clients are checked quickly', async t => {
  let state = 1
  const random = (): number => {
    state = (state * 48271) % 2147483647
    return state / 2147483647
  }
  const history = record(random, 5000, 6)
  t.same(checkRegister(history), { ok: true })
  // Append a stale read to a long history: it returns a value that was overwritten long ago.
  const lastMs = Math.max(...history.map(o => o.returnedMs ?? 0))
  const old = history.find(o => o.kind === 'write' && o.returnedMs !== undefined) as Operation
  t.match(
    checkRegister([
      ...history,
      write('end', lastMs + 1, lastMs + 2),
      read(old.value, lastMs + 3, lastMs + 4),
    ]),
    {
      ok: false,
    },
  )
})
