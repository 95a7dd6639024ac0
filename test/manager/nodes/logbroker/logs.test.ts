// Goal: a client receives the log lines of all requested tasks and a warning about missing logs,
// and the manager's memory use is bounded.
// Method: call the Logs handlers on an in-memory store, with the test writing to in-memory streams
// on behalf of the nodes.
import t from 'tap'
import { Registry } from 'prom-client'
import { resourcesInUse } from '../../../support/resources.ts'
import { OutletQueue } from '../../../../daemon/api/docker/swarm/outlet-queue.ts'
import { ResumedLogs } from '../../../../daemon/api/rpc/resumed-logs.ts'
import { logsHandlers } from '../../../../manager/nodes/logbroker/logs.ts'
import { make } from '../../../../proto/codec.ts'
import {
  NodeState,
  TaskState,
  v1,
  type LogEntry,
  type LogsQuery,
  type StreamFrame,
  type StreamRequest,
} from '../../../../proto/index.ts'
import { duplexPair, type Duplex } from '../../../../runtime/duplex.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { silentLog } from '../../../../runtime/log.ts'
import { seededRandom } from '../../../../runtime/random.ts'
import { aNode, aSpec, aTask, bench, caller } from '../../api/fixture.ts'

interface OpenedLogStream {
  readonly nodeId: string
  readonly query: LogsQuery
  readonly stream: Duplex<StreamFrame, StreamFrame>
  ended: boolean
  paused: boolean
}

async function setup() {
  const base = await bench()
  const asked: OpenedLogStream[] = []
  const registry = new Registry()
  const role = { isLeader: true }
  const openStream = async (
    nodeId: string,
    request: StreamRequest,
  ): Promise<Duplex<StreamFrame, StreamFrame>> => {
    if (!role.isLeader) throw new StatusError('FailedPrecondition', 'this manager does not lead')
    if (nodeId === 'broken') throw new StatusError('Unavailable', 'node broken has no session')
    const [near, far] = duplexPair<StreamFrame, StreamFrame>()
    const query = request.logs ?? make(v1.LogsQuery, {})
    const entry: OpenedLogStream = { nodeId, query, stream: far, ended: false, paused: false }
    far.onEnd(() => {
      entry.ended = true
    })
    asked.push(entry)
    return Object.assign(near, {
      pause: () => {
        entry.paused = true
      },
      resume: () => {
        entry.paused = false
      },
    })
  }
  const { store, clock } = base
  const deps = { store, clock, random: seededRandom(3), log: silentLog, registry, openStream }
  await base.control.createService({ spec: aSpec('web') }, caller)
  const serviceId = store.view(tx => tx.resolve('service', 'web').id)
  await store.update(tx => {
    tx.create('node', aNode('w1'))
    tx.create('node', aNode('w2'))
    tx.create('node', aNode('w3', { state: NodeState.DOWN }))
  })
  const addTask = (
    id: string,
    slot: number,
    nodeId: string,
    state: TaskState = TaskState.RUNNING,
  ) =>
    store.update(tx =>
      tx.create('task', {
        ...aTask(id, { serviceId, serviceName: 'web', slot, nodeId }),
        status: make(v1.TaskStatus, { state }),
      }),
    )
  return { ...base, handlers: logsHandlers(deps), asked, registry, addTask, serviceId, role }
}

function reader() {
  const state = {
    lines: [] as string[],
    warnings: [] as string[],
    end_: undefined as { error: StatusError | undefined } | undefined,
    backlog: 0,
    cancel: () => {},
    send(message: { entries?: readonly LogEntry[] | undefined; warning?: string | undefined }) {
      for (const entry of message.entries ?? []) {
        state.lines.push(`${entry.nodeId}/${entry.taskId}: ${Buffer.from(entry.data).toString()}`)
      }
      if (message.warning) state.warnings.push(message.warning)
    },
    end(error?: StatusError) {
      state.end_ ??= { error }
      state.cancel()
    },
    onEnd(listener: (error: undefined) => void) {
      state.cancel = () => listener(undefined)
    },
  }
  return state as typeof state & { send(message: object): void }
}

