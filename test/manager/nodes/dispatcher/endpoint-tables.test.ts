// Goal: incrementally updated tables equal tables built from the whole store, and unchanged entries
// keep their identity.
// Method: apply random changes to tasks, nodes, services and networks.
import assert from 'node:assert'
import * as fc from 'fast-check'
import t from 'tap'
import { networkTable } from './network-table.ts'
import { applyNetworks, hasSums, NO_TABLES } from '../../../../agent/tables/tables.ts'
import {
  EMPTY_SET,
  isLive,
  type NodeAssignmentSet,
} from '../../../../manager/nodes/dispatcher/assignments.ts'
import {
  assignmentsOf,
  completeSet,
  resumedSet,
} from '../../../../manager/nodes/dispatcher/diff.ts'
import { EndpointRows } from '../../../../manager/nodes/dispatcher/endpoint-rows.ts'
import { TableResumption } from '../../../../manager/nodes/dispatcher/resumption.ts'
import { TableChanges } from '../../../../manager/nodes/dispatcher/table-changes.ts'
import { NetworkTables } from '../../../../manager/nodes/dispatcher/tables.ts'
import { createMemoryStore } from '../../../../manager/state/store/memory-proposer.ts'
import type { ReadTx, Store, Tx } from '../../../../manager/state/store/types.ts'
import { make } from '../../../../proto/codec.ts'
import { type NetworkTable, NodeState, TaskState, v1 } from '../../../../proto/index.ts'
import { SimClock } from '../../../../runtime/clock.ts'
import { silentLog } from '../../../../runtime/log.ts'
import { seededRandom } from '../../../../runtime/random.ts'
import { aNetwork, aNode, aService, aTask, aTaskSpec } from '../../world.ts'

const NODES = ['n1', 'n2']
const TASKS = ['a', 'b', 'c']
const NETWORKS = ['network-x', 'network-y']
const targets = NETWORKS.map(target => ({ target }))
const service = aService('web', { task: aTaskSpec({ networks: targets }) })

type Step = (tx: Tx) => void

const taskStep = fc
  .record({
    id: fc.constantFrom(...TASKS),
    nodeId: fc.constantFrom('', ...NODES),
    state: fc.constantFrom(
      TaskState.PENDING,
      TaskState.STARTING,
      TaskState.RUNNING,
      TaskState.FAILED,
    ),
    desiredState: fc.constantFrom(TaskState.RUNNING, TaskState.SHUTDOWN),
    networks: fc.subarray(NETWORKS),
    address: fc.constantFrom('10.0.0.1', '10.0.0.2'),
  })
  .map(
    ({ id, state, networks, address, ...init }): Step =>
      tx => {
        const status = { state }
        const attachments = networks.map(networkId => ({ networkId, address }))
        const task = aTask(service, { id, ...init, status, networks: attachments, createdOrder: 1 })
        const known = tx.get('task', id)
        // If two tasks have the same address, their creation order determines which one is listed.
        const ordered = { ...task, createdOrder: TASKS.indexOf(id) }
        if (known) tx.update('task', { ...ordered, meta: known.meta })
        else tx.create('task', ordered)
      },
  )

const otherStep = fc.oneof(
  fc.constantFrom(...TASKS).map(
    (id): Step =>
      tx =>
        tx.delete('task', id),
  ),
  fc
    .record({
      id: fc.constantFrom(...NODES),
      state: fc.constantFrom(NodeState.NODE_READY, NodeState.SUSPECT, NodeState.DOWN),
      address: fc.constantFrom('192.168.0.1:1', '192.168.0.2:1'),
    })
    .map(
      ({ id, ...status }): Step =>
        tx => {
          const known = tx.get('node', id)
          const node = { ...aNode(id, { status, description: { hostname: id } }) }
          if (known) tx.update('node', { ...node, meta: known.meta })
          else tx.create('node', node)
        },
    ),
  fc.constantFrom(...NODES).map(
    (id): Step =>
      tx =>
        tx.delete('node', id),
  ),
  fc.constantFrom('one', 'two').map(
    (project): Step =>
      tx => {
        const known = tx.get('service', service.id)
        const labels = { 'com.docker.stack.namespace': project }
        const spec = service.spec && { ...service.spec, annotations: { name: 'web', labels } }
        if (known) tx.update('service', { ...service, spec, meta: known.meta })
        else tx.create('service', { ...service, spec })
      },
  ),
  fc.subarray(NODES).map(
    (nodes): Step =>
      tx => {
        const known = tx.get('network', 'network-x')
        const gateways = nodes.map(nodeId => ({ nodeId, address: `10.0.9.${nodeId.slice(1)}` }))
        if (known) tx.update('network', { ...known, gateways })
      },
  ),
)

const fromScratch = (tx: ReadTx, id: string): NetworkTable | undefined => {
  const network = tx.get('network', id)
  const tasks = tx.list('task').filter(task => task.nodeId !== '' && isLive(task))
  return network && networkTable(tx, network, { tasks, services: [] })
}

const steps = fc.array(fc.oneof({ weight: 3, arbitrary: taskStep }, otherStep), { maxLength: 30 })

async function emptyStore(): Promise<Store> {
  const deps = { clock: new SimClock(), random: seededRandom(1), log: silentLog }
  const store = createMemoryStore(deps)
  await store.update(tx => {
    for (const name of ['x', 'y']) tx.create('network', aNetwork(name))
    for (const id of NODES) tx.create('node', aNode(id))
  })
  return store
}

