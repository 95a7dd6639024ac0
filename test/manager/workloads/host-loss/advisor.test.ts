// Goal: the advice names each service that one lost node would stop, with the cause, to those who
// may view the service, and its cost is bounded.
// Method: store hand-built clusters without control loops, and call the advisor or the API.
import t from 'tap'
import { listProblems } from '../../../../manager/api/cluster/problems.ts'
import {
  CHECK_LIMIT_MS,
  HostLossAdvisor,
  type HostLossDeps,
  NODES_MIN,
  REUSE_FACTOR,
} from '../../../../manager/workloads/host-loss/advisor.ts'
import { type InitOf, make } from '../../../../proto/codec.ts'
import { type Node, Reachability, TaskState, v1 } from '../../../../proto/index.ts'
import { LOG_FORMAT } from '../../../../proto/log-format.ts'
import { frozen, type Objects } from '../../../services/status/support.ts'
import { caller } from '../../api/fixture.ts'
import { aNode, aService, aTask, aTaskSpec } from '../../world.ts'
import { mounting } from '../drain/cluster.ts'

type Workload = readonly [name: string, nodeId: string, task?: InitOf<typeof v1.TaskSpec>]

const cpus = (count: number) => ({ resources: { reservations: { nanoCpus: count * 1e9 } } })
const TWO = [aNode('n1'), aNode('n2')]
const READY = { failover: { afterMs: 60_000, maxAgeMs: 120_000 }, failoverProblem: '' }

const aVolume = (id: string, init: InitOf<typeof v1.Volume> = {}) =>
  make(v1.Volume, { id, spec: { annotations: { name: id } }, copies: [{ nodeId: 'n1' }], ...init })

async function cluster(node: readonly Node[], workloads: readonly Workload[], more: Objects = {}) {
  const service = workloads.map(([name, , task]) =>
    aService(name, { task: aTaskSpec(task) }, { owner: name }),
  )
  const world = await frozen({
    cluster: [make(v1.Cluster, { id: 'c', spec: {}, logFormat: LOG_FORMAT })],
    node,
    service,
    task: service.map((each, at) => aTask(each, { nodeId: workloads[at]?.[1] ?? '' })),
    ...more,
  })
  const advisor = (deps: Partial<HostLossDeps> = {}) =>
    new HostLossAdvisor({
      ...world.deps,
      addresses: undefined,
      onlyCopies: () => new Map(),
      ...deps,
    })
  const risks = async (deps?: Partial<HostLossDeps>) =>
    (await advisor(deps).assess()).risks.map(
      ({ service, node, code, reason }) => `${service} ${node} ${code}: ${reason}`,
    )
  return { world, advisor, risks }
}

t.test('each node is checked against the capacity that is really free', async t => {
  const three = [...TWO, aNode('n3')]
  const roomy = await cluster(three, [
    ['a', 'n1', cpus(3)],
    ['b', 'n2', cpus(3)],
  ])
  t.same(await roomy.risks(), [], 'n3 has room for either, although not for both')
  const full = await cluster(TWO, [
    ['a', 'n1', cpus(3)],
    ['b', 'n2', cpus(2)],
    ['c', 'n2'],
  ])
  t.same(await full.risks(), [
    'a n1 capacity: no other node has room for its reservations',
    'b n2 capacity: no other node has room for its reservations',
  ])
})

t.test('replicas that are already pending do not count as left', async t => {
  const service = aService('api', { replicated: { replicas: 5 }, task: aTaskSpec(cpus(3)) })
  const task = ['n1', 'n2'].map((nodeId, at) => aTask(service, { nodeId, slot: at + 1 }))
  const { advisor } = await cluster(TWO, [], { service: [service], task })
  const [risk] = (await advisor().assess()).risks
  t.has(risk, { replicas: 5, lostReplicas: 1, leftReplicas: 1 })
})

t.test('a volume is a risk unless it can fail over', async t => {
  const risks = async (volume: InitOf<typeof v1.Volume>, ...others: readonly Workload[]) => {
    const database: Workload = ['db', 'n1', { ...mounting('data'), ...cpus(2) }]
    return (
      await cluster(TWO, [database, ...others], { volume: [aVolume('data', volume)] })
    ).risks()
  }
  t.same(await risks({}), ['db n1 data: volume data is on the node, and has no failover policy'])
  t.same(await risks({ ...READY, failoverProblem: 'no backup' }), [
    'db n1 data: volume data is on the node, and is not ready to fail over',
  ])
  t.same(await risks(READY), [])
  t.same(
    await risks(READY, ['web', 'n1', cpus(2)], ['api', 'n2', cpus(1)]),
    [
      'api n2 capacity: no other node has room for its reservations',
      'db n1 capacity: no other node has room for its reservations',
    ],
    'the replicas without data take the capacity first',
  )
})

