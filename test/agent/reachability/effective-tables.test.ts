// Goal: the effective tables do not depend on the tables that came before them.
// Method: apply random edits to a table, and compare each version with a computation from scratch.
import assert from 'node:assert'
import * as fc from 'fast-check'
import t from 'tap'
import { EffectiveTables, effectiveEndpoints } from '../../../agent/reachability/effective.ts'
import type { ReachSnapshot } from '../../../agent/reachability/types.ts'
import { make } from '../../../proto/codec.ts'
import { EndpointState, v1 } from '../../../proto/index.ts'
import { applyEndpointEdits } from '../../../services/net/endpoint-list.ts'

const { ENDPOINT_READY, ENDPOINT_UNCONFIRMED, ENDPOINT_FALLBACK } = EndpointState
const REACH: ReachSnapshot = { isAllReachable: true, of: () => 'reachable' }

const anyEdit = fc
  .tuple(
    fc.constantFrom('a', 'b', 'c'),
    fc.constantFrom(undefined, ENDPOINT_READY, ENDPOINT_UNCONFIRMED, ENDPOINT_FALLBACK),
  )
  .map(([taskId, state]) => ({
    taskId,
    entry: state === undefined ? undefined : make(v1.EndpointEntry, { taskId, state }),
  }))

t.test('unverified endpoints are found after any sequence of changes', async t => {
  const property = fc.property(fc.array(fc.array(anyEdit, { maxLength: 3 })), versions => {
    const effective = new EffectiveTables()
    let table = make(v1.NetworkTable, { networkId: 'back' })
    for (const edits of versions) {
      table = { ...table, endpoints: applyEndpointEdits(table.endpoints, edits) }
      const { networks } = effective.of(new Map([['back', table]]), REACH)
      assert.deepEqual(networks.get('back')?.endpoints, effectiveEndpoints(table, REACH))
    }
  })
  await t.resolves(fc.assert(property))
})