const settle = async (): Promise<void> => {
  for (let i = 0; i < 20; i += 1) await Promise.resolve()
}
const line = (taskId: string, text: string, timeMs = 1): StreamFrame =>
  make(v1.StreamFrame, { log: { taskId, nodeId: 'a lie', timeMs, data: Buffer.from(text) } })
const end = (error?: { error: string; errorCode: number }): StreamFrame =>
  make(v1.StreamFrame, { end: true, ...error })
const subscribe = (targets: string[], query: object = {}) => ({
  ...make(v1.LogsRequest, { targets }),
  query: make(v1.LogsQuery, { tail: -1, stdout: true, stderr: true, ...query }),
})

t.test('delivers lines from all nodes and ends when every node has finished', async t => {
  const { handlers, asked, addTask, clock, registry } = await setup()
  await addTask('t1', 1, 'w1')
  await addTask('t2', 2, 'w2', TaskState.FAILED)
  await addTask('t3', 3, 'w1')
  await addTask('t4', 4, 'w1', TaskState.PREPARING)
  await addTask('t5', 5, 'w3')
  await addTask('t6', 6, '', TaskState.PENDING)
  const out = reader()
  handlers.subscribe(subscribe(['web']), out, caller)
  await settle()
  t.match(
    asked.map(({ nodeId, query }) => [nodeId, query.taskIds]),
    [
      ['w1', ['t1', 't3']],
      ['w2', ['t2']],
    ],
  )
  t.same(out.warnings, [
    'web.5: logs are unavailable because node host-w3 is down',
    'web.6: not assigned to a node yet',
  ])
  asked[0]?.stream.send(line('t1', 'hello'))
  asked[0]?.stream.send(line('t2', 'not its task'))
  asked[0]?.stream.send(line('t3', 'there'))
  asked[0]?.stream.send(end())
  asked[1]?.stream.send(line('t2', 'crashed'))
  await settle()
  clock.advance(20)
  t.equal(out.end_, undefined)
  asked[1]?.stream.send(line('t2', 'bye'))
  asked[1]?.stream.send(end())
  await settle()
  clock.advance(20)
  t.same(out.lines, ['w1/t1: hello', 'w1/t3: there', 'w2/t2: crashed', 'w2/t2: bye'])
  t.match(out.end_, { error: undefined })
  t.match(await registry.metrics(), /skein_log_broker_bytes_total 20/)
})

t.test('accepts services, tasks and slots as targets, and rejects unknown names', async t => {
  const { handlers, asked, addTask } = await setup()
  await addTask('t1', 1, 'w1')
  await addTask('t2', 2, 'w1')
  handlers.subscribe(subscribe(['web.2']), reader(), caller)
  handlers.subscribe(subscribe(['t1']), reader(), caller)
  await settle()
  t.match(
    asked.map(({ query }) => query.taskIds),
    [['t2'], ['t1']],
  )
  const refused = (targets: string[], code: string, message: RegExp) =>
    t.throws(() => handlers.subscribe(subscribe(targets), reader(), caller), { code, message })
  refused(['nope'], 'NotFound', /service or task nope not found/)
  refused(['nope.1'], 'NotFound', /nope.1/)
  refused([], 'InvalidArgument', /between 1 and 100/)
})

t.test('closes the node streams when the client disconnects', async t => {
  const { handlers, asked, addTask } = await setup()
  await addTask('t1', 1, 'w1')
  const out = reader()
  handlers.subscribe(subscribe(['web'], { follow: true }), out, caller)
  await settle()
  out.cancel()
  await settle()
  t.match(asked, [{ ended: true }])
})

