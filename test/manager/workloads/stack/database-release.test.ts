// Goal: a release that changes a database and its clients runs in order, and the database is
// judged only by its own tasks.
// Method: run the leader's loops in virtual time. Clients fail unless they use the database's port.
import t, { type Test } from 'tap'
import { make } from '../../../../proto/codec.ts'
import {
  DependencyCondition,
  RestartCondition,
  type StreamFrame,
  type Task,
  TaskState,
  UpdateOrder,
  v1,
} from '../../../../proto/index.ts'
import { duplexPair } from '../../../../runtime/duplex.ts'
import { problemsIn } from '../../../services/status/support.ts'
import { runProxies } from '../../../support/proxy-traffic.ts'
import { SECOND } from '../../world.ts'
import { aStack, spec } from './fixture.ts'

const { COMPLETE, FAILED, RUNNING, STARTING } = TaskState
const DB = { service: 'db', condition: DependencyCondition.DEPENDENCY_STARTED }
const MIGRATED = { service: 'migrate', condition: DependencyCondition.DEPENDENCY_COMPLETED }
const restart = { condition: RestartCondition.ON_FAILURE, delayMs: 5 * SECOND }
const portOf = (task?: Task): string | undefined => task?.spec?.container?.args[0]

async function aShop(t: Test, { startsFirst = false } = {}) {
  const s = await aStack(t)
  const { w } = s
  const agent = w.agent('n1')
  await w.store.update(tx => {
    for (const id of ['ingress', 'back']) {
      const network = { annotations: { name: id }, driver: 'overlay', ingress: id === 'ingress' }
      tx.create('network', make(v1.Network, { id, spec: network }))
    }
  })
  const up = (name: string) => w.running(s.service(name).id)
  const port = (name: string): string => up(name).map(portOf).join()
  /** Overrides the state that new tasks reach, by service name and port. */
  const states = new Map<string, TaskState>()
  agent.outcome = task => {
    const name = task.serviceName
    const usual = name === 'migrate' ? COMPLETE : RUNNING
    const fails = name === 'migrate' && portOf(task) !== port('db')
    return states.get(`${name} ${portOf(task)}`) ?? (fails ? FAILED : usual)
  }
  const counts = new Map<string, { status_2xx: number; status_5xx: number }>()
  await runProxies(w, () => [
    { tasks: [...counts].map(([taskId, counters]) => ({ taskId, counters })) },
  ])
  const { onStream } = agent
  agent.onStream = request => {
    if (request.kind !== 'usage') return onStream(request)
    const frame = make(v1.StreamFrame, { streamId: request.id, usage: {}, end: true })
    w.dispatcher.attachStream({ nodeId: 'n1' }, frame, duplexPair<StreamFrame, StreamFrame>()[0])
  }
  const serve = async (seconds: number): Promise<void> => {
    for (let second = 0; second < seconds; second++) {
      for (const task of up('web')) {
        const counters = counts.get(task.id) ?? { status_2xx: 0, status_5xx: 0 }
        counters[portOf(task) === port('db') ? 'status_2xx' : 'status_5xx'] += 5
        counts.set(task.id, counters)
      }
      await s.run(SECOND)
    }
  }
  const task = (...args: string[]) => ({ container: { args }, networks: [{ target: 'back' }] })
  const release = (db: string, migrate = db, web = db) =>
    s.start([
      spec('db', 'db', {
        task: task(db),
        ...(startsFirst && { update: { order: UpdateOrder.START_FIRST } }),
      }),
      spec('migrate', 'migrate', {
        task: { ...task(migrate, db), restart },
        rollout: { dependsOn: [DB] },
      }),
      spec('web', 'web', {
        task: task(web, 'db'),
        routes: [{ host: 'shop.example.com', path: '/', port: 80 }],
        rollout: { dependsOn: [MIGRATED] },
      }),
    ])
  const report = (name: string, state: TaskState): void => {
    for (const each of up(name)) agent.report(each, state)
  }
  await release('6379')
  await serve(80)
  return { ...s, states, serve, release, report, ports: () => [port('db'), port('web')] }
}

t.test('the database keeps its update if the migration cannot connect', async t => {
  const s = await aShop(t)
  await s.release('6380', '6381')
  await s.serve(90)
  t.same(s.ports(), ['6380', '6379'])
  const names = (await problemsIn(s.w)).map(({ name }) => name)
  t.same([names.includes('migrate'), names.includes('db')], [true, false])
})

t.test('the database stays under a slow migration', async t => {
  const s = await aShop(t)
  s.states.set('migrate 6380', RUNNING)
  await s.release('6380')
  await s.serve(300)
  t.same(s.ports(), ['6380', '6379'])
  s.report('migrate', COMPLETE)
  await s.serve(85)
  t.same([s.ports(), s.service('db').watch], [['6380', '6380'], null])
})

t.test('a good release stays, and its watch ends', async t => {
  const s = await aShop(t)
  await s.release('6380')
  await s.serve(85)
  t.same([s.ports(), s.service('db').watch], [['6380', '6380'], null])
})

for (const [name, state, client] of [
  ['db', RUNNING, 'migrate'],
  ['db', STARTING, 'migrate'],
  ['migrate', RUNNING, 'web'],
] as const)
  t.test(`${client} waits for ${name} (state ${state}), whose spec has run before`, async t => {
    const s = await aShop(t, { startsFirst: state === STARTING })
    await s.release('6380')
    await s.serve(85)
    t.same(s.ports(), ['6380', '6380'])
    const ids = () => s.w.tasks(s.service(client).id).map(({ id }) => id)
    const before = ids()
    s.states.set(`${name} 6379`, state)
    await s.release('6379')
    await s.run(3 * SECOND)
    t.same(ids(), before)
  })
