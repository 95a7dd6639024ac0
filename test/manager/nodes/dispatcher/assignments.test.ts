// Goal: the messages sent to an agent let it reconstruct its assignments exactly, and include no
// unnecessary messages or objects.
// Method: diff random assignment sets and apply the messages as an agent would, and build tables
// from hand-built objects.
import assert from 'node:assert'
import t from 'tap'
import * as fc from 'fast-check'
import { networkTable } from './network-table.ts'
import { applyNetworks, NO_TABLES } from '../../../../agent/tables/tables.ts'
import {
  EMPTY_SET,
  type NodeAssignmentSet,
  nodeSet,
} from '../../../../manager/nodes/dispatcher/assignments.ts'
import {
  assignmentsOf,
  completeSet,
  difference,
} from '../../../../manager/nodes/dispatcher/diff.ts'
import { peersOf } from '../../../../manager/nodes/dispatcher/peers.ts'
import { TableChanges } from '../../../../manager/nodes/dispatcher/table-changes.ts'
import { createMemoryStore } from '../../../../manager/state/store/memory-proposer.ts'
import { make } from '../../../../proto/codec.ts'
import {
  type Assignments,
  EndpointState,
  type NetworkTable,
  NodeState,
  type Task,
  TaskState,
  v1,
} from '../../../../proto/index.ts'
import { SimClock } from '../../../../runtime/clock.ts'
import { silentLog } from '../../../../runtime/log.ts'
import { seededRandom } from '../../../../runtime/random.ts'
import { aNetwork, aNode, aService, aTask, aTaskSpec } from '../../world.ts'

const newStore = () =>
  createMemoryStore({ clock: new SimClock(), random: seededRandom(1), log: silentLog })

/** An agent's state, reconstructed solely from the messages it receives. */
class Mirror {
  tasks = new Map<string, Task>()
  secrets = new Set<string>()
  tables = NO_TABLES
  revision = 0

  apply(m: Assignments): void {
    if (m.complete) Object.assign(this, new Mirror())
    else if (m.appliesTo !== this.revision) throw new Error('gap')
    this.revision = m.revision
    for (const task of m.tasks) this.tasks.set(task.id, task)
    for (const id of m.removedTasks) this.tasks.delete(id)
    for (const secret of m.secrets) this.secrets.add(secret.id)
    for (const id of m.removedSecrets) this.secrets.delete(id)
    this.tables = applyNetworks(this.tables, m)
  }
}

/** Serializes a table so that the order of its endpoints does not affect the result. */
const content = (table: NetworkTable | undefined): string =>
  JSON.stringify(table, (key, value: unknown) =>
    key === 'endpoints'
      ? (value as NetworkTable['endpoints']).toSorted((a, b) => (a.taskId < b.taskId ? -1 : 1))
      : value,
  )

const diffMessage = (before: NodeAssignmentSet, after: NodeAssignmentSet, from: number) => {
  const changes = difference(before, after, from, from + 1, new TableChanges())
  return changes && assignmentsOf(changes)
}

const service = aService('web')
const anySet = fc
  .record({
    tasks: fc.dictionary(
      fc.constantFrom('a', 'b', 'c', 'd'),
      fc.constantFrom(TaskState.READY, TaskState.RUNNING, TaskState.SHUTDOWN),
    ),
    secrets: fc.uniqueArray(fc.constantFrom('s1', 's2', 's3')),
    tables: fc.dictionary(
      fc.constantFrom('net1', 'net2'),
      fc.record({
        vni: fc.constantFrom(4097, 4098),
        entries: fc.dictionary(
          fc.constantFrom('x', 'y', 'z'),
          fc.record({
            address: fc.constantFrom('10.0.0.1', '10.0.0.2'),
            state: fc.constantFrom(EndpointState.ENDPOINT_STARTING, EndpointState.ENDPOINT_READY),
          }),
        ),
      }),
    ),
  })
  .map(
    (x): NodeAssignmentSet => ({
      ...EMPTY_SET,
      tasks: new Map(
        Object.entries(x.tasks).map(([id, desiredState]) => [
          id,
          aTask(service, { id, desiredState }),
        ]),
      ),
      secrets: new Map(x.secrets.map(id => [id, make(v1.Secret, { id, meta: { version: 1 } })])),
      networks: new Map(
        Object.entries(x.tables).map(([networkId, { vni, entries }]) => [
          networkId,
          make(v1.NetworkTable, {
            networkId,
            vni,
            endpoints: Object.entries(entries)
              .toSorted(([a], [b]) => (a < b ? -1 : 1))
              .map(([taskId, entry]) => ({ taskId, ...entry })),
          }),
        ]),
      ),
    }),
  )

