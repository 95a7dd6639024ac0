// Goal: sessions, reports and streams follow the protocol.
// Method: run a dispatcher with well-behaved and misbehaving in-memory agents.
import t, { type Test } from 'tap'
import { mergeStatus } from '../../../../manager/nodes/dispatcher/status-queue.ts'
import { make } from '../../../../proto/codec.ts'
import {
  Monitoring,
  type AgentMessage,
  type ManagerMessage,
  NodeState,
  type StreamFrame,
  TaskState,
  v1,
} from '../../../../proto/index.ts'
import { duplexPair } from '../../../../runtime/duplex.ts'
import { aDescription } from '../../fake-agent.ts'
import { aNode, aService, aTask, SECOND, World } from '../../world.ts'

t.test('reported states only advance, and the managers keep their own timestamps', async t => {
  const service = aService('web')
  const status = (state: TaskState, init: object = {}) =>
    make(v1.TaskStatus, { state, observedAtMs: 9, ...init })
  const starting = aTask(service, { status: { state: TaskState.STARTING, appliedAtMs: 5 } })
  t.match(mergeStatus(starting, status(TaskState.RUNNING), 50), {
    appliedAtMs: 50,
    runningAtMs: 50,
  })
  t.equal(mergeStatus(starting, status(TaskState.READY), 50), 'stale')
  const running = aTask(service, {
    status: { state: TaskState.RUNNING, appliedAtMs: 5, runningAtMs: 5, message: 'started' },
  })
  t.match(mergeStatus(running, status(TaskState.RUNNING, { message: 'healthy' }), 50), {
    appliedAtMs: 5,
    message: 'healthy',
  })
  t.equal(mergeStatus(running, status(TaskState.RUNNING, { message: 'started' }), 50), 'unchanged')
  t.match(mergeStatus(running, status(TaskState.FAILED), 50), { appliedAtMs: 50, runningAtMs: 5 })
  const proven = { monitoring: Monitoring.PROVEN }
  t.match(
    mergeStatus(running, status(TaskState.RUNNING, { observedAtMs: -5, ...proven }), 50),
    proven,
    'the clock was set back',
  )
  const past = { ...running, status: running.status && { ...running.status, ...proven } }
  const monitored = { monitoring: Monitoring.MONITORED }
  t.match(
    mergeStatus(past, status(TaskState.FAILED, monitored), 50),
    proven,
    'values that the agent no longer reports are preserved',
  )
  const failed = aTask(service, { status: { state: TaskState.FAILED } })
  t.equal(
    mergeStatus(failed, status(TaskState.ORPHANED), 50),
    'stale',
    'a terminal status never changes',
  )
})

const world = async (t: Test, nodes: readonly string[]): Promise<World> => {
  const w = new World()
  await w.start(nodes)
  t.teardown(() => w.stop())
  return w
}
const dial = (w: World, nodeId: string) => {
  const [agent, manager] = duplexPair<ManagerMessage, AgentMessage>()
  const got: ManagerMessage[] = []
  const end: { error?: string } = {}
  agent.onMessage(message => void got.push(message))
  agent.onEnd(error => void (end.error = error ? `${error.code}: ${error.message}` : 'clean'))
  w.dispatcher.session({ nodeId, address: '10.1.1.1:99' }, manager)
  return { got, end, send: (init: object) => agent.send(make(v1.AgentMessage, init)) }
}

t.test(
  'a session must begin with a hello message that has the correct protocol and comes from a cluster node',
  async t => {
    const w = await world(t, ['n1'])
    const mute = dial(w, 'n1')
    await w.run(5 * SECOND)
    t.match(mute.end.error, /DeadlineExceeded: the agent did not send a hello message within 5 s/)
    const hello = { description: aDescription('x'), protocol: 1, takesPatches: true }
    const cases: [string, object, RegExp][] = [
      ['n1', { heartbeat: {} }, /InvalidArgument: the first message of a session must be a hello/],
      [
        'n1',
        { hello: { ...hello, protocol: 7 } },
        /FailedPrecondition: the agent uses protocol version 7, but this manager uses version 1/,
      ],
      [
        'n1',
        { hello: { ...hello, description: { skeinVersion: '0.5.0' } } },
        /FailedPrecondition: this node runs Skein 0\.5\.0, but this cluster requires 0\.6\.0/,
      ],
      ['gone', { hello }, /NotFound: node gone is not in the cluster/],
    ]
    for (const [node, message, error] of cases) {
      const bad = dial(w, node)
      bad.send(message)
      await w.run(20)
      t.match(bad.end.error, error)
    }
    t.equal(
      w.store.view(tx => tx.get('node', 'n1')?.status?.state),
      NodeState.NODE_READY,
    )
  },
)

