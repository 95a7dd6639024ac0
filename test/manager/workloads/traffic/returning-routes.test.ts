// Goal: a moved route returns from a failed successor, even if the same deploy has moved its
// previous service to another port, as when a reverse proxy is put in front of an application.
// Method: run the leader's loops with an in-memory agent, on which each image listens on one port.
import t, { type Test } from 'tap'
import { watchNotice } from '../../../../cli/wait/watch.ts'
import { pendingMoves, routeMoveText } from '../../../../manager/nodes/routes/moves.ts'
import { servingText } from '../../../../services/model/serving-text.ts'
import { watchText } from '../../../../services/model/watch-text.ts'
import { make } from '../../../../proto/codec.ts'
import {
  DependencyCondition,
  MountType,
  NodeState,
  type ServiceSpecInit,
  type Task,
  TaskState,
  UpdateFailureAction,
  UpdateOrder,
  v1,
} from '../../../../proto/index.ts'
import { MONITOR_MS } from '../../../../services/spec/default-monitor.ts'
import { pauseFinding } from '../../../../services/status/updates.ts'
import { caller } from '../../api/fixture.ts'
import { SECOND } from '../../world.ts'
import { aSite, spec } from './site.ts'

const PORTS: Record<string, number> = { v1: 80, v2: 81, f1: 90, f2: 90, f3: 91 }
const STOPS_FIRST = { update: { monitorMs: MONITOR_MS, order: UpdateOrder.STOP_FIRST } }
const ROLLS_BACK = {
  update: { monitorMs: MONITOR_MS, failureAction: UpdateFailureAction.FAILURE_ROLLBACK },
}

const on = (port: number, host = 'a.test') => ({ routes: [{ host, port }] })
const NEEDS_API = { rollout: { dependsOn: [{ service: 'api' }] } }
const imageOf = (task: Task): string => task.spec?.container?.image ?? ''

