// Goal: events explain why every task was created and stopped, each event references its cause, and
// all members have the same events, even after a restart.
// Method: run the leader's loops with in-memory agents through a failure, an update, a drain, a
// node loss, a scale-down and a removal, then restore the state from a snapshot.
import t, { type Test } from 'tap'
import { listEvents } from '../../manager/api/watch/events.ts'
import { EventRing } from '../../manager/state/store/events/ring.ts'
import { decodeSnapshot, encodeSnapshot } from '../../manager/state/store/snapshot.ts'
import { createMemoryStore } from '../../manager/state/store/memory-proposer.ts'
import { make } from '../../proto/codec.ts'
import { NodeAvailability, TaskState, v1, type Event, type Service } from '../../proto/index.ts'
import { aService, aTaskSpec, SECOND, World } from './world.ts'

const PAGE = { afterVersion: 0, afterPosition: 0, sinceMs: 0, limit: 0 }

async function world(t: Test, nodes: readonly string[]): Promise<World> {
  const w = new World()
  await w.start(nodes)
  t.teardown(() => w.stop())
  return w
}

/** Updates a service's spec as a user would. */
const change = (w: World, id: string, edit: (service: Service) => Service) =>
  w.store.update(tx => {
    const service = tx.get('service', id)
    if (service) {
      const next = edit(service)
      tx.update('service', { ...next, previousSpec: service.spec }, { spec: true })
    }
  })

const causes = (events: readonly Event[], action: string) =>
  events.filter(event => event.kind === 'task' && event.action === action).map(({ cause }) => cause)

t.test('records a cause when an unscheduled task is removed', async t => {
  const w = await world(t, [])
  const service = await w.create(aService('web', { replicated: { replicas: 2 } }))
  await w.until(() => w.tasks(service.id).length === 2, SECOND)
  await change(w, service.id, ({ spec, ...rest }) => ({
    ...rest,
    spec: spec && ({ ...spec, replicated: { replicas: 1 } } as typeof spec),
  }))
  await w.run(SECOND)
  t.same(causes(w.store.events, 'stop'), ['service web requires 1 task'])
  t.same(causes(w.store.events, 'shutdown').length, 1)
})

t.test('every task transition references the event that caused it', async t => {
  const w = await world(t, ['n1', 'n2', 'n3'])
  const service = await w.create(aService('web', { replicated: { replicas: 3 } }))
  const runs = (count: number, without = '') =>
    w.until(() => {
      const running = w.running(service.id).filter(task => task.nodeId !== without)
      return (
        running.length === count &&
        running.every(({ desiredState }) => desiredState <= TaskState.RUNNING)
      )
    }, 60 * SECOND)
  await runs(3)
  let seen = w.store.events.length
  const news = (): readonly Event[] => {
    const events = w.store.events.slice(seen)
    seen = w.store.events.length
    return events
  }
  t.match(causes(w.store.events, 'create'), Array(3).fill('service web requires 3 tasks'))

  const [victim] = w.running(service.id)
  if (victim) w.agent(victim.nodeId).report(victim, TaskState.FAILED)
  await w.until(() => w.running(service.id).every(({ id }) => id !== victim?.id), SECOND)
  await runs(3)
  const failure = news()
  t.match(causes(failure, 'create')[0], new RegExp(`task ${victim?.id.slice(0, 12)}.* failed`))

  await w.store.update(tx => {
    const node = tx.resolve('node', 'n1')
    const spec = node.spec && { ...node.spec, availability: NodeAvailability.DRAIN }
    tx.update('node', { ...node, spec }, { spec: true })
  })
  await runs(3, 'n1')
  // The old task stops only after the new one is reachable.
  await w.until(() => w.running(service.id).every(({ nodeId }) => nodeId !== 'n1'), 60 * SECOND)
  const drained = news()
  for (const action of ['create', 'stop'])
    t.same(causes(drained, action), ['node n1 is drained'], action)

  w.agent('n2').silent = true
  await runs(3, 'n2')
  t.match(new Set(causes(news(), 'stop')), new Set(['node n2 is down']))

  await change(w, service.id, ({ spec, ...rest }) => ({
    ...rest,
    spec: spec && {
      ...spec,
      task: make(v1.TaskSpec, aTaskSpec({ container: { image: 'web:2' } })),
    },
  }))
  await w.until(
    () =>
      w.running(service.id).filter(task => task.spec?.container?.image === 'web:2').length === 3,
    90 * SECOND,
  )
  t.match(new Set(causes(news(), 'create')), new Set(['service web was updated']))

  await change(w, service.id, ({ spec, ...rest }) => ({
    ...rest,
    spec: spec && ({ ...spec, replicated: { replicas: 1 } } as typeof spec),
  }))
  await runs(1)
  t.same(new Set(causes(news(), 'stop')), new Set(['service web requires 1 task']))

  await w.store.update(tx => tx.delete('service', service.id))
  await w.until(() => w.running(service.id).length === 0, 30 * SECOND)
  t.same(new Set(causes(news(), 'stop')), new Set(['service web was removed']))

  const places = w.store.events.map(({ version, position }) => version * 1_000 + position)
  t.same(
    places,
    places.toSorted((a, b) => a - b),
  )
  t.equal(new Set(places).size, places.length)
  const versions = new Set(w.store.events.map(({ version }) => version))
  for (const event of w.store.events) {
    if (event.kind !== 'task' || !['create', 'stop'].includes(event.action)) continue
    t.not(event.cause, '', `${event.action} ${event.name}`)
    t.ok(
      versions.has(event.causeVersion),
      `${event.name}: ${event.cause}: the causing event is retained`,
    )
    t.ok(event.causeVersion <= event.version)
    t.ok(event.atMs > 0)
  }

  await t.test('a member restored from a snapshot has the same events', async t => {
    const captured = w.store.captureSnapshot()
    const { clock, random, log } = w
    const other = createMemoryStore({ clock, random, log })
    other.restore(decodeSnapshot(await encodeSnapshot(captured)), captured.version)
    t.same(other.events, w.store.events)
  })

  await t.test('each page continues where the previous page ended', async t => {
    const all = w.store.events
    let place = PAGE
    const read: Event[] = []
    for (;;) {
      const page = await listEvents(w, { ...place, limit: 7 })
      read.push(...page.events)
      const last = page.events.at(-1)
      if (last) place = { ...place, afterVersion: last.version, afterPosition: last.position }
      if (!page.more) break
    }
    t.same(read, all)
    const middle = all[Math.floor(all.length / 2)]
    const late = await listEvents(w, { ...PAGE, sinceMs: middle?.atMs ?? 0 })
    t.ok(late.events.length < all.length)
    t.ok(late.events.every(event => event.atMs >= (middle?.atMs ?? 0)))
  })
})