t.test('incrementally updated tables equal tables built from scratch', async () => {
  await fc.assert(
    fc.property(steps, async all => {
      const store = await emptyStore()
      const tables = new NetworkTables()
      store.view(tx => tables.reset(tx))
      const known = new Map(NETWORKS.map(id => [id, store.view(tx => tables.get(tx, id))]))
      let touched = new Set<string>()
      store.watch(({ changes }) =>
        store.view(tx => {
          for (const change of changes) for (const id of tables.notice(tx, change)) touched.add(id)
        }),
      )
      for (const step of all) {
        touched = new Set()
        await store.update(step)
        store.view(tx => {
          for (const id of NETWORKS) {
            tables.prepare(tx, id)
            const now = tables.get(tx, id)
            assert.deepEqual(now?.table, fromScratch(tx, id))
            const before = known.get(id)
            if (!touched.has(id)) assert.equal(now, before)
            for (const entry of now?.table.endpoints ?? []) {
              const old = before?.table.endpoints.find(({ taskId }) => taskId === entry.taskId)
              if (JSON.stringify(old) === JSON.stringify(entry)) assert.equal(entry, old)
            }
            known.set(id, now)
          }
        })
      }
    }),
  )
})

/** Builds the tables for all networks as a newly elected leader would. */
function setOf(tx: ReadTx, tables: NetworkTables, ids: readonly string[]): NodeAssignmentSet {
  tables.reset(tx)
  const known = ids.flatMap(id => tables.get(tx, id) ?? [])
  return { ...EMPTY_SET, networks: new Map(known.map(({ table }) => [table.networkId, table])) }
}

t.test(
  'a reconnecting agent receives only the table changes and ends up with complete tables',
  async () => {
    const networks = fc.subarray(NETWORKS)
    await fc.assert(
      fc.property(steps, steps, steps, networks, networks, async (old, seen, lost, had, has) => {
        const store = await emptyStore()
        for (const step of old) await store.update(step)
        const { version } = store
        // The agent has applied changes that its last heartbeat did not report.
        for (const step of seen) await store.update(step)
        const shared = new TableChanges()
        const before = store.view(tx => {
          const set = setOf(tx, new NetworkTables(), had)
          return applyNetworks(NO_TABLES, assignmentsOf(completeSet(set, 1, shared)))
        })
        for (const step of lost) await store.update(step)
        const tables = new NetworkTables()
        store.view(tx => {
          const set = setOf(tx, tables, has)
          const since = new TableResumption(store, tables).since(tx, version)
          assert.ok(since)
          const kept = { networks: new Set(before.networks.keys()), since }
          const assignments = assignmentsOf(resumedSet(set, 1, shared, kept))
          const after = applyNetworks(before, assignments)
          assert.deepEqual(after.networks, set.networks)
          assert.ok(hasSums(after, assignments))
          assert.deepEqual(
            assignments.networks.map(({ networkId }) => networkId),
            has.filter(id => !had.includes(id)),
          )
        })
      }),
    )
  },
)

t.test('large tables can be built in parts while tasks are added and removed', async t => {
  const store = await emptyStore()
  const aTaskAt = (at: number) =>
    aTask(service, {
      id: `t${at}`,
      networks: [{ networkId: 'network-x', address: `10.0.${at >> 8}.${at & 255}` }],
    })
  await store.update(tx => {
    for (let at = 0; at < 900; at++) tx.create('task', aTaskAt(at))
  })
  const tables = new NetworkTables()
  store.view(tx => tables.reset(tx))
  store.watch(({ changes }) =>
    store.view(tx => {
      for (const change of changes) tables.notice(tx, change)
    }),
  )
  let parts = 1
  for (; store.view(tx => tables.prepare(tx, 'network-x')); parts++)
    await store.update(tx => {
      tx.delete('task', `t${parts}`)
      tx.create('task', aTaskAt(900 + parts))
    })
  t.equal(parts, 5)
  store.view(tx => t.same(tables.get(tx, 'network-x')?.table, fromScratch(tx, 'network-x')))
})

t.test('a node that connects from another port changes no table', async t => {
  const store = await emptyStore()
  const networks = [{ networkId: 'network-x', address: '10.0.0.1' }]
  await store.update(tx => tx.create('task', aTask(service, { nodeId: 'n1', networks })))
  const tables = new NetworkTables()
  const concerned = (address: string): readonly string[] =>
    store.view(tx => {
      const [before, after] = [
        aNode('n1'),
        aNode('n1', { status: { ...aNode('n1').status, address } }),
      ]
      return [...tables.notice(tx, { kind: 'node', before, after })]
    })
  t.same(concerned('127.0.0.1:2'), [])
  t.same(concerned('127.0.0.2:1'), ['network-x'])
})

t.test('a task keeps its endpoint when its new address is noticed before the old one', async t => {
  const at = (address: string) => make(v1.EndpointEntry, { taskId: 'a', address })
  const rows = new EndpointRows([at('10.0.0.1')])
  rows.update(['10.0.0.2'], () => ({ entry: at('10.0.0.2'), ownerId: '' }))
  rows.update(['10.0.0.1'], () => undefined)
  t.same(rows.entries, [at('10.0.0.2')])
})
