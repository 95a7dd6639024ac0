// Goal: tasks are placed by measured usage, and as before when there are no measurements.
// Method: run the leader's loops in virtual time. The nodes have 4 CPUs and 8 GiB, and report what
// the real usage recorder reads from fake kernel files.
import t, { type Test } from 'tap'
import { WARM_UP_MS } from '../../../agent/usage/load.ts'
import { REPORT_EXPIRY_MS } from '../../../manager/state/store/load-reports.ts'
import { planMoves } from '../../../manager/workloads/rebalance/begin.ts'
import { REST_MS, SUSTAINED_MS, MoveDamper } from '../../../manager/workloads/rebalance/damper.ts'
import { explain } from '../../../manager/scheduler/explain.ts'
import { PlacementStrategy, type Service, type Task } from '../../../proto/index.ts'
import { SimClock } from '../../../runtime/clock.ts'
import type { FakeUsage } from '../../support/fake-kernel.ts'
import { type Measuring, measure } from '../measured.ts'
import { aService, aTask, aTaskSpec, aWorld, SECOND, type SpecInit } from '../world.ts'

const [MIB, GIB] = [2 ** 20, 2 ** 30]
const NODES = ['n1', 'n2', 'n3']
const REPORTED_MS = 12 * SECOND

async function aCluster(t: Test, more: Partial<Measuring> = {}, measured = NODES) {
  const w = await aWorld(t, NODES)
  /** Usage by service name. Other services use 10 MiB. */
  const uses = new Map<string, FakeUsage>()
  const task = ({ serviceName }: Task): FakeUsage =>
    uses.get(serviceName) ?? { memoryBytes: 10 * MIB }
  measure(w, measured, { task, ...more })
  const nodesOf = ({ id }: Service): string[] =>
    w
      .running(id)
      .map(({ nodeId }) => nodeId)
      .sort()
  const run = async (name: string, spec: SpecInit = {}): Promise<Service> => {
    const service = await w.create(aService(name, spec))
    await w.run(200)
    return service
  }
  const next = async (): Promise<string | undefined> =>
    nodesOf(await run(`next${w.store.version}`))[0]
  const update = ({ id }: Service): Promise<void> =>
    w.update(id, ({ task }) => ({ task: { ...task, forceUpdate: (task?.forceUpdate ?? 0) + 1 } }))
  /** Runs one task of 3 GiB on n1, and two small tasks on each other node. */
  const lopsided = async (usage: FakeUsage = { memoryBytes: 3 * GIB }): Promise<Service> => {
    uses.set('big', usage)
    const big = await run('big', on('==n1'))
    await run('small', { ...on('!=n1'), replicated: { replicas: 4 } })
    await w.run(REPORTED_MS)
    return big
  }
  return { w, uses, nodesOf, run, next, update, lopsided }
}

const on = (comparison: string): SpecInit => ({
  task: aTaskSpec({ placement: { constraints: [`node.hostname${comparison}`] } }),
})

t.test('a node whose one task uses 3 GiB is not preferred to two idle nodes', async t => {
  const { next, lopsided } = await aCluster(t)
  await lopsided()
  t.equal(await next(), 'n2')
})

t.test('without reports, the node with the fewest tasks is preferred', async t => {
  const { next, lopsided } = await aCluster(t, {}, [])
  await lopsided()
  t.equal(await next(), 'n1')
})

t.test('CPU counts, and page cache does not', async t => {
  for (const [usage, expected] of [
    [{ memoryBytes: MIB, cpus: 3 }, 'n2'],
    [{ memoryBytes: MIB, cacheBytes: 3 * GIB }, 'n1'],
  ] as const) {
    const { w, next, lopsided } = await aCluster(t)
    await lopsided(usage)
    await w.run(30 * SECOND)
    t.equal(await next(), expected)
  }
})

t.test('usage outside Skein counts, unless the nodes share a kernel', async t => {
  const outside = (id: string): FakeUsage => ({ memoryBytes: id === 'n1' ? GIB : 0 })
  for (const [kernel, expected] of [
    [{}, 'n2'],
    [{ bootId: 'shared' }, 'n1'],
  ] as const) {
    const { w, next } = await aCluster(t, { outside, ...kernel })
    await w.run(REPORTED_MS)
    t.equal(await next(), expected)
  }
})

