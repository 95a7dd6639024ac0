// Goal: a release is judged by its own tasks and routes, and only declarations excuse it.
// Method: deploy Compose files in virtual time, and give scripted responses to a real ledger.
import t, { type Test } from 'tap'
import { RouteLedger } from '../../../agent/proxy/haproxy/counters.ts'
import { parseStats } from '../../../agent/proxy/haproxy/socket/stats.ts'
import { withResponses } from '../../../manager/api/route/responses.ts'
import { make } from '../../../proto/codec.ts'
import { DeployState, type StreamFrame, type Task, TaskState, v1 } from '../../../proto/index.ts'
import { duplexPair } from '../../../runtime/duplex.ts'
import { isProvisional } from '../../../services/release/deploy-outcome.ts'
import { hasFailedRevision, isWatchOpen } from '../../../services/release/working-revision.ts'
import { runProxies } from '../../support/proxy-traffic.ts'
import { SECOND } from '../world.ts'
import { aLeader, MINUTE, ROOT } from './fixture.ts'

const ROUTED = 'x-skein: {routes: ["shop.test:80,tls=off"]}'
const imageOf = (task: Task): string => task.spec?.container?.image ?? ''

async function aShop(t: Test, { isOldAgent = false } = {}) {
  const s = await aLeader(t)
  const { w } = s
  const ingress = { annotations: { name: 'ingress' }, driver: 'overlay', ingress: true }
  await w.store.update(tx =>
    tx.create('network', make(v1.Network, { id: 'ingress', spec: ingress })),
  )
  const ledger = new RouteLedger(w.clock)
  /** Each task's responses with the statuses 200, 500 and 503. */
  const counts = new Map<string, Record<number, number>>()
  const sample = () => {
    const servers = new Map([...counts.keys()].map(id => [id, { taskId: id, isReady: true }]))
    ledger.assign(new Map([['b', { routeId: 'r', servers } as never]]))
    const rows = [...counts].map(
      ([id, { 200: ok = 0, 500: bad = 0, 503: closed = 0 }]) =>
        `b,${id},${ok + bad + closed},${ok},${bad + closed},${closed}`,
    )
    ledger.record(parseStats(['# pxname,svname,stot,hrsp_2xx,hrsp_5xx,wrew', ...rows].join('\n')))
    const route = ledger.countersOf('r')
    if (!route || !isOldAgent) return route ? [route] : []
    return [{ ...route, tasks: route.tasks.map(({ unavailable: _unavailable, ...task }) => task) }]
  }
  await runProxies(w, sample)
  const agent = w.agent('n1')
  const { onStream, outcome } = agent
  agent.onStream = request => {
    if (request.kind !== 'usage') return onStream(request)
    const frame = make(v1.StreamFrame, { streamId: request.id, usage: {}, end: true })
    w.dispatcher.attachStream({ nodeId: 'n1' }, frame, duplexPair<StreamFrame, StreamFrame>()[0])
  }
  const ignoreProbes = (): void => {
    const respond = agent.onStream
    agent.onStream = request => (request.kind === 'usage' ? undefined : respond(request))
  }
  /** The state that new tasks reach, and the status that they return, by image. */
  const [states, statuses] = [new Map<string, TaskState>(), new Map<string, number>()]
  agent.outcome = task => states.get(imageOf(task)) ?? outcome(task)
  const serve = async (seconds: number, step = 1): Promise<void> => {
    for (let second = 0; second < seconds; second += step) {
      for (const task of s.running('shop_web')) {
        const [own, status] = [counts.get(task.id) ?? {}, statuses.get(imageOf(task)) ?? 200]
        counts.set(task.id, { ...own, [status]: (own[status] ?? 0) + 10 })
      }
      sample()
      await s.run(step * SECOND, step * SECOND)
    }
  }
  const report = (name: string, state: TaskState): void => {
    for (const task of w.tasks(s.service(name).id))
      if (task.desiredState === TaskState.RUNNING) agent.report(task, state)
  }
  const stopDatabase = (): void => {
    states.set('db:1', TaskState.STARTING)
    report('shop_db', TaskState.FAILED)
  }
  const routeProblems = () => {
    const route = make(v1.RouteStatus, { id: 'r', state: 'serving' })
    return w.store.view(tx => withResponses(tx, route, sample(), w.clock.now())).problems
  }
  const release = (web: string, { keys = '', db = 'db:1', top = '' } = {}) =>
    s.deploy(
      ROOT,
      'shop',
      `${top}
volumes: {data: {}}
services:
  web: {image: "${web}", environment: {DB_HOST: db}, ${ROUTED}, ${keys}}
  db: {restart: always, image: "${db}", volumes: ["data:/data"]}`,
    )
  const images = (name = 'shop_web') => s.running(name).map(imageOf)
  const hasFailed = (): boolean => hasFailedRevision(s.service('shop_web'))
  const deploys = () => w.store.view(tx => tx.list('revision')).flatMap(it => it.outcome ?? [])
  return {
    ...s,
    states,
    statuses,
    serve,
    report,
    stopDatabase,
    ignoreProbes,
    routeProblems,
    release,
    images,
    hasFailed,
    deploys,
  }
}

