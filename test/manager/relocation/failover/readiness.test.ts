// Goal: a policy is reported as ready only if the failover would succeed now, and moves, drains and
// failovers choose the same destination.
// Method: build a cluster in an in-memory store, and run the evaluation loop in virtual time.
import { Registry } from 'prom-client'
import t, { type Test } from 'tap'
import { controlHandlers } from '../../../../manager/api/control.ts'
import { loopDeps } from '../../../../manager/controller/loop.ts'
import { createMemoryStore } from '../../../../manager/state/store/memory-proposer.ts'
import { failoverEvaluator } from '../../../../manager/relocation/failover/readiness-loop.ts'
import { type InitOf, make } from '../../../../proto/codec.ts'
import { type Node, NodeState, Reachability, v1 } from '../../../../proto/index.ts'
import { SimClock } from '../../../../runtime/clock.ts'
import { silentLog } from '../../../../runtime/log.ts'
import { seededRandom } from '../../../../runtime/random.ts'
import { advance } from '../../../agent/builders.ts'
import { aDescription } from '../../fake-agent.ts'
import { aNode, aService, aTask } from '../../world.ts'
import { LOCAL, mounting } from '../../workloads/drain/cluster.ts'

type TaskInit = InitOf<typeof v1.TaskSpec>
const LARGE = { resources: { reservations: { nanoCpus: 3e9 } } }
const POLICY = { afterMs: 60_000, maxAgeMs: 120_000 }

async function cluster(t: Test, nodeIds = ['n1', 'n2']) {
  const clock = new SimClock(1_000_000)
  const store = createMemoryStore({ clock, random: seededRandom(2), log: silentLog })
  const deps = { store, clock, random: seededRandom(1), log: silentLog, registry: new Registry() }
  await store.update(tx => {
    tx.create('cluster', make(v1.Cluster, { id: 'c', spec: {} }))
    const volumeLeases = ['a', 'b'].map(volume => ({ id: volume, volume }))
    for (const id of nodeIds) {
      const description = {
        ...aDescription(id),
        hasWatchdog: true,
        volumeLeaseIds: ['a', 'b'],
      }
      tx.create('node', aNode(id, { description, volumeLeases }))
    }
  })
  const loop = failoverEvaluator(loopDeps({ ...deps, isReachable: async () => true }))
  loop.start()
  t.teardown(() => loop.stop())
  const control = controlHandlers({ ...deps, nodeId: () => 'n1' })
  const run = (name: string, nodeId: string, task: TaskInit) =>
    store.update(tx => {
      const service = aService(name, { task })
      tx.create('service', service)
      tx.create('task', aTask(service, { nodeId }))
    })
  const change = (id: string, fields: Partial<Node>) =>
    store.update(tx => tx.update('node', { ...tx.resolve('node', id), ...fields }))
  return {
    store,
    control,
    run,
    change,
    lose: (id: string) =>
      change(id, {
        status: make(v1.NodeStatus, { state: NodeState.DOWN, fenced: true, sinceMs: clock.now() }),
      }),
    failOver: (id: string) => control.failoverVolume({ id, toNode: '', force: false }, LOCAL),
    /** Adds a service on n1 with a volume of the same name, which has a policy and a backup. */
    database: async (id: string, task: TaskInit = {}) => {
      const backup = {
        repository: 's3:b',
        everyMs: 60_000,
        snapshot: 's',
        capturedAtMs: clock.now(),
      }
      const volume = { id, spec: { annotations: { name: id } }, copies: [{ nodeId: 'n1' }], backup }
      await store.update(tx =>
        tx.create('volume', make(v1.Volume, { ...volume, failover: POLICY })),
      )
      await run(id, 'n1', { ...mounting(id), ...task })
    },
    problems: async (afterMs = 5_000) => {
      await advance(clock, afterMs, 1_000)
      return store.view(tx => tx.list('volume').map(volume => volume.failoverProblem))
    },
  }
}

t.test('the result follows the cluster, and is written only when it changes', async t => {
  const { store, control, database, run, problems } = await cluster(t)
  await database('a', LARGE)
  t.strictSame(await problems(), [''])
  await run('other', 'n2', LARGE)
  t.match(await problems(), [/a\.1 cannot run on n2: insufficient cpu/])
  await store.update(tx => tx.delete('task', tx.tasksOnNode('n2')[0]?.id ?? ''))
  t.strictSame(await problems(), [''])
  t.strictSame(await problems(110_000), ['the latest backup is more than 2m0s old'])
  const version = (): number => store.view(tx => tx.version)
  const before = version()
  await problems(130_000)
  t.equal(version(), before)
  await control.setVolumeFailover({ id: 'a', policy: null }, LOCAL)
  t.strictSame(await problems(), [undefined])
})

t.test('a host path beside the volume is reported before it blocks the failover', async t => {
  const { store, control, database, problems, lose, failOver } = await cluster(t)
  const copies = [{ nodeId: 'n1', state: v1.PathCopy.State.CONTENT, users: ['a.1'] }]
  await store.update(tx => tx.create('path', make(v1.HostPath, { id: '/app/my.cnf', copies })))
  const mounts = [...mounting('a').container.mounts, { source: '/app/my.cnf', target: '/my.cnf' }]
  await database('a', { container: { image: 'db:1', mounts } })
  const reason = /a\.1 cannot run on n2: path \/app\/my\.cnf is on node n1/
  t.match(await problems(), [reason])
  t.match(await control.setVolumeFailover({ id: 'a', policy: POLICY }, LOCAL), {
    warnings: [reason],
  })
  await lose('n1')
  await t.rejects(failOver('a'), reason)
})

t.test('a volume cannot fail over from a manager that the quorum needs', async t => {
  const { database, change, problems } = await cluster(t, ['n1', 'n2', 'n3'])
  await database('a')
  const manager = make(v1.ManagerStatus, { reachability: Reachability.REACHABLE })
  for (const id of ['n1', 'n2']) await change(id, { manager })
  t.strictSame(await problems(), ['the managers would have no quorum without n1'])
  await change('n3', { manager })
  t.strictSame(await problems(), [''])
})

t.test('two volumes of one node do not count on the same capacity', async t => {
  const { database, problems, lose, failOver } = await cluster(t)
  for (const name of ['a', 'b']) await database(name, LARGE)
  t.match(await problems(), [/^$/, /insufficient cpu/])
  await lose('n1')
  await failOver('a')
  await t.rejects(failOver('b'), /insufficient cpu/)
})

t.test('a move, a drain and a failover all skip a node that lacks capacity', async t => {
  const { control, database, run, lose, failOver } = await cluster(t, ['n1', 'n2', 'n3'])
  await database('a', LARGE)
  await run('large', 'n2', LARGE)
  for (const name of ['x', 'y']) await run(name, 'n3', {})
  const move = { toNodeId: 'n3' }
  t.match(await control.planDrain({ id: 'n1', moveData: true }, LOCAL), { volumes: [move] })
  t.match(await control.moveVolume(make(v1.MoveVolumeRequest, { id: 'a' }), LOCAL), {
    volume: { move },
  })
  await control.cancelVolumeMove({ id: 'a' }, LOCAL)
  await lose('n1')
  t.match(await failOver('a'), { volume: { move } })
})

t.test('a volume cannot fail over from a node without a watchdog', async t => {
  const { database, change, problems } = await cluster(t)
  await database('a')
  await change('n1', { description: make(v1.NodeDescription, { volumeLeaseIds: ['a'] }) })
  t.match(await problems(), [/n1 has no working fencing watchdog/])
})
