// Goal: identical parts of different objects share memory, and sharing does not change their
// values.
// Method: generate random messages and compare their parts by reference.
import assert from 'node:assert'
import * as fc from 'fast-check'
import t from 'tap'
import { shareParts } from '../../../../manager/state/store/share.ts'

// Exclude NaN, which assert.deepEqual treats differently.
const values = [fc.boolean(), fc.integer(), fc.double({ noNaN: true }), fc.string()]
const message = fc.object({ values, withNullPrototype: false })

t.test('parts are shared at every depth, and nothing else changes', async t => {
  const older = {
    spec: { image: 'web' },
    status: { at: 1, ports: [], node: { id: 'n' } },
    list: [{}],
  }
  const newer = structuredClone({ ...older, status: { ...older.status, at: 2 }, list: [{}, {}] })
  shareParts(older, newer)
  t.equal(newer.spec, older.spec)
  t.not(newer.status, older.status)
  t.equal(newer.status.ports, older.status.ports)
  t.equal(newer.status.node, older.status.node)
  t.equal(newer.list[0], older.list[0], 'elements are shared even if the list has grown')
  t.equal(newer.status.at, 2)
  t.strictSame(older.status.at, 1)
  await fc.assert(
    fc.property(message, message, (a, b) => {
      const [before, own] = [structuredClone(a), structuredClone(b)]
      assert.deepEqual(shareParts(a, own), b)
      assert.deepEqual(a, before)
    }),
  )
  t.end()
})