t.test('the event buffer is bounded and reports when older events were dropped', async t => {
  const network = (n: number) =>
    make(v1.Network, {
      id: `n${n}`,
      meta: { updatedAtMs: n },
      spec: { annotations: { name: `n${n}` } },
    })
  const ring = new EventRing([], 10)
  const facts = {
    get: () => undefined,
    tasksOfSlot: () => [],
    byName: () => [],
    tasksOnNode: () => [],
  }
  for (let n = 1; n <= 95; n++) {
    const after = network(n)
    const actions = [{ kind: 0, baseVersion: 0, object: 'network', network: after } as never]
    ring.record(
      n,
      { author: 'me', actions },
      [{ kind: 'network', before: undefined, after }],
      facts,
    )
  }
  t.ok(ring.list().length < 20)
  t.same(
    ring.newest().map(({ version }) => version),
    [86, 87, 88, 89, 90, 91, 92, 93, 94, 95],
  )
  t.match(ring.newest()[0], { author: 'me', atMs: 86, kind: 'network', action: 'create' })
  const store = { events: ring.newest(), version: 95 } as never
  t.match(await listEvents({ store }, PAGE), { cut: true })
  t.match(await listEvents({ store }, { ...PAGE, sinceMs: 90 }), { cut: false })
  t.match(await listEvents({ store }, { ...PAGE, afterVersion: 93 }), {
    cut: false,
    events: [{ version: 94 }, { version: 95 }],
  })

  const restored = new EventRing(ring.newest(), 10)
  for (const [at, serviceId] of ['n84', 'n86', 'n93'].entries()) {
    const after = make(v1.Task, { id: `t${at}`, serviceId, slot: 1 })
    const made = [{ kind: 'task', before: undefined, after }] as const
    for (const each of [ring, restored])
      each.record(96 + at, { author: 'me', actions: [] }, made, facts)
  }
  t.same(
    restored.newest(),
    ring.newest(),
    'neither member reports a cause that only one of them retained',
  )
  t.same(
    restored
      .newest()
      .map(({ causeVersion }) => causeVersion)
      .slice(-3),
    [0, 0, 93],
  )
})

t.test('a network event reports the driver that the user requested', t => {
  const spec = { annotations: { name: 'front' }, driver: 'overlay', askedDriver: 'bridge' }
  const before = make(v1.Network, { id: 'n1', spec })
  const ring = new EventRing()
  const removal = [{ kind: 'network', before, after: undefined }] as const
  ring.record(1, { author: 'me', actions: [] }, removal, { byName: () => [] } as never)
  t.match(ring.newest()[0], { action: 'remove', name: 'front', askedDriver: 'bridge' })
  t.end()
})
