// Goal: slow starts and trouble around a service neither undo a good release nor hide a bad one.
// Method: run the leader's loops in virtual time, with in-memory agents and proxies.
import t, { type Test } from 'tap'
import { make } from '../../../../proto/codec.ts'
import {
  MountType,
  NodeState,
  TaskState,
  UpdateOrder,
  UpdateState,
  v1,
} from '../../../../proto/index.ts'
import { errorFrame } from '../../../../proto/status.ts'
import { duplexPair } from '../../../../runtime/duplex.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import type { StreamFrame } from '../../../../proto/index.ts'
import { runProxies } from '../../../support/proxy-traffic.ts'
import { aSpec, caller } from '../../api/fixture.ts'
import { SECOND } from '../../world.ts'
import { aCluster } from './cluster.ts'

async function aSite(t: Test, nodes = ['n1']) {
  const cluster = await aCluster(t, nodes)
  const { w, service } = cluster
  const crash = async (): Promise<void> => {
    for (const task of w.running(service('web').id)) w.agent('n1').report(task, TaskState.FAILED)
    await w.run(13 * SECOND)
  }
  const release: typeof cluster.deploy = async (...args) => {
    await cluster.deploy(...args)
    await w.run(12 * SECOND)
  }
  const setState = async (id: string, state: NodeState): Promise<void> => {
    await w.store.update(tx => {
      const node = tx.resolve('node', id)
      tx.update('node', { ...node, status: node.status && { ...node.status, state } })
    })
  }
  return { ...cluster, crash, release, setState, state: () => service('web').updateStatus?.state }
}

t.test('a revision that has recovered from crashes is the working one', async t => {
  const { release, crash, service } = await aSite(t)
  await release('web', 'web:1', null)
  for (const _ of [1, 2]) await crash()
  await release('web', 'web:2', null)
  t.equal(service('web').workingSpec?.task?.container?.image, 'web:1')
})

t.test('a crash during a reboot stays excused after the next reboot', async t => {
  const { w, release, crash, state } = await aSite(t)
  for (const image of ['web:1', 'web:2']) await release('web', image, null)
  for (const _ of [1, 2]) {
    await w.store.update(tx => {
      for (const node of tx.list('node'))
        tx.update('node', {
          ...node,
          status: node.status && { ...node.status, sinceMs: w.clock.now() },
        })
    })
    await crash()
  }
  await crash()
  t.equal(state(), UpdateState.UPDATE_COMPLETED)
})

t.test("a dependency's node that rejects queries excuses nothing", async t => {
  const { w, release, crash, state } = await aSite(t)
  w.agent('n1').onStream = ({ id }) => {
    const [ours] = duplexPair<StreamFrame, StreamFrame>()
    const frame = { streamId: id, ...errorFrame(new StatusError('ResourceExhausted', 'busy')) }
    w.dispatcher.attachStream({ nodeId: 'n1' }, make(v1.StreamFrame, frame), ours)
  }
  await release('db', 'db:1', null)
  for (const image of ['web:1', 'web:2'])
    await release('web', image, { dependsOn: [{ service: 'db' }] })
  for (const _ of [1, 2]) await crash()
  t.equal(state(), UpdateState.UPDATE_PAUSED)
})

t.test('services that name each other do not excuse a release that breaks both', async t => {
  const { w, deploy, images, service } = await aSite(t)
  const network = { annotations: { name: 'net' }, driver: 'overlay' }
  await w.store.update(tx => tx.create('network', make(v1.Network, { id: 'net', spec: network })))
  for (const tag of [1, 2]) {
    for (const name of ['web', 'api']) {
      const container = { image: `${name}:${tag}`, env: ['PEERS=web,api'] }
      await deploy(name, container.image, null, {
        task: { container, networks: [{ target: 'net' }] },
      })
    }
    await w.run(20 * SECOND)
  }
  for (const _ of [1, 2, 3]) {
    for (const task of ['web', 'api'].flatMap(name => w.running(service(name).id)))
      if (task.spec?.container?.image.endsWith(':2')) w.agent('n1').report(task, TaskState.FAILED)
    await w.run(13 * SECOND)
  }
  t.same([...images('web'), ...images('api')], ['web:1', 'api:1'])
})

const GLOBAL = { replicated: null, global: {} }

t.test('a global update that has skipped every node keeps its working revision', async t => {
  const { w, release, setState, images, state } = await aSite(t)
  await release('web', 'web:1', null, GLOBAL)
  await setState('n1', NodeState.UNKNOWN)
  await release('web', 'web:2', null, GLOBAL)
  w.agent('n1').outcome = task =>
    task.spec?.container?.image === 'web:2' ? TaskState.FAILED : TaskState.RUNNING
  await setState('n1', NodeState.NODE_READY)
  await w.run(30 * SECOND)
  t.equal(state(), UpdateState.UPDATE_PAUSED)
  t.same(images('web'), ['web:1'])
})

