// Goal: members elect and keep a leader, and serve writes and reads, on slow disks and networks.
// Method: run nodes in virtual time with fixed sync and round-trip times and seeded timeouts.
import t from 'tap'
import type { RaftNode } from '../src/index.ts'
import { MemoryFs } from '../src/testing.ts'
import { bytes, Cluster } from './cluster.ts'
import { stream } from './sim/chance.ts'

const SEEDS = Number(process.env['SIM_SEEDS'] ?? 4)

class SlowCluster extends Cluster {
  /** The duration of a sync on each member, in the order of their IDs. */
  syncMs: readonly number[] = []

  async boot(syncMs: readonly number[], roundTripMs: number, seed = 1): Promise<this> {
    this.delayMs = roundTripMs / 2
    const members = syncMs.map((_, i) => ({ id: i + 1, address: `host-${i}`, learner: false }))
    for (const { id } of members) {
      const before = (operation: string): Promise<void> | undefined => {
        const ms = operation === 'sync' ? this.syncMs[id - 1] : 0
        return ms ? new Promise(resolve => this.clock.after(ms, resolve)) : undefined
      }
      this.disks.set(id, new MemoryFs({ before }))
      const random = stream(seed, `node ${id}`)
      await this.open(id, members, { electionTimeoutMs: 500, segmentBytes: 1 << 14, random })
    }
    this.syncMs = syncMs
    return this
  }

  /** Waits for a leader that has applied its whole log. */
  async leader(limitMs = 20_000): Promise<RaftNode> {
    for (let ms = 0; ms <= limitMs; ms += 100) {
      for (const node of this.nodes.values()) {
        const { role, appliedIndex, lastIndex } = node.status()
        if (role === 'leader' && appliedIndex === lastIndex) return node
      }
      await this.pass(100)
    }
    throw new Error(`no leader after ${limitMs} ms`)
  }

  /** Makes overlapping writes and reads. Rejects if any of them fails. */
  async work(leader: RaftNode): Promise<void> {
    const live = [...this.nodes.values()].filter(node => !node.status().stopped)
    const calls: Promise<unknown>[] = []
    for (let i = 0; i < 8; i++) {
      const call = Promise.all([leader.propose(bytes('x')), ...live.map(n => n.readIndex())])
      call.catch(() => undefined)
      calls.push(call)
      await this.pass(900)
    }
    await this.during(Promise.all(calls), 6000)
  }
}

const CASES: readonly (readonly [syncMs: readonly number[], roundTripMs: number])[] = [
  [[2000], 300],
  [[2000, 2000, 2000], 300],
  [[2000, 2000, 2000, 2000, 2000], 300],
  [[800, 800, 800], 2],
  [[1, 1, 1], 300],
  [[1, 1, 2000], 2],
  [[1, 1, 2000, 2000, 2000], 300],
]
for (const [syncMs, roundTripMs] of CASES)
  t.test(`syncs of ${syncMs.join(', ')} ms and round trips of ${roundTripMs} ms`, async t => {
    for (let seed = 1; seed <= SEEDS; seed++) {
      const c = await new SlowCluster().boot(syncMs, roundTripMs, seed)
      for (let killed = 0; killed < syncMs.length / 2; killed++) {
        const leader = await c.leader()
        const { id, term } = leader.status()
        await c.work(leader)
        t.match(leader.status(), { role: 'leader', term }, `seed ${seed}, ${killed} killed`)
        leader.kill()
        if (seed % 2 === 0)
          for (const node of c.nodes.values()) node.reportUnreachable(id, { isGone: true })
      }
    }
  })

t.test('a leader outlasts single stalls, but hands over if only its disk stays slow', async t => {
  const c = await new SlowCluster().boot([1, 1, 1], 2)
  const leader = await c.leader()
  const { id, term } = leader.status()
  const write = (ms: number): Promise<unknown> => {
    c.syncMs = [1, 1, 1].with(id - 1, ms)
    return c.during(leader.propose(bytes('x')), 2500)
  }
  for (const ms of [2000, 1, 2000, 1, 2000]) await write(ms)
  t.match(leader.status(), { role: 'leader', term })
  await t.resolves(write(2000), 'the write during the transfer succeeds')
  t.not((await c.leader()).status().id, id)
})

t.test('a leadership transfer waits for slow disks', async t => {
  const c = await new SlowCluster().boot([2000, 2000, 2000], 300)
  const leader = await c.leader()
  const { id, term } = leader.status()
  const to = (id % 3) + 1
  await c.during(Promise.all([leader.propose(bytes('x')), leader.transferLeadership(to)]), 10_000)
  t.match((await c.leader()).status(), { id: to, term: term + 1 })
})

t.test('failover is fast again as soon as the disks are', async t => {
  const c = await new SlowCluster().boot([2000, 2000, 2000], 2)
  const leader = await c.leader()
  c.syncMs = []
  leader.kill()
  for (const node of c.nodes.values()) node.reportUnreachable(leader.status().id, { isGone: true })
  await t.resolves(c.leader(100))
})
