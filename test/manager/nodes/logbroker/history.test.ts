// Goal: a request for history returns the lines of current and removed tasks once and in time
// order, and then follows.
// Method: connect the Logs handlers to real log servers with real archives and in-memory engines.
import { setTimeout as sleep } from 'node:timers/promises'
import { Registry } from 'prom-client'
import t, { type Test } from 'tap'
import type { Executor } from '../../../../agent/executor/types.ts'
import type { ArchivedLine } from '../../../../agent/logs/segment.ts'
import { serveLogs } from '../../../../agent/logs/serve.ts'
import { OutletQueue } from '../../../../daemon/api/docker/swarm/outlet-queue.ts'
import { logsHandlers } from '../../../../manager/nodes/logbroker/logs.ts'
import { make } from '../../../../proto/codec.ts'
import * as P from '../../../../proto/index.ts'
import { systemClock as clock } from '../../../../runtime/clock.ts'
import { duplexPair } from '../../../../runtime/duplex.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { silentLog as log } from '../../../../runtime/log.ts'
import { seededRandom } from '../../../../runtime/random.ts'
import { START_MS, aLabel, aLine, archiveFor } from '../../../agent/logs/fixture.ts'
import { aNode, aSpec, aTask, bench, caller } from '../../api/fixture.ts'

const { v1 } = P

/** Only nodes w1 and w2 have archived lines. */
async function setup(t: Test) {
  const { store, control } = await bench()
  const archives = { w1: archiveFor(t), w2: archiveFor(t), w0: archiveFor(t) }
  const containers = new Map<string, ArchivedLine[]>()
  const logs: Executor['logs'] = async function* ({ id }, { sinceMs, untilMs, tail }) {
    const lines = containers.get(id)?.filter(({ timeMs }) => timeMs >= sinceMs)
    if (!lines) throw new StatusError('Unimplemented', 'the log driver does not support reading')
    for (const line of tail < 0 ? lines : lines.slice(Math.max(0, lines.length - tail)))
      if (untilMs === 0 || line.timeMs <= untilMs)
        yield { ...make(v1.LogEntry, { taskId: id }), ...line }
  }
  const openStream = async (nodeId: string, request: P.StreamRequest) => {
    const [near, far] = duplexPair<P.StreamFrame, P.StreamFrame>()
    const logArchive = archives[nodeId as 'w1']?.archive
    const query = (request as { logs: P.LogsQuery }).logs
    const task = (id: string) => store.view(tx => tx.get('task', id))
    const deps = {
      clock,
      log,
      executor: { logs } as Executor,
      logArchive,
      task,
      allTasks: () => [],
    }
    void serveLogs(request, query, far, deps)
    return near
  }
  const addNode = (id: string, state: P.NodeState = P.NodeState.NODE_READY) => {
    const description = make(v1.NodeDescription, { hostname: id })
    return store.update(tx => tx.create('node', { ...aNode(id, { state }), description }))
  }
  for (const id of ['w1', 'w2', 'w0']) await addNode(id)
  const annotations = { name: 'web', labels: { 'com.docker.stack.namespace': 'shop' } }
  await control.createService({ spec: aSpec('web', { annotations }) }, caller)
  const serviceId = store.view(tx => tx.resolve('service', 'web').id)
  const addTask = (id: string, nodeId: string, lines?: ArchivedLine[]) => {
    if (lines) containers.set(id, lines)
    const task = aTask(id, { serviceId, serviceName: 'web', slot: 1, nodeId })
    return store.update(tx => tx.create('task', task))
  }
  const random = seededRandom(1)
  const handlers = logsHandlers({ store, clock, random, openStream, registry: new Registry() })
  const open = (request: P.LogsRequestInit) => {
    const out = new OutletQueue<P.LogsMessage>()
    t.teardown(() => out.end())
    const query = { tail: -1, ...request.query }
    handlers.subscribe(make(v1.LogsRequest, { history: true, ...request, query }), out, caller)
    const seen = { lines: [] as string[], warnings: [] as string[], notices: [] as string[] }
    const collect = async () => {
      for await (const { entries, warning, notice, emptyHistory } of out) {
        if (emptyHistory) seen.notices.push('empty history')
        seen.lines.push(...entries.map(({ data }) => Buffer.from(data).toString()))
        if (warning) seen.warnings.push(warning)
        if (notice) seen.notices.push(notice)
      }
      return seen
    }
    return { seen, ended: collect() }
  }
  const read = async (request: P.LogsRequestInit) => open(request).ended
  return { ...archives, containers, addNode, addTask, open, read }
}