t.test(
  'a heartbeat that needs no response is recorded, and gets a response only when the period changes',
  async t => {
    const w = await world(t, ['n1'])
    const agent = dial(w, 'n1')
    agent.send({ hello: { description: aDescription('x'), protocol: 1, takesPatches: true } })
    const beat = async (): Promise<readonly number[]> => {
      await w.run(SECOND)
      agent.send({ heartbeat: { needsNoAck: true } })
      await w.run(20)
      return agent.got.flatMap(({ heartbeatAck }) => heartbeatAck?.heartbeatMs ?? [])
    }
    for (let count = 0; count < 5; count++) t.same(await beat(), [])
    t.equal(agent.end.error, undefined)
    await w.store.update(tx => {
      const [cluster] = tx.list('cluster')
      const spec = make(v1.ClusterSpec, { ...cluster?.spec, heartbeatMs: 5_000 })
      if (cluster) tx.update('cluster', { ...cluster, spec })
      else tx.create('cluster', make(v1.Cluster, { id: 'c', spec }))
    })
    t.same([await beat(), await beat()], [[5_000], [5_000]])
  },
)

t.test(
  'a node that opens sessions repeatedly is rate limited and keeps its current session',
  async t => {
    const w = await world(t, ['n1', 'n2'])
    const hello = { hello: { description: aDescription('x'), protocol: 1, takesPatches: true } }
    const open = async (nodeId: string) => {
      const session = dial(w, nodeId)
      session.send(hello)
      await w.run(50)
      return session
    }
    // The simulated agent has already opened the first session.
    for (let count = 2; count < 20; count++) t.equal((await open('n1')).end.error, undefined)
    const last = await open('n1')
    t.match(
      (await open('n1')).end.error,
      /Unavailable: node n1 opened 20 sessions within 8 s and must wait [1-8] s before opening another; check whether another host/,
    )
    t.equal(last.end.error, undefined, 'the existing session was not replaced')
    t.equal((await open('n2')).end.error, undefined, 'the limit is per node')
    await w.run(8 * SECOND)
    t.equal((await open('n1')).end.error, undefined)
  },
)

t.test(
  'sends the welcome first, then managers, roots and all assignments, and a newer session replaces the old one',
  async t => {
    const w = await world(t, ['n1'])
    const session = dial(w, 'n1')
    session.send({
      hello: { description: aDescription('renamed'), protocol: 1, takesPatches: true },
    })
    await w.run(50)
    t.same(
      session.got.map(m => m.message),
      ['welcome', 'managers', 'roots', 'assignments'],
    )
    t.match(session.got[0]?.welcome, {
      heartbeatMs: 1_000,
      clusterId: 'cluster',
      node: { description: { hostname: 'renamed' }, status: { address: '10.1.1.1:99' } },
    })
    t.match(w.agent('n1').ended, /a newer session replaced this one/)
    t.equal(
      w.store.view(tx => tx.get('node', 'n1')?.status?.state),
      NodeState.NODE_READY,
    )
    session.send({ goodBye: { reason: 'upgrade' } })
    await w.run(20)
    t.equal(
      w.store.view(tx => tx.get('node', 'n1')?.status?.state),
      NodeState.DISCONNECTED,
    )
    await w.run(10 * SECOND)
    t.equal(
      w.store.view(tx => tx.get('node', 'n1')?.status?.state),
      NodeState.DOWN,
    )
  },
)

t.test(
  "acknowledges reports once they are stored, and ignores reports for another node's task",
  async t => {
    const w = await world(t, ['n1', 'n2'])
    const service = await w.create(aService('web', { replicated: { replicas: 2 } }))
    await w.until(() => w.running(service.id).length === 2, SECOND)
    const [theirs] = w.running(service.id).filter(x => x.nodeId === 'n2')
    if (!theirs) throw new Error('no task')
    w.agent('n1').messages.length = 0
    w.agent('n1').report(theirs, TaskState.FAILED)
    await w.run(50)
    t.equal(w.agent('n1').messages.filter(m => m.message === 'reportAck').length, 1)
    t.equal(w.running(service.id).length, 2)
    t.match(
      w.log.lines.map(line => line.message),
      /node reported the status of a task that is not assigned to it/,
    )
  },
)

t.test(
  'queues reports from many nodes, and closes only the session of a node that floods',
  async t => {
    const ids = Array.from({ length: 15 }, (_, n) => `n${n}`)
    const w = await world(t, ids)
    const tasks = Array.from({ length: 2_000 }, (_, n) => ({ taskId: `t${n}` }))
    for (const id of ids) w.agent(id).send({ report: { sequence: 1, tasks } })
    for (const sequence of [2, 3, 4, 5, 6]) w.agent('n0').send({ report: { sequence, tasks } })
    await w.run(SECOND)
    const isServed = (id: string): boolean =>
      w.agent(id).ended === undefined && w.agent(id).messages.some(m => m.message === 'reportAck')
    t.same(ids.filter(isServed), ids.slice(1))
    t.match(w.agent('n0').ended, /status report queue for this node is full/)
  },
)

