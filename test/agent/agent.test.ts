// Goal: the agent works end to end, from a manager's message to a running container and its status
// reports and logs, including across restarts.
// Method: run the real Agent against a simulated engine and manager, in virtual time.
import { Registry } from 'prom-client'
import t from 'tap'
import { Agent } from '../../agent/agent.ts'
import { AgentMetrics } from '../../agent/metrics.ts'
import { make } from '../../proto/codec.ts'
import {
  type AgentMessage,
  type ManagerMessage,
  type StreamFrame,
  TaskState,
  v1,
  type Task,
} from '../../proto/index.ts'
import { SimClock } from '../../runtime/clock.ts'
import { type Duplex, duplexPair } from '../../runtime/duplex.ts'
import { MemoryFs } from '../../runtime/fs.ts'
import { silentLog } from '../../runtime/log.ts'
import { seededRandom } from '../../runtime/random.ts'
import { FakeExecutor } from '../support/fake-executor.ts'
import { FakeNetworks, aTask, advance, anAssignment, settle } from './builders.ts'

interface World {
  readonly clock: SimClock
  readonly fs: MemoryFs
  readonly engine: FakeExecutor
  readonly networks: FakeNetworks
  /** Managers that the agent connected to, in order. */
  readonly connected: string[]
}

function world(): World {
  const clock = new SimClock(1_000_000)
  const engine = new FakeExecutor(clock)
  return { clock, fs: new MemoryFs(), engine, networks: new FakeNetworks(), connected: [] }
}

/**
 * Starts an agent whose manager records and responds to every message.
 * @param welcomeMs how long the manager delays its response to the hello message
 */
async function start({ clock, fs, engine, networks, connected }: World, welcomeMs = 0) {
  const registry = new Registry()
  const received: AgentMessage[] = []
  const streams: {
    address: string
    manager: Duplex<StreamFrame, StreamFrame>
    frames: StreamFrame[]
  }[] = []
  const facts = { hostname: 'h1', dataPathAddress: '10.0.0.1' }
  const state: { manager: Duplex<AgentMessage, ManagerMessage> | undefined } = {
    manager: undefined,
  }
  const agent = new Agent({
    clock,
    random: seededRandom(3),
    fs,
    log: silentLog,
    registry,
    metrics: new AgentMetrics(registry),
    executor: engine,
    networks,
    nodeId: 'n1',
    stateDir: '/state',
    managers: ['m1:2377'],
    connect: address => {
      connected.push(address)
      const [side, manager] = duplexPair<ManagerMessage, AgentMessage>()
      state.manager = manager
      manager.onMessage(message => {
        received.push(message)
        if (message.message === 'hello') {
          const welcome = {
            sessionId: 's',
            heartbeatMs: 5_000,
            clusterId: 'c',
            node: null,
            returnWithinMs: 0,
          }
          const answer = (): void => manager.send({ message: 'welcome', welcome })
          if (welcomeMs === 0) answer()
          else clock.after(welcomeMs, answer)
        } else if (message.message === 'heartbeat') {
          const heartbeatAck = {
            sequence: message.heartbeat.sequence,
            heartbeatMs: 5_000,
            tablesVersion: 0,
            returnWithinMs: 0,
          }
          manager.send({ message: 'heartbeatAck', heartbeatAck })
        } else if (message.message === 'report') {
          manager.send({ message: 'reportAck', reportAck: { sequence: message.report.sequence } })
        }
      })
      return side
    },
    openStream: address => {
      const [side, manager] = duplexPair<StreamFrame, StreamFrame>()
      const frames: StreamFrame[] = []
      manager.onMessage(frame => frames.push(frame))
      streams.push({ address, manager, frames })
      return side
    },
    host: async () => facts,
  })
  await agent.start()
  await advance(clock, 100)
  const assign = (assignments: Parameters<typeof anAssignment>[0]): void =>
    state.manager?.send({ message: 'assignments', assignments: anAssignment(assignments) })
  const ask = (init: Parameters<typeof make<typeof v1.StreamRequest>>[1]): void =>
    state.manager?.send({ message: 'stream', stream: make(v1.StreamRequest, init) })
  return { agent, registry, received, streams, facts, assign, ask }
}

const metric = async (registry: Registry, line: RegExp): Promise<string> =>
  (await registry.metrics()).split('\n').find(text => line.test(text)) ?? ''

t.test(
  'describes the engine and the host in the hello message, and reports later changes',
  async t => {
    const on = world()
    const node = await start(on)
    const [hello] = node.received
    t.match(hello, {
      message: 'hello',
      hello: { description: { hostname: 'h1', engine: { version: '28.5.0' } } },
    })
    Object.assign(node.facts, { dataPathAddress: '10.0.0.9' })
    await advance(on.clock, 21_000, 500)
    const changed = node.received.find(({ message }) => message === 'description')
    t.match(changed, { description: { dataPathAddress: '10.0.0.9' } })
    await node.agent.stop()
  },
)