t.test(
  'following includes the full logs of tasks that start later, and resumes after a disconnect',
  async t => {
    const { handlers, asked, addTask, clock } = await setup()
    await addTask('t1', 1, 'w1')
    const out = reader()
    handlers.subscribe(subscribe(['web'], { follow: true, tail: 5 }), out, caller)
    await settle()
    await addTask('t2', 2, 'w2', TaskState.ASSIGNED)
    await settle()
    t.match(asked, [
      { nodeId: 'w1', query: { tail: 5, follow: true } },
      { nodeId: 'w2', query: { taskIds: ['t2'], tail: -1 } },
    ])
    asked[0]?.stream.send(line('t1', 'one', 100))
    asked[0]?.stream.send(line('t1', 'two', 200))
    await settle()
    asked[0]?.stream.end(new StatusError('Unavailable', 'connection lost'))
    await settle()
    t.match(out.warnings, [/node host-w1: connection lost; reconnecting/])
    clock.advance(1_000)
    await settle()
    t.match(asked[2], {
      nodeId: 'w1',
      query: { taskIds: ['t1'], tail: -1, taskSinceMs: { t1: 100 } },
    })
    asked[2]?.stream.send(line('t1', 'one', 100))
    asked[2]?.stream.send(line('t1', 'two', 200))
    asked[2]?.stream.send(line('t1', 'three', 300))
    await settle()
    clock.advance(20)
    t.same(out.lines, ['w1/t1: one', 'w1/t1: two', 'w1/t1: three'])
    t.equal(out.end_, undefined)
  },
)

t.test('following a single task ends when the task stops', async t => {
  const { handlers, asked, addTask, clock } = await setup()
  await addTask('t1', 1, 'w1')
  const out = reader()
  handlers.subscribe(subscribe(['t1'], { follow: true }), out, caller)
  await settle()
  asked[0]?.stream.send(line('t1', 'last words'))
  asked[0]?.stream.send(end())
  await settle()
  clock.advance(20)
  t.same(out.lines, ['w1/t1: last words'])
  t.match(out.end_, { error: undefined })
})

t.test('a node that cannot send logs is reported, and the other logs arrive', async t => {
  const { handlers, asked, addTask, clock, store } = await setup()
  await store.update(tx => tx.create('node', aNode('broken')))
  await addTask('t1', 1, 'w1')
  await addTask('t2', 2, 'broken')
  await addTask('t3', 3, 'w2')
  const out = reader()
  handlers.subscribe(subscribe(['web']), out, caller)
  await settle()
  asked[0]?.stream.send(line('t1', 'fine'))
  asked[0]?.stream.send(end())
  asked[1]?.stream.send(end({ error: 'logging driver none cannot be read', errorCode: 12 }))
  await settle()
  clock.advance(20)
  t.same(out.lines, ['w1/t1: fine'])
  t.match(out.warnings, [/host-broken: node broken has no session/, /host-w2: logging driver none/])
  t.match(out.end_, { error: undefined })
})

t.test(
  'a slow client applies backpressure to the nodes and is disconnected when the buffer overflows',
  async t => {
    const { handlers, asked, addTask, clock } = await setup()
    await addTask('t1', 1, 'w1')
    const out = reader()
    handlers.subscribe(subscribe(['web']), out, caller)
    await settle()
    out.backlog = 16
    asked[0]?.stream.send(line('t1', 'a'))
    await settle()
    clock.advance(20)
    t.equal(asked[0]?.paused, true)
    t.same(out.lines, [])
    out.backlog = 0
    clock.advance(20)
    t.equal(asked[0]?.paused, false)
    t.same(out.lines, ['w1/t1: a'])

    out.backlog = 1000
    const big = 'x'.repeat(1024 * 1024)
    for (let i = 0; i < 18; i += 1) asked[0]?.stream.send(line('t1', big))
    await settle()
    t.match(out.end_, {
      error: {
        code: 'ResourceExhausted',
        message: /logs arrive faster than the client reads them/,
      },
    })
    t.match(asked, [{ ended: true }])
  },
)

t.test(
  'a request for a service without tasks ends immediately, unless it follows the logs',
  async t => {
    const { handlers } = await setup()
    const [now, later] = [reader(), reader()]
    handlers.subscribe(subscribe(['web']), now, caller)
    handlers.subscribe(subscribe(['web'], { follow: true }), later, caller)
    t.match(now.end_, { error: undefined })
    t.equal(later.end_, undefined)
  },
)

