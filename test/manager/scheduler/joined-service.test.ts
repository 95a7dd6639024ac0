// Goal: a task that joins another service's container runs on the same node and never outlives that
// container.
// Method: run the leader's loops in virtual time with a VPN service and an application that joins
// it. Then inject random failures and check that both run together again.
import t from 'tap'
import { explain } from '../../../manager/scheduler/explain.ts'
import { checkJoined } from '../../../manager/workloads/admission/joined.ts'
import {
  NodeAvailability,
  type Service,
  type ServiceSpec,
  type Task,
  TaskState,
} from '../../../proto/index.ts'
import { randomBelow, seededRandom } from '../../../runtime/random.ts'
import { aService, aTaskSpec, aWorld, type SpecInit, type World } from '../world.ts'

const joins = (service: string, init: SpecInit = {}): SpecInit => ({
  task: aTaskSpec({ container: { image: 'app:1', networkMode: `service:${service}` } }),
  ...init,
})

/**
 * For each running task of `app`, finds the `vpn` task whose container it joins. Returns 'beside'
 * if that task is running in the same slot and on the same node, and 'apart' otherwise.
 */
const pairs = (world: World, app: Service, vpn: Service): readonly string[] =>
  world.running(app.id).map(({ joinedTaskId, slot, nodeId }) => {
    const joined = world.running(vpn.id).find(({ id }) => id === joinedTaskId)
    return joined?.slot === slot && joined.nodeId === nodeId ? 'beside' : 'apart'
  })

t.test('a task waits for the container that it joins, reports why, and follows it', async t => {
  const world = await aWorld(t, ['n1', 'n2', 'n3'])
  const app = await world.create(aService('app', joins('vpn', { replicated: { replicas: 2 } })))
  await world.run(2_000)
  const [waiting] = world.tasks(app.id)
  t.equal(
    waiting?.status?.error,
    'no suitable node (the task joins the container of vpn.1, which is not running)',
  )
  const vpn = await world.create(aService('vpn', { replicated: { replicas: 2 } }))
  await world.run(2_000)
  t.same(pairs(world, app, vpn), ['beside', 'beside'])
  const [task] = world.running(app.id)
  const why = world.store.view(tx => explain(task as Task, tx, world.clock.now()))
  t.match(why.summary, /is the only node that can run the task \(3 nodes checked\)/)

  const [fallen] = world.running(vpn.id)
  if (!fallen) throw new Error('the VPN is not running')
  world.agent(fallen.nodeId).report(fallen, TaskState.FAILED)
  await world.run(1_000)
  const left = world.running(app.id).map(({ slot }) => slot)
  t.same(
    left,
    [3 - fallen.slot],
    'the application stops with its VPN task and waits for the replacement',
  )
  await world.run(8_000)
  t.same(pairs(world, app, vpn), ['beside', 'beside'])
  t.same(
    world.tasks(app.id).map(({ crashCount }) => crashCount),
    [0, 0, 0],
    'the stop is not counted as a crash',
  )
})

t.test('a global service joins the task of its node', async t => {
  const world = await aWorld(t, ['n1', 'n2'])
  const vpn = await world.create(aService('vpn', { global: {} }))
  const app = await world.create(aService('app', joins('vpn', { global: {} })))
  await world.run(2_000)
  t.same(pairs(world, app, vpn), ['beside', 'beside'])
})

t.test('after failures, drains, updates and lost nodes both run side by side again', async t => {
  for (let seed = 1; seed <= 8; seed++) {
    const random = seededRandom(seed)
    const nodes = ['n1', 'n2', 'n3']
    const world = await aWorld(t, nodes)
    const vpn = await world.create(aService('vpn', { replicated: { replicas: 2 } }))
    const app = await world.create(aService('app', joins('vpn', { replicated: { replicas: 2 } })))
    const draining = (id: string, availability: NodeAvailability): Promise<void> =>
      world.store.update(tx => {
        const node = tx.get('node', id)
        if (node?.spec) tx.update('node', { ...node, spec: { ...node.spec, availability } })
      })
    for (let event = 0; event < 12; event++) {
      const node = nodes[randomBelow(random, nodes.length)] ?? ''
      const which = randomBelow(random, 2) === 0 ? vpn : app
      const [task] = world.running(which.id)
      const kind = randomBelow(random, 4)
      if (kind === 0 && task) world.agent(task.nodeId).report(task, TaskState.FAILED)
      if (kind === 1) await draining(node, NodeAvailability.DRAIN)
      if (kind === 2) await draining(node, NodeAvailability.ACTIVE)
      if (kind === 3)
        await world.update(which.id, ({ task: spec }) => ({
          task: spec && { ...spec, forceUpdate: spec.forceUpdate + 1 },
        }))
      await world.run(randomBelow(random, 4_000))
    }
    for (const id of nodes) await draining(id, NodeAvailability.ACTIVE)
    await world.run(400_000)
    t.same(pairs(world, app, vpn), ['beside', 'beside'], `seed ${seed}`)
  }
})

t.test('rejects a join that can never succeed', async t => {
  const world = await aWorld(t, ['n1'])
  await world.create(aService('vpn'))
  await world.create(aService('each', { global: {} }))
  await world.create(aService('one', joins('other')))
  const refused = (name: string, init: SpecInit, message: RegExp): void => {
    const { spec } = aService(name, init)
    t.throws(() => world.store.view(tx => checkJoined(tx, spec as ServiceSpec)), { message })
  }
  refused(
    'app',
    joins('none'),
    /service app: cannot join service none because that service does not exist/,
  )
  refused('other', joins('one'), /cannot join service one because that service joins this one/)
  refused('app', joins('each'), /both services must have the same mode/)
  refused('app', joins('vpn', { replicated: { replicas: 2 } }), /cannot run 2 replicas .* only 1/)
  const ipc = aTaskSpec({ container: { image: 'x', ipcMode: 'service:vpn' } })
  refused('app', { task: ipc }, /IPC mode to "shareable"/)
})
