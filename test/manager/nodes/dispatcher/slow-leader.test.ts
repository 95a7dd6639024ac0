// Goal: a leader with a slow disk or a starved CPU does not blame its own delays on the nodes, and
// still detects a node that has failed.
// Method: run a dispatcher with in-memory agents in virtual time, and delay its writes or timers.
import t, { type Test } from 'tap'
import { loopDeps } from '../../../../manager/controller/loop.ts'
import { Dispatcher } from '../../../../manager/nodes/dispatcher/dispatcher.ts'
import { MemoryProposer } from '../../../../manager/state/store/memory-proposer.ts'
import { type InitOf, make } from '../../../../proto/codec.ts'
import { type AgentMessage, type ManagerMessage, NodeState, v1 } from '../../../../proto/index.ts'
import { sleep } from '../../../../runtime/clock.ts'
import { duplexPair } from '../../../../runtime/duplex.ts'
import { aDescription } from '../../fake-agent.ts'
import { SECOND, World } from '../../world.ts'

async function world(t: Test): Promise<World> {
  const w = new World()
  t.teardown(() => w.stop())
  await w.start(['n1'])
  return w
}

const noQuorum = (): Promise<void> => Promise.reject(new Error('no quorum'))

const isDown = (w: World): boolean =>
  w.store.view(tx => tx.get('node', 'n1')?.status?.state === NodeState.DOWN)

/** Lets the leader run for a tenth of the time. */
async function starve(w: World, seconds: number): Promise<void> {
  for (let second = 0; second < seconds; second++) {
    w.clock.stall(900)
    await w.run(100)
  }
}

/** Connects n1 to a new leader that needs 8 s for a registration. @returns what n1 receives */
async function registerSlowly(
  t: Test,
  w: World,
  confirmLeadership: () => Promise<void>,
): Promise<readonly (string | undefined)[]> {
  await w.dispatcher.stop()
  const dispatcher = new Dispatcher(loopDeps({ ...w.deps, confirmLeadership }), {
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
  const received: (string | undefined)[] = []
  agent.onMessage(({ message }) => received.push(message))
  return received
}

t.test('a session opens before its registration is stored only if that is safe', async t => {
  const opens = async (stored: InitOf<typeof v1.Node>, hasQuorum = true): Promise<boolean> => {
    const w = await world(t)
    await w.store.update(tx =>
      tx.update('node', make(v1.Node, { ...tx.get('node', 'n1'), ...stored })),
    )
    const received = await registerSlowly(t, w, hasQuorum ? async () => undefined : noQuorum)
    await w.run(2 * SECOND)
    return received.includes('assignments')
  }
  t.ok(await opens({}))
  t.notOk(await opens({}, false), 'a deposed leader')
  t.notOk(await opens({ status: { state: NodeState.DOWN } }))
  t.notOk(await opens({ description: {} }), 'a new node')
  t.notOk(await opens({ description: { platform: {}, leaseReleased: true } }))
  t.notOk(await opens({ description: { platform: {}, hasWatchdog: true } }))
})

t.test('a node owes no heartbeat until it is welcomed', async t => {
  const w = await world(t)
  const received = await registerSlowly(t, w, noQuorum)
  await w.run(10.9 * SECOND)
  t.same(received.slice(0, 3), ['received', 'received', 'welcome'])
  t.notOk(isDown(w))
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

t.test('a node that reconnects while its DOWN is being written keeps its new session', async t => {
  const w = await world(t)
  await w.dispatcher.stop()
  const dispatcher = new Dispatcher(
    loopDeps({ ...w.deps, confirmLeadership: async () => {} }),
    w.store,
  )
  dispatcher.start()
  t.teardown(() => dispatcher.stop())
  t.capture(w.dispatcher, 'session', dispatcher.session.bind(dispatcher))
  const agent = w.agent('n1')
  agent.connect()
  await w.run(SECOND)
  const proposer = new MemoryProposer()
  proposer.attach(w.store)
  const propose = proposer.propose.bind(proposer)
  const writes = t.capture(
    MemoryProposer.prototype,
    'propose',
    async (...args: Parameters<typeof propose>) => {
      await sleep(w.clock, 2 * SECOND)
      return propose(...args)
    },
  )
  agent.silent = true
  while (writes.calls.length === 0) await w.run(100)
  agent.silent = false
  agent.connect()
  await w.run(2.5 * SECOND)
  t.ok(isDown(w))
  await w.run(8 * SECOND)
  t.same([agent.ended, isDown(w)], [undefined, false])
})
