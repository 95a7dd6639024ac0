// Goal: an outage around a deploy neither hides a bad release nor undoes a good one.
// Method: run the leader's loops in virtual time, and feed scripted responses to a real ledger,
// which is sampled every 15 s and for each query.
import t, { type Test } from 'tap'
import { RouteLedger } from '../../../../agent/proxy/haproxy/counters.ts'
import { parseStats } from '../../../../agent/proxy/haproxy/socket/stats.ts'
import { make } from '../../../../proto/codec.ts'
import { type StreamFrame, TaskState, v1 } from '../../../../proto/index.ts'
import { duplexPair } from '../../../../runtime/duplex.ts'
import { STACK_LABEL } from '../../../../services/compose/stack.ts'
import { runProxies } from '../../../support/proxy-traffic.ts'
import { SECOND } from '../../world.ts'
import { aCluster } from './cluster.ts'

const inStack = (name: string) => ({ annotations: { name, labels: { [STACK_LABEL]: 'shop' } } })
const SPEC = {
  ...inStack('web'),
  replicated: { replicas: 1 },
  routes: [{ host: 'shop.example.com', path: '/', port: 80 }],
}

async function aShop(t: Test) {
  const { w, deploy, service, images } = await aCluster(t, ['n1'])
  const ingress = { annotations: { name: 'ingress' }, driver: 'overlay', ingress: true }
  await w.store.update(tx =>
    tx.create('network', make(v1.Network, { id: 'ingress', spec: ingress })),
  )
  const ledger = new RouteLedger(w.clock)
  const counts = new Map<string, readonly [number, number]>()
  const sample = (): void => {
    const servers = new Map([...counts.keys()].map(id => [id, { taskId: id, isReady: true }]))
    ledger.assign(new Map([['b', { routeId: 'r', servers } as never]]))
    const rows = [...counts].map(([id, [all, bad]]) => `b,${id},${all},${all - bad},${bad}`)
    ledger.record(parseStats(['# pxname,svname,stot,hrsp_2xx,hrsp_5xx', ...rows].join('\n')))
  }
  let elapsed = 0
  /** Each task gets 10 requests per second, of which `errors` fail, or all in a bad release. */
  const serve = async (seconds: number, errors = 0): Promise<void> => {
    for (let second = 0; second < seconds; second++) {
      for (const { id, spec } of w.running(service('web').id)) {
        const [all, bad] = counts.get(id) ?? [0, 0]
        counts.set(id, [
          all + 10,
          bad + ([spec?.container?.image, ...images('db')].join().includes('bad') ? 10 : errors),
        ])
      }
      if (++elapsed % 15 === 0) sample()
      await w.run(SECOND)
    }
  }
  const release = (image: string) => deploy('web', image, { dependsOn: [{ service: 'db' }] }, SPEC)
  const report = (name: string, state: TaskState): void => {
    for (const task of w.tasks(service(name).id))
      if (task.desiredState <= TaskState.RUNNING) w.agent('n1').report(task, state)
  }
  /** New tasks of the image stay in this state. */
  const stall = (image: string, state: TaskState): void => {
    w.agent('n1').outcome = task =>
      task.spec?.container?.image === image ? state : TaskState.RUNNING
  }
  await deploy('db', 'db:1', null, inStack('db'))
  await release('web:1')
  await runProxies(w, () => {
    sample()
    return [ledger.countersOf('r') ?? {}]
  })
  const agent = w.agent('n1')
  const { onStream } = agent
  agent.onStream = request => {
    if (request.kind !== 'usage') return onStream(request)
    const frame = make(v1.StreamFrame, { streamId: request.id, usage: {}, end: true })
    w.dispatcher.attachStream({ nodeId: 'n1' }, frame, duplexPair<StreamFrame, StreamFrame>()[0])
  }
  await serve(30)
  return { w, service, deploy, serve, release, report, stall, images }
}

type Story = (shop: Awaited<ReturnType<typeof aShop>>) => Promise<void>

const BEFORE_BAD: Record<string, Story> = {
  'an outage that has just ended': async ({ serve }) => {
    await serve(25, 10)
    await serve(2)
  },
  'an outage in which a task died': async ({ serve, report }) => {
    await serve(30, 10)
    report('web', TaskState.FAILED)
    await serve(30)
  },
  'an outage that no request has followed': async ({ w, serve }) => {
    await serve(30, 10)
    await w.run(70 * SECOND)
  },
  'a restart of the database': async ({ w, serve, report }) => {
    await serve(30, 10)
    report('db', TaskState.FAILED)
    await w.run(20 * SECOND)
  },
  'another bad release': async ({ serve, release }) => {
    await release('web:bad0')
    await serve(30)
  },
  'errors on some pages': ({ serve }) => serve(30, 6),
}

for (const [name, story] of Object.entries(BEFORE_BAD))
  t.test(`a bad release is undone after ${name}`, async t => {
    const shop = await aShop(t)
    await story(shop)
    await shop.release('web:bad')
    await shop.serve(40)
    t.same(shop.images('web'), ['web:1'])
  })

for (const errors of [10, 7])
  t.test(`a good release is kept while an outage fails ${errors} of 10 requests`, async t => {
    const { serve, release, images } = await aShop(t)
    await serve(210)
    await serve(20, errors)
    await release('web:2')
    await serve(80, errors)
    t.same(images('web'), ['web:2'])
  })

for (const image of ['web:2', 'web:bad'])
  t.test(`the watch of ${image} outlasts an outage of the database`, async t => {
    const { serve, release, report, stall, images } = await aShop(t)
    await release(image)
    await serve(8)
    stall('db:1', TaskState.STARTING)
    report('db', TaskState.FAILED)
    await serve(90, 10)
    report('db', TaskState.RUNNING)
    await serve(45)
    t.same(images('web'), [image === 'web:2' ? image : 'web:1'])
  })

t.test('the watch of a release that crashes outlasts an outage of the database', async t => {
  const { w, release, report, stall, images } = await aShop(t)
  const crash = async (times: number): Promise<void> => {
    for (let round = 0; round < times; round++) {
      if (images('web').includes('web:2')) report('web', TaskState.FAILED)
      await w.run(20 * SECOND)
    }
  }
  await release('web:2')
  await w.run(12 * SECOND)
  stall('db:1', TaskState.STARTING)
  report('db', TaskState.FAILED)
  await crash(4)
  t.notSame(images('web'), ['web:1'])
  report('db', TaskState.RUNNING)
  await crash(12)
  t.same(images('web'), ['web:1'])
})

t.test('a service without routes is not judged by the responses of its client', async t => {
  const { deploy, serve, images, service } = await aShop(t)
  await deploy('db', 'db:bad', null, inStack('db'))
  await serve(100)
  t.same([images('db'), service('db').watch], [['db:bad'], null])
})
