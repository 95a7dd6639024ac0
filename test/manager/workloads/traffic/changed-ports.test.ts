// Goal: a route moves even if the same deploy moves its previous service to another port, as when
// a reverse proxy is put in front of an application.
// Method: run the leader's loops with an in-memory agent, on which each image listens on one port.
import t, { type Test } from 'tap'
import {
  DependencyCondition,
  NodeState,
  type ServiceSpecInit,
  type Task,
  TaskState,
  UpdateOrder,
} from '../../../../proto/index.ts'
import { MONITOR_MS } from '../../../../services/spec/default-monitor.ts'
import { SECOND } from '../../world.ts'
import { aSite, spec } from './site.ts'

const PORTS: Record<string, number> = { v1: 80, v2: 81, f1: 90, f2: 90, f3: 91 }
const STOPS_FIRST = { update: { monitorMs: MONITOR_MS, order: UpdateOrder.STOP_FIRST } }

const on = (port: number, host = 'a.test') => ({ routes: [{ host, port }] })
const NEEDS_API = { rollout: { dependsOn: [{ service: 'api' }] } }
const imageOf = (task: Task): string => task.spec?.container?.image ?? ''

interface Variant {
  readonly api?: ServiceSpecInit
  /** Whether no `depends_on` connects the two services. */
  readonly isUnconnected?: boolean
}

async function aSiteWithPorts(t: Test) {
  const site = await aSite(t)
  site.agent.details = task => ({
    container: { listeners: { ports: [PORTS[imageOf(task)] ?? 1] } },
  })
  site.agent.outcome = task => {
    const listens = task.routePorts.every(port => port === PORTS[imageOf(task)])
    return listens ? TaskState.RUNNING : TaskState.STARTING
  }
  return site
}

async function afterMove(t: Test, { api, isUnconnected }: Variant = {}) {
  const site = await aSiteWithPorts(t)
  const { agent, deploy, served, w, service, run } = site
  let crashing = ''
  const { outcome } = agent
  agent.outcome = task => (imageOf(task) === crashing ? TaskState.FAILED : outcome(task))
  const release = async (image: string) => {
    const update = { ...STOPS_FIRST.update, ...api?.update, order: UpdateOrder.STOP_FIRST }
    await deploy(
      spec('api', 'v2', isUnconnected ? api : { ...api, update }),
      spec('front', image, { ...on(90), ...(!isUnconnected && NEEDS_API) }),
    )
    await run(15 * SECOND)
  }
  await deploy(spec('api', 'v1', { ...api, ...on(80) }))
  await release('f1')
  t.same([served()['a.test'], new Set(site.images('api'))], ['f1:90', new Set(['v2'])])

  /** Returns every backend that the route has had since the crash. */
  const crash = async () => {
    crashing = service('front').spec?.task?.container?.image ?? ''
    for (const task of w.running(service('front').id)) agent.report(task, TaskState.FAILED)
    await run(SECOND)
    const seen = new Set<string>()
    for (let step = 0; step < 240; step++) {
      await run(SECOND / 4)
      for (const backend of served()['a.test']?.split(',') ?? []) seen.add(backend)
    }
    return [...seen].filter(Boolean)
  }
  return { ...site, crash }
}

for (const isUnconnected of [true, false])
  t.test(
    `a successor's failure leaves the previous service alone, ${isUnconnected ? 'without' : 'with'} depends_on`,
    async t => {
      const { crash, run, images, service } = await afterMove(t, { isUnconnected })
      t.same(await crash(), [])
      await run(60 * SECOND)
      t.same([new Set(images('api')), service('api').watch], [new Set(['v2']), null])
    },
  )

t.test('an unconnected successor is still judged by its own responses', async t => {
  const { service } = await afterMove(t, { isUnconnected: true })
  t.ok(service('front').watch)
})

t.test('a loss of quorum does not undo a move that works', async t => {
  const { w, run, served, images, service } = await afterMove(t)
  await w.reelect(900 * SECOND)
  await run(15 * SECOND)
  t.same([served()['a.test'], images('api'), service('api').watch], ['f1:90', ['v2'], null])
})