t.test('an engine that hangs at start delays neither the host facts nor the networks', async t => {
  const on = world()
  const before = await start(on)
  before.assign({
    complete: true,
    revision: 1,
    networks: [make(v1.NetworkTable, { networkId: 'net' })],
  })
  await advance(on.clock, 2_000, 100)
  await before.agent.stop()
  const again = { ...on, networks: new FakeNetworks() }
  on.engine.setHanging(true)
  const starting = start(again)
  await advance(on.clock, 6_000, 100)
  const node = await starting
  const host = { hostname: 'h1', dataPathAddress: '10.0.0.1' }
  t.match(node.received[0], { hello: { description: host } })
  const addresses = () => again.networks.states.map(({ address }) => address)
  t.same(addresses(), ['10.0.0.1'])

  Object.assign(node.facts, { dataPathAddress: '10.0.0.9' })
  node.agent.describe()
  await advance(on.clock, 100)
  t.same(addresses(), ['10.0.0.1', '10.0.0.9'], 'a new address needs no new assignments')

  on.engine.setHanging(false)
  await advance(on.clock, 100)
  t.match(
    node.received.findLast(({ message }) => message === 'description'),
    { description: { dataPathAddress: '10.0.0.9', engine: { version: '28.5.0' } } },
  )
  await node.agent.stop()
})

t.test('reports a change made between hello and welcome once the session is open', async t => {
  const on = world()
  const node = await start(on, 3_000)
  Object.assign(node.facts, { dataPathAddress: '10.0.0.9' })
  node.agent.describe()
  await advance(on.clock, 2_000)
  t.same(
    node.received.map(({ message }) => message),
    ['hello'],
  )
  await advance(on.clock, 1_000)
  const told = node.received.flatMap(message =>
    message.message === 'description' ? message.description.dataPathAddress : [],
  )
  t.same(told, ['10.0.0.9'])
  await node.agent.stop()
})

t.test('opens the first session only after DNS is serving the stored networks', async t => {
  const on = world()
  let answer: () => void = () => void t.fail('the agent does not wait for its networks')
  on.networks.settled = () => new Promise(resolve => (answer = resolve))
  const starting = start(on)
  await advance(on.clock, 1_000)
  t.strictSame(on.connected, [])
  answer()
  await advance(on.clock, 100)
  t.strictSame(on.connected, ['m1:2377'])
  await (await starting).agent.stop()
})

t.test('reports an unresponsive engine as a problem until it recovers', async t => {
  const on = world()
  const node = await start(on)
  const told = () =>
    node.received
      .flatMap(message => (message.message === 'description' ? message.description : []))
      .at(-1)?.problems
  on.engine.setUp(false)
  await advance(on.clock, 3_000, 500)
  on.engine.setUp(true)
  await advance(on.clock, 10_000, 500)
  t.equal(told(), undefined, 'a brief engine restart is not reported')
  on.engine.setHanging(true)
  await advance(on.clock, 20_000, 500)
  t.match(told(), [{ part: 'engine', reason: /took longer than 5000 ms/ }])
  on.engine.setHanging(false)
  await advance(on.clock, 11_000, 500)
  t.same(told(), [])
  await node.agent.stop()
})

