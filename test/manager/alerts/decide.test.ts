// Goal: verify which messages a channel is sent as problems come and go.
// Method: evaluate lists of problems every 5 s of simulated time, against a small store.
import t from 'tap'
import { conditionsOf, isUnknown, withCauses } from '../../../manager/alerts/conditions.ts'
import { decide, isOpen, OPEN_MAX } from '../../../manager/alerts/decide.ts'
import { leaderlessOutage } from '../../../manager/alerts/outage.ts'
import { afterRefusal, itemsOf, MESSAGES_MAX } from '../../../manager/alerts/queue.ts'
import { retryDelayMs } from '../../../manager/alerts/send.ts'
import { observe, type Sightings } from '../../../manager/alerts/sightings.ts'
import type { Store } from '../../../manager/state/store/types.ts'
import { make } from '../../../proto/codec.ts'
import {
  type AlertChannel,
  type AlertChannelSpecInit,
  NodeState,
  type Problem,
  v1,
} from '../../../proto/index.ts'
import { DeliveryError } from '../../../services/alerts/notification.ts'
import { type ProblemCode, problemOf } from '../../../services/status/problem.ts'
import { aNode, aTask, bench } from '../api/fixture.ts'

const MINUTE = 60_000
const ROUTES = [make(v1.RouteStatus, { id: 'shop.test', ownerKind: 'service', ownerId: 'web' })]

function problem(code: ProblemCode, id: string, kind = 'service'): Problem {
  const subject = { kind, id, name: id, stack: kind === 'node' ? '' : 'shop' }
  return problemOf(subject, { code, message: 'fails', remedy: 'fix it', output: ['PASSWORD=1'] })
}

const NODE_DOWN = problem('node-down', 'n2', 'node')

class Timeline {
  channel: AlertChannel
  readonly #store: Store
  #sightings: Sightings = new Map()
  #nowMs = 1_000_000

  constructor(store: Store, spec: AlertChannelSpecInit) {
    this.#store = store
    this.channel = make(v1.AlertChannel, { id: 'ops', spec: { type: 'ntfy', ...spec } })
  }

  /** @returns the items that were queued while the problems lasted */
  run(forMs: number, ...problems: readonly Problem[]): readonly string[] {
    const lines: string[] = []
    for (const endMs = this.#nowMs + forMs; this.#nowMs < endMs; this.#nowMs += 5_000) {
      const next = this.#evaluate(problems, this.#nowMs)
      const items = next?.queue.at(-1)?.items ?? []
      lines.push(
        ...items.map(each => [each.state, each.code, each.name, ...each.affected].join(' ')),
      )
      this.channel = next ?? this.channel
    }
    return lines
  }

  skip(forMs: number): void {
    this.#nowMs += forMs
  }

  #evaluate(problems: readonly Problem[], nowMs: number): AlertChannel | undefined {
    const startOf = (key: string): number =>
      Math.min(nowMs, this.#sightings.get(key)?.presentMs ?? nowMs)
    const { conditions, watched } = this.#store.view(tx => ({
      conditions: withCauses(tx, conditionsOf(problems, ROUTES), startOf),
      watched: this.channel.open.flatMap(each =>
        isOpen(each) && !isUnknown(tx, each.key) ? each.key : [],
      ),
    }))
    const sightings = observe(this.#sightings, { conditions, watched, monotonicMs: nowMs })
    this.#sightings = sightings
    const facts = { conditions, sightings, changes: [], silences: [], nowMs, monotonicMs: nowMs }
    return decide(this.channel, facts, String(nowMs))
  }
}

/** The service db has a task on the node n2, which is down. */
async function timeline(spec: AlertChannelSpecInit = {}): Promise<Timeline> {
  const { store } = await bench()
  await store.update(tx => {
    tx.create('node', aNode('n2', { state: NodeState.DOWN }))
    tx.create('task', aTask('t1', { serviceId: 'db', nodeId: 'n2' }))
  })
  return new Timeline(store, spec)
}

t.test('an alert fires after 30 s, repeats daily and is resolved after 60 s', async t => {
  const [time, failed] = [await timeline(), problem('job-failed', 'job')]
  t.same([...time.run(30_000, failed), ...time.run(5_000), ...time.run(30_000, failed)], [])
  t.same(time.run(5_000, failed), ['firing job-failed job'])
  time.skip(24 * 60 * MINUTE - 10_000)
  t.same(time.run(5_000, failed), [])
  t.same(time.run(5_000, failed), ['firing job-failed job'])
  t.same(time.run(MINUTE), [])
  t.same(time.run(5_000), ['resolved job-failed job'])
  t.notMatch(JSON.stringify(time.channel), /PASSWORD/)
})

t.test("a service's codes and routes are one alert, sent again only if it gets worse", async t => {
  const [time, route] = [await timeline(), problem('route-failing', 'shop.test', 'route')]
  t.same(time.run(MINUTE, problem('tasks-pending', 'web')), ['firing tasks-pending web'])
  t.same(time.run(MINUTE, problem('crash-loop', 'web'), route), ['firing crash-loop web shop.test'])
  t.same([...time.run(2 * MINUTE, route), ...time.run(MINUTE, problem('unhealthy', 'web'))], [])
})