t.test('merges running and removed tasks of all nodes, without repeating a line', async t => {
  const { w1, w2, addTask, read } = await setup(t)
  const lines = (first: number) =>
    Array.from({ length: 600 }, (_, at) => aLine(5 * at + first, `line ${5 * at + first}`))
  await addTask('t0', 'w1', lines(0))
  await w1.keep(aLabel('t0', 'web', 'shop'), lines(0))
  await addTask('t1', 'w0', lines(1))
  await addTask('t2', 'w0', lines(2))
  await w1.keep(aLabel('t3', 'web', 'shop'), lines(3))
  await w2.keep(aLabel('t4', 'web', 'shop'), lines(4))
  await w2.keep(aLabel('t5', 'web', 'bank'), [aLine(1, 'an earlier service of another stack')])
  const all = Array.from({ length: 3_000 }, (_, at) => `line ${at}`)
  for (const request of [{ targets: ['web'] }, { targets: ['shop'] }, { stacks: ['shop'] }])
    t.strictSame(await read(request), { lines: all, warnings: [], notices: [] })
  const found = await read({ targets: ['web'], query: { grep: 'LINE 17', tail: 1 } })
  t.strictSame(found.lines, ['line 1795', 'line 1796', 'line 1797', 'line 1798', 'line 1799'])
})

t.test('finds removed services and tasks by name, within the granted owners', async t => {
  const { w1, read } = await setup(t)
  await w1.keep(aLabel('abcdefghijklmnopqrstuvwxy', 'api', 'shop'), [aLine(1, 'of the shop')])
  await w1.keep(aLabel('t2', 'api', 'bank'), [aLine(2, 'of the bank')])
  t.strictSame((await read({ targets: ['API'] })).lines, ['of the shop', 'of the bank'])
  t.strictSame((await read({ targets: ['api.1.abcdefghijkl'] })).lines, ['of the shop'])
  const granted = (name: string) => read({ grant: { names: [name], owners: ['sh*'] } })
  t.strictSame((await granted('api')).lines, ['of the shop'])
  await t.rejects(granted('bank'), { code: 'NotFound' })
  await t.rejects(read({ targets: ['api', 'nope'] }), /service or task nope not found/)
  await t.rejects(read({ stacks: ['nope'] }), /stack nope not found/)
  await t.rejects(read({ targets: ['api'], query: { grep: 'a\nb' } }), /must be one line/)
  const selectors = { removed: [{ owners: ['*'] }] }
  t.strictSame(
    (await read({ targets: ['web'], query: selectors })).lines,
    [],
    'a client cannot pass selectors',
  )
})

t.test('reports unreadable logs, nodes that are down, and the oldest line', async t => {
  const { addNode, addTask, read } = await setup(t)
  await addNode('w3', P.NodeState.DOWN)
  await addTask('t1', 'w1')
  await addTask('t2', 'w1', [aLine(10, 'one'), aLine(30, 'two')])
  const down = 'the logs of removed tasks are unavailable on nodes that are down: w3'
  t.strictSame(await read({ targets: ['web'], query: { sinceMs: START_MS + 20 } }), {
    lines: ['two'],
    warnings: ['node w1: web.1: the log driver does not support reading; lines may be missing'],
    notices: [down],
  })
  await t.rejects(read({ targets: ['gone'] }), new RegExp(`not found; .*${down}`))
  const early = await read({ stacks: ['shop'], query: { sinceMs: START_MS } })
  t.equal(early.warnings[0], down)
  t.match(early.notices, [`oldest retained line is from ${new Date(START_MS + 10).toISOString()}`])
})