async function aRunningShop(t: Test, keys = '', options = {}) {
  const s = await aShop(t, options)
  await s.release('web:1', { keys })
  await s.serve(30)
  return s
}

t.test('the errors of a site do not undo the update of the tool beside it', async t => {
  const s = await aShop(t)
  s.w.agent('n1').details = () => ({ container: { sockets: { names: ['tcp/8080'] } } })
  const file = (admin: string) =>
    `services:\n  web: {image: "web:1", ${ROUTED}}\n  admin: {image: "${admin}"}`
  await s.deploy(ROOT, 'shop', file('admin:1'))
  await s.serve(30)
  await s.deploy(ROOT, 'shop', file('admin:2'))
  await s.serve(15)
  s.statuses.set('web:1', 500)
  await s.serve(70)
  t.same([s.images('shop_admin'), s.service('shop_admin').watch], [['admin:2'], null])
})

for (const name of ['cache', 'db'])
  t.test(`another stack's crashing ${name} does not prevent a fallback`, async t => {
    const s = await aShop(t)
    await s.call(ROOT, 'createNetwork', { spec: { annotations: { name: 'proxy' } } })
    const eve = await s.user('eve', { stacks: ['shop', 'proxy'] })
    const shared = 'networks: {proxy: {external: true}}\nservices:'
    const bank = (image: string) => `${shared}
  web: {image: "${image}", environment: {DB_HOST: db}, networks: [default, proxy]}
  db: {restart: always, image: "db:1"}`
    await s.deploy(ROOT, 'bank', bank('web:1'))
    await s.deploy(eve, 'shop', `${shared}\n  ${name}: {image: "kv:1", networks: [proxy]}`)
    await s.run(90 * SECOND, 3 * SECOND)
    await s.deploy(ROOT, 'bank', bank('web:2'))
    await s.run(12 * SECOND)
    for (let round = 0; round < 4; round++) {
      s.crash('bank_web', 'web:2')
      s.crash(`shop_${name}`, 'kv:1')
      await s.run(10 * SECOND)
    }
    t.same(s.images('bank_web'), ['web:1'])
  })

for (const symptom of ['crashes', 'errors']) {
  const breakRelease = (s: Awaited<ReturnType<typeof aShop>>): void => {
    if (symptom === 'errors') s.statuses.set('web:2', 500)
    else {
      s.states.set('web:2', TaskState.FAILED)
      s.crash('shop_web', 'web:2')
    }
  }

  /** Releases web:2, which then fails for as long as its database is down. */
  const duringOutage = async (t: Test, keys = '') => {
    const s = await aRunningShop(t, keys)
    await s.release('web:2', { keys })
    await s.serve(12)
    s.stopDatabase()
    breakRelease(s)
    return s
  }

  t.test(`${symptom} during a neighbor's short restart do not fail a release`, async t => {
    const s = await duringOutage(t)
    await s.serve(35)
    s.states.clear()
    s.statuses.clear()
    s.report('shop_db', TaskState.RUNNING)
    await s.serve(130)
    t.same([s.images(), s.service('shop_web').watch], [['web:2'], null])
  })

  t.test(`a neighbor postpones the verdict on ${symptom} by a minute`, async t => {
    const s = await duringOutage(t)
    await s.serve(55)
    t.notOk(s.hasFailed())
    await s.serve(symptom === 'errors' ? 30 : 10)
    t.ok(s.hasFailed())
  })

  t.test(`depends_on excuses ${symptom} for ten minutes`, async t => {
    const s = await duringOutage(t, 'depends_on: [db]')
    await s.serve(590)
    t.notOk(s.hasFailed())
    await s.serve(symptom === 'errors' ? 40 : 700)
    t.ok(s.hasFailed())
  })

  for (const fault of [
    'keeps exiting with 0',
    'keeps exiting with 0 without a task history',
    'is on a node that answers no probes',
  ])
    t.test(`a dependency that ${fault} excuses ${symptom} for ten minutes`, async t => {
      const keys = 'depends_on: [db]'
      const s = await aRunningShop(t, keys)
      await s.release('web:2', { keys })
      await s.serve(12)
      const exits = fault.startsWith('keeps exiting')
      if (fault.endsWith('history'))
        await s.w.store.update(tx => {
          const { spec, ...cluster } = tx.cluster()
          tx.update('cluster', { ...cluster, spec: spec && { ...spec, taskHistoryLimit: 0 } })
        })
      if (exits) s.report('shop_db', TaskState.COMPLETE)
      else s.ignoreProbes()
      breakRelease(s)
      const serve = async (seconds: number): Promise<void> => {
        for (let left = seconds; left > 0 && !s.hasFailed(); left -= 10) {
          await s.serve(10, 2)
          if (exits) s.report('shop_db', TaskState.COMPLETE)
        }
      }
      await serve(570)
      t.notOk(s.hasFailed())
      await serve(symptom === 'errors' ? 150 : 1_000)
      t.ok(s.hasFailed())
    })
}

