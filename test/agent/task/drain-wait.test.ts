// Goal: the drain wait ends early only for an idle task that no client can still choose.
// Method: stop a task in virtual time, and vary its clients, its withdrawal and its service.
import t from 'tap'
import { ABSENT } from '../../../agent/executor/types.ts'
import { TaskManager } from '../../../agent/task/task-manager.ts'
import { type InitOf, make } from '../../../proto/codec.ts'
import { EndpointMode, PortProtocol, PublishMode, TaskState, v1 } from '../../../proto/index.ts'
import { SimClock } from '../../../runtime/clock.ts'
import { MemoryLog } from '../../../runtime/log.ts'
import { seededRandom } from '../../../runtime/random.ts'
import { drainEndsWhenIdle } from '../../../services/task/idle-drain.ts'
import { aTask, advance } from '../builders.ts'

/** Returns the time until the stop signal, or undefined if none is sent. */
async function stopsAfterMs(
  acceptedAt: (ms: number) => number | undefined,
  leaving: InitOf<typeof v1.Leaving> = {},
  respondsAtMs = 0,
): Promise<number | undefined> {
  const clock = new SimClock(0)
  let stoppedMs: number | undefined
  const manager = new TaskManager(aTask({ status: { state: TaskState.RUNNING } }), {
    clock,
    random: seededRandom(1),
    log: new MemoryLog(),
    controller: {
      observe: async () => ({ ...ABSENT, phase: stoppedMs === undefined ? 'running' : 'exited' }),
      acceptedIfIdle: () => acceptedAt(clock.now()),
      hasRequest: () => clock.now() < respondsAtMs,
      stop: async () => void (stoppedMs = clock.now()),
      missing: () => [],
      prepare: async () => {},
      start: async () => {},
      release: async () => {},
      remove: async () => {},
    },
    onStatus: () => {},
    onPhase: () => {},
  })
  manager.desire({
    desiredState: TaskState.SHUTDOWN,
    leaving: make(v1.Leaving, { waitMs: 2_000, withdrawnAtMs: 1, endsWhenIdle: true, ...leaving }),
  })
  clock.advance(0)
  await advance(clock, respondsAtMs > 0 ? 11_000 : 3_000)
  await manager.stop()
  return stoppedMs
}

t.test('the agent stops a task once it has no clients', async t => {
  t.equal(await stopsAfterMs(() => 3), 200, 'idle')
  t.equal(await stopsAfterMs(ms => (ms < 500 ? undefined : 3)), 800, 'a request is in flight')
  t.equal(await stopsAfterMs(() => undefined), 2_000, 'a connection stays open')
  t.equal(await stopsAfterMs(ms => ms), 2_000, 'short connections keep arriving')
  t.equal(await stopsAfterMs(() => 3, { endsWhenIdle: false }), 2_000, 'not allowed')
  t.equal(await stopsAfterMs(() => 3, { unacknowledged: 'n2' }), 2_000, 'still in one balancer')
  t.equal(await stopsAfterMs(() => 3, { withdrawnAtMs: 0 }), undefined, 'not withdrawn yet')
})

t.test('the default wait lets a slow request finish', async t => {
  const busy = (): undefined => undefined
  t.equal(await stopsAfterMs(busy, {}, 5_000), 5_000)
  t.equal(await stopsAfterMs(busy, {}, Infinity), 10_000, 'a WebSocket')
  t.equal(await stopsAfterMs(busy, { waitMs: 1_000 }, 5_000), 1_000, 'an explicit wait')
  t.equal(await stopsAfterMs(busy, { stopFirst: 'x' }, 5_000), 2_000, 'nothing else serves')
  t.equal(await stopsAfterMs(busy, { stopFirst: 'x', hasPeers: true }, 5_000), 5_000)
})

t.test('the managers allow that only for the default wait of a balanced task', async t => {
  const networks = [{ networkId: 'blue', address: '10.0.0.2' }]
  const allows = (task: InitOf<typeof v1.Task>, spec: InitOf<typeof v1.ServiceSpec> = {}) =>
    drainEndsWhenIdle(make(v1.Task, { networks, ...task }), make(v1.ServiceSpec, spec))
  t.ok(allows({}))
  t.ok(allows({ endpoint: { ports: [{ target: 80 }] } }))
  t.ok(allows({}, { annotations: { labels: { 'com.docker.stack.namespace': 'shop' } } }))
  t.notOk(allows({}, { annotations: { labels: { 'traefik.enable': 'true' } } }))
  t.notOk(allows({ spec: { container: { env: ['VIRTUAL_HOST=shop.test'] } } }))
  t.notOk(allows({}, { drainWaitMs: 2_000 }))
  t.notOk(allows({}, { endpoint: { mode: EndpointMode.DNSRR } }))
  t.notOk(allows({ endpoint: { spec: { mode: EndpointMode.DNSRR } } }))
  t.notOk(allows({ endpoint: { ports: [{ mode: PublishMode.HOST }] } }))
  t.notOk(allows({ endpoint: { ports: [{ protocol: PortProtocol.UDP }] } }))
  t.notOk(allows({ spec: { networks: [{ addresses: ['10.0.0.2'] }] } }))
  t.notOk(allows({ networks: [...networks, { networkId: 'macvlan' }] }))
  t.notOk(drainEndsWhenIdle(make(v1.Task, { networks }), null))
})
