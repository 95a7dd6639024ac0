// Goal: a manager's slow disk raises an alert, and a lost manager's own alert does not stay open.
// Method: run the alert loop on hand-built nodes in virtual time, and read a channel's queue.
import t, { type Test } from 'tap'
import { AlertLoop } from '../../../manager/alerts/loop.ts'
import { alertProblems } from '../../../manager/api/cluster/problems.ts'
import { loopDeps } from '../../../manager/controller/loop.ts'
import { make } from '../../../proto/codec.ts'
import { NodeRole, Reachability, v1 } from '../../../proto/index.ts'
import { frozen } from '../../services/status/support.ts'
import { aNode } from '../world.ts'

async function cluster(t: Test, stacks: readonly string[], reachability: Reachability) {
  const spec = { role: NodeRole.MANAGER }
  const w = await frozen({
    node: [aNode('m2', { spec, manager: { raftId: 2, reachability } })],
    channel: [make(v1.AlertChannel, { id: 'ops', spec: { type: 'ntfy', stacks } })],
  })
  const facts = { diskWriteMs: 0 }
  const status = () => ({ raftId: 1, leader: 1, peers: [{ raftId: 2, address: 'm2' }] })
  const raft = { status, fetchFacts: async () => make(v1.ManagerFacts, facts) } as never
  const loop = new AlertLoop(loopDeps(w.deps), () =>
    alertProblems({ ...w.deps, nodeId: () => 'm1', raft }),
  )
  loop.start()
  t.teardown(() => loop.stop())
  const sentAfter = async (seconds: number): Promise<readonly string[]> => {
    await w.run(seconds * 1_000)
    const { queue } = w.store.view(tx => tx.resolve('channel', 'ops'))
    return queue.flatMap(({ items }) =>
      items.map(({ state, code, id }) => `${state} ${code} ${id}`),
    )
  }
  return { store: w.store, facts, sentAfter }
}

t.test('a disk that stays slow is sent and resolved', async t => {
  const { facts, sentAfter } = await cluster(t, [], Reachability.REACHABLE)
  facts.diskWriteMs = 2_000
  t.same(await sentAfter(60), [])
  t.same(await sentAfter(80), ['firing manager-disk-slow m2'])
  facts.diskWriteMs = 5
  t.same((await sentAfter(80)).slice(1), ['resolved manager-disk-slow m2'])
})

t.test('the leader resolves no-leader for a manager that is demoted while unreachable', async t => {
  for (const [reachability, expected] of [
    [Reachability.UNREACHABLE, ['resolved no-leader c']],
    [Reachability.REACHABLE, []],
  ] as const) {
    const { store, sentAfter } = await cluster(t, ['shop'], reachability)
    const spec = make(v1.NodeSpec, { role: NodeRole.WORKER })
    await store.update(tx => tx.update('node', { ...tx.resolve('node', 'm2'), spec }))
    await sentAfter(20)
    await store.update(tx => tx.delete('node', 'm2'))
    t.same(await sentAfter(20), expected)
  }
})

t.test('the leader resolves no-leader for a manager that a recovery has left out', async t => {
  const { store, sentAfter } = await cluster(t, ['shop'], Reachability.REACHABLE)
  await store.update(tx => tx.update('node', { ...tx.resolve('node', 'm2'), manager: null }))
  t.same(await sentAfter(20), ['resolved no-leader c'])
})