t.test('an outage of the node undoes nothing, however long it lasts', async t => {
  const { w, agent, run, served, images, service } = await afterMove(t)
  agent.silent = true
  await w.run(900 * SECOND)
  t.equal(w.store.view(tx => tx.get('node', 'n1'))?.status?.state, NodeState.DOWN)
  agent.silent = false
  agent.connect()
  for (const name of ['api', 'front'])
    for (const task of w.running(service(name).id)) agent.report(task, TaskState.FAILED)
  await run(140 * SECOND)
  t.same([served()['a.test'], images('api'), service('api').watch], ['f1:90', ['v2'], null])
})

t.test('a successor that is scaled to zero leaves the previous service alone', async t => {
  const { deploy, run, images } = await afterMove(t)
  await deploy(spec('api', 'v2'), spec('front', 'f1', { ...on(90), replicated: { replicas: 0 } }))
  await run(140 * SECOND)
  t.same(images('api'), ['v2'])
})

async function afterSwap(t: Test, settings: ServiceSpecInit) {
  const site = await afterMove(t, { api: on(81, 'b.test') })
  await site.run(140 * SECOND)
  await site.deploy(
    spec('api', 'v1', { ...settings, ...on(80) }),
    spec('front', 'f3', { ...settings, ...on(91, 'b.test') }),
  )
  await site.run(15 * SECOND)
  return site
}

t.test('services that swap routes and ports do not wait for each other', async t => {
  const { run, served, w } = await afterSwap(t, STOPS_FIRST)
  t.same(served(), { 'a.test': 'v1:80', 'b.test': 'f3:91' })
  await run(140 * SECOND)
  for (const { watch, movingRoutes } of w.store.view(tx => tx.list('service')))
    t.same([watch, movingRoutes], [null, []])
})

t.test('a failure after a swap undoes only the failed service', async t => {
  const { crash, images } = await afterSwap(t, STOPS_FIRST)
  await crash()
  t.same([images('front'), images('api')], [['f1'], ['v1']])
})

t.test('a swap takes no route from tasks that still serve', async t => {
  const { served } = await afterSwap(t, {
    update: { monitorMs: MONITOR_MS, order: UpdateOrder.START_FIRST },
  })
  t.same(served(), { 'a.test': 'f1:90', 'b.test': 'v2:81' })
})

t.test('a successor that works leaves the tasks alone', async t => {
  const { run, w, service } = await afterMove(t)
  const ids = () => w.running(service('api').id).map(({ id }) => id)
  const before = ids()
  await run(140 * SECOND)
  t.same([ids(), service('api').movingRoutes], [before, []])
})

async function afterDependentMove(t: Test, order: UpdateOrder, condition: DependencyCondition) {
  const site = await aSiteWithPorts(t)
  const api = { update: { monitorMs: MONITOR_MS, order }, replicated: { replicas: 2 } }
  const rollout = { dependsOn: [{ service: 'api', condition }] }
  await site.deploy(spec('api', 'v1', { ...api, ...on(80) }))
  await site.deploy(spec('api', 'v2', api), spec('front', 'f1', { ...on(90), rollout }))
  return site
}

const { DEPENDENCY_STARTED, DEPENDENCY_HEALTHY } = DependencyCondition

for (const order of [UpdateOrder.START_FIRST, UpdateOrder.STOP_FIRST])
  for (const condition of [DEPENDENCY_STARTED, DEPENDENCY_HEALTHY])
    t.test(`a successor may await the update: order ${order}, condition ${condition}`, async t => {
      const { run, served, images, w } = await afterDependentMove(t, order, condition)
      if (order === UpdateOrder.START_FIRST)
        t.equal(served()['a.test'], 'v1:80,v1:80', 'the new task may still open the port')
      await run(60 * SECOND)
      t.same([served()['a.test'], images('api')], ['f1:90', ['v2', 'v2']])
      await run(140 * SECOND)
      for (const { watch, movingRoutes } of w.store.view(tx => tx.list('service')))
        t.same([watch, movingRoutes], [null, []])
    })
