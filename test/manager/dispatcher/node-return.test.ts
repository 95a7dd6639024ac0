// Goal: a node that reconnects keeps its engine facts, and streams over its lost connection close.
// Method: a dispatcher in virtual time; the test plays the agent over in-memory streams.
import t, { type Test } from 'tap'
import { make } from '../../../proto/codec.ts'
import { type AgentMessage, type ManagerMessage, v1 } from '../../../proto/index.ts'
import { duplexPair } from '../../../runtime/duplex.ts'
import { aDescription, World } from '../world.ts'

async function setUp(t: Test) {
  const w = new World()
  await w.start(['n1'])
  t.teardown(() => w.stop())
  const connect = async (address: string, description: object = aDescription('n1')) => {
    const [agent, manager] = duplexPair<ManagerMessage, AgentMessage>()
    agent.onMessage(() => undefined)
    w.dispatcher.session({ nodeId: 'n1', address }, manager)
    agent.send(make(v1.AgentMessage, { hello: { description, protocol: 1 } }))
    await w.run(50)
    return agent
  }
  return { w, connect }
}

t.test('a node whose engine has not responded yet keeps its stored engine facts', async t => {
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
