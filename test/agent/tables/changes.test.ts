// Goal: an agent's tables follow the managers' messages, and the diff between two tables consists
// of the replaced, removed and added rows.
// Method: send random edits both as incremental changes and as a complete set.
import assert from 'node:assert'
import t from 'tap'
import * as fc from 'fast-check'
import { rowChanges } from '../../../agent/tables/changes.ts'
import { NO_TABLES, applyNetworks } from '../../../agent/tables/tables.ts'
import { make } from '../../../proto/codec.ts'
import { EndpointState, type EndpointEntry, v1 } from '../../../proto/index.ts'

const { ENDPOINT_READY, ENDPOINT_DRAINING } = EndpointState
const row = (taskId: string, address = '10.0.0.1'): EndpointEntry =>
  make(v1.EndpointEntry, { taskId, address, state: ENDPOINT_READY })
const complete = (endpoints: readonly EndpointEntry[]) =>
  make(v1.Assignments, { complete: true, networks: [{ networkId: 'net', endpoints }] })
const rowsOf = (tables: typeof NO_TABLES) => tables.networks.get('net')?.endpoints ?? []

type Edit = 'keep' | 'drain' | 'move' | 'remove' | 'add'
const edits = fc.array(
  fc.constantFrom<Edit>('keep', 'keep', 'keep', 'drain', 'move', 'remove', 'add'),
  { minLength: 1, maxLength: 12 },
)

t.test(
  'incremental changes produce the same rows as a complete set, and the diff contains only those changes',
  async t => {
    const property = fc.property(edits, all => {
      const id = (at: number): string => `t${String(at).padStart(2, '0')}`
      const ids = (edit: Edit): string[] => all.flatMap((one, at) => (one === edit ? [id(at)] : []))
      const first = all.flatMap((edit, at) => (edit === 'add' ? [] : [row(id(at))]))
      const before = applyNetworks(NO_TABLES, complete(first))
      const entries = [
        ...ids('move').map(taskId => ({ removed: false, entry: row(taskId, '10.0.0.2') })),
        ...ids('drain').map(taskId => ({ entry: { ...row(taskId), state: ENDPOINT_DRAINING } })),
        ...ids('add').map(taskId => ({ removed: false, entry: row(taskId) })),
        ...ids('remove').map(taskId => ({ removed: true, entry: row(taskId) })),
      ]
      const changes = make(v1.Assignments, {
        endpoints: entries.map(change => ({ networkId: 'net', ...change })),
      })
      const after = applyNetworks(before, changes)
      const wanted = all.flatMap((edit, at) => {
        if (edit === 'remove') return []
        if (edit === 'drain') return [{ ...row(id(at)), state: ENDPOINT_DRAINING }]
        return [row(id(at), edit === 'move' ? '10.0.0.2' : '10.0.0.1')]
      })
      assert.deepEqual(rowsOf(after), wanted)
      const { removed, added } = rowChanges(rowsOf(before), rowsOf(after))
      const names = (rows: readonly EndpointEntry[]): string[] => rows.map(({ taskId }) => taskId)
      assert.deepEqual(names(removed), ids('drain').concat(ids('move'), ids('remove')).toSorted())
      assert.deepEqual(names(added), ids('drain').concat(ids('move'), ids('add')).toSorted())
      const again = applyNetworks(after, complete(structuredClone(wanted)))
      assert.equal(again, rowsOf(after).length === 0 ? again : after)
    })
    await fc.assert(property, { numRuns: 500 })
    t.pass('500 tables')
  },
)

t.test('a row that only changed position is not a change', async t => {
  const [a, b, c, d] = [row('a'), row('b'), row('c'), row('d')]
  t.same(rowChanges([c, a, b], [a, b, c, d]), { removed: [], added: [d] })
  t.same(rowChanges([c, a, b], [b, c]), { removed: [a], added: [] })
})