t.test('services that one release breaks do not postpone each other', async t => {
  const s = await aShop(t)
  const file = (image: string) => `services: {web: {image: "${image}"}, api: {image: "${image}a"}}`
  await s.deploy(ROOT, 'shop', file('app:1'))
  await s.run(30 * SECOND)
  await s.deploy(ROOT, 'shop', file('bad:1'))
  await s.run(25 * SECOND)
  t.same([s.images(), s.images('shop_api')], [['app:1'], ['app:1a']])
})

for (const [keys, state] of [
  ['', DeployState.DEPLOY_FAILED],
  ['depends_on: [db]', DeployState.DEPLOY_IN_PROGRESS],
] as const)
  t.test(`a service that a deploy adds crashes while db is down, with {${keys}}`, async t => {
    const s = await aShop(t)
    await s.deploy(
      ROOT,
      'shop',
      'volumes: {data: {}}\nservices: {db: {restart: always, image: "db:1", volumes: ["data:/data"]}}',
    )
    await s.run(30 * SECOND)
    await s.release('bad:1', { keys })
    await s.run(2 * SECOND)
    s.stopDatabase()
    await s.run(50 * SECOND)
    t.equal(s.deploys().at(-1)?.state, DeployState.DEPLOY_IN_PROGRESS)
    await s.run(5 * MINUTE, 2 * SECOND)
    t.equal(s.deploys().at(-1)?.state, state)
  })

t.test('the plan advises depends_on if a neighbor with data restarts too', async t => {
  const s = await aRunningShop(t)
  const isAdvised = async (...args: Parameters<typeof s.release>): Promise<boolean> => {
    const { steps } = await s.release(...args)
    await s.serve(90)
    return JSON.stringify(steps).includes('add depends_on: [db]')
  }
  t.ok(await isAdvised('web:2', { db: 'db:2' }))
  t.notOk(await isAdvised('web:3', { db: 'db:2' }))
  t.notOk(await isAdvised('web:4', { db: 'db:3', keys: 'depends_on: [db]' }))
})

for (const keys of ['', 'deploy: {update_config: {monitor: 20s}}'])
  t.test(`a maintenance page stays, but is no working revision, with {${keys}}`, async t => {
    const s = await aRunningShop(t, keys)
    s.statuses.set('web:closed', 503)
    await s.release('web:closed', { keys })
    await s.serve(150)
    t.same([s.images(), s.routeProblems().length], [['web:closed'], 1])
    const isWaiting = isWatchOpen(s.service('shop_web')) || s.deploys().some(isProvisional)
    t.notOk(isWaiting, 'commands that wait for the watch return')
    s.statuses.set('web:2', 500)
    await s.release('web:2')
    await s.serve(50)
    t.same(s.images(), ['web:1'])
  })

for (const seconds of [40, 150])
  t.test(`a warm-up of ${seconds} s is reported while it lasts, and then works`, async t => {
    const s = await aRunningShop(t)
    s.statuses.set('web:2', 503)
    await s.release('web:2')
    await s.serve(seconds)
    t.equal(s.routeProblems().length, 1)
    s.statuses.clear()
    await s.serve(12)
    t.same([s.routeProblems(), s.hasFailed()], [[], false])
    await s.serve(30)
    t.same([s.images(), s.service('shop_web').workingSpec], [['web:2'], null])
  })

t.test('errors from before a maintenance page do not excuse the release that ends it', async t => {
  const s = await aRunningShop(t)
  s.statuses.set('web:1', 500).set('web:closed', 503).set('web:2', 500)
  await s.serve(20)
  await s.release('web:closed')
  await s.serve(100)
  const { steps } = await s.release('web:2')
  t.match(
    JSON.stringify(steps),
    /a failed update returns to service revision 1 .*failure_action: continue/,
  )
  await s.serve(50)
  t.ok(s.hasFailed())
})

t.test('nothing is undone after the watch of a maintenance page', async t => {
  const s = await aRunningShop(t)
  s.statuses.set('web:2', 503)
  await s.release('web:2')
  await s.serve(100)
  s.statuses.set('web:2', 500)
  await s.serve(100)
  t.same(s.images(), ['web:2'])
})

for (const [name, change, isOldAgent] of [
  ['an atomic deploy', { top: 'x-skein: {atomic: true}' }, false],
  ['the counters of a 0.5 agent', {}, true],
] as const)
  t.test(`503 counts as an error in ${name}`, async t => {
    const s = await aRunningShop(t, '', { isOldAgent })
    s.statuses.set('web:2', 503)
    await s.release('web:2', change)
    await s.serve(50)
    t.same(s.images(), ['web:1'])
  })
