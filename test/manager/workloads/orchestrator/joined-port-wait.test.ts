// Goal: a task waits for a port that its sidecar opens, but never for a sidecar that cannot start.
// Method: run the leader's loops in virtual time, with sidecars that listen 3 s after they start.
import t, { type Test } from 'tap'
import { make } from '../../../../proto/codec.ts'
import {
  DependencyCondition,
  type Service,
  type Task,
  TaskState,
  UpdateOrder,
  v1,
} from '../../../../proto/index.ts'
import { isDesired } from '../../../../services/task/task.ts'
import { aNetwork, aService, aTaskSpec, aWorld, type SpecInit } from '../../world.ts'

const { STARTING, RUNNING } = TaskState
const replicated = { replicas: 2 }
const endpointOf = (target: number) =>
  make(v1.EndpointSpec, { ports: [{ target, published: 9004 }] })
const AFTER_VPN = {
  rollout: { dependsOn: [{ service: 'vpn', condition: DependencyCondition.DEPENDENCY_HEALTHY }] },
}

async function deploy(t: Test, vpnSpec: SpecInit = {}, appSpec: SpecInit = {}) {
  const world = await aWorld(t, ['n1'])
  const spec = { annotations: { name: 'ingress' }, driver: 'overlay', ingress: true }
  await world.store.update(tx => tx.create('network', aNetwork('ingress', { spec })))
  const agent = world.agent('n1')
  const open = new Set<string>()
  const late = new Set<string>()
  agent.details = ({ id }) => ({
    container: { listeners: { ports: open.has(id) ? [3000] : [] } },
    error: late.has(id) && !open.has(id) ? 'nothing listens on port 3000' : '',
  })
  agent.outcome = task => {
    world.clock.after(3_000, () => {
      const target = agent.tasks.get(task.joinedTaskId)
      if (!target || !isDesired(target)) return
      open.add(target.id)
      if (target.portWait?.ports.every(port => port === 3000) ?? true) agent.report(target, RUNNING)
    })
    if (!task.portWait) return RUNNING
    world.clock.after(500, () => agent.report(task, STARTING, 'awaiting-port'))
    world.clock.after(15_000, () => {
      if (open.has(task.id) || !isDesired(agent.tasks.get(task.id) ?? task)) return
      late.add(task.id)
      agent.report(task, STARTING, 'awaiting-port')
    })
    return STARTING
  }
  const endpoint = endpointOf(3000)
  const vpn = await world.create(aService('vpn', { replicated, endpoint, ...vpnSpec }))
  const task = aTaskSpec({ container: { image: 'app:1', networkMode: 'service:vpn' } })
  const app = await world.create(aService('app', { replicated, task, ...appSpec }))
  await world.run(10_000)
  t.equal(open.size, appSpec.replicated?.replicas ?? 2, 'the first deploy starts')
  const force = ({ id }: Service, more = {}): Promise<void> =>
    world.update(id, old => ({ task: { ...old.task, forceUpdate: 1 }, ...more }))
  const updated = ({ id }: Service): Task[] =>
    world.running(id).filter(each => each.spec?.forceUpdate === 1)
  return { world, vpn, app, open, force, updated }
}

for (const order of ['STOP_FIRST', 'START_FIRST'] as const)
  t.test(`a ${order} update waits for the sidecar of each task`, async t => {
    const update = { order: UpdateOrder[order], parallelism: 1 }
    const { world, vpn, open, force, updated } = await deploy(t, { update })
    await force(vpn)
    let outages = 0
    await world.until(() => {
      const serving = world.running(vpn.id)
      if (serving.length === 0 || serving.some(({ id }) => !open.has(id))) outages += 1
      return updated(vpn).length === 2
    }, 60_000)
    t.equal(outages, 0)
    t.has(updated(vpn)[0]?.portWait, { required: false }, 'a broken sidecar cannot block it')
  })

t.test('a start-first update first gives the new task time to listen itself', async t => {
  const { world, vpn, force } = await deploy(t, { update: { order: UpdateOrder.START_FIRST } })
  const old = world.running(vpn.id).map(({ id }) => id)
  await force(vpn)
  await world.run(10_000)
  t.strictSame(
    world.running(vpn.id).map(({ id }) => id),
    old,
  )
})

for (const port of [3000, 3001])
  t.test(`both services update to port ${port} when the sidecar has depends_on`, async t => {
    const { world, vpn, app, force, updated } = await deploy(t, {}, AFTER_VPN)
    await force(vpn, { endpoint: endpointOf(port) })
    await force(app)
    await world.run(40_000)
    t.same([updated(vpn).length, updated(app).length], [2, 2])
  })

t.test('an update does not wait for a sidecar that has fewer replicas', async t => {
  const { world, vpn, force, updated } = await deploy(t, {}, { replicated: { replicas: 1 } })
  await force(vpn)
  await world.run(30_000)
  t.equal(updated(vpn).length, 2)
})

t.test('a new route does not wait for a sidecar that has depends_on', async t => {
  await deploy(t, { routes: [{ host: 'x.test', port: 3000 }] }, AFTER_VPN)
})
