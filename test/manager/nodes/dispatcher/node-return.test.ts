// Goal: when a node reconnects, its engine information is preserved, and the streams on its old
// connection are closed.
// Method: run a dispatcher in virtual time, with the test acting as the agent over in-memory
// streams.
import t, { type Test } from 'tap'
import { make } from '../../../../proto/codec.ts'
import {
  type AgentMessage,
  type ManagerMessage,
  type StreamFrame,
  v1,
} from '../../../../proto/index.ts'
import { sleep } from '../../../../runtime/clock.ts'
import { duplexPair } from '../../../../runtime/duplex.ts'
import { aDescription } from '../../fake-agent.ts'
import { World } from '../../world.ts'

async function setUp(t: Test) {
  const w = new World()
  await w.start(['n1'])
  t.teardown(() => w.stop())
  const connect = async (
    address: string,
    description: object = aDescription('n1'),
    onMessage: (message: ManagerMessage) => void = () => undefined,
  ) => {
    const [agent, manager] = duplexPair<ManagerMessage, AgentMessage>()
    agent.onMessage(onMessage)
    w.dispatcher.session({ nodeId: 'n1', address }, manager)
    agent.send(make(v1.AgentMessage, { hello: { description, protocol: 1, takesPatches: true } }))
    await w.run(50)
    return agent
  }
  /** Opens a stream from the node. The stream's `error` is set when the manager closes it. */
  const open = async (id: string, init: object) => {
    const opening = w.dispatcher.openStream('n1', make(v1.StreamRequest, { id, ...init }))
    const [agent, manager] = duplexPair<StreamFrame, StreamFrame>()
    const stream = { error: '' }
    agent.onEnd(error => void (stream.error = error?.message ?? 'clean'))
    w.dispatcher.attachStream({ nodeId: 'n1' }, make(v1.StreamFrame, { streamId: id }), manager)
    await opening
    return stream
  }
  return { w, connect, open }
}

t.test('a node whose engine has not responded yet keeps its stored engine information', async t => {
  const { w, connect } = await setUp(t)
  const ofEngine = {
    engine: { version: '28.0.0' },
    platform: { os: 'linux' },
    resources: { memoryBytes: 1_024 },
  }
  const stored = () => w.store.view(tx => tx.get('node', 'n1')?.description)
  await connect('10.1.1.1:99', { hostname: 'before', ...ofEngine })
  await connect('10.1.1.1:99', { hostname: 'after' })
  t.match(stored(), { hostname: 'after', ...ofEngine })
  await connect('10.1.1.1:99', { hostname: 'after', ...ofEngine, resources: { memoryBytes: 7 } })
  t.equal(stored()?.resources?.memoryBytes, 7)
})

t.test('a node that has not read its host yet keeps its name, address and key', async t => {
  const { w, connect } = await setUp(t)
  const ofHost = {
    hostname: 'db1',
    skeinVersion: '0.6.0',
    dataPathAddress: '10.1.1.1',
    wireguardPublicKey: 'key',
  }
  const stored = () => w.store.view(tx => tx.get('node', 'n1')?.description)
  await connect('10.1.1.1:99', { ...ofHost, engine: { version: '27' }, leaseReleased: true })
  await connect('10.1.1.1:99', {})
  t.match(stored(), { ...ofHost, engine: { version: '27' } })
  t.notOk(stored()?.leaseReleased)
  await connect('10.1.1.1:99', { hostname: 'of-engine', engine: { version: '28' } })
  t.match(stored(), { ...ofHost, engine: { version: '28' } })
  await connect('10.1.1.1:99', { ...ofHost, hostname: 'renamed' })
  t.equal(stored()?.hostname, 'renamed')
})

t.test('a quorum heartbeat is acknowledged only after the description is stored', async t => {
  const { w, connect } = await setUp(t)
  const storedAtAck: unknown[] = []
  const agent = await connect('10.1.1.1:99', undefined, ({ heartbeatAck }) => {
    if (heartbeatAck?.sequence === 7)
      storedAtAck.push(w.store.view(tx => tx.get('node', 'n1')?.description?.leaseSuspended))
  })
  const update = w.store.update.bind(w.store)
  w.store.update = (...args) => sleep(w.clock, 10).then(() => update(...args))
  agent.send(make(v1.AgentMessage, { description: { leaseSuspended: true } }))
  agent.send(make(v1.AgentMessage, { heartbeat: { sequence: 7, needsQuorum: true } }))
  await w.run(50)
  t.strictSame(storedAtAck, [true])
})

t.test('a new session closes followed logs; a new address closes all streams', async t => {
  const { w, connect, open } = await setUp(t)
  await connect('10.1.1.1:99')
  const logs = await open('a', { logs: { follow: true } })
  const exec = await open('b', { engine: { path: '/exec/1/start' } })
  await connect('10.1.1.1:100')
  t.same([logs.error, exec.error], ['the node’s session was closed', ''])
  await connect('10.1.1.2:100')
  t.equal(exec.error, 'node n1 changed its address')
  const stats = await open('c', { engine: { path: '/containers/1/stats' } })
  await w.store.update(tx => tx.delete('node', 'n1'))
  await w.run(50)
  t.equal(stats.error, 'node n1 was removed from the cluster')
})

t.test('followed logs close when the manager loses leadership', async t => {
  const { w, connect, open } = await setUp(t)
  await connect('10.1.1.1:99')
  const logs = await open('a', { logs: { follow: true } })
  await w.dispatcher.stop()
  await w.run(50)
  t.equal(logs.error, 'the node’s session was closed')
})
