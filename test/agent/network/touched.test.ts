// Goal: planning only the parts affected by a change produces the same commands as planning
// everything.
// Method: run both kinds of planning on random before-and-after tables, with load-balanced,
// published and plain services.
import assert from 'node:assert/strict'
import t from 'tap'
import * as fc from 'fast-check'
import { changeOf } from '../../../agent/network/nft/change.ts'
import { nftTables } from '../../../agent/network/nft/tables.ts'
import { planChanges } from '../../../agent/network/kernel/plan-change.ts'
import { planNetworks, type DataPlanePlan } from '../../../agent/network/plan/plan.ts'
import { touched } from '../../../agent/network/plan/touched.ts'
import { EndpointState, type NetworkTable } from '../../../proto/index.ts'
import { aState, aTable, aTask } from './builders.ts'

const frames = [
  aTable(5, ['h1', 'h2', 'h3'], {
    services: ['web', 'db', 'api'].map((name, i) => {
      return { serviceId: name, name, virtualIp: name === 'db' ? '' : `10.5.0.${200 + i}` }
    }),
  }),
  aTable(7, ['h1', 'h2'], {
    ingress: true,
    // Two services publish the same port, and the first service takes precedence.
    services: ['web', 'db', 'api'].map(name => {
      return { serviceId: name, name, ports: [{ target: 80, published: name === 'db' ? 81 : 80 }] }
    }),
  }),
]

interface Row {
  readonly last: number
  readonly node: string
  readonly serviceId: string
  readonly state: EndpointState
}

const row = fc.record<Row>({
  last: fc.integer({ min: 2, max: 9 }),
  node: fc.constantFrom('h1', 'h2', 'h3'),
  serviceId: fc.constantFrom('web', 'db', 'api', 'other', ''),
  state: fc.constantFrom(
    EndpointState.ENDPOINT_READY,
    EndpointState.ENDPOINT_READY,
    EndpointState.ENDPOINT_DRAINING,
  ),
})
const rows = fc.array(row, { maxLength: 12 })

function tablesOf(tasks: readonly Row[]): readonly NetworkTable[] {
  return frames.map((frame, k) => {
    const endpoints = tasks.map(({ last, node, ...init }, i) =>
      aTask(`t${i}`, `10.${5 + 2 * k}.0.${last}`, node, init),
    )
    return { ...frame, endpoints: aTable(1, [], { endpoints }).endpoints }
  })
}

function commandsOf(before: DataPlanePlan, after: DataPlanePlan): unknown {
  const kernel = planChanges(before, after)
  const [old, now] = [nftTables(before), nftTables(after)]
  const change = old.ip && now.ip && changeOf(old.ip, now.ip)
  const lines = (text = ''): readonly string[] =>
    text.split('\n').flatMap(line => {
      const [, head, list] = /^((?:add|delete) element .*) \{ (.*) \}$/.exec(line) ?? []
      return head === undefined ? line : (list?.split(', ') ?? []).map(each => `${head} ${each}`)
    })
  return [
    kernel?.ip.map(({ text }) => text).sort(),
    kernel?.bridge.map(({ text }) => text).sort(),
    [...lines(change?.text)].sort(),
  ]
}

t.test('a partial plan gives the same commands as a complete one', async () => {
  await fc.assert(
    fc.property(rows, rows, fc.nat(12), (first, other, kept) => {
      const second = [...first.slice(0, kept), ...other.slice(kept)]
      const [before, after] = [aState(tablesOf(first)), aState(tablesOf(second), 2)]
      const parts = touched(before, after)
      if (parts === undefined) return false
      const [less, more] = parts
      assert.deepEqual(
        commandsOf(planNetworks(less, 1500), planNetworks(more, 1500)),
        commandsOf(planNetworks(before, 1500), planNetworks(after, 1500)),
      )
      return true
    }),
    { numRuns: 500 },
  )
})

t.test('changing one task among thousands replans only its service', t => {
  const many = Array.from({ length: 5_000 }, (_, i) =>
    aTask(`t${i}`, `10.5.${i >> 8}.${i & 255}`, 'h2', { serviceId: `s${i % 250}` }),
  )
  const table = aTable(5, ['h1', 'h2'], { subnet: '10.5.0.0/16', endpoints: many })
  const less = { ...table, endpoints: table.endpoints.slice(1) }
  const sizes = touched(aState([table]), aState([less]))?.map(
    ({ networks }) => networks.get('network-5')?.endpoints.length,
  )
  t.strictSame(sizes, [20, 19])
  t.equal(touched(aState([table]), aState([table, frames[1] as NetworkTable])), undefined)
  t.end()
})