t.test('the watch lasts while a returned node resumes a global update', async t => {
  const { w, release, setState, service } = await aSite(t, ['n1', 'n2'])
  await release('web', 'web:1', null, GLOBAL)
  await setState('n2', NodeState.UNKNOWN)
  await release('web', 'web:2', null, GLOBAL)
  w.agent('n2').outcome = () => TaskState.STARTING
  await setState('n2', NodeState.NODE_READY)
  await w.run(90 * SECOND)
  t.ok(service('web').watch)
})

for (const isDown of [true, false])
  t.test(`an update without a working revision, whose database is down: ${isDown}`, async t => {
    const { w, release, deploy, service, state } = await aSite(t)
    const rollout = { dependsOn: [{ service: 'db' }] }
    await release('db', 'db:1', null)
    w.agent('n1').outcome = () => TaskState.FAILED
    await release('web', 'web:1', rollout)
    await deploy('web', 'web:2', rollout)
    t.equal(service('web').watch, null)
    if (isDown)
      for (const task of w.running(service('db').id)) w.agent('n1').report(task, TaskState.FAILED)
    await w.run(20 * SECOND)
    t.equal(state() === UpdateState.UPDATE_PAUSED, !isDown)
  })

async function aRoutedSite(t: Test, nodes?: string[]) {
  const site = await aSite(t, nodes)
  const ingress = { annotations: { name: 'ingress' }, driver: 'overlay', ingress: true }
  await site.w.store.update(tx =>
    tx.create('network', make(v1.Network, { id: 'ingress', spec: ingress })),
  )
  return site
}

for (const [past, status_5xx, streaks, expected] of [
  ['no errors', 0, { successStreak: 200 }, UpdateState.UPDATE_PAUSED],
  ['an outage that has ended', 30, { successStreak: 120 }, UpdateState.UPDATE_PAUSED],
  ['an outage that has ended, on a 0.4 node', 300, {}, UpdateState.UPDATE_PAUSED],
  ['an outage that continues', 10, { failureStreak: 10 }, UpdateState.UPDATE_COMPLETED],
] as const)
  t.test(`a repeated release that returns a 500 every 2 s, after ${past}`, async t => {
    const { w, deploy, release, service, state } = await aRoutedSite(t)
    const routes = [{ host: 'shop.example.com', path: '/', port: 80 }]
    const spec = { replicated: { replicas: 1 }, routes }
    const old = {
      counters: { status_2xx: 200, status_5xx },
      ...streaks,
    }
    await release('web', 'web:1', null, spec)
    await runProxies(w, () => {
      const tasks = w.tasks(service('web').id).map(({ id: taskId, spec, status }) => {
        if (spec?.container?.image === 'web:1') return { taskId, ...old }
        const runMs = status?.runningAtMs ? w.clock.now() - status.runningAtMs : 0
        return { taskId, counters: { status_5xx: Math.floor(runMs / (2 * SECOND)) } }
      })
      return [{ tasks }]
    })
    for (const seconds of [12, 25]) {
      await deploy('web', 'web:2', null, spec)
      await w.run(seconds * SECOND)
    }
    t.equal(state(), expected)
  })

for (const [seconds, expected] of [
  [12, UpdateState.UPDATE_COMPLETED],
  [60, UpdateState.UPDATE_PAUSED],
] as const)
  t.test(`a rolling update whose tasks each return 503 for ${seconds} s`, async t => {
    const { w, deploy, release, service, state } = await aRoutedSite(t)
    const spec = {
      replicated: { replicas: 6 },
      routes: [{ host: 'shop.example.com', path: '/', port: 80 }],
      update: { parallelism: 1, monitorMs: 5 * SECOND },
    }
    await release('web', 'web:1', null, spec)
    await runProxies(w, () => {
      const tasks = w.running(service('web').id).map(({ id, spec, status }) => {
        const total = Math.floor((w.clock.now() - (status?.runningAtMs ?? 0)) / 100)
        const errors = spec?.container?.image === 'web:2' ? Math.min(total, seconds * 10) : 0
        return { taskId: id, counters: { status_2xx: total - errors, status_5xx: errors } }
      })
      return [{ tasks }]
    })
    for (const agent of w.agents.values()) agent.outcome = () => TaskState.STARTING
    await deploy('web', 'web:2', null, spec)
    for (let round = 0; round < 14; round++) {
      for (const task of w.tasks(service('web').id))
        if (task.status?.state === TaskState.STARTING) w.agent('n1').report(task, TaskState.RUNNING)
      await w.run(3 * SECOND)
    }
    t.equal(state(), expected)
  })

const ROUTES = [{ host: 'shop.example.com', path: '/', port: 80 }]

