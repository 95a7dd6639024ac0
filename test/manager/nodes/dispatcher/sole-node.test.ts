// Goal: a leader that is the only node asks its own agent for few heartbeats, but only while no
// failure detection or lease depends on them.
// Method: run a dispatcher with in-memory agents in virtual time, and read the acknowledgements.
import t, { type Test } from 'tap'
import { make } from '../../../../proto/codec.ts'
import { NodeState, v1 } from '../../../../proto/index.ts'
import { SECOND, World } from '../../world.ts'

async function soleLeader(t: Test): Promise<World> {
  const w = new World()
  t.teardown(() => w.stop())
  await w.start(['n1'])
  await w.store.update(tx =>
    tx.update('node', make(v1.Node, { ...tx.get('node', 'n1'), manager: { leader: true } })),
  )
  return w
}

async function periodMs(w: World): Promise<number | undefined> {
  await w.run(2 * SECOND)
  return w.agent('n1').messages.findLast(each => each.heartbeatAck)?.heartbeatAck?.heartbeatMs
}

t.test('a second node restores the period, and its failure is detected in time', async t => {
  const w = await soleLeader(t)
  t.equal(await periodMs(w), 5 * SECOND)
  await w.store.update(tx => tx.create('node', make(v1.Node, { id: 'n2', spec: {} })))
  const second = w.connect('n2')
  t.equal(await periodMs(w), SECOND)
  second.silent = true
  await w.run(3.1 * SECOND)
  t.equal(
    w.store.view(tx => tx.get('node', 'n2')?.status?.state),
    NodeState.DOWN,
  )
})

t.test('the lease of an exclusive volume is renewed every second', async t => {
  const w = await soleLeader(t)
  const mounts = [{ source: 'data', target: '/data', volumeExclusive: true }]
  const task = make(v1.Task, { id: 't1', nodeId: 'n1', spec: { container: { mounts } } })
  await w.store.update(tx => tx.create('task', task))
  t.equal(await periodMs(w), SECOND)
})