t.test('a node that reports nothing is assumed to be like the others', async t => {
  const outside = (): FakeUsage => ({ memoryBytes: 2 * GIB })
  const { w, next } = await aCluster(t, { outside }, ['n1', 'n2'])
  await w.run(REPORTED_MS)
  t.same([await next(), await next(), await next(), await next()], [...NODES, 'n1'])
})

t.test('an unused reservation counts, and usage is not a limit', async t => {
  const { w, uses, run, next, nodesOf } = await aCluster(t)
  const reserving = (memoryBytes: number, node: string): SpecInit => ({
    task: { ...on(node).task, resources: { reservations: { memoryBytes } } },
  })
  uses.set('full', { memoryBytes: 8 * GIB }).set('half', { memoryBytes: 4 * GIB })
  await run('idle', reserving(6 * GIB, '==n1'))
  await run('full', on('==n2'))
  await run('half', on('==n3'))
  await w.run(REPORTED_MS)
  t.equal(await next(), 'n3')
  t.same(nodesOf(await run('fits', reserving(7 * GIB, '==n2'))), ['n2'])
})

t.test('replicas are spread first, also by an update, and binpack ignores usage', async t => {
  const { w, run, nodesOf, update, lopsided } = await aCluster(t)
  await lopsided()
  const web = await run('web', { replicated: { replicas: 3 } })
  t.same(nodesOf(web), NODES)
  const before = w.running(web.id).map(({ id }) => id)
  await update(web)
  await w.run(40 * SECOND)
  t.notOk(w.running(web.id).some(({ id }) => before.includes(id)))
  t.same(nodesOf(web), NODES)
  const task = aTaskSpec({ placement: { strategy: PlacementStrategy.BINPACK } })
  t.same(nodesOf(await run('packed', { task })), ['n2'])
})

t.test("a new task counts as its service's history until it has warmed up", async t => {
  const { w, uses, next, update, lopsided } = await aCluster(t)
  const big = await lopsided()
  await w.run(WARM_UP_MS)
  uses.set('big', { memoryBytes: 10 * MIB })
  await update(big)
  await w.run(5 * REPORTED_MS)
  t.equal(await next(), 'n2')
  await w.run(WARM_UP_MS + 3 * REPORTED_MS)
  t.equal(await next(), 'n1')
})

t.test('a burst of unknown services does not pile onto the emptiest node', async t => {
  const outside = (id: string): FakeUsage => ({ memoryBytes: id === 'n3' ? 0 : 500 * MIB })
  const { w, nodesOf } = await aCluster(t, { outside })
  await w.run(REPORTED_MS)
  const names = Array.from({ length: 15 }, (_, at) => `s${at}`)
  const services = await Promise.all(names.map(name => w.create(aService(name))))
  await w.run(SECOND)
  const placed = services.flatMap(nodesOf)
  t.same(
    NODES.map(id => placed.filter(node => node === id).length),
    [4, 4, 7],
  )
})

t.test('a task that is being replaced does not count against its node', async t => {
  const { w, uses, run, nodesOf, update } = await aCluster(t)
  uses.set('a', { memoryBytes: 3 * GIB }).set('rest', { memoryBytes: GIB })
  const a = await run('a')
  await run('rest', { ...on('!=n1'), replicated: { replicas: 2 } })
  await w.run(REPORTED_MS)
  await update(a)
  await w.run(REPORTED_MS)
  t.same(nodesOf(a), ['n1'])
  t.equal(w.tasks(a.id).length, 2)
})