t.test(
  'applying the messages in order yields the desired set, and equal sets produce no message',
  async t => {
    const follows = (sets: readonly NodeAssignmentSet[]): void => {
      const mirror = new Mirror()
      let sent: NodeAssignmentSet | undefined
      for (const set of sets) {
        const { revision } = mirror
        const message = sent
          ? diffMessage(sent, set, revision)
          : assignmentsOf(completeSet(set, revision + 1, new TableChanges()))
        if (message) mirror.apply(message)
        sent = set
        assert.equal(diffMessage(set, set, revision), undefined)
        for (const [id, table] of set.networks)
          assert.equal(content(mirror.tables.networks.get(id)), content(table))
        for (const [id, { desiredState }] of set.tasks)
          assert.equal(mirror.tasks.get(id)?.desiredState, desiredState)
        const sizes = ({ tasks, secrets }: Mirror, networks: { readonly size: number }) => [
          tasks.size,
          secrets.size,
          networks.size,
        ]
        assert.deepEqual(sizes(mirror, mirror.tables.networks), [
          set.tasks.size,
          set.secrets.size,
          set.networks.size,
        ])
      }
    }
    await fc.assert(fc.property(fc.array(anySet, { minLength: 1, maxLength: 6 }), follows))
    t.end()
  },
)

t.test('agents with the same table share one encoding of its change', async t => {
  const table = (...states: EndpointState[]) =>
    make(v1.NetworkTable, {
      networkId: 'net1',
      endpoints: states.map((state, n) => ({ taskId: `t${n}`, address: `10.0.0.${n}`, state })),
    })
  const [starting, ready] = [EndpointState.ENDPOINT_STARTING, EndpointState.ENDPOINT_READY]
  const set = (of: NetworkTable): NodeAssignmentSet => ({
    ...EMPTY_SET,
    networks: new Map([['net1', of]]),
  })
  const [before, after] = [set(table(starting, ready)), set(table(ready, ready, starting))]
  const shared = new TableChanges()
  const [one, other] = [7, 3].map(revision =>
    difference(before, after, revision, revision + 1, shared),
  )
  t.equal(one?.tables[0], other?.tables[0])
  t.match(one && assignmentsOf(one), {
    networks: { length: 0 },
    frames: { length: 0 },
    patches: [{ networkId: 'net1', added: [{ taskId: 't2' }] }],
  })
})

t.test('a status alone is not sent back to the agent', async t => {
  const task = aTask(service)
  const set = (task: Task): NodeAssignmentSet => ({
    ...EMPTY_SET,
    tasks: new Map([[task.id, task]]),
  })
  const later = { ...task, status: aTask(service, { status: { state: TaskState.FAILED } }).status }
  t.equal(diffMessage(set(task), set(later), 1), undefined)
  t.match(diffMessage(set(task), set({ ...later, desiredState: TaskState.SHUTDOWN }), 1)?.tasks, [
    { id: task.id },
  ])
})

