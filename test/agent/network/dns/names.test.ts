// Goal: a name table that was updated incrementally equals one that was built from scratch.
// Method: generate random tasks of services with and without a virtual IP, and compare all names
// and addresses.
import assert from 'node:assert/strict'
import t from 'tap'
import * as fc from 'fast-check'
import { answer, nameTables, type NameTables } from '../../../../agent/network/dns/answer.ts'
import { EndpointState, type NetworkTable } from '../../../../proto/index.ts'
import { seededRandom } from '../../../../runtime/random.ts'
import { aState, aTable, aTask } from '../builders.ts'

const { ENDPOINT_READY, ENDPOINT_DRAINING } = EndpointState
const tasks = fc.array(
  fc.record({
    last: fc.integer({ min: 2, max: 7 }),
    serviceId: fc.constantFrom('web', 'db', ''),
    state: fc.constantFrom(ENDPOINT_READY, ENDPOINT_DRAINING),
    aliases: fc.subarray(['WWW', 'store']),
    names: fc.subarray(['one', 'Two']),
    project: fc.constantFrom('', 'shop'),
  }),
  { maxLength: 6 },
)
const tables = fc.tuple(tasks, tasks, fc.boolean())

const NAMES = ['web', 'db', 'tasks.web', 'tasks.www', 'www', 'store', 'one', 'two', '_80._tcp.web']
const SOURCES = ['10.1.0.2', '10.1.0.3', '10.1.0.254', '10.2.0.4', '10.2.0.99']

function tablesOf([first, second, hasVip]: typeof tables extends fc.Arbitrary<infer T>
  ? T
  : never) {
  const rows = [first, second].map((own, k) =>
    own.map(({ last, ...init }, i) => aTask(`t${i}`, `10.${k + 1}.0.${last}`, 'h1', init)),
  )
  const services = ['web', 'db'].map((name, i) => {
    const virtualIp = hasVip && i === 0 ? '10.1.0.200' : ''
    return { serviceId: name, name, virtualIp, ports: [{ target: 80 }] }
  })
  const made = rows.map((endpoints, k) => aTable(k + 1, ['h1', 'h2'], { services, endpoints }))
  return [...aState(made).networks.values()]
}

function answers(names: NameTables): unknown {
  return SOURCES.flatMap(source => [
    ...NAMES.flatMap(name =>
      ['A', 'SRV'].map(type => {
        const found = answer({ name, type }, source, names, seededRandom(1))
        if (found.kind === 'addresses') return [...found.addresses].sort()
        return found.kind === 'srv' ? found.records.map(each => each.target).sort() : found.kind
      }),
    ),
    answer({ name: '3.0.1.10.in-addr.arpa', type: 'PTR' }, source, names, seededRandom(1)).kind,
  ])
}

t.test('incrementally updated and freshly built name tables give the same responses', async () => {
  await fc.assert(
    fc.property(fc.array(tables, { minLength: 2, maxLength: 5 }), states => {
      let followed: NameTables | undefined
      let built: NameTables | undefined
      for (const state of states) {
        const next = tablesOf(state)
        followed = nameTables('h1', next, followed)
        // A new frame forces a new index, which inherits only the lost aliases.
        const copies = next.map((it): NetworkTable => ({ ...it, services: [...it.services] }))
        built = nameTables('h1', copies, built)
      }
      assert.deepEqual(followed && answers(followed), built && answers(built))
    }),
    { numRuns: 200 },
  )
})

t.test('reuses the network’s name table when only its rows change', t => {
  const before = tablesOf([[], [], false])
  const names = nameTables('h1', before)
  const after = before.map(table => ({ ...table, endpoints: [...table.endpoints] }))
  t.equal(nameTables('h1', after, names).networks[0], names.networks[0])
  const renamed = before.map(table => ({ ...table, name: 'other' }))
  t.not(nameTables('h1', renamed, names).networks[0], names.networks[0])
  t.end()
})
