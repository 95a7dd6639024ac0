// Goal: verify that each incident sends one message in time and one more when it is over, and that
// ordinary operations send none.
// Method: script incidents on a simulated cluster of five hosts whose channels record what they
// receive. SIM_SEED=n uses another seed.
import t, { type Test } from 'tap'
import { NodeAvailability, type ServiceSpecInit, v1 } from '../../../proto/index.ts'
import { make } from '../../../proto/codec.ts'
import { isRunnable } from '../../../services/task/task.ts'
import { routeTo } from '../specs.ts'
import { replicated } from '../scenarios/stage.ts'
import { lineOf, MINUTE, type Rig, withRig } from './rig.ts'

const LIMIT = { timeout: 900_000 }
t.setTimeout(LIMIT.timeout)

function scenario(name: string, play: (t: Test, rig: Rig) => Promise<void>): void {
  t.test(name, LIMIT, t => withRig(rig => play(t, rig)))
}

const pinnedTo = (host: string): ServiceSpecInit =>
  replicated(1, { placement: { constraints: [`node.hostname==${host}`] } })

/** Makes the containers of a service exit a second after they have started. */
async function crash({ world }: Rig, name: string, forMs: number): Promise<void> {
  for (let ms = 0; ms < forMs; ms += 1_000) {
    for (const task of world.invariants.tasks.values())
      if (task.serviceName === name && isRunnable(task) && task.status?.runningAtMs)
        world.hosts.find(({ id }) => id === task.nodeId)?.engine.exit(task.id, 1)
    await world.run(1_000)
  }
}

scenario("the leader's host is lost with 20 services", async (t, rig) => {
  const { world, stage, leader } = rig
  await rig.channel('shop', { stacks: ['shop*'] })
  await rig.channel('idle', { stacks: ['other'] })
  const pinned = ['shop', ...Array.from({ length: 14 }, (_, i) => `blog${i}`)]
  for (const name of pinned)
    await stage.deploy(name, { ...pinnedTo(leader.id), routes: [routeTo(`${name}.test`)] })
  for (let i = 0; i < 5; i++) await stage.deploy(`web${i}`, replicated(3))
  await stage.settle()

  const lostAtMs = rig.nowMs
  leader.cutPower()
  await world.run(3 * MINUTE)
  const [ops, shop] = [rig.take('ops'), rig.take('shop')]
  t.same(ops.map(lineOf), [`firing node-down ${leader.id}`])
  t.match(shop.map(lineOf), [/^firing [\w-]+ shop$/])
  t.equal(shop.length, 1)
  for (const { atMs } of [...ops, ...shop]) t.ok(atMs - lostAtMs <= 45_000, `${atMs - lostAtMs} ms`)
  const affected = ops[0]?.notification.items[0]?.affected ?? []
  t.same(
    pinned.filter(name => !affected.includes(name)),
    [],
  )
  t.match(shop[0]?.notification.items[0]?.message, `node ${leader.id} is not responding`)
  t.notMatch(JSON.stringify(shop), /blog|web/)
  t.match(await rig.alerts(), [{ state: 'sent', item: { name: leader.id } }])

  stage.nemesis.restart(rig.leader)
  await world.run(90_000)
  t.same(rig.lines('ops'), [], 'a leader change neither repeats nor resolves the alert')
  stage.nemesis.heal()
  await world.run(150_000)
  t.same(rig.lines('ops'), [`resolved node-down ${leader.id}`])
  t.match(rig.lines('shop'), { length: 1, 0: /^resolved [\w-]+ shop$/ })
  t.same(rig.lines('idle'), [])
})

scenario('a crash loop is one alert, which a silence postpones', async (t, rig) => {
  const { world, stage } = rig
  await stage.deploy('api', { ...replicated(1), routes: [routeTo('api.test')] })
  await stage.settle()
  const startMs = rig.nowMs
  await crash(rig, 'api', 3 * MINUTE)
  const messages = rig.take('ops')
  t.same(messages.map(lineOf), ['firing crash-loop api'])
  t.ok((messages[0]?.atMs ?? Infinity) - startMs <= MINUTE)

  const silence = { name: 'api', durationMs: MINUTE }
  await stage.call((control, caller) => control.createAlertSilence(silence, caller))
  await rig.channel('late')
  await crash(rig, 'api', 50_000)
  t.same(rig.lines('late'), [])
  t.match(await rig.alerts(), [{ state: 'silenced' }])
  await crash(rig, 'api', 30_000)
  t.same(rig.lines('late'), ['firing crash-loop api'])

  await stage.remove('api')
  await world.run(80_000)
  t.same(rig.lines('ops'), ['resolved crash-loop api'])
})

