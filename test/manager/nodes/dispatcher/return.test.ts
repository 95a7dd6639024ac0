// Goal: when all nodes of a large cluster reconnect to a new leader at the same time, no node is
// marked down while the leader is still accepting other nodes.
// Method: test the pure rule, then a dispatcher with in-memory agents in virtual time.
import t from 'tap'
import { Dispatcher } from '../../../../manager/nodes/dispatcher/dispatcher.ts'
import { servingSinceMs } from '../../../../manager/nodes/dispatcher/node-health.ts'
import { loopDeps } from '../../../../manager/controller/loop.ts'
import { sleep } from '../../../../runtime/clock.ts'
import { duplexPair } from '../../../../runtime/duplex.ts'
import { make } from '../../../../proto/codec.ts'
import { type AgentMessage, type ManagerMessage, v1 } from '../../../../proto/index.ts'
import { aDescription } from '../../fake-agent.ts'
import { SECOND, World } from '../../world.ts'

const NODES = Array.from({ length: 60 }, (_, n) => `n${n}`)

t.test(
  'the registration period is extended while nodes keep connecting, up to a limit',
  async t => {
    const config = { heartbeatMs: 1_000, graceMs: 10_000, registrationMs: 8_000, returnMs: 400 }
    const since = (arrivedMs: number, returnMs = 400) =>
      servingSinceMs(100, arrivedMs, { ...config, returnMs })
    t.equal(since(-Infinity), 100)
    t.equal(since(4_000), 100, 'all nodes connected early')
    t.equal(since(20_000), 15_000, 'three seconds after the last node connected')
    t.equal(since(900_000), 60_100)
    t.equal(since(20_000, 0), 100, 'a small cluster')
  },
)

t.test('a new leader waits for most of its nodes, up to a timeout', async t => {
  const w = new World()
  t.teardown(() => w.stop())
  await w.start(NODES)
  await w.run(2 * SECOND)
  const lead = async (): Promise<{ isOver: boolean }> => {
    await w.dispatcher.stop()
    w.dispatcher.start()
    const wait = { isOver: false }
    void w.dispatcher.waitForReconnects().then(() => {
      wait.isOver = true
    })
    return wait
  }
  const first = await lead()
  for (const id of NODES.slice(0, 30)) w.agent(id).connect()
  await w.run(100)
  t.notOk(first.isOver)
  for (const id of NODES.slice(30, 45)) w.agent(id).connect()
  await w.run(100)
  t.ok(first.isOver)

  const second = await lead()
  await w.run(300)
  t.notOk(second.isOver)
  await w.run(200)
  t.ok(second.isOver, 'the wait ends although no node connected')
})

t.test('notifies an agent that its session is queued', async t => {
  const w = new World()
  t.teardown(() => w.stop())
  await w.start(['n1'])
  const dispatcher = new Dispatcher(loopDeps(w.deps), {
    async update(...args) {
      await sleep(w.clock, 3 * SECOND)
      return w.store.update(...args)
    },
  })
  dispatcher.start()
  t.teardown(() => dispatcher.stop())
  const answers = async (): Promise<readonly (string | undefined)[]> => {
    const [agent, manager] = duplexPair<ManagerMessage, AgentMessage>()
    const messages: (string | undefined)[] = []
    agent.onMessage(({ message }) => messages.push(message))
    dispatcher.session({ nodeId: 'n1', address: '10.1.1.1:99' }, manager)
    const hello = { description: aDescription('h1'), protocol: 1, takesPatches: true }
    agent.send(make(v1.AgentMessage, { hello }))
    await w.run(4 * SECOND)
    return messages.slice(0, 2)
  }
  t.same(await answers(), ['received', 'welcome'])
})
