// Goal: large endpoint tables contain the correct endpoints after any sequence of changes, and
// diffing two tables finds those changes.
// Method: apply the same random changes to a list of hundreds of endpoints and to a plain map, and
// compare the results.
import assert from 'node:assert'
import * as fc from 'fast-check'
import t from 'tap'
import { make } from '../../../proto/codec.ts'
import { type EndpointEntry, v1 } from '../../../proto/index.ts'
import {
  type Endpoints,
  byTaskId,
  applyEndpointEdits,
  endpointOf,
  forEachChange,
} from '../../../services/net/endpoint-list.ts'

const IDS = 400
const row = (id: number, address: string): EndpointEntry =>
  make(v1.EndpointEntry, { taskId: `t${String(id).padStart(3, '0')}`, address })

const change = fc.record({
  first: fc.nat(IDS),
  count: fc.oneof(fc.nat(3), fc.nat(200)),
  address: fc.constantFrom(undefined, '10.0.0.1', '10.0.0.2'),
})

t.test('a list follows edits as a map does', async t => {
  const property = fc.property(fc.array(change, { minLength: 1, maxLength: 12 }), changes => {
    const plain = new Map<string, EndpointEntry>()
    let list: Endpoints = []
    for (const { first, count, address } of changes) {
      const edits = Array.from({ length: count }, (_, n) => {
        const entry = row(first + n, address ?? '')
        return { taskId: entry.taskId, entry: address === undefined ? undefined : entry }
      })
      const wanted: unknown[] = []
      for (const { taskId, entry } of edits) {
        const known = plain.get(taskId)
        // Replacing an endpoint with an equal one is not a change.
        if (known?.address === entry?.address) continue
        if (known) wanted.push([known, false])
        if (entry) wanted.push([entry, true])
        if (entry) plain.set(taskId, entry)
        else plain.delete(taskId)
      }
      const before = list
      list = applyEndpointEdits(before, edits.toReversed())
      const found: unknown[] = []
      forEachChange(before, list, (entry, isAdded) => found.push([entry, isAdded]))
      assert.deepEqual(found, wanted)
      assert.equal(list === before, wanted.length === 0)
      assert.deepEqual(list, [...plain.values()].toSorted(byTaskId))
      assert.ok(list.every(entry => endpointOf(list, entry.taskId) === plain.get(entry.taskId)))
    }
  })
  await fc.assert(property)
  t.pass('100 histories')
})

t.test('the last of several edits to one task takes precedence', async t => {
  const [old, now] = [row(1, '10.0.0.1'), row(1, '10.0.0.2')]
  const { taskId } = old
  t.same(applyEndpointEdits([old], [{ taskId }, { taskId, entry: now }]), [now])
  t.same(applyEndpointEdits([old], [{ taskId, entry: now }, { taskId }]), [])
})
