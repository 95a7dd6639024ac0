// Goal: a slow or stalled disk delays a transaction instead of failing it, and is measured.
// Method: run members in virtual time on disks whose syncs take a configurable time.
import { MemoryFs } from 'raft-ts/testing'
import t from 'tap'
import { WriteLatency } from '../../../../manager/state/raft/write-latency.ts'
import { sleep } from '../../../../runtime/clock.ts'
import { aService } from '../store/builders.ts'
import { Cluster } from './cluster.ts'

async function group(size: number) {
  const cluster = new Cluster()
  const syncMs = new Map<number, number>()
  const start = (id: number) => {
    const before = (operation: string): Promise<void> | undefined => {
      const ms = syncMs.get(id)
      return operation === 'sync' && ms ? sleep(cluster.clock, ms) : undefined
    }
    cluster.disks.set(id, new MemoryFs({ before }))
    return cluster.start(id, { bootstrap: id === 1, electionTimeoutMs: 500, segmentBytes: 65_536 })
  }
  const first = await start(1)
  await cluster.until(() => first.leadership.leader)
  for (let id = 2; id <= size; id++) {
    await start(id)
    await cluster.settle(first.join({ raftId: id, address: `m${id}` }))
  }
  return { cluster, first, syncMs }
}

for (const size of [1, 3])
  t.test(`a write outlasts a stall of 15 s on the leader of ${size}`, async t => {
    const { cluster, first, syncMs } = await group(size)
    syncMs.set(1, 15_000)
    const write = first.store.update(tx => tx.create('service', aService('web')))
    await cluster.until(() => first.diskWriteMs() >= 5_000, 6_000)
    t.equal(first.leadership.leader, size === 1, 'it hands over if it can')
    await t.resolves(cluster.settle(write))
  })

t.test('a leader is expected during a slow election, but not without a quorum', async t => {
  const { cluster, first, syncMs } = await group(3)
  await cluster.settle(first.store.update(tx => tx.create('service', aService('web'))))
  syncMs.set(2, 2_000).set(3, 2_000)
  await cluster.kill(1)
  await cluster.settle(sleep(cluster.clock, 3_500))
  const rest = [...cluster.members.values()]
  for (const each of rest) t.same([each.status().leader, each.expectsLeader()], [undefined, true])
  await cluster.until(() => cluster.leader() !== undefined)
  for (const each of rest) t.ok(each.diskWriteMs() >= 2_000)
  cluster.isolate(2)
  await t.resolves(cluster.until(() => rest.every(each => !each.expectsLeader()), 5_000))
})

t.test('the write latency ignores a single slow write and old writes', async t => {
  const latency = new WriteLatency()
  const after = (ms: number): number => {
    latency.observe(ms, 0)
    return latency.currentMs(0, 0)
  }
  t.same([900, 2, 800, 700, 3, 3].map(after), [0, 2, 800, 700, 700, 3])
  t.equal(latency.currentMs(600_000, 0), 0)
})