t.test(
  'a node receives the objects that its active tasks reference, but not those of terminated tasks',
  async t => {
    const store = newStore()
    const spec = aTaskSpec({
      container: { image: 'x', secrets: [{ secretId: 's1', secretName: 'key' }] },
      networks: [{ target: 'network-back' }],
    })
    const networks = [{ networkId: 'network-back', address: '10.0.0.1', mac: '02:42:0a:00:00:01' }]
    const mine = aTask(service, { spec, networks })
    await store.update(tx => {
      tx.create('node', aNode('n1'))
      for (const id of ['s1', 's2'])
        tx.create('secret', make(v1.Secret, { id, spec: { annotations: { name: id } } }))
      tx.create('task', mine)
      tx.create('task', aTask(service, { nodeId: 'n2', spec, networks }))
      tx.create('task', aTask(service, { status: { state: TaskState.PENDING } }))
    })
    const table = make(v1.NetworkTable, {
      networkId: 'network-back',
      endpoints: [{ taskId: mine.id, nodeId: 'n1' }],
    })
    const set = () =>
      store.view(tx =>
        nodeSet(tx, 'n1', {
          get: () => ({ table, peers: peersOf(tx, table) }),
          neededBy: () => [],
        }),
      )
    t.same([...set().tasks.keys()], [mine.id])
    t.same([...set().secrets.keys()], ['s1'])
    t.same([...set().networks.keys()], ['network-back'])
    t.match([...set().peers.values()], [{ nodeId: 'n1', address: '192.168.0.2' }])
    await store.update(tx => {
      const task = tx.get('task', mine.id)
      if (task?.status)
        tx.update('task', { ...task, status: { ...task.status, state: TaskState.FAILED } })
    })
    t.same(
      [set().tasks.size, set().secrets.size, set().networks.size, set().peers.size],
      [1, 0, 0, 0],
    )
  },
)

t.test('a table contains the reachable endpoints with their names and states', async t => {
  const store = newStore()
  const networks = [
    { networkId: 'network-back', address: '10.0.0.1', mac: '02:42:0a:00:00:01', aliases: ['www'] },
  ]
  const named = aTaskSpec({ container: { image: 'x', hostname: 'host-{{.Task.Slot}}' } })
  await store.update(tx => {
    tx.create('node', aNode('n1'))
    tx.create('node', aNode('n3', { status: { state: NodeState.DOWN } }))
    tx.create('service', { ...service })
  })
  const table = (...tasks: Task[]) =>
    store.view(tx =>
      networkTable(tx, aNetwork('back', { vni: 4097, subnet: '10.0.0.0/24' }), {
        tasks,
        services: [],
      }),
    )
  const old = aTask(service, { networks, spec: named, desiredState: TaskState.SHUTDOWN })
  const next = (state: TaskState) =>
    aTask(service, { networks, spec: named, desiredState: TaskState.RUNNING, status: { state } })
  t.match(table(old).endpoints, [
    {
      names: ['web.1', `web.1.${old.id}`, 'host-1'],
      aliases: ['www'],
      state: EndpointState.ENDPOINT_DRAINING,
      mac: '02:42:0a:00:00:01',
    },
  ])
  t.match(table(old).services, [{ name: 'web', virtualIp: '' }])
  t.equal(table(old, next(TaskState.PREPARING)).endpoints[0]?.taskId, old.id)
  t.match(table(old, next(TaskState.STARTING)).endpoints, [
    { state: EndpointState.ENDPOINT_STARTING },
  ])
  const runs = next(TaskState.RUNNING)
  t.match(table(runs, old).endpoints, [{ state: EndpointState.ENDPOINT_READY }])
  const container = { health: 'unhealthy' }
  const sick = aTask(service, { networks, status: { state: TaskState.RUNNING, container } })
  t.match(table(sick).endpoints, [{ state: EndpointState.ENDPOINT_STARTING }])
  const absent = aTask(service, { networks, nodeId: 'n3' })
  t.match(table(absent).endpoints, [{ state: EndpointState.ENDPOINT_UNCONFIRMED }])
  t.match(table(runs, absent).endpoints, { length: 1 }, 'a fixed address has one endpoint')
  const replaced = { ...absent, desiredState: TaskState.SHUTDOWN }
  const leaving = { sinceMs: 1, waitMs: 2_000, withdrawnAtMs: 0, unacknowledged: '', stopFirst: '' }
  t.match(table({ ...replaced, leaving }).endpoints, [{ state: EndpointState.ENDPOINT_DRAINING }])
  t.same(table(replaced).endpoints, [], 'a replaced task on a node that is down has no endpoint')
  const unreplaced = { ...replaced, leaving: { ...leaving, withdrawnAtMs: 2, fallback: true } }
  t.match(table(unreplaced).endpoints, [{ state: EndpointState.ENDPOINT_FALLBACK }])
  t.match(table({ ...unreplaced, nodeId: 'n1' }).endpoints, [
    { state: EndpointState.ENDPOINT_UNREPLACED },
  ])
  t.same(table({ ...unreplaced, desiredState: TaskState.REMOVE }).endpoints, [])
  const once = table(old)
  const renamed = aTask(service, {
    networks,
    nodeId: 'n1',
    status: {
      state: TaskState.RUNNING,
      container: { macs: { 'network-back': 'de:ad:00:00:00:01' } },
    },
  })
  t.match(
    table(renamed).endpoints,
    [{ mac: 'de:ad:00:00:00:01' }],
    'uses the MAC address that the engine chose',
  )
  const again = store.view(tx =>
    networkTable(tx, aNetwork('back'), { tasks: [old], services: [] }, once),
  )
  t.equal(again.endpoints[0], once.endpoints[0], 'unchanged entries keep their identity')
})

