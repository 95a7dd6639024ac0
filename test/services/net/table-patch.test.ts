// Goal: a patch transforms any version of a table into any other, is compact, and cannot be applied
// to a different table.
// Method: encode and apply patches between random pairs of tables, and measure them for one large
// service.
import assert from 'node:assert'
import * as fc from 'fast-check'
import t from 'tap'
import { codec, make } from '../../../proto/codec.ts'
import { EndpointState, type NetworkTable, v1 } from '../../../proto/index.ts'
import { applyEndpointEdits } from '../../../services/net/endpoint-list.ts'
import { patchOf, patched } from '../../../services/net/table-patch.ts'

const patches = codec(v1.TablePatch)
const gateways = [
  { nodeId: 'n1', address: '10.0.0.251' },
  { nodeId: 'n2', address: '10.0.0.252' },
]
const { ENDPOINT_STARTING: STARTING, ENDPOINT_READY: READY } = EndpointState

const namesOf = (taskId: string) => [
  [],
  ['', `.${taskId}`],
  ['web.1', `web.1.${taskId}`],
  ['web.1', `web.1.${taskId}`, 'host-1'],
  ['solo', '0123456789ab'],
]
const anyEndpoint = (taskId: string) =>
  fc
    .record({
      address: fc.constantFrom('10.0.0.1', '10.0.0.1', '10.0.0.2'),
      mac: fc.constantFrom('', '02:42:0a:00:00:01'),
      ipv6Address: fc.constantFrom('', 'fd00::1'),
      nodeId: fc.constantFrom('n1', 'n2', 'without-gateway'),
      serviceId: fc.constantFrom('web', 'db', ''),
      names: fc.constantFrom(...namesOf(taskId)),
      aliases: fc.constantFrom([], ['www']),
      weight: fc.nat(1),
      ports: fc.constantFrom([], [{ target: 80 }]),
      project: fc.constantFrom('', 'shop'),
      namedNetworks: fc.nat(1),
      internal: fc.constantFrom(undefined, true),
      nameservers: fc.constantFrom([], ['10.0.0.53']),
      links: fc.constantFrom([], ['db:sql']),
      routePorts: fc.constantFrom([], [0, 80]),
      exposedPort: fc.constantFrom(0, 8080),
    })
    .map(fields => make(v1.EndpointEntry, { taskId, ...fields }))
const anyState = fc.constantFrom(STARTING, READY, EndpointState.ENDPOINT_DRAINING)
const anyServices = fc
  .tuple(fc.subarray(['a', 'b', 'c']), fc.constantFrom('', '10.0.0.200'))
  .map(([ids, virtualIp]) => ids.map(serviceId => ({ serviceId, virtualIp })))

/**
 * Generates two versions of a task's endpoint. Either may be absent, and they often differ only
 * slightly.
 */
const anyHistory = (taskId: string) =>
  fc
    .tuple(anyEndpoint(taskId), anyEndpoint(taskId), anyState, anyState, fc.nat(5), fc.nat(13))
    .map(([one, other, was, is, kind, field]) => {
      const key = Object.keys(other)[field + 1] as keyof typeof other
      const old = { ...one, state: was }
      const later = [old, { ...one, state: is }, other, { ...old, [key]: other[key] }, old][kind]
      return [kind === 4 ? undefined : old, later] as const
    })

t.test('a patch gives exactly the later table', async t => {
  const histories = fc.tuple(...['a', 'b', 'c', 'd', 'e', 'f'].map(anyHistory))
  const property = fc.property(histories, anyServices, anyServices, (tasks, ...services) => {
    const table = (at: 0 | 1): NetworkTable => ({
      ...make(v1.NetworkTable, { networkId: 'net', gateways, services: services[at] ?? [] }),
      endpoints: tasks.flatMap(history => history[at] ?? []),
    })
    const [before, after] = [table(0), table(1)]
    const result = patched(before, patches.decode(patches.encode(patchOf(before, after))))
    assert.deepStrictEqual(result, after)
    for (const [old, now] of tasks)
      if (old && old === now) assert.ok(result.endpoints.includes(old))
  })
  await fc.assert(property, { numRuns: 2_000 })
  t.pass('2,000 pairs of tables')
})

const empty = make(v1.NetworkTable, { networkId: 'net', name: 'back', gateways })
function withTasks(table: NetworkTable, count: number, state: EndpointState): NetworkTable {
  const edits = Array.from({ length: count }, (_, n) => {
    const taskId = String(n).padStart(25, 'x')
    const entry = make(v1.EndpointEntry, {
      taskId,
      address: `10.0.1.${n}`,
      mac: '02:42:0a:00:01:01',
      nodeId: 'n1',
      serviceId: 's'.repeat(25),
      names: [`web.${n}`, `web.${n}.${taskId}`],
      aliases: ['web'],
      state,
    })
    return { taskId, entry }
  })
  return { ...table, endpoints: applyEndpointEdits(table.endpoints, edits) }
}

t.test('a new task takes less than 80 bytes, and a state change about one byte', async t => {
  const starting = withTasks(empty, 100, STARTING)
  const bytes = (before: NetworkTable, after: NetworkTable) =>
    patches.encode(patchOf(before, after)).length
  t.ok(bytes(empty, starting) < 8_000, `${bytes(empty, starting)} bytes`)
  t.ok(bytes(starting, withTasks(starting, 100, READY)) < 120)
})

t.test('rejects a patch for a different table', async t => {
  const [two, three] = [withTasks(empty, 2, READY), withTasks(empty, 3, READY)]
  const patch = patchOf(two, three)
  t.throws(() => patched(three, patch), /network back: expected 2 endpoints, not 3/)
  t.throws(() => patched({ ...two, gateways: [] }, patch), /at least 1 gateways/)
  t.throws(() => patched(two, { ...patch, added: [] }), /missing from the patch/)
  t.throws(() => patched(two, { ...patch, steps: [800] }), RangeError)
})