t.test('errors while its only node is down do not fail a release', async t => {
  const { w, release, service, state } = await aRoutedSite(t, ['n1', 'n2'])
  const mounts = [{ type: MountType.VOLUME, source: 'data', target: '/data' }]
  const deploy = (image: string) =>
    release('web', image, null, {
      replicated: { replicas: 1 },
      task: { container: { image, mounts }, placement: { constraints: ['node.id==n2'] } },
      routes: ROUTES,
    })
  await deploy('web:1')
  let downAtMs = Infinity
  await runProxies(w, () => {
    const status_5xx = Math.max(0, Math.floor((w.clock.now() - downAtMs) / 200))
    const tasks = w.tasks(service('web').id).filter(it => it.status?.state === TaskState.RUNNING)
    return [{ tasks: tasks.map(({ id }) => ({ taskId: id, counters: { status_5xx } })) }]
  })
  await deploy('web:2')
  downAtMs = w.clock.now()
  w.agent('n2').cut()
  await w.run(45 * SECOND)
  t.equal(state(), UpdateState.UPDATE_COMPLETED)
})

for (const [errors, expected, kept] of [
  [Infinity, UpdateState.UPDATE_PAUSED, 2],
  [3, UpdateState.UPDATE_COMPLETED, 0],
] as const)
  t.test(
    `a stop-first update whose first task returns ${errors} errors and nothing else`,
    async t => {
      const { w, deploy, release, service, state } = await aRoutedSite(t)
      const update = {
        parallelism: 1,
        monitorMs: 5 * SECOND,
        delayMs: 4 * SECOND,
        order: UpdateOrder.STOP_FIRST,
      }
      const spec = { replicated: { replicas: 3 }, routes: ROUTES, update }
      await release('web', 'web:1', null, spec)
      const running = () => w.running(service('web').id)
      const old = new Set(running().map(({ id }) => id))
      await runProxies(w, () => {
        const tasks = running().map(({ id, spec, status }) => {
          const total = Math.floor((w.clock.now() - (status?.runningAtMs ?? 0)) / SECOND)
          const isNew = spec?.container?.image === 'web:2'
          return {
            taskId: id,
            counters: isNew ? { status_5xx: Math.min(total, errors) } : { status_2xx: total },
          }
        })
        return [{ tasks }]
      })
      await deploy('web', 'web:2', null, spec)
      await w.run(70 * SECOND)
      t.same([state(), running().filter(({ id }) => old.has(id)).length], [expected, kept])
    },
  )

for (const reason of ['node-memory', 'oom'])
  for (const rollout of [null, { canary: { tasks: 1, bakeMs: 60 * SECOND } }])
    t.test(
      `${rollout ? 'a canary' : 'a release'} that is killed with the reason ${reason}`,
      async t => {
        const { w, release, service, images } = await aSite(t)
        w.agent('n1').details = (_, state) => (state === TaskState.FAILED ? { reason } : {})
        for (const image of ['web:1', 'web:2']) await release('web', image, rollout)
        for (const _ of [1, 2]) {
          for (const task of w.running(service('web').id))
            if (task.spec?.container?.image === 'web:2')
              w.agent('n1').report(task, TaskState.FAILED)
          await w.run(13 * SECOND)
        }
        await w.run(90 * SECOND)
        t.same(images('web'), [reason === 'oom' ? 'web:1' : 'web:2'])
      },
    )

for (const rollout of [null, { canary: { tasks: 1, bakeMs: 900 * SECOND } }])
  t.test(
    `${rollout ? 'a canary' : 'a release'} outlasts a neighbour's kills, and is still judged`,
    async t => {
      const { w, release, service, images } = await aSite(t)
      const agent = w.agent('n1')
      const killFor = async (reason: string, rounds: number): Promise<void> => {
        agent.details = (_, state) => (state === TaskState.FAILED ? { reason } : {})
        for (let round = 0; round < rounds; round++) {
          for (const task of w.running(service('web').id))
            if (task.spec?.container?.image === 'web:2') agent.report(task, TaskState.FAILED)
          await w.run(50 * SECOND)
        }
      }
      for (const image of ['web:1', 'web:2']) await release('web', image, rollout)
      await killFor('node-memory', 4)
      t.ok(images('web').includes('web:2'))
      await killFor('oom', 4)
      t.same(images('web'), ['web:1'])
    },
  )

t.test(
  'a crash on a node that a mistyped constraint excludes does not complete the update',
  async t => {
    const { w, control, release, crash, service, images } = await aSite(t)
    await release('web', 'web:1', null, GLOBAL)
    const task = { container: { image: 'web:2' }, placement: { constraints: ['node.id==typo'] } }
    const spec = aSpec('web', { ...GLOBAL, task })
    await control.updateService(
      { id: service('web').id, specVersion: 0, spec, rollback: false },
      caller,
    )
    await w.run(20 * SECOND)
    const { updateStatus } = service('web')
    await crash()
    t.same([images('web'), service('web').updateStatus], [['web:1'], updateStatus])
  },
)
