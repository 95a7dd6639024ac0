// Goal: changes made by other programs are repaired and counted. If a repair fails, the failure is
// reported and the revision is not acknowledged.
// Method: run a node's network layer in virtual time against a model kernel and engine, which the
// test modifies.
import t from 'tap'
import { aState, aTable, ingress } from './builders.ts'
import { onN5, task, World } from './world.ts'
import { sleep } from '../../../runtime/clock.ts'

t.test('makes no writes or repairs if the kernel state is unchanged', async t => {
  const w = new World()
  w.networks.update(aState([aTable(5, ['h1', 'h2'])]))
  await w.pass(100)
  const written = w.kernel.lines.length
  await w.pass(60_000)
  t.equal(w.kernel.lines.length, written)
  t.equal(await w.metric('skein_dataplane_repairs_total'), 0)
  await w.networks.stop()
})

t.test('checks for drift even if the timer fires a millisecond early', async t => {
  const w = new World()
  const after = w.clock.after.bind(w.clock)
  w.clock.after = (delayMs, fn) => after(Math.max(0, delayMs - 1), fn)
  w.networks.update(aState([aTable(5, ['h1', 'h2'])]))
  await w.pass(100)
  w.kernel.fdbSelf.clear()
  await w.pass(5_100)
  t.equal(w.kernel.fdbSelf.size, 1)
  await w.networks.stop()
})

t.test('drift is repaired within seconds and counted', async t => {
  const w = new World()
  w.networks.update(aState([aTable(5, ['h1', 'h2'])]))
  await w.pass(100)
  w.kernel.fdbSelf.clear()
  w.kernel.table = undefined
  const id = [...w.engine.networks.values()].find(network => network.name === 'n5')?.id ?? ''
  w.engine.networks.delete(id)
  await w.pass(5_100)
  t.equal(w.kernel.fdbSelf.size, 1)
  t.ok(w.kernel.table)
  t.ok([...w.engine.networks.values()].some(network => network.name === 'n5'))
  t.equal(await w.metric('skein_dataplane_repairs_total'), 3)
  t.ok(
    w.log.lines.some(
      line => line.message === 'network: kernel state drifted from the desired state',
    ),
  )
  await w.networks.stop()
})

t.test('reports the kernel’s error for a rejected command, and delays the revision', async t => {
  const w = new World()
  w.kernel.shouldReject = line => line.startsWith('link add ovx1005')
  w.networks.update(aState([aTable(5, ['h1']), aTable(6, ['h1'])], 4))
  t.match(await w.during(2_000, w.networks.prepare(onN5, 1_000)), {
    code: 'Internal',
    message: /^network n5: .*/,
  })
  t.equal(w.networks.applied().revision, 0)
  t.match(await w.during(100, w.networks.prepare(task('b', ['network-6', '10.6.0.2']), 1_000)), {
    dns: ['10.6.0.254'],
  })
  w.kernel.shouldReject = undefined
  await w.pass(1_100)
  t.strictSame(w.networks.applied(), { revision: 4, problems: [] })
  await w.networks.stop()
})

t.test('without the engine the kernel is still updated, and devices are kept', async t => {
  const w = new World()
  w.networks.update(aState([aTable(5, ['h1'])], 1))
  await w.pass(100)
  w.engine.isDown = true
  w.networks.update(aState([aTable(6, ['h1', 'h2'])], 2))
  await w.pass(100)
  t.ok(
    w.kernel.links.has('ovb1005'),
    'the bridge is kept because containers may still be running on it',
  )
  t.equal(w.kernel.fdbSelf.size, 1)
  t.match(w.networks.applied(), { revision: 2, problems: [/^Docker Engine is not responding/] })
  t.match(await w.during(2_000, w.networks.prepare(task('b', ['network-6', '10.6.0.2']), 1_000)), {
    code: 'Unavailable',
  })
  w.engine.isDown = false
  await w.pass(1_100)
  t.notOk(w.kernel.links.has('ovb1005'))
  t.strictSame(w.networks.applied(), { revision: 2, problems: [] })
  await w.networks.stop()
})

t.test('repairs and counts changes to virtual IP routes, rules and tables', async t => {
  const w = new World()
  const services = [{ serviceId: 's', name: 'web', virtualIp: '10.5.0.9' }]
  w.networks.update(aState([aTable(5, ['h1'], { services }), ingress()]))
  await w.pass(100)
  const vip = { table: 'local', dst: '10.5.0.9', dev: 'ovb1005', prefsrc: '10.5.0.254' }
  t.match(w.kernel.ownRoutes.get('local 10.5.0.9'), vip)
  w.kernel.ownRoutes.clear()
  w.kernel.ownRoutes.set('local 10.5.0.8', { ...vip, dst: '10.5.0.8' })
  w.kernel.rules.clear()
  w.kernel.bridgeTable = undefined
  await w.pass(6_000)
  t.same([...w.kernel.ownRoutes.keys()].sort(), ['4790 default', 'local 10.5.0.9'])
  t.equal(w.kernel.rules.size, 1)
  t.match(w.kernel.bridgeTable, 'entrances')
  // The five repairs are one extra route, two missing routes, the rule and one table.
  t.equal(await w.metric('skein_dataplane_repairs_total'), 5)
  w.networks.update(aState([aTable(5, ['h1']), ingress()], 2))
  await w.pass(100)
  t.notOk(w.kernel.ownRoutes.has('local 10.5.0.9'), 'the route is removed with its service')
  await w.networks.stop()
})

