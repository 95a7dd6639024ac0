// Goal: a leader with a slow disk or a starved CPU does not blame its own delays on the nodes, and
// still detects a node that has failed.
// Method: run a dispatcher with in-memory agents in virtual time, and delay its writes or timers.
import t, { type Test } from 'tap'
import { loopDeps } from '../../../../manager/loops/loop.ts'
import { Dispatcher } from '../../../../manager/nodes/dispatcher/dispatcher.ts'
import { make } from '../../../../proto/codec.ts'
import { type AgentMessage, type ManagerMessage, NodeState, v1 } from '../../../../proto/index.ts'
import { sleep } from '../../../../runtime/clock.ts'
import { duplexPair } from '../../../../runtime/duplex.ts'
import { aDescription, SECOND, World } from '../../world.ts'

async function world(t: Test): Promise<World> {
  const w = new World()
  t.teardown(() => w.stop())
  await w.start(['n1'])
  return w
}

const isDown = (w: World): boolean =>
  w.store.view(tx => tx.get('node', 'n1')?.status?.state === NodeState.DOWN)

/** Lets the leader run for a tenth of the time. */
async function starve(w: World, seconds: number): Promise<void> {
  for (let second = 0; second < seconds; second++) {
    w.clock.stall(900)
    await w.run(100)
  }
}

t.test('a node owes no heartbeat until its registration is stored', async t => {
  const w = await world(t)
  await w.dispatcher.stop()
  const dispatcher = new Dispatcher(loopDeps(w.deps), {
    async update(...args) {
      await sleep(w.clock, 8 * SECOND)
      return w.store.update(...args)
    },
  })
  dispatcher.start()
  t.teardown(() => dispatcher.stop())
  const [agent, manager] = duplexPair<ManagerMessage, AgentMessage>()
  dispatcher.session({ nodeId: 'n1', address: '10.1.1.1:99' }, manager)
  const hello = { description: aDescription('h1'), protocol: 1, takesPatches: true }
  agent.send(make(v1.AgentMessage, { hello }))
  await w.run(10.9 * SECOND)
  t.same(dispatcher.connected(), ['n1'])
  await w.run(200)
  t.ok(isDown(w), 'three periods after the welcome')
})

t.test('a node has time to reconnect after it gave up on a starved leader', async t => {
  const w = await world(t)
  w.agent('n1').silent = true
  await starve(w, 5)
  w.agent('n1').cut()
  await w.run(9 * SECOND)
  t.notOk(isDown(w))
  await w.run(2 * SECOND)
  t.ok(isDown(w))
})

t.test('a starved new leader gives nodes their full time to register', async t => {
  const w = await world(t)
  await w.dispatcher.stop()
  w.dispatcher.start()
  await starve(w, 15)
  await w.run(5.5 * SECOND)
  t.notOk(isDown(w))
  await w.run(2 * SECOND)
  t.ok(isDown(w))
})

t.test('a leader that stays starved still detects a failed node', async t => {
  const w = await world(t)
  w.agent('n1').silent = true
  await starve(w, 65)
  t.ok(isDown(w))
})
