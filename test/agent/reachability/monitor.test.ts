// Goal: a node sends traffic only to endpoints that it can reach, at a bounded cost, and draws no
// conclusion from a probe that says nothing.
// Method: run a TableKeeper under a simulated clock, with a prober that drops chosen addresses, and
// read the tables that reach the kernel and the proxy.
import t from 'tap'
import { Registry } from 'prom-client'
import { AgentMetrics } from '../../../agent/metrics.ts'
import type { ProxyState } from '../../../agent/proxy/types.ts'
import { NO_TRAFFIC, type PathProber } from '../../../agent/reachability/types.ts'
import { Storage } from '../../../agent/storage.ts'
import { TableKeeper } from '../../../agent/tables/table-keeper.ts'
import { type InitOf, make } from '../../../proto/codec.ts'
import {
  type EndpointEntry,
  EndpointState,
  PublishMode,
  TaskState,
  type UnreachablePeer,
  v1,
} from '../../../proto/index.ts'
import { SimClock, sleep } from '../../../runtime/clock.ts'
import { MemoryFs } from '../../../runtime/fs.ts'
import { silentLog } from '../../../runtime/log.ts'
import { seededRandom } from '../../../runtime/random.ts'
import { advance, FakeNetworks } from '../builders.ts'

const { ENDPOINT_READY: READY, ENDPOINT_UNCONFIRMED: UNCONFIRMED } = EndpointState
const [gateway, task, underlay] = ['10.0.1.', '10.0.2.', '192.0.2.'].map(
  prefix => (n: number) => prefix + n,
) as [(n: number) => string, (n: number) => string, (n: number) => string]

type Row = InitOf<typeof v1.EndpointEntry>

/** Node n1, in a cluster in which every node has a task of the service `web`. */
class ProbingNode {
  readonly clock = new SimClock()
  readonly networks = new FakeNetworks()
  readonly dropped = new Set<string>()
  readonly probed: string[] = []
  readonly keeper: TableKeeper
  readonly #numbers: readonly number[]
  traffic = NO_TRAFFIC
  readings = 0
  isStarved = false
  reported: readonly UnreachablePeer[] = []
  proxy: ProxyState | undefined
  steered: readonly EndpointEntry[] = []
  #revision = 0

  constructor(size = 3, fs = new MemoryFs()) {
    const { clock, networks } = this
    this.#numbers = Array.from({ length: size }, (_, at) => at + 1)
    const prober: PathProber = {
      traffic: async () => {
        this.readings += 1
        return this.traffic
      },
      release: async () => undefined,
      probe: async ({ address }, seconds) => {
        this.probed.push(address)
        for (let ms = 0; ms < seconds * 1_000; ms += 200) {
          if (!this.dropped.has(address)) return 'answered'
          await sleep(clock, 200)
        }
        return this.isStarved ? 'unknown' : 'lost'
      },
    }
    this.keeper = new TableKeeper({
      clock,
      networks,
      prober,
      random: seededRandom(1),
      log: silentLog,
      metrics: new AgentMetrics(new Registry()),
      storage: new Storage({ fs, log: silentLog, dir: 'agent' }),
      nodeId: 'n1',
      address: () => underlay(1),
      reportUnreachable: peers => (this.reported = peers),
      proxy: {
        update: state => (this.proxy = state),
        steer: endpoints => (this.steered = endpoints),
        appliedRevision: () => this.proxy?.revision ?? 0,
        condition: () => null,
        answer: async () => make(v1.ProxyAnswer, {}),
        stop: async () => undefined,
      },
    })
  }

  assign(rows: Readonly<Record<number, Row>> = {}, peerIds: string[] = []): this {
    const numbers = this.#numbers
    const endpoints = numbers.map(n => ({
      taskId: `t${n}`,
      nodeId: `n${n}`,
      serviceId: 'web',
      address: task(n),
      state: READY,
      ...rows[n],
    }))
    const gateways = numbers.map(n => ({ nodeId: `n${n}`, address: gateway(n) }))
    this.keeper.apply(
      make(v1.Assignments, {
        complete: true,
        revision: ++this.#revision,
        networks: [{ networkId: 'in', ingress: true, gateways, endpoints }],
        peers: numbers.map(n => ({ nodeId: `n${n}`, address: underlay(n) })),
        proxy: { frame: { serves: true }, routes: [{ id: 'a.test', ownerId: 'web', peerIds }] },
      }),
    )
    return this
  }

