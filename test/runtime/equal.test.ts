// Goal: messages and JSON are compared by value.
// Method: test random values and JavaScript's special cases.
import assert from 'node:assert'
import * as fc from 'fast-check'
import t from 'tap'
import { equal } from '../../runtime/equal.ts'

const values = [fc.boolean(), fc.integer(), fc.double({ noNaN: true }), fc.string()]
const message = fc.object({ values, withNullPrototype: false })

t.test('deep equality', async t => {
  await fc.assert(
    fc.property(message, message, (a, b) => {
      assert.equal(equal(a, structuredClone(a)), true)
      if (equal(a, b)) assert.deepEqual(a, b)
    }),
  )
  t.ok(equal({ a: Buffer.from('x') }, { a: Uint8Array.of(120) }))
  t.notOk(equal({ a: [] }, { a: {} }))
  t.ok(equal({ a: undefined }, { b: undefined }), 'a missing key equals undefined')
  t.notOk(equal({ a: undefined }, { b: null }))
  t.notOk(equal({ a: 1 }, { a: 1, b: 1 }))
  t.end()
})

t.test('maps and sets are compared by their entries', async t => {
  t.ok(equal(new Set([1, 2]), new Set([2, 1])))
  t.notOk(equal(new Set([1]), new Set([2])))
  t.notOk(equal(new Set([1]), new Set([1, 2])))
  t.ok(equal(new Map([['a', [1]]]), new Map([['a', [1]]])))
  t.notOk(equal(new Map([['a', [1]]]), new Map([['a', [2]]])))
  t.notOk(equal(new Map(), new Set()) || equal({}, new Set()) || equal(new Map(), {}))
})
