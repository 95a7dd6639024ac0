// Goal: the original keeps a node's identity, and a successor takes it over without a long wait.
// Method: run a dispatcher with in-memory agents that claim the same node.
import t, { type Test } from 'tap'
import { make } from '../../../../proto/codec.ts'
import { type AgentMessage, type ManagerMessage, NodeState, v1 } from '../../../../proto/index.ts'
import { duplexPair } from '../../../../runtime/duplex.ts'
import { aDescription } from '../../fake-agent.ts'
import { SECOND, World } from '../../world.ts'

const HOUR = 3_600 * SECOND

async function setUp(t: Test) {
  const w = new World()
  await w.start(['n1'])
  t.teardown(() => w.stop())
  const dial = (host: string) => {
    const [agent, manager] = duplexPair<ManagerMessage, AgentMessage>()
    w.dispatcher.session({ nodeId: 'n1', address: `${host}:99` }, manager)
    return agent
  }
  const start = async (host: string, init: object = {}) => {
    const stream = dial(host)
    const instance = { id: host, attempt: 1, ...init }
    const send = (message: object): void => {
      if (!agent.isPaused) stream.send(make(v1.AgentMessage, message))
    }
    const agent = { outcome: 'waiting', isPaused: false, exit: () => stream.end() }
    stream.onMessage(message => {
      if (message.welcome) agent.outcome = 'connected'
      if (message.challenge) send({ instance })
    })
    stream.onEnd(error => (agent.outcome = error?.reason ?? error?.code ?? 'closed'))
    const beat = (): void => {
      send({ heartbeat: {} })
      w.clock.after(SECOND, beat)
    }
    send({ hello: { description: aDescription('n1'), protocol: 1, takesPatches: true, instance } })
    beat()
    await w.run(200)
    return agent
  }
  const status = () => w.store.view(tx => tx.get('node', 'n1')?.status)
  return { w, dial, start, status, original: await start('10.0.0.1', { ageMs: HOUR }) }
}

for (const moved of [true, false])
  t.test(`a clone is rejected and reported while it runs (moved: ${moved})`, async t => {
    const { w, dial, start, status, original } = await setUp(t)
    t.equal((await start('10.0.0.9', { moved })).outcome, 'clone')
    t.equal(original.outcome, 'connected')
    t.match(status(), {
      state: NodeState.NODE_READY,
      address: '10.0.0.1:99',
      message: /a clone of this node is running at 10.0.0.9 /,
    })
    await w.run(50 * SECOND)
    dial('10.0.0.9').send(make(v1.AgentMessage, { probe: { clone: true } }))
    await w.run(50 * SECOND)
    t.equal(status()?.cloneAddress, '10.0.0.9')
    await w.run(20 * SECOND)
    t.same([status()?.cloneAddress, status()?.message], [undefined, ''])
  })

t.test('a restarted daemon connects immediately, and a rebooted host within a second', async t => {
  const { w, start, status, original } = await setUp(t)
  original.exit()
  const restarted = await start('10.0.0.1', { id: 'second' })
  t.equal(restarted.outcome, 'connected')
  restarted.isPaused = true
  const rebooted = await start('10.0.0.2')
  await w.run(SECOND)
  t.equal(rebooted.outcome, 'connected')
  t.equal(status()?.cloneAddress, undefined)
})

t.test('a clone does not get the identity during a brief pause of the original', async t => {
  const { w, start, original } = await setUp(t)
  original.isPaused = true
  const clone = await start('10.0.0.9', { moved: true })
  await w.run(5 * SECOND)
  t.equal(clone.outcome, 'waiting')
  const back = await start('10.0.0.1', { ageMs: HOUR, attempt: 2 })
  t.same([back.outcome, clone.outcome], ['connected', 'clone'])
})

t.test('another machine takes over from a silent original, which can take it back', async t => {
  const { w, start, original } = await setUp(t)
  original.isPaused = true
  await w.run(10 * SECOND)
  const restored = await start('10.0.0.9', { moved: true })
  t.equal(restored.outcome, 'connected')
  const back = await start('10.0.0.1', { id: 'rebooted' })
  t.same([back.outcome, restored.outcome], ['connected', 'clone'])
})

t.test('a rejected clone that replaces the original is no longer reported', async t => {
  const { w, start, status, original } = await setUp(t)
  await start('10.0.0.9', { moved: true })
  original.exit()
  await start('10.0.0.9', { id: 'restarted', moved: true })
  await w.run(12 * SECOND)
  t.same([status()?.address, status()?.cloneAddress], ['10.0.0.9:99', undefined])
})

t.test('a clone that reaches a new leader first waits for the original', async t => {
  const { w, start } = await setUp(t)
  await w.dispatcher.stop()
  w.dispatcher.start()
  const clone = await start('10.0.0.9', { moved: true })
  await w.run(3 * SECOND)
  const original = await start('10.0.0.1', { ageMs: HOUR, attempt: 2 })
  t.same([original.outcome, clone.outcome], ['connected', 'clone'])
})

t.test('a delayed hello does not replace a later session of the same agent', async t => {
  const { start } = await setUp(t)
  const later = await start('10.0.0.1', { attempt: 3 })
  const delayed = await start('10.0.0.1', { attempt: 2 })
  t.same([later.outcome, delayed.outcome], ['connected', 'Aborted'])
})