t.test('a revision is not acknowledged while the packet filter cannot be updated', async t => {
  const w = new World()
  w.networks.update(aState([aTable(5, ['h1'])], 1))
  await w.pass(100)
  w.kernel.missing.add('nft')
  w.networks.update(aState([aTable(5, ['h1']), ingress()], 2))
  await w.pass(3_000)
  t.equal(w.networks.applied().revision, 1)
  w.kernel.missing.clear()
  await w.pass(3_000)
  t.equal(w.networks.applied().revision, 2)
  await w.networks.stop()
})

t.test('programs and acknowledges tables while the engine is frozen', async t => {
  const w = new World()
  w.networks.update(aState([aTable(5, ['h1'])], 1))
  await w.pass(100)
  let thaw = (): void => undefined
  const thawed = new Promise<void>(resolve => (thaw = resolve))
  w.engine.delay = () => thawed
  await w.pass(6_000)
  t.strictSame(w.networks.applied().problems, [], 'a slow response is not a problem yet')
  w.networks.update(aState([aTable(5, ['h1', 'h2'])], 2))
  await w.pass(100)
  t.equal(w.networks.applied().revision, 2)
  t.equal(w.kernel.fdbSelf.size, 1)
  await w.pass(6_000)
  t.match(w.networks.applied().problems, [/^Docker Engine is not responding/])
  thaw()
  await w.pass(100)
  t.strictSame(w.networks.applied(), { revision: 2, problems: [] })
  await w.networks.stop()
})

t.test('creates networks through an engine that is always slow', async t => {
  const w = new World()
  w.engine.delay = () => sleep(w.clock, 2_000)
  w.networks.update(aState([aTable(5, ['h1']), aTable(6, ['h1'])], 1))
  await w.pass(600)
  t.strictSame(w.networks.applied(), { revision: 1, problems: [] })
  t.match(await w.during(20_000, w.networks.prepare(onN5, 20_000)), { attachments: { length: 1 } })
  t.equal(w.engine.created.length, 2)
  t.strictSame(w.networks.applied().problems, [])
  await w.networks.stop()
})

t.test("lists the engine's networks after an event, and otherwise only rarely", async t => {
  const w = new World()
  w.engineStamp.streamChanged(true)
  w.networks.update(aState([aTable(5, ['h1', 'h2'])]))
  await w.pass(16_000)
  w.engine.listings = 0
  await w.engineStamp.suspendUntil(Promise.resolve())
  await w.pass(30_000)
  t.equal(w.engine.listings, 0)
  w.engine.networks.clear()
  w.engineStamp.networkChanged()
  await w.pass(5_100)
  t.equal(w.engine.networks.size, 1)
  await w.pass(16_000)
  w.kernel.fdbSelf.clear()
  await w.pass(5_100)
  t.equal(w.kernel.fdbSelf.size, 1, 'the kernel is still checked')
  await w.pass(16_000)
  w.engine.networks.clear()
  await w.pass(60_000)
  t.equal(w.engine.networks.size, 1, 'a full pass makes up for a lost event')
  await w.pass(16_000)
  w.engine.isDown = true
  await t.rejects(w.engineStamp.suspendUntil(Promise.reject(new Error('timed out'))))
  await w.pass(5_100)
  t.match(w.networks.applied().problems, [/^Docker Engine is not responding/])
  await w.networks.stop()
})

t.test("tasks that start together share one listing of the engine's networks", async t => {
  const w = new World()
  w.networks.update(aState([aTable(5, ['h1'])]))
  await w.pass(100)
  w.engine.listings = 0
  await Promise.all([1, 2, 3].map(() => w.networks.prepare(onN5, 1_000)))
  t.equal(w.engine.listings, 1)
  await w.networks.prepare(onN5, 1_000)
  t.equal(w.engine.listings, 2)
  await w.networks.stop()
})

t.test('repairs drift within five seconds, however recently the tables changed', async t => {
  for (const offsetMs of [0, 2_500, 4_985, 4_995]) {
    const w = new World()
    await w.pass(offsetMs)
    w.networks.update(aState([aTable(5, ['h1', 'h2'])]))
    await w.pass(20)
    w.kernel.fdbSelf.clear()
    await w.pass(5_000)
    t.equal(w.kernel.fdbSelf.size, 1)
    await w.networks.stop()
  }
})

t.test(
  "lists the engine's networks during a check of the engine only if it is overdue",
  async t => {
    const w = new World()
    w.engineStamp.streamChanged(true)
    w.networks.update(aState([aTable(5, ['h1', 'h2'])]))
    await w.pass(19_999)
    w.engine.listings = 0
    await w.during(100, w.engineStamp.suspendUntil(sleep(w.clock, 50)))
    t.equal(w.engine.listings, 0)
    await w.during(6_000, w.engineStamp.suspendUntil(sleep(w.clock, 6_000)))
    t.equal(w.engine.listings, 1)
    await w.networks.stop()
  },
)