t.test('a task starts, and its status and the network revision are acknowledged', async t => {
  const on = world()
  const node = await start(on)
  node.assign({ complete: true, revision: 1, tasks: [aTask()] })
  await advance(on.clock, 500)
  t.equal(node.agent.status().tasks[0]?.status?.state, TaskState.RUNNING)
  t.equal(node.agent.status().unreported, 0)
  t.ok(
    node.received.some(message => message.message === 'applied' && message.applied.revision === 1),
  )
  t.match(await metric(node.registry, /^skein_agent_tasks\{state="running"/), / 1$/)
  t.match(await metric(node.registry, /^skein_agent_connected /), / 1$/)
  t.match(await metric(node.registry, /^skein_agent_status_queue_length /), / 0$/)
  await node.agent.stop()
  t.equal(node.received.at(-1)?.message, 'goodBye')
})

t.test('a restarted agent reports the changes that happened while it was down', async t => {
  const on = world()
  const before = await start(on)
  before.assign({ complete: true, revision: 1, tasks: [aTask()] })
  await advance(on.clock, 500)
  await before.agent.stop()
  on.engine.exit('t1', 7)
  const after = await start(on)
  await advance(on.clock, 500)
  const states = after.received.flatMap(message =>
    message.message === 'report' ? message.report.tasks.map(({ status }) => status?.error) : [],
  )
  t.equal(states.at(-1), 'exited with code 7')
  t.equal(on.engine.containers.get('t1')?.starts, 1)
  await after.agent.stop()
})

t.test(
  'logs go to the manager that requested them, and are followed until it disconnects',
  async t => {
    const on = world()
    const node = await start(on)
    node.assign({ complete: true, revision: 1, tasks: [aTask()] })
    await advance(on.clock, 500)
    for (const line of ['one', 'two']) on.engine.say('t1', line)
    const logs = { taskIds: ['t1', 'unknown'], stdout: true, stderr: true, tail: -1 }
    node.ask({ id: 'r1', logs })
    await advance(on.clock, 100)
    const texts = (at: number) =>
      node.streams[at]?.frames.flatMap(({ log }) => (log ? [Buffer.from(log.data).toString()] : []))
    t.equal(node.streams[0]?.address, 'm1:2377')
    t.equal(node.streams[0]?.frames[0]?.streamId, 'r1')
    t.strictSame(texts(0), ['one', 'two'])
    t.ok(node.streams[0]?.frames.at(-1)?.end)
    node.ask({ id: 'r2', logs: { ...logs, follow: true, tail: 1 } })
    await advance(on.clock, 100)
    on.engine.say('t1', 'three')
    await advance(on.clock, 100)
    t.strictSame(texts(1), ['two', 'three'])
    t.notOk(node.streams[1]?.frames.at(-1)?.end)
    node.streams[1]?.manager.end()
    await advance(on.clock, 100)
    on.engine.say('t1', 'four')
    await advance(on.clock, 100)
    t.equal(texts(1)?.length, 2)
    node.ask({ id: 'r3', engine: { method: 'GET', path: '/' } })
    await advance(on.clock, 50)
    t.match(node.streams[2]?.frames[0], {
      end: true,
      error: /does not support this type of stream/,
    })
    await node.agent.stop()
  },
)

t.test(
  'a node without an engine keeps its session and reports why its tasks are waiting',
  async t => {
    const on = world()
    on.engine.setUp(false)
    const node = await start(on)
    node.assign({ complete: true, revision: 1, tasks: [aTask()] })
    await advance(on.clock, 3_000, 50)
    t.match(node.agent.status().tasks[0]?.status?.error, /engine on this node does not answer/)
    on.engine.setUp(true)
    await advance(on.clock, 10_000, 50)
    t.equal(node.agent.status().tasks[0]?.status?.state, TaskState.RUNNING)
    t.ok(
      node.received.some(({ message }) => message === 'description'),
      'the engine is described once it is available again',
    )
    await node.agent.stop()
  },
)

for (const fault of ['dead', 'frozen'])
  t.test(`reports only the containers that have exited while the engine is ${fault}`, async t => {
    const on = world()
    const node = await start(on)
    const tasks = [aTask({ id: 'dies' }), aTask({ id: 'lives', slot: 2 })]
    const prepared = aTask({ id: 'prepared', slot: 3, desiredState: TaskState.READY })
    const status = (id: string) => node.agent.status().tasks.find(task => task.id === id)?.status
    node.assign({ complete: true, revision: 1, tasks: [...tasks, prepared] })
    await advance(on.clock, 500)
    if (fault === 'dead') on.engine.setUp(false)
    else on.engine.setHanging(true)
    on.engine.exit('dies', 137)
    await advance(on.clock, 11_000, 100)
    t.match(status('dies'), { state: TaskState.FAILED, error: /exit code unknown/ })
    t.equal(status('lives')?.state, TaskState.RUNNING)
    t.equal(status('prepared')?.state, TaskState.READY)
    const stopped = [tasks[1] as Task, prepared].map(task => ({
      ...task,
      desiredState: TaskState.SHUTDOWN,
    }))
    node.assign({ appliesTo: 1, revision: 2, tasks: stopped })
    await advance(on.clock, 12_000, 100)
    t.equal(status('lives')?.state, TaskState.RUNNING, 'the container has not been stopped')
    t.equal(status('prepared')?.state, TaskState.SHUTDOWN)
    on.engine.setUp(true)
    on.engine.setHanging(false)
    await advance(on.clock, 2_000, 100)
    t.equal(status('lives')?.state, TaskState.SHUTDOWN)
    await node.agent.stop()
  })

t.test('an idle agent wakes only for its heartbeats and one shared tick', async t => {
  const w = world()
  await advance(w.clock, 130)
  const { agent } = await start(w)
  await advance(w.clock, 10_000, 100)
  const wakeUps = new Set<number>()
  for (const untilMs = w.clock.monotonic() + 60_000; w.clock.step(untilMs); await settle())
    wakeUps.add(w.clock.monotonic())
  t.equal(wakeUps.size, 12 + 12)
  await agent.stop()
})