t.test('a lost node explains its services until it returns', async t => {
  const [time, db] = [await timeline(), problem('replicas-missing', 'db')]
  const effects = [db, problem('crash-loop', 'web'), problem('replicas-on-one-node', 'api')]
  t.same(time.run(5 * MINUTE, NODE_DOWN, ...effects), ['firing node-down n2 db web'])
  t.same(time.run(MINUTE, NODE_DOWN, db, problem('crash-loop', 'cart')), ['firing crash-loop cart'])
  t.same(time.run(85_000, db), ['resolved node-down n2', 'resolved crash-loop cart'])
  t.same(time.run(10_000, db), ['firing replicas-missing db'])
})

t.test('a problem of a node that no longer reports is not resolved', async t => {
  const time = await timeline()
  t.equal(time.run(MINUTE, problem('node-disk-pressure', 'n2', 'node')).length, 1)
  t.same(time.run(5 * MINUTE, NODE_DOWN), ['firing node-down n2'])
})

t.test('a flapping alert is resolved after 30 minutes without it', async t => {
  const time = await timeline()
  const flaps = Array.from({ length: 20 }, () => [
    time.run(MINUTE, NODE_DOWN),
    time.run(2 * MINUTE),
  ])
  t.equal(flaps.flat(2).length, 3)
  t.same(time.run(28 * MINUTE), [])
  t.same(time.run(MINUTE), ['resolved node-down n2'])
})

t.test('a channel receives only its stacks and its severity', async t => {
  const all = [NODE_DOWN, problem('replicas-missing', 'db'), problem('job-failed', 'job')]
  const linesOf = async (spec: AlertChannelSpecInit) => (await timeline(spec)).run(MINUTE, ...all)
  t.same(await linesOf({ stacks: ['blog'] }), [])
  t.same(await linesOf({ stacks: ['sh*'] }), [
    'firing replicas-missing db',
    'firing job-failed job',
  ])
  t.same(await linesOf({ stacks: ['sh*'], severity: 'critical' }), ['firing job-failed job'])
})

t.test('open alerts are bounded, and the others follow', async t => {
  const time = await timeline()
  const many = Array.from({ length: OPEN_MAX + 5 }, (_, i) => problem('job-failed', `job${i}`))
  const first = time.run(2 * MINUTE, ...many)
  t.same([first.length, first.at(-1)], [OPEN_MAX + 1, 'firing more-problems The cluster'])
  const later = time.run(2 * MINUTE, ...many.slice(10))
  t.equal(later.filter(line => line.startsWith('firing')).length, 5)
  t.equal(later.at(-1), 'resolved more-problems The cluster')
})

t.test('a full queue drops its oldest messages, and says so', async t => {
  const time = await timeline()
  const jobs = Array.from({ length: MESSAGES_MAX + 3 }, (_, i) => problem('job-failed', `job${i}`))
  for (let count = 1; count <= jobs.length; count++) time.run(MINUTE, ...jobs.slice(0, count))
  const { channel } = time
  const items = channel.queue.flatMap(message => itemsOf(channel, message))
  t.equal(channel.queue.length, MESSAGES_MAX)
  t.equal(items[0]?.name, 'job3')
  t.equal(items.filter(({ code }) => code === 'alerts-dropped').length, 3)

  const firstMs = channel.queue[0]?.timeMs ?? 0
  t.equal(afterRefusal(channel.queue, firstMs + 59 * MINUTE), channel.queue)
  t.equal(afterRefusal(channel.queue, firstMs + 60 * MINUTE).at(-1)?.dropped, 2)
})

t.test("retries back off, and respect the receiver's request within a limit", async t => {
  const asked = (retryAfterMs: number): number =>
    retryDelayMs(new DeliveryError('busy', { retryAfterMs }), 0)
  t.same(
    [0, 1, 50].map(failures => retryDelayMs(new Error('refused'), failures)),
    [2_000, 4_000, 30_000],
  )
  t.same([asked(90_000), asked(Infinity)], [90_000, 15 * MINUTE])
})

t.test('of the managers without a leader, only one reports it', async t => {
  const outageOf = (raftId: number, ...leaders: readonly (number | undefined)[]) => {
    const managers = leaders.map((leader, i) => ({
      ...make(v1.ManagerReport, { raftId: i + 1, hostname: `m${i + 1}` }),
      facts: leader === undefined ? null : make(v1.ManagerFacts, { leader }),
    }))
    return leaderlessOutage({ raftId, managers, oneSuffices: false })
  }
  const twoOfFive = [undefined, 0, 0, undefined, undefined]
  t.match(outageOf(2, ...twoOfFive), { isSender: true, finding: { message: /from m1, m4/ } })
  t.match(outageOf(3, ...twoOfFive), { isSender: false })
  t.equal(outageOf(1, 0, 3, undefined), undefined, 'm2 still has a leader')
})