t.test('reports are not stored, are limited to the node, and expire', async t => {
  const { w, lopsided } = await aCluster(t, {}, [])
  const [big] = w.running((await lopsided()).id)
  const { version } = w.store
  const tasks = [big?.id ?? '', 'unknown'].map(taskId => ({ taskId, memoryMib: 4e9 }))
  for (const id of ['n1', 'n2']) w.agent(id).send({ heartbeat: { load: { outside: {}, tasks } } })
  await w.run(2 * REPORT_EXPIRY_MS)
  const reported = () => w.store.view(tx => tx.loads?.snapshot()?.nodes)
  const sizes = (id: string) => [...(reported()?.get(id)?.tasks.values() ?? [])].map(s => s.memory)
  t.same([sizes('n1'), sizes('n2')], [[8 * GIB], []])
  t.equal(w.store.version, version)
  w.agent('n1').cut()
  w.connect('n1')
  w.agent('n2').silent = true
  await w.run(REPORT_EXPIRY_MS / 2)
  t.ok(reported()?.has('n1'))
  await w.run(2 * REPORT_EXPIRY_MS)
  t.equal(reported(), undefined)
})

t.test('the explanation shows the measurements', async t => {
  const { w, uses, run, lopsided } = await aCluster(t)
  await lopsided()
  uses.set('web', { memoryBytes: GIB })
  const web = await run('web', on('!=n3'))
  await w.run(REPORTED_MS)
  const [task] = w.running(web.id)
  const { scores, decidedBy } = w.store.view(tx => explain(task as Task, tx, w.clock.now()))
  const parts = scores.map(({ parts }) => Object.fromEntries(parts.map(p => [p.name, p.value])))
  t.equal(decidedBy, 'estimated utilization')
  t.has(parts, [
    { "this task's memory": 1 / 8, 'other used memory': 20 / 8_192 },
    { 'estimated utilization': 3 / 8, 'other used memory': 3 / 8 },
  ])
})

/** Runs six services, two per node. Those on n1 then grow to 2 GiB each. */
async function grown(t: Test, spec: SpecInit) {
  const cluster = await aCluster(t)
  const services: Service[] = []
  for (const name of 'abcdef') services.push(await cluster.run(name, spec))
  const resize = (memoryBytes: number): void => {
    for (const name of 'ad') cluster.uses.set(name, { memoryBytes })
  }
  resize(2 * GIB)
  const moves = (): number => cluster.w.store.view(tx => tx.list('task').length) - services.length
  return { ...cluster, services, resize, moves }
}

t.test('rebalance plans by usage, and nothing moves by itself', async t => {
  const { w, services, moves } = await grown(t, {})
  const plan = () => w.store.view(tx => planMoves(tx, { services, maxMoves: 0, nowMs: 0 }).moves)
  await w.run(REPORTED_MS)
  t.same(plan(), [], 'tasks that are warming up stay')
  await w.run(WARM_UP_MS + 2 * SUSTAINED_MS)
  t.match(plan(), { length: 1, 0: { reason: 'n1 is 50 % full and n2 is 1 % full' } })
  t.equal(moves(), 0)
})

t.test('automatic rebalancing ignores a peak and follows a lasting change once', async t => {
  const { w, resize, moves } = await grown(t, { rebalance: { auto: true } })
  resize(10 * MIB)
  await w.run(WARM_UP_MS)
  resize(2 * GIB)
  await w.run(60 * SECOND)
  resize(10 * MIB)
  await w.run(2 * SUSTAINED_MS)
  t.equal(moves(), 0)
  resize(2 * GIB)
  await w.run(3 * SUSTAINED_MS)
  t.equal(moves(), 1)
})

t.test('a service that moved because of its usage rests, except to spread replicas', async t => {
  const clock = new SimClock()
  const damper = new MoveDamper(clock)
  const task = aTask(aService('web'))
  const gain = { level: Infinity, difference: 1, reason: '', isByUsage: true }
  const minutesUntilAllowed = (): number => {
    for (let minutes = 0; ; minutes++) {
      const isAllowed = damper.allows(task, gain)
      damper.passed(isAllowed ? [task] : [])
      if (isAllowed) return minutes
      clock.advance(60_000)
    }
  }
  t.equal(minutesUntilAllowed(), SUSTAINED_MS / 60_000)
  t.ok(damper.allows(task, { ...gain, level: 0, isByUsage: false }))
  t.notOk(damper.allows(task, { ...gain, isByUsage: false }))
  t.equal(minutesUntilAllowed(), (REST_MS + SUSTAINED_MS) / 60_000)
})