  /** Sends traffic to all nodes. */
  use(...unanswered: number[]): this {
    const sent = new Set(this.#numbers.map(underlay))
    this.traffic = { ...NO_TRAFFIC, sent, unanswered: new Set(unanswered.map(underlay)) }
    return this
  }

  cut(...numbers: number[]): void {
    for (const n of numbers) this.dropped.add(gateway(n)).add(task(n))
  }

  run(ms: number): Promise<void> {
    return advance(this.clock, ms, 100)
  }

  /** Returns the tasks that get new connections in the kernel, now or in an earlier state. */
  balanced(state = this.networks.states.at(-1)): string {
    return readyIn(state?.networks.get('in')?.endpoints)
  }

  history(): readonly string[] {
    return [...new Set(this.networks.states.map(state => this.balanced(state)))]
  }

  reach(): readonly string[] {
    return this.networks.states.at(-1)?.unreachable?.map(({ reach }) => reach) ?? []
  }
}

function readyIn(rows: readonly EndpointEntry[] = []): string {
  return rows.flatMap(({ state, taskId }) => (state === READY ? taskId : [])).join()
}

t.test('avoids an unreachable node within 3 s, and reports it only if it stays so', async t => {
  const node = new ProbingNode().assign().use()
  await node.run(2_100)
  node.cut(3)
  await node.run(2_500)
  t.equal(node.balanced(), 't1,t2')
  t.equal(readyIn(node.proxy?.endpoints), 't1,t2')
  await node.run(7_500)
  t.strictSame([node.reach(), node.reported], [['unreachable'], []], 'a 10 s pause resets nothing')
  await node.run(5_000)
  t.strictSame([node.reach(), node.reported], [['lost'], [{ nodeId: 'n3', encrypted: false }]])
  t.strictSame(node.keeper.applied(), { revision: 1, behind: false })
  node.dropped.clear()
  await node.run(1_500)
  t.strictSame([node.balanced(), node.reported], ['t1,t2,t3', []])
})

t.test('observes traffic from the moment that the first task has started', async t => {
  const starting = { state: EndpointState.ENDPOINT_STARTING }
  const node = new ProbingNode(2).assign({ 1: starting, 2: starting })
  await node.run(2_100)
  t.equal(node.readings, 0)
  await node.assign({ 1: starting }).run(100)
  t.equal(node.readings, 1)
})

t.test('tries all endpoints of a service if none is reachable', async t => {
  const node = new ProbingNode().assign({ 1: { serviceId: 'other' } }).use()
  node.cut(2, 3)
  await node.run(3_000)
  t.equal(node.balanced(), 't1,t2,t3')
  node.assign({ 1: { serviceId: 'other' } }, ['other'])
  t.equal(readyIn(node.proxy?.endpoints), 't1', 'unless its route has another container')
})

t.test('an UNCONFIRMED endpoint serves without a gap until its container dies', async t => {
  const node = new ProbingNode().assign()
  await node.run(1_000)
  node.assign({ 3: { state: UNCONFIRMED } })
  await node.run(60_000)
  t.strictSame(node.history(), ['t1,t2,t3'])
  node.dropped.add(task(3))
  await node.run(7_000)
  const changes = node.networks.states.length
  await node.run(60_000)
  t.strictSame([node.balanced(), node.reach(), node.reported], ['t1,t2', ['silent'], []])
  t.equal(node.networks.states.length, changes)
})

t.test('a restarted agent probes a DOWN node before using it, and does not report it', async t => {
  const node = new ProbingNode()
  node.cut(3)
  node.assign({ 2: { state: UNCONFIRMED }, 3: { state: UNCONFIRMED } })
  await node.run(30_000)
  t.strictSame([node.history(), node.reported], [['t1', 't1,t2'], []])
})

t.test('a withdrawn UNCONFIRMED endpoint stays withdrawn after a crash', async t => {
  const fs = new MemoryFs()
  const node = new ProbingNode(3, fs).assign({ 3: { state: UNCONFIRMED } })
  await node.run(2_000)
  node.assign({ 3: { state: EndpointState.ENDPOINT_DRAINING } })
  await node.run(200)
  const restarted = new ProbingNode(3, fs)
  await restarted.keeper.start()
  await restarted.run(2_000)
  t.strictSame(restarted.history(), ['t1,t2'])
})

t.test('avoids a READY endpoint that ignores connections and pings, but not forever', async t => {
  const node = new ProbingNode().assign()
  node.dropped.add(task(2))
  node.traffic = { ...NO_TRAFFIC, retried: new Set([task(2), task(3)]) }
  await node.run(1_500)
  node.traffic = NO_TRAFFIC
  await node.run(20_000)
  t.equal(node.balanced(), 't1,t3')
  await node.run(20_000)
  t.equal(node.balanced(), 't1,t2,t3')
})

t.test('a node without peers probes only while one task can stand in for another', async t => {
  const apart = { 2: { nodeId: 'n1', serviceId: 'other' } }
  const idleNode = async (): Promise<ProbingNode> => {
    const node = new ProbingNode(2).assign(apart)
    await node.run(60_000)
    t.equal(node.readings, 1)
    node.dropped.add(task(2))
    node.traffic = { ...NO_TRAFFIC, retried: new Set([task(2)]) }
    return node
  }
  const replicated = (await idleNode()).assign({ 2: { nodeId: 'n1' } })
  await replicated.run(2_100)
  t.equal(replicated.balanced(), 't1', 'a second replica')

  const routed = await idleNode()
  const proxy = { routes: [{ id: 'a.test', ownerId: 'web', peerIds: ['other'] }] }
  routed.keeper.apply(make(v1.Assignments, { revision: 2, proxy }))
  await routed.run(2_100)
  t.equal(readyIn(routed.proxy?.endpoints), 't1', 'a second container on the route')
})

t.test('raises no false alarm', async t => {
  const deaf = new ProbingNode().assign().use()
  deaf.dropped.add(gateway(3))
  await deaf.run(20_000)
  t.strictSame(deaf.history(), ['t1,t2,t3'], 'a host that ignores pings')

  const starved = new ProbingNode().assign().use()
  starved.isStarved = true
  starved.cut(3)
  await starved.run(20_000)
  t.strictSame(starved.history(), ['t1,t2,t3'], 'probes that could not be sent')
})

t.test('a path that fails again is not trusted immediately', async t => {
  const node = new ProbingNode().assign().use()
  const outage = async (): Promise<string> => {
    node.cut(3)
    while (node.balanced() !== 't1,t2') await node.run(100)
    node.dropped.clear()
    await node.run(2_000)
    return node.balanced()
  }
  t.strictSame([await outage(), await outage()], ['t1,t2,t3', 't1,t2'])
  await node.run(2_000)
  t.equal(node.balanced(), 't1,t2,t3')
})

t.test('the number of probes does not grow with the cluster', async t => {
  const node = new ProbingNode(200).assign()
  await node.run(60_000)
  t.equal(node.probed.splice(0).length, 12, 'an idle node probes one path in 10 s')
  await node.use().run(10_000)
  t.equal(node.probed.splice(0).length, 80, 'a busy node probes four in a second')
  node.cut(150)
  await node.use(150).run(2_500)
  t.strictSame(node.reach(), ['unreachable'], 'unanswered traffic goes first')

  const others = Array.from({ length: 199 }, (_, at) => at + 2)
  node.cut(...others)
  await node.use(...others).run(240_000)
  t.equal(node.reported.length, 16)
  node.dropped.clear()
  await node.run(4_000)
  t.strictSame(node.reach(), [], 'all paths recover together')
})

t.test('uses a fallback only while it is the last endpoint that responds', async t => {
  const { ENDPOINT_FALLBACK, ENDPOINT_STARTING } = EndpointState
  const node = new ProbingNode().assign().use()
  node.assign({ 1: { state: ENDPOINT_STARTING }, 3: { state: ENDPOINT_FALLBACK } })
  await node.run(3_000)
  t.equal(node.balanced(), 't2')
  node.cut(2)
  await node.run(3_000)
  t.equal(node.balanced(), 't3')
  t.equal(readyIn(node.proxy?.endpoints), 't3')
  node.dropped.add(task(3))
  await node.run(8_000)
  t.equal(node.balanced(), 't2', 'the fallback has exited')
})

t.test('returns to an unreplaced task while it has no session', async t => {
  const { ENDPOINT_DRAINING, ENDPOINT_STARTING, ENDPOINT_UNREPLACED } = EndpointState
  const rows = {
    1: { state: ENDPOINT_UNREPLACED },
    2: { state: ENDPOINT_DRAINING },
    3: { state: ENDPOINT_STARTING },
  }
  const node = new ProbingNode().assign(rows).use()
  node.keeper.sessionClosed()
  await node.run(500)
  node.keeper.sessionOpened()
  await node.assign(rows).run(3_000)
  t.strictSame(node.history(), [''], 'a change of leader has no effect')
  node.keeper.sessionClosed()
  await node.run(1_500)
  t.strictSame([node.balanced(), readyIn(node.proxy?.endpoints)], ['t1', 't1'])
  node.keeper.sessionOpened()
  node.assign(rows)
  t.strictSame([node.balanced(), readyIn(node.proxy?.endpoints)], ['', ''])
})

// The agent of an isolated leader keeps its session until that leader steps down.
t.test('prefers an unreplaced task to unreachable ones, even with a session', async t => {
  const { ENDPOINT_DRAINING, ENDPOINT_UNREPLACED } = EndpointState
  const rows = { 1: { state: ENDPOINT_UNREPLACED }, 3: { state: ENDPOINT_DRAINING } }
  const node = new ProbingNode().assign(rows).use()
  const used = async () => {
    await node.run(3_000)
    return [node.balanced(), readyIn(node.proxy?.endpoints)]
  }
  t.strictSame(await used(), ['t2', 't2'])
  node.cut(2)
  t.strictSame(await used(), ['t1', 't1'])
  node.assign({ ...rows, 2: { serviceId: 'other' } })
  t.strictSame(await used(), ['t2', 't2'], 'requests for a sole replica are still held')
  node.assign(rows).dropped.clear()
  t.strictSame(await used(), ['t2', 't2'])
})

t.test('avoids an unreplaced task that has exited without its node reporting it', async t => {
  const unreplaced = { state: EndpointState.ENDPOINT_UNREPLACED }
  const node = new ProbingNode().assign({ 1: unreplaced, 3: unreplaced }).use()
  node.cut(2)
  await node.run(3_000)
  t.equal(node.balanced(), 't1,t3')
  node.dropped.add(task(3))
  node.traffic = { ...node.traffic, retried: new Set([task(3)]) }
  await node.run(3_000)
  t.strictSame([node.balanced(), readyIn(node.proxy?.endpoints)], ['t1', 't1'])
})

t.test('a restarted agent steers its proxy without the managers', async t => {
  const fs = new MemoryFs()
  await new ProbingNode(3, fs).assign().run(2_000)
  const node = new ProbingNode(3, fs).use()
  await node.keeper.start()
  node.cut(3)
  await node.run(5_000)
  t.equal(readyIn(node.steered), 't1,t2')
})

t.test('the network layer receives the host ports of started tasks', async t => {
  const { keeper, networks } = new ProbingNode().assign()
  const endpoint = { ports: [{ published: 80, mode: PublishMode.HOST }, { published: 81 }] }
  const seen = [TaskState.READY, TaskState.RUNNING, TaskState.SHUTDOWN].map(state => {
    keeper.taskChanged(make(v1.Task, { id: 't', serviceId: 'web', endpoint, status: { state } }))
    return networks.states.at(-1)?.hostPorts?.map(({ published }) => published)
  })
  t.strictSame(seen, [[], [80], []])
})

t.test('reports live peers to restored managers, even those without endpoints', async t => {
  const node = new ProbingNode().assign({ 2: { nodeId: 'n1' }, 3: { nodeId: 'n1' } })
  node.dropped.add(gateway(3))
  t.same(node.keeper.remoteWork().peerIds, ['n2', 'n3'])
  await advance(node.clock, 20_000)
  t.same(node.keeper.remoteWork().peerIds, ['n2'])
  node.keeper.sessionOpened()
  node.probed.length = 0
  await advance(node.clock, 20_000)
  t.same(node.probed, [])
})