t.test('a manager whose process was paused does not mark nodes as DOWN', async t => {
  const w = await world(t, ['n1', 'n2', 'n3'])
  // Stall the process for ten seconds. Timers then fire before the queued messages are read.
  w.clock.stall(10 * SECOND)
  for (const agent of w.agents.values()) agent.send({ heartbeat: { sequence: 1 } })
  w.clock.advance(3 * SECOND)
  await w.run(2 * SECOND)
  const states = w.store.view(tx => tx.list('node').map(node => node.status?.state))
  t.same(states, [NodeState.NODE_READY, NodeState.NODE_READY, NodeState.NODE_READY])
  t.notMatch(w.log.lines.map(line => line.fields['message']).join(), /heartbeat failure/)
})

t.test(
  'a new leader probes the host of a node that has not reconnected before marking it down',
  async t => {
    const w = await world(t, ['n1', 'n2', 'n3'])
    await w.store.update(tx => {
      const node = tx.get('node', 'n3')
      if (node?.status)
        tx.update('node', { ...node, status: { ...node.status, address: '10.0.0.3:40000' } })
    })
    const state = () => w.store.view(tx => tx.get('node', 'n3')?.status?.state)
    const lead = async (): Promise<void> => {
      for (const loop of [...w.parts.loops].reverse()) await loop.stop()
      for (const loop of w.parts.loops) loop.start()
      for (const id of ['n1', 'n2']) w.agents.get(id)?.connect()
    }
    w.answering.add('10.0.0.3:2377')
    await lead()
    await w.run(7 * SECOND)
    t.equal(
      state(),
      NodeState.UNKNOWN,
      'the host is reachable, so the node gets the same grace period as after a broken connection',
    )
    await w.run(4 * SECOND)
    t.equal(state(), NodeState.DOWN)
  },
)

t.test('a node that has just joined has time for its first session', async t => {
  const w = await world(t, ['n1', 'n2', 'n3'])
  await w.run(10 * SECOND)
  const status = { state: NodeState.UNKNOWN }
  await w.store.update(tx => tx.create('node', aNode('n4', { status })))
  const state = () => w.store.view(tx => tx.get('node', 'n4')?.status?.state)
  await w.run(4 * SECOND)
  t.equal(state(), NodeState.UNKNOWN)
  await w.run(8 * SECOND)
  t.equal(state(), NodeState.DOWN)
})

t.test('a removed node loses its session and its tasks', async t => {
  const w = await world(t, ['n1', 'n2'])
  const service = await w.create(aService('web', { replicated: { replicas: 2 } }))
  await w.until(() => w.running(service.id).length === 2, SECOND)
  await w.store.update(tx => tx.delete('node', 'n2'))
  await w.until(() => w.running(service.id).filter(x => x.nodeId === 'n1').length === 2, SECOND)
  t.match(w.agent('n2').ended, /removed from the cluster/)
})

t.test('matches streams by ID and node, within a limit', async t => {
  const w = await world(t, ['n1', 'n2'])
  const frame = (init: object): StreamFrame => make(v1.StreamFrame, init)
  const opening = w.dispatcher.openStream(
    'n1',
    make(v1.StreamRequest, { logs: { taskIds: ['x'] } }),
  )
  await w.run(10)
  const request = w
    .agent('n1')
    .messages.flatMap(m => (m.message === 'stream' ? [m.stream] : []))
    .find(({ logs }) => logs)
  t.match(request?.logs, { taskIds: ['x'] })
  const [wrong, wrongSide] = duplexPair<StreamFrame, StreamFrame>()
  let refused = ''
  wrong.onEnd(error => void (refused = error?.message ?? ''))
  w.dispatcher.attachStream({ nodeId: 'n2' }, frame({ streamId: request?.id }), wrongSide)
  const [agent, manager] = duplexPair<StreamFrame, StreamFrame>()
  w.dispatcher.attachStream(
    { nodeId: 'n1' },
    frame({ streamId: request?.id, error: 'early' }),
    manager,
  )
  agent.send(frame({ data: Buffer.from('at once') }))
  await w.run(10)
  const stream = await opening
  const got: string[] = []
  stream.onMessage(message => void got.push(message.error || Buffer.from(message.data).toString()))
  agent.send(frame({ data: Buffer.from('hello') }))
  await w.run(10)
  t.same(got, ['early', 'at once', 'hello'])
  t.match(refused, /no request is pending for stream/)
  await t.rejects(w.dispatcher.openStream('n9', make(v1.StreamRequest, {})), {
    code: 'Unavailable',
  })
  const never = w.dispatcher.openStream('n2', make(v1.StreamRequest, {}))
  const caught = t.rejects(never, { code: 'DeadlineExceeded' })
  await w.run(10 * SECOND)
  await caught
})

t.test('a session ends once its agent reports a release before the previous one', async t => {
  const w = await world(t, ['n1'])
  const report = async (skeinVersion: string): Promise<readonly string[]> => {
    w.agent('n1').send({ description: { ...aDescription('n1'), skeinVersion } })
    await w.run(SECOND)
    return w.dispatcher.connected()
  }
  t.same(await report('0.6.0'), ['n1'])
  t.same(await report('0.5.0'), [])
  t.match(w.agent('n1').ended, 'this node runs Skein 0.5.0')
})