t.test('a replacement that would start without its anonymous volume is a risk', async t => {
  const service = aService('pg')
  const status = { state: TaskState.RUNNING, anonymousVolumes: { names: { '/pgdata': 'abc' } } }
  const { risks } = await cluster(TWO, [], {
    service: [service],
    task: [aTask(service, { status })],
  })
  t.same(await risks(), [
    'pg n1 data: would start without the data in the anonymous volume at /pgdata',
  ])
})

t.test('a built image with one copy is a risk', async t => {
  const { risks } = await cluster(TWO, [
    ['app', 'n1'],
    ['web', 'n1'],
  ])
  const onlyCopies = () => new Map([['n1', new Map([['service-app', 'image app:dev']])]])
  t.same(await risks({ onlyCopies }), ['app n1 image: no other node has image app:dev'])
})

t.test('nothing is replaced without a quorum, and one node gets no advice', async t => {
  const manager = aNode('n1', { manager: { reachability: Reachability.REACHABLE } })
  const workloads: readonly Workload[] = [
    ['a', 'n1'],
    ['b', 'n2'],
  ]
  t.same(await (await cluster([manager, aNode('n2')], workloads)).risks(), [
    'a n1 quorum: the managers would have no quorum without n1',
  ])
  const alone = await cluster([manager], [['a', 'n1']])
  t.same(await alone.advisor().assess(), {
    risks: [],
    nodes: 0,
    checkedNodes: 0,
    crowdedGroups: [],
  })
})

t.test('a slow check covers the riskiest nodes, and its result is reused', async t => {
  const nodes = Array.from({ length: 40 }, (_, at) => aNode(`n${40 - at}`))
  const { world, advisor } = await cluster(nodes, [['db', 'n1', mounting('data')]], {
    volume: [aVolume('data')],
  })
  let reads = 0
  const view: HostLossDeps['store']['view'] = read => {
    reads += 1
    world.clock.stall(CHECK_LIMIT_MS / 5)
    return world.store.view(read)
  }
  const slow = advisor({ store: { view } })
  const beganMs = world.clock.monotonic()
  const [first, concurrent] = [slow.assess(), slow.assess()]
  await world.run(100)
  t.match(await first, { nodes: 40, checkedNodes: NODES_MIN, risks: [{ service: 'db' }] })
  const [tookMs, before] = [world.clock.monotonic() - beganMs, reads]
  t.equal(await concurrent, await first)
  t.equal(await slow.assess(), await first)
  t.equal(reads, before)
  await world.run(REUSE_FACTOR * tookMs)
  const later = slow.assess()
  await world.run(100)
  t.not(await later, await first)
})

t.test('a limited user sees only the own stack, and only on request', async t => {
  const grant = { rights: ['view'], stacks: ['blog'] }
  const { world, advisor } = await cluster(
    TWO,
    [
      ['blog', 'n1', cpus(3)],
      ['shop', 'n2', cpus(3)],
    ],
    {
      role: [make(v1.Role, { id: 'r', spec: { annotations: { name: 'crew' }, ...grant } })],
      credential: [
        make(v1.Credential, { id: 'k', spec: { annotations: { name: 'k' }, roles: ['crew'] } }),
      ],
    },
  )
  const deps = { ...world.deps, nodeId: () => 'n1', hostLoss: () => advisor().assess() }
  const person = { credentialId: 'k', name: 'blogger', via: 'cli' } as const
  const own = await listProblems(deps, { hostLoss: true }, { ...caller, role: 'person', person })
  t.same(
    own.hostLoss?.risks.map(({ service }) => service),
    ['blog'],
  )
  const all = await listProblems(deps, { hostLoss: true }, caller)
  t.equal(all.hostLoss?.risks.length, 2)
  t.same(all.problems, [], 'a risk is not a problem, so it causes no alert')
  t.equal((await listProblems(deps, { hostLoss: false }, caller)).hostLoss, null)
})