t.test('follows after the history, and filters both', async t => {
  const { w2, containers, addTask, open } = await setup(t)
  await addTask('t1', 'w1', [aLine(1, 'hit 1'), aLine(4, 'hit 4'), aLine(5, 'miss')])
  await addTask('t2', 'w0', [aLine(0, 'hit 0'), aLine(2, 'hit 2'), aLine(6, 'miss')])
  await w2.keep(aLabel('t3', 'web', 'shop'), [aLine(3, 'hit 3')])
  const { seen } = open({ stacks: ['shop'], query: { follow: true, grep: 'hit', tail: 1 } })
  const untilLines = async (count: number): Promise<void> => {
    for (let waits = 0; seen.lines.length < count && waits < 2_000; waits++) await sleep(5)
  }
  await untilLines(3)
  containers.get('t1')?.push(aLine(7, 'miss'), aLine(8, 'hit 8'))
  containers.get('t2')?.push(aLine(7, 'miss'), aLine(9, 'hit 9'))
  await untilLines(5)
  await addTask('t4', 'w2', [aLine(10, 'hit 10')])
  await untilLines(6)
  t.strictSame(seen.lines.slice(0, 3), ['hit 2', 'hit 3', 'hit 4'])
  t.strictSame(seen.lines.slice(3).toSorted(), ['hit 10', 'hit 8', 'hit 9'])
  t.strictSame(seen.notices, [])
})

t.test('tells a follower that no existing line matches', async t => {
  const { addTask, open } = await setup(t)
  await addTask('t1', 'w1', [aLine(1, 'miss')])
  const { seen } = open({ stacks: ['shop'], query: { follow: true, grep: 'hit' } })
  for (let waits = 0; seen.notices.length === 0 && waits < 2_000; waits++) await sleep(5)
  t.strictSame(seen.notices, ['empty history'])
})

t.test('the tail ends at the end of the time range', async t => {
  const { addTask, read } = await setup(t)
  await addTask('t1', 'w1', [aLine(10, 'one'), aLine(20, 'two'), aLine(30, 'three')])
  const { lines } = await read({ targets: ['web'], query: { untilMs: START_MS + 25, tail: 1 } })
  t.strictSame(lines, ['two'])
})

t.test('hides the tasks from before a cutoff, even if they kept running after it', async t => {
  const { w1, read } = await setup(t)
  const label = (id: string) => aLabel(id, 'web', 'shop')
  await w1.keep(label('t1'), [aLine(1, 'archived by 0.4')])
  await w1.keep({ ...label('t2'), createdMs: START_MS }, [aLine(20, 'on a lost node')])
  await w1.keep({ ...label('t3'), createdMs: START_MS + 10 }, [aLine(5, 'with a slow clock')])
  const grant = { owners: ['shop'], cutoffs: [{ owner: 'shop', atMs: START_MS + 10 }] }
  for (const request of [
    { targets: ['web'], grant },
    { stacks: ['shop'], grant },
    { grant: { ...grant, names: ['web.1'] } },
  ])
    t.strictSame((await read(request)).lines, ['with a slow clock'])
})

t.test('skips the purged lines of a container that still exists', async t => {
  const { w1, addTask, read } = await setup(t)
  await addTask('t1', 'w1', [aLine(1, 'secret'), aLine(3_590_000, 'later')])
  w1.archive.purge({ purges: [{ owner: 'web', atMs: 0 }], nowMs: 1_800_000 })
  t.strictSame((await read({ targets: ['web'] })).lines, ['later'])
})