interface Variant {
  readonly api?: ServiceSpecInit
  /** If set, the successor exists before the move. */
  readonly front?: ServiceSpecInit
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

async function afterMove(t: Test, { api, front, isUnconnected }: Variant = {}) {
  const site = await aSiteWithPorts(t)
  const { agent, deploy, served, w, service, run } = site
  let crashing = ''
  const { outcome } = agent
  agent.outcome = task => (imageOf(task) === crashing ? TaskState.FAILED : outcome(task))
  const release = async (image: string) => {
    const update = { ...STOPS_FIRST.update, ...api?.update, order: UpdateOrder.STOP_FIRST }
    await deploy(
      spec('api', 'v2', isUnconnected ? api : { ...api, update }),
      spec('front', image, { ...front, ...on(90), ...(!isUnconnected && NEEDS_API) }),
    )
    await run(15 * SECOND)
  }
  const volume = make(v1.CreateVolumeRequest, { spec: { annotations: { name: 'data' } } })
  await site.control.createVolume(volume, caller)
  await deploy(spec('api', 'v1', { ...api, ...on(80) }), ...(front ? [spec('front', 'f0')] : []))
  await release('f1')
  t.same([served()['a.test'], new Set(site.images('api'))], ['f1:90', new Set(['v2'])])

  /** Returns every backend that the route has had since the crash. */
  const crash = async (electionStep = -1, leaderlessMs = 0) => {
    crashing = service('front').spec?.task?.container?.image ?? ''
    for (const task of w.running(service('front').id)) agent.report(task, TaskState.FAILED)
    await run(SECOND)
    const seen = new Set<string>()
    for (let step = 0; step < 240; step++) {
      if (step === electionStep) await w.reelect(leaderlessMs)
      await run(SECOND / 4)
      for (const backend of served()['a.test']?.split(',') ?? []) seen.add(backend)
    }
    return [...seen].filter(Boolean)
  }
  return { ...site, release, crash }
}

const VARIANTS: Record<string, Variant> = {
  'default settings': {},
  'another route on the new port': { api: { ...on(81, 'b.test'), replicated: { replicas: 3 } } },
  'a previous service that rolls back': { api: ROLLS_BACK },
  'a previous service with a short monitor': { api: { update: { monitorMs: 2 * SECOND } } },
  'a successor that falls back': { front: {} },
  'a successor that rolls back': { front: ROLLS_BACK },
}

for (const [name, variant] of Object.entries(VARIANTS))
  t.test(`the route returns, and moves with the fix: ${name}`, async t => {
    const { crash, release, served, run, images, w } = await afterMove(t, variant)
    t.same(await crash(), ['v1:80'])
    await run(140 * SECOND)
    t.match(served()['a.test'], /^(v1:80,?)+$/)
    await release('f2')
    await run(140 * SECOND)
    t.same([served()['a.test'], new Set(images('api'))], ['f2:90', new Set(['v2'])])
    for (const { watch, movingRoutes } of w.store.view(tx => tx.list('service')))
      t.same([watch, movingRoutes], [null, []])
  })

t.test("without depends_on, a successor's failure leaves the previous service alone", async t => {
  const { crash, run, images, service } = await afterMove(t, { isUnconnected: true })
  t.same(await crash(), [])
  await run(60 * SECOND)
  t.same([new Set(images('api')), service('api').watch], [new Set(['v2']), null])
})

t.test('an unconnected successor is still judged by its own responses', async t => {
  const { service } = await afterMove(t, { isUnconnected: true })
  t.ok(service('front').watch)
})

for (const step of [0, 16, 24, 48])
  t.test(`the route returns despite an election ${1 + step / 4} s after the crash`, async t => {
    const { crash, run, served } = await afterMove(t)
    t.same(await crash(step), ['v1:80'])
    await run(140 * SECOND)
    t.match(served()['a.test'], /^(v1:80,?)+$/)
  })

t.test('an election does not end the watch of a moved route', async t => {
  const { crash, run, w } = await afterMove(t)
  await w.reelect()
  await run(SECOND)
  t.same(await crash(), ['v1:80'])
})

t.test('the route returns from a successor that fails just before quorum is lost', async t => {
  const { crash } = await afterMove(t)
  t.same(await crash(0, 90 * SECOND), ['v1:80'])
})

t.test('the route returns from a successor whose first crash has prolonged its watch', async t => {
  const { crash, run, w, agent, service } = await afterMove(t)
  for (const task of w.running(service('front').id)) agent.report(task, TaskState.FAILED)
  await run(55 * SECOND)
  t.same(await crash(), ['v1:80'])
})

/** The successor crashes once, and its next task neither fails nor becomes ready. */
async function afterStall(t: Test, variant?: Variant) {
  const site = await afterMove(t, variant)
  const { w, agent, service } = site
  const { outcome } = agent
  agent.outcome = task => (imageOf(task) === 'f1' ? TaskState.STARTING : outcome(task))
  for (const task of w.running(service('front').id)) agent.report(task, TaskState.FAILED)
  await site.run(20 * SECOND)
  const recover = () => {
    agent.outcome = outcome
    for (const task of w.store.view(tx => tx.tasksOfService(service('front').id)))
      if (task.status?.state === TaskState.STARTING) agent.report(task, TaskState.RUNNING)
  }
  return { ...site, recover }
}

for (const [name, variant] of Object.entries(VARIANTS)) {
  t.test(`the route returns from a successor that stays down, with ${name}`, async t => {
    const { run, served, release } = await afterStall(t, variant)
    await run(25 * SECOND)
    t.match(served()['a.test'], /^(v1:80,?)+$/)
    await release('f2')
    t.equal(served()['a.test'], 'f2:90', 'a corrected release takes over')
  })
}

for (const name of ['default settings', 'a previous service that rolls back']) {
  t.test(`a successor that recovers late waits for a deploy, with ${name}`, async t => {
    const { w, recover, run, served, release, images } = await afterStall(t, VARIANTS[name])
    await run(25 * SECOND)
    recover()
    await run(140 * SECOND)
    t.match(served()['a.test'], /^(v1:80,?)+$/, 'it may need the revision that was undone')
    t.match(
      w.store.view(pendingMoves).map(move => routeMoveText(move)),
      [/until the stack is deployed again/],
    )
    await release('f1')
    t.same([served()['a.test'], new Set(images('api'))], ['f1:90', new Set(['v2'])])
  })
}

t.test('the route moves again when the previous service is resumed', async t => {
  const { recover, run, served, images, control, service } = await afterStall(t)
  await run(25 * SECOND)
  recover()
  await run(70 * SECOND)
  await control.pauseUpdate({ id: service('api').id, paused: false }, caller)
  await run(15 * SECOND)
  t.same([served()['a.test'], images('api')], ['f1:90', ['v2']])
})

t.test('the route returns from a successor that stays down through a loss of quorum', async t => {
  const { w, run, served } = await afterStall(t)
  await w.reelect(900 * SECOND)
  await run(55 * SECOND)
  t.equal(served()['a.test'], 'v1:80')
})

t.test('a loss of quorum does not undo a move that works', async t => {
  const { w, run, served, images, service } = await afterMove(t)
  await w.reelect(900 * SECOND)
  await run(15 * SECOND)
  t.same([served()['a.test'], images('api'), service('api').watch], ['f1:90', ['v2'], null])
})

t.test('a successor that recovers in time keeps the route', async t => {
  const { w, service, recover, run, served, images } = await afterStall(t)
  t.match(
    watchText(service('api'), w.clock.now()),
    /watched for up to \d+s.*revision 1 is restored/,
  )
  t.match(watchNotice([service('api')], w.clock.now()), /for up to 5\d\ds/)
  recover()
  await run(180 * SECOND)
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

t.test('a service that cannot fall back does not wait for its successor for ever', async t => {
  const mounts = [{ type: MountType.VOLUME, source: 'data', target: '/data' }]
  const { run, service, images } = await afterStall(t, { api: { task: { container: { mounts } } } })
  await run(180 * SECOND)
  t.same([images('api'), service('api').watch], [['v2'], null])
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

t.test('status names the successor, even if the deploy was repeated', async t => {
  const { crash, release, service } = await afterMove(t)
  await release('f1')
  await crash()
  t.match(pauseFinding(service('api'), [])?.message, /front failed after taking over its route/)
})

t.test('a successor that has lost its route is not said to serve', async t => {
  const { crash, run, served, w, agent, service } = await afterMove(t)
  // These nodes answer no probes, so the dependency would excuse any other exit code.
  const { details } = agent
  agent.details = (task, state) =>
    state === TaskState.FAILED ? { container: { exitCode: 127 } } : details(task, state)
  await crash()
  agent.outcome = () => TaskState.RUNNING
  await run(140 * SECOND)
  const tasks = w.running(service('front').id)
  t.same([served()['a.test'], tasks.length], ['v1:80', 1])
  t.equal(servingText(service('front'), tasks), 'it has no working revision to return to')
})

t.test('a new image that has run on the data stays', async t => {
  const mounts = [{ type: MountType.VOLUME, source: 'data', target: '/data' }]
  const { crash, w, service } = await afterMove(t, { api: { task: { container: { mounts } } } })
  const before = w.running(service('api').id)
  t.same(await crash(), [])
  t.same([w.running(service('api').id), pauseFinding(service('api'), [])], [before, undefined])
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

for (const image of ['f1', 'v2'])
  t.test(`a route that was handed over early returns if ${image} fails`, async t => {
    const site = await afterDependentMove(t, UpdateOrder.START_FIRST, DEPENDENCY_HEALTHY)
    const { agent, run, served } = site
    const { outcome, details } = agent
    agent.outcome = task =>
      imageOf(task) === image && outcome(task) === TaskState.RUNNING
        ? TaskState.FAILED
        : outcome(task)
    agent.details = (task, state) =>
      state === TaskState.FAILED ? { container: { exitCode: 127 } } : details(task, state)
    await run(120 * SECOND)
    t.equal(served()['a.test'], 'v1:80,v1:80')
  })