t.test("a table includes each task's project and the service aliases", async t => {
  const store = newStore()
  const labels = { 'com.docker.stack.namespace': 'shop' }
  const target = 'network-back'
  const web = aService('shop_web', {
    annotations: { name: 'shop_web', labels },
    task: aTaskSpec({ networks: [{ target, aliases: ['web'] }] }),
  })
  await store.update(tx => {
    tx.create('node', aNode('n1'))
    tx.create('service', web)
    tx.create('network', aNetwork('back'))
    tx.create('network', aNetwork('in', { spec: { annotations: { name: 'in' }, ingress: true } }))
  })
  const networks = [
    { networkId: target, address: '10.0.0.1' },
    { networkId: 'network-in', address: '10.9.0.1' },
  ]
  const compose = { image: 'x', labels: { 'com.docker.compose.project': 'blog' } }
  const table = store.view(tx =>
    networkTable(tx, aNetwork('back'), {
      tasks: [
        aTask(web, { id: 'a', networks, serviceLabels: labels }),
        aTask(web, {
          id: 'b',
          networks: [{ networkId: target, address: '10.0.0.2' }],
          serviceId: '',
          containerWorkloadId: 'c',
          spec: aTaskSpec({ container: compose }),
        }),
      ],
      services: [web.id],
    }),
  )
  t.match(table.endpoints, [
    { taskId: 'a', project: 'shop', namedNetworks: 1 },
    { taskId: 'b', project: 'blog', namedNetworks: 1 },
  ])
  t.match(table.services, [{ name: 'shop_web', aliases: ['web'], project: 'shop' }])
})

t.test('a table says that it is sealed, and which tasks have only internal networks', async t => {
  const store = newStore()
  const web = aService('web')
  const back = aNetwork('back', { spec: { internal: true, sealed: true } })
  await store.update(tx => {
    tx.create('node', aNode('n1'))
    for (const network of [back, aNetwork('front')]) tx.create('network', network)
  })
  const on = (id: string, ...names: string[]) => ({
    id,
    networks: names.map(name => ({ networkId: `network-${name}`, address: `10.0.0.${id}` })),
  })
  const tasks = [
    aTask(web, on('1', 'back')),
    aTask(web, on('2', 'back', 'front')),
    aTask(web, { ...on('3', 'back'), localNetworks: [{ internal: false }] }),
    aTask(web, {
      ...on('4', 'back'),
      status: { state: TaskState.RUNNING, container: { onDefaultBridge: true } },
    }),
  ]
  const table = store.view(tx => networkTable(tx, back, { tasks, services: [] }))
  t.equal(table.sealed, true)
  t.strictSame(
    table.endpoints.map(({ internal }) => internal),
    [true, undefined, undefined, undefined],
  )
})