scenario('updates, drains, restarts and pauses send nothing', async (t, rig) => {
  const { world, stage } = rig
  for (let revision = 0; revision <= 20; revision++) {
    const spec = replicated(2, { container: { env: [`REVISION=${revision}`] } })
    const update = { parallelism: 1, monitorMs: 50 }
    await stage.deploy('web', { ...spec, update, routes: [routeTo('web.test')] })
    await stage.settle()
  }
  for (const host of world.hosts) {
    await stage.drain(host)
    await world.run(40_000)
    await stage.call(async (control, caller) => {
      const { node } = await control.getNode({ id: host.id }, caller)
      const spec = { ...node?.spec, availability: NodeAvailability.ACTIVE }
      return control.updateNode(make(v1.UpdateNodeRequest, { id: host.id, spec }), caller)
    })
  }
  for (const host of world.hosts) {
    stage.nemesis.restart(host)
    await world.run(10_000)
  }
  for (const host of [rig.host('n4'), rig.leader]) {
    world.isolate(host)
    await world.run(20_000)
    world.network.heal()
    await world.run(20_000)
  }
  await rig.channel('beat', { type: 'heartbeat' })
  await stage.settle()
  await world.run(MINUTE)
  const { version } = world.history
  rig.take('beat')
  await world.run(2 * MINUTE)
  t.same(rig.lines('ops'), [])
  t.equal(rig.take('beat').length, 2)
  t.equal(world.history.version, version, 'an idle cluster writes nothing')
})

scenario('a node that flaps for an hour sends no flood', async (t, rig) => {
  const { world, stage } = rig
  await stage.deploy('db', pinnedTo('n4'))
  await stage.settle()
  for (const endMs = rig.nowMs + 60 * MINUTE; rig.nowMs < endMs;) {
    rig.host('n4').cutPower()
    await world.run(45_000 + world.below(MINUTE))
    stage.nemesis.heal()
    await world.run(90_000 + world.below(5 * MINUTE))
  }
  const [firing, resolved] = ['firing node-down n4', 'resolved node-down n4']
  t.same(rig.lines('ops'), [firing, resolved, firing])
  t.match(await rig.alerts(), [{ state: 'recovering' }])
})

scenario('a manager that is cut off claims only what it knows', async (t, rig) => {
  const { world, leader } = rig
  world.isolate(leader)
  await world.run(MINUTE)
  const messages = rig.take('ops')
  t.same(messages.map(lineOf).toSorted(), [
    'firing no-leader The cluster',
    `firing node-down ${leader.id}`,
  ])
  t.match(JSON.stringify(messages), `unless only the network to ${leader.id} has failed`)
})

scenario('a manager that was cut off from everything sends nothing later', async (t, rig) => {
  const { world, stage, leader } = rig
  rig.down.add('ops')
  world.isolate(leader)
  await world.run(MINUTE)
  stage.nemesis.heal()
  await world.run(10_000)
  rig.down.clear()
  await world.run(2 * MINUTE)
  t.same(rig.lines('ops'), [`firing node-down ${leader.id}`, `resolved node-down ${leader.id}`])
})

scenario('lost quorum is reported once, and stops the heartbeat', async (t, rig) => {
  const { world, stage, leader } = rig
  await rig.channel('beat', { type: 'heartbeat' })
  await world.run(10_000)
  rig.take('beat')
  for (const host of world.hosts) if (host.raftId !== 0 && host !== leader) host.cutPower()
  await world.run(MINUTE)
  t.same(rig.lines('ops'), ['firing no-leader The cluster'])
  stage.nemesis.crash(leader, 1_000)
  await world.run(MINUTE)
  t.same([...rig.lines('ops'), ...rig.lines('beat')], [], 'also after the manager has restarted')
  stage.nemesis.heal()
  await world.run(90_000)
  t.same(rig.lines('ops'), ['resolved no-leader The cluster'])
  t.equal(rig.take('beat').length, 2)
})

scenario('a rollback survives a receiver outage and a leader change', async (t, rig) => {
  const { world, stage } = rig
  await rig.channel('shop', { stacks: ['shop'] })
  await rig.channel('blog', { stacks: ['blog'], deploys: true })
  for (const name of ['shop', 'blog'])
    for (const revision of [1, 2]) {
      await stage.deploy(name, replicated(1, { container: { env: [`REVISION=${revision}`] } }))
      await stage.settle()
    }
  await world.run(20_000)
  t.same(new Set(rig.lines('blog')), new Set(['changed deployed blog']))
  rig.down.add('shop')
  rig.attempts.length = 0
  const rollback = make(v1.UpdateServiceRequest, { id: 'shop', rollback: true })
  await stage.call((control, caller) => control.updateService(rollback, caller))
  await world.run(90_000)
  t.same(rig.lines('ops'), ['changed rolled-back shop', 'firing alert-channel-failing shop'])
  stage.nemesis.restart(rig.leader)
  await world.run(20_000)
  rig.down.clear()
  await world.run(2 * MINUTE)
  t.same(rig.lines('shop'), ['changed rolled-back shop'])
  t.same(rig.lines('ops'), ['resolved alert-channel-failing shop'])
  t.same(rig.lines('blog'), [])
  t.equal(new Set(rig.attempts).size, 4, 'all attempts for a message have the same ID')
})