t.test(
  'after a disconnect, a task without lines resumes from the start time of --tail 0',
  async t => {
    const { handlers, asked, addTask, clock } = await setup()
    await addTask('t1', 1, 'w1')
    await addTask('t2', 2, 'w1')
    clock.advance(10_000)
    const startMs = clock.now()
    const out = reader()
    handlers.subscribe(subscribe(['web'], { follow: true, tail: 0 }), out, caller)
    await settle()
    asked[0]?.stream.send(line('t1', 'one', startMs + 50))
    await settle()
    asked[0]?.stream.end(new StatusError('Unavailable', 'connection lost'))
    await settle()
    clock.advance(1_000)
    await settle()
    t.equal(asked.length, 2, 'one stream for all tasks of the node')
    t.same(asked[1]?.query.taskSinceMs, { t1: startMs + 50, t2: startMs })
    asked[1]?.stream.send(line('t1', 'one', startMs + 50))
    asked[1]?.stream.send(line('t1', 'same time', startMs + 50))
    asked[1]?.stream.send(line('t2', 'during the break', startMs + 10))
    await settle()
    clock.advance(20)
    t.same(out.lines, ['w1/t1: one', 'w1/t1: same time', 'w1/t2: during the break'])
  },
)

t.test('a follower continues with the next leader, without a lost or repeated line', async t => {
  const { handlers, asked, addTask, clock, role, control, store } = await setup()
  await addTask('t1', 1, 'w1')
  await control.createService({ spec: aSpec('short-lived') }, caller)
  const logs = new ResumedLogs(handlers, clock)
  const run = async (ms: number): Promise<void> => {
    for (let at = 0; at < ms; at += 100) {
      await settle()
      clock.advance(100)
    }
    await settle()
  }
  const out = reader()
  logs.handlers.subscribe(subscribe(['web', 'short-lived'], { follow: true }), out, caller)
  await run(100)
  asked[0]?.stream.send(line('t1', 'one', 5_000))
  asked[0]?.stream.send(line('t1', 'two', 9_000))
  await run(100)
  role.isLeader = false
  asked[0]?.stream.end(new StatusError('Unavailable', 'its session ended'))
  await store.update(tx => tx.delete('service', tx.resolve('service', 'short-lived').id))
  await run(5_000)
  t.equal(out.end_, undefined)
  role.isLeader = true
  await run(1_000)
  t.equal(asked.length, 2)
  t.equal(asked[1]?.query.taskSinceMs['t1'], 8_000)
  asked[1]?.stream.send(line('t1', 'two', 9_000))
  asked[1]?.stream.send(line('t1', 'three', 9_500))
  await run(100)
  t.same(out.lines, ['w1/t1: one', 'w1/t1: two', 'w1/t1: three'])

  const unknown = reader()
  logs.handlers.subscribe(subscribe(['nope'], { follow: true }), unknown, caller)
  t.equal(unknown.end_?.error?.code, 'NotFound')
  logs.close()
  await run(1_000)
  t.equal(out.end_?.error?.code, 'Unavailable')
  t.same(
    asked.map(({ ended }) => ended),
    [true, true],
  )
})

t.test('a client that disconnects before its subscription starts leaves nothing open', async t => {
  const { handlers, addTask, asked, store, registry } = await setup()
  await addTask('t1', 1, 'w1')
  const { watchers } = store
  const out = new OutletQueue<object>()
  out.end()
  handlers.subscribe(subscribe(['web'], { follow: true }), out, caller)
  await settle()
  t.equal(store.watchers, watchers)
  t.equal(asked.length, 0)
  t.same(await resourcesInUse(registry), {})
})

t.test('a subscription is counted while it follows, and discards deleted tasks', async t => {
  const { handlers, addTask, asked, store, registry } = await setup()
  await addTask('t1', 1, 'w1')
  const out = new OutletQueue<object>()
  handlers.subscribe(subscribe(['web'], { follow: true }), out, caller)
  await settle()
  t.same(await resourcesInUse(registry), { log_subscriptions: 1 })
  asked[0]?.stream.send(end())
  await settle()
  await store.update(tx => tx.delete('task', 't1'))
  // Real task IDs are never reused. Reusing an ID here shows whether the subscription is still
  // tracking it.
  await addTask('t1', 1, 'w1')
  await settle()
  t.equal(asked.length, 2)
  out.end()
  t.same(await resourcesInUse(registry), {})
})
