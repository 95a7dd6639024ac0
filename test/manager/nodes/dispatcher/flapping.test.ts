// Goal: a node that keeps getting lost is marked unstable until it has stayed connected.
// Method: run a dispatcher with an in-memory agent that is disconnected or shuts down.
import t, { type Test } from 'tap'
import { remarksAfterLoss } from '../../../../manager/nodes/dispatcher/node-remarks.ts'
import { make } from '../../../../proto/codec.ts'
import { NodeState, v1 } from '../../../../proto/index.ts'
import { SECOND, World } from '../../world.ts'

async function setUp(t: Test) {
  const w = new World()
  await w.start(['n1'])
  t.teardown(() => w.stop())
  const status = () => w.store.view(tx => tx.get('node', 'n1')?.status)
  const lose = async ({ isPlanned = false } = {}): Promise<void> => {
    if (isPlanned) w.agent('n1').send({ goodBye: {} })
    else w.agent('n1').cut()
    await w.run(11 * SECOND)
    t.equal(status()?.state, NodeState.DOWN)
    w.connect('n1')
    await w.run(SECOND)
  }
  return { w, status, lose }
}

t.test('the third loss makes a node unstable for a minute, across a leader change', async t => {
  const { w, status, lose } = await setUp(t)
  await lose()
  await lose()
  t.notOk(status()?.unstable)
  await lose()
  const unstable = {
    state: NodeState.NODE_READY,
    unstable: true,
    message: /^unstable: lost 3 times/,
  }
  t.match(status(), unstable)
  await w.dispatcher.stop()
  w.dispatcher.start()
  w.connect('n1')
  await w.run(55 * SECOND)
  t.match(status(), unstable)
  await w.run(10 * SECOND)
  t.same([status()?.unstable, status()?.message], [undefined, ''])
})

t.test('planned shutdowns and rare losses do not count', async t => {
  const { status, lose } = await setUp(t)
  for (let round = 0; round < 3; round++) await lose({ isPlanned: true })
  t.notOk(status()?.unstable)
  const lostTwice = make(v1.NodeStatus, { lostBeforeMs: 0, lostAtMs: 590 * SECOND })
  t.notOk(remarksAfterLoss(lostTwice, 601 * SECOND).unstable)
})
