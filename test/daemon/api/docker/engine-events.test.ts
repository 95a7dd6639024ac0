// Goal: `docker events` tracks nodes as they join and leave, and neither loses nor repeats events
// after a disconnect.
// Method: use virtual time and in-memory engines that replay events from `since`, as real engines
// do.
import { PassThrough } from 'node:stream'
import t, { type Test } from 'tap'
import type { Backend } from '../../../../daemon/api/docker/backend.ts'
import type { DockerApiCall } from '../../../../daemon/api/docker/call.ts'
import { engineEvents } from '../../../../daemon/api/docker/system/engine-events.ts'
import type { EngineCalls } from '../../../../daemon/engine/calls.ts'
import { make } from '../../../../proto/codec.ts'
import { type Node, NodeState, v1 } from '../../../../proto/index.ts'
import { SimClock } from '../../../../runtime/clock.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { DockerFilters } from '../../../../services/docker/filters.ts'
import { advance } from '../../../agent/builders.ts'
import { aNode } from '../../../manager/api/fixture.ts'

const START_MS = 1_800_000_000_000
const NO_FILTERS = new DockerFilters()

class Engine {
  readonly events: { readonly atMs: number; readonly line: string }[] = []
  readonly open = new Set<PassThrough>()
  isReachable = true

  emit(id: string, atMs: number): void {
    const line = `{"Type":"container","Actor":{"ID":"${id}","Attributes":{}},"timeNano":${atMs}123456}\n`
    this.events.push({ atMs, line })
    for (const output of this.open) output.write(line)
  }

  /** @param isSilent if true, open streams hang instead of failing with an error */
  disconnect(isSilent = false): void {
    this.isReachable = false
    if (!isSilent) for (const output of this.open) output.destroy(new Error('connection lost'))
    this.open.clear()
  }
}

async function setUp(t: Test, untilMs = Infinity) {
  const clock = new SimClock(START_MS)
  const cluster = { nodes: [aNode('a'), aNode('b')] as readonly Node[], hasLeader: true }
  const [a, b, c] = [new Engine(), new Engine(), new Engine()]
  const call: EngineCalls['call'] = async (nodeId, { path }, signal) => {
    const engine = { a, b, c }[nodeId]
    if (!engine?.isReachable) throw new StatusError('Unavailable', 'not connected')
    const sinceMs = Number(new URL(path, 'http://engine').searchParams.get('since')) * 1_000
    const output = new PassThrough().on('error', () => undefined)
    for (const { atMs, line } of engine.events) if (atMs >= Math.round(sinceMs)) output.write(line)
    engine.open.add(output)
    if (untilMs < Infinity) clock.after(Math.max(0, untilMs - clock.now()), () => output.end())
    signal.addEventListener('abort', () => {
      engine.open.delete(output)
      output.destroy(new Error('aborted'))
    })
    return { status: 200, headers: {}, output }
  }
  const listNodes = async () => {
    if (!cluster.hasLeader) throw new StatusError('Unavailable', 'no leader')
    return cluster
  }
  const filterEvent = async (line: string) => line
  const backend = {
    clock,
    filterEvent,
    engines: { call },
    control: { listNodes },
  } as unknown as Backend
  const gone = new AbortController()
  t.teardown(() => gone.abort())
  const until = untilMs < Infinity ? String(untilMs / 1_000) : ''
  const request = {
    version: '1.44',
    signal: gone.signal,
    text: () => until,
  } as unknown as DockerApiCall
  const found = await engineEvents(backend, request, {
    filters: NO_FILTERS,
    sinceMs: START_MS,
    untilMs,
  })
  const client = { ids: [] as string[], hasEnded: false }
  const read = async (): Promise<void> => {
    for await (const line of found?.lines ?? [])
      client.ids.push(/"ID":"(\w+)"/.exec(Buffer.from(line).toString())?.[1] ?? '')
    client.hasEnded = true
  }
  read().catch((error: unknown) => t.threw(error))
  const run = (ms: number): Promise<void> => advance(clock, ms, 500)
  await run(500)
  return { clock, cluster, a, b, c, client, gone, run }
}

t.test('streams events from the time a node joins until it is removed', async t => {
  const { clock, cluster, a, b, c, client, gone, run } = await setUp(t)
  c.emit('beforeJoin', clock.now())
  await run(1_000)
  const meta = make(v1.Meta, { createdAtMs: clock.now() })
  cluster.nodes = [aNode('a'), { ...aNode('c'), meta }]
  c.emit('first', clock.now())
  await run(3_000)
  b.emit('removed', clock.now())
  c.emit('second', clock.now())
  await run(500)
  t.same(client.ids, ['first', 'second'])
  t.same([a.open.size, b.open.size, c.open.size], [1, 0, 1])
  gone.abort()
  await run(500)
  t.same(
    [a.open.size, c.open.size],
    [0, 0],
    'all engine streams are closed when the client disconnects',
  )
})

t.test(
  'no event is lost or repeated after a long outage, even when the node’s clock is behind',
  async t => {
    const { clock, cluster, b, client, run } = await setUp(t)
    await run(30_000)
    const nowMs = (): number => clock.now() - 20_000
    b.emit('one', nowMs())
    b.emit('two', nowMs())
    await run(500)
    b.disconnect()
    cluster.hasLeader = false
    b.emit('stampedEarlier', nowMs() - 501)
    b.emit('three', nowMs())
    await run(60_000)
    b.emit('four', nowMs())
    b.isReachable = cluster.hasLeader = true
    await run(2_000)
    b.disconnect()
    b.isReachable = true
    await run(2_000)
    t.same(client.ids, ['one', 'two', 'stampedEarlier', 'three', 'four'])
  },
)

t.test('a stream over a dead connection is replaced when the node has a new session', async t => {
  const { clock, cluster, b, client, run } = await setUp(t)
  b.disconnect(true)
  b.emit('one', clock.now())
  b.isReachable = true
  const status = make(v1.NodeStatus, { state: NodeState.NODE_READY, address: '10.0.0.9:4711' })
  cluster.nodes = [aNode('a'), { ...aNode('b'), status }]
  await run(4_000)
  t.same(client.ids, ['one'])
})

t.test('with until, an interrupted stream is resumed before the response ends', async t => {
  const { clock, b, client, run } = await setUp(t, START_MS + 5_000)
  b.disconnect()
  b.emit('one', clock.now())
  await run(10_000)
  t.equal(client.hasEnded, false)
  b.isReachable = true
  await run(4_000)
  t.same(client, { ids: ['one'], hasEnded: true })
})

t.test('with until, the response ends even if a node never responds', async t => {
  const { b, client, run } = await setUp(t, START_MS + 5_000)
  b.disconnect()
  await run(25_000)
  t.equal(client.hasEnded, true)
})
