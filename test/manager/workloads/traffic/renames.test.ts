// Goal: a renamed service serves until its successor is ready.
// Method: run the leader's loops with in-memory agents, and resolve routes and ports as nodes do.
import t from 'tap'
import { make } from '../../../../proto/codec.ts'
import { MountType, TaskState, v1 } from '../../../../proto/index.ts'
import { caller } from '../../api/fixture.ts'
import { SECOND } from '../../world.ts'
import { aSite, spec } from './site.ts'

const on = (port: number, allow: string[] = []) => ({
  routes: [{ host: 'a.test', port, allow }],
  endpoint: { ports: [{ published: 8080, target: port }] },
})
const OLD = { 'a.test': 'v1:80', 8080: 'v1:80' }

t.test('the successor takes over when it is ready', async t => {
  const { deploy, served, entries, service, agent, w } = await aSite(t)
  await deploy(spec('web', 'v1', on(80)))
  const rollout = { before: { command: ['migrate'] } }
  const { warnings } = await deploy(spec('held', 'bad', { ...on(90, ['10.0.0.0/8']), rollout }))
  t.match(warnings?.join(), /web: keeps serving until held/)
  t.same(served(), OLD, 'while its rollout is held')
  t.same(entries()[0]?.route?.allow, ['10.0.0.0/8'])
  agent.details = () => ({ container: { listeners: { ports: [90] } } })
  await deploy(spec('app', 'v2', on(91)))
  t.same(served(), OLD, 'while its port is closed')
  await deploy(spec('app', 'v2', on(90)))
  t.same(served(), { 'a.test': 'v2:90', 8080: 'v2:90' })
  t.equal(service('web'), undefined)
  t.same(
    w.store.view(tx => tx.list('stack')[0]?.leaving),
    [],
  )
})

t.test('an atomic rename that fails leaves the old task alone', async t => {
  const { deploy, served, service, control, run, w } = await aSite(t)
  await deploy(spec('web', 'v1', on(80)))
  const tasks = w.running(service('web').id)
  const request = {
    name: 'shop',
    services: [spec('app', 'bad', on(80))],
    prune: true,
    atomic: true,
  }
  await control.deployStack(make(v1.DeployStackRequest, request), caller)
  await run(60 * SECOND)
  t.same([served(), service('app'), service('web').retiring], [OLD, undefined, false])
  t.same(w.running(service('web').id), tasks)
})

t.test(
  'a service with data, or without a successor, waits for no task to become ready',
  async t => {
    const { deploy, service, control, images } = await aSite(t)
    const volume = { spec: { annotations: { name: 'data' } } }
    await control.createVolume(make(v1.CreateVolumeRequest, volume), caller)
    const task = {
      container: { mounts: [{ type: MountType.VOLUME, source: 'data', target: '/d' }] },
    }
    await deploy(spec('web', 'v1', { ...on(80), task }), spec('worker', 'v1'))
    t.same(images('web'), ['v1'])
    await deploy(spec('app', 'slow', { ...on(80), task }))
    t.same([service('web'), service('worker')], [undefined, undefined])
  },
)

t.test(
  'a successor that fails after it has taken over gets no revision of the old service',
  async t => {
    const { deploy, served, service, agent, run, w } = await aSite(t)
    await deploy(spec('web', 'v1', on(80)))
    await deploy(spec('app', 'v2', on(90)))
    t.equal(service('web'), undefined)
    for (const _ of [1, 2]) {
      for (const task of w.running(service('app').id)) agent.report(task, TaskState.FAILED)
      await run(10 * SECOND)
    }
    await run(60 * SECOND)
    t.same(served(), { 'a.test': 'v2:90', 8080: 'v2:90' })
  },
)
