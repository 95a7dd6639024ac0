// Goal: a route never inherits another route's counts, counters never decrease, memory is bounded,
// and a server is deleted only when no request can refer to it.
// Method: feed hand-built rows to the ledger and to the list of retired servers, in virtual time.
import t from 'tap'
import { RouteLedger } from '../../../../agent/proxy/haproxy/counters.ts'
import { RetiredServers } from '../../../../agent/proxy/haproxy/retired.ts'
import { type HaproxyStatRow, parseStats } from '../../../../agent/proxy/haproxy/socket/stats.ts'
import type { HaproxyPlan } from '../../../../agent/proxy/haproxy/types.ts'
import { SimClock } from '../../../../runtime/clock.ts'
import { withResponses } from '../../../../manager/api/route/responses.ts'
import type { ReadTx } from '../../../../manager/state/store/types.ts'
import { make } from '../../../../proto/codec.ts'
import { TaskState, v1 } from '../../../../proto/index.ts'

/** Each line has a server's name, its requests in flight, its attempts and its 2xx responses. */
const rows = (...lines: string[]): readonly HaproxyStatRow[] =>
  parseStats(['# pxname,svname,scur,stot,hrsp_2xx', ...lines.map(line => `b,${line}`)].join('\n'))

function backends(routeId: string, ...tasks: string[]): HaproxyPlan['backends'] {
  const server = { address: '10.0.0.2', port: 80, options: '', isReady: true }
  const servers = new Map(tasks.map(taskId => [taskId, { ...server, taskId }]))
  return new Map([['b', { routeId, servers }]])
}

t.test("a route starts at 0 in another route's backend, and survives a reset", async t => {
  const ledger = new RouteLedger(new SimClock())
  ledger.assign(backends('first', 'old'))
  ledger.record(rows('BACKEND,0,7,7', 'old,0,7,7'))
  t.strictSame(ledger.reassigned(backends('second', 'next')), ['b'])
  ledger.assign(backends('second', 'next'))
  ledger.record(rows('BACKEND,0,9,9', 'old,0,7,7', 'next,0,2,2'))
  t.equal(ledger.countersOf('first'), undefined)
  t.match(ledger.countersOf('second'), { total: { requests: 2 }, tasks: { length: 1 } })
  ledger.record(rows('BACKEND,0,1,1', 'next,0,1,1'))
  t.match(ledger.countersOf('second'), {
    total: { requests: 3 },
    tasks: [{ taskId: 'next', counters: { requests: 3 } }],
  })
})

t.test("a backend's twin counts for the same route and tasks", async t => {
  const ledger = new RouteLedger(new SimClock())
  const twinRows = (...lines: string[]): readonly HaproxyStatRow[] =>
    rows(...lines).map(row => ({ ...row, backend: 'b.unsafe' }))
  ledger.assign(backends('r', 'old'))
  ledger.record([...rows('BACKEND,1,6,5', 'old,1,6,5'), ...twinRows('BACKEND,2,4,0', 'old,2,4,0')])
  t.has(ledger.countersOf('r', twinRows('old,4,4,0')), {
    total: { requests: 7, status_5xx: 2, inFlight: 7 },
    tasks: [{ counters: { requests: 7, inFlight: 3 }, failureStreak: 0, successStreak: 0 }],
  })

  ledger.assign(backends('r'))
  ledger.record(rows('BACKEND,0,6,6', 'old,0,6,6'))
  ledger.serverDeleted('b', 'old')
  ledger.retainServers(backend => backend === 'b.unsafe')
  ledger.record([...rows('BACKEND,0,6,6'), ...twinRows('BACKEND,0,4,2', 'old,0,4,2')])
  t.has(
    ledger.countersOf('r'),
    { total: { requests: 10 }, tasks: [{ counters: { requests: 10, inFlight: 0 } }] },
    'a server is counted until it has left both backends',
  )
})

t.test('departed tasks are limited in number and age', async t => {
  const clock = new SimClock()
  const ledger = new RouteLedger(clock)
  for (let n = 0; n < 500; n++) {
    ledger.assign(backends('r', `task${n}`))
    if (n % 2 === 0) ledger.serverDeleted('b', `task${n - 1}`)
    else ledger.retainServers(() => false)
  }
  t.equal(ledger.countersOf('r')?.tasks.length, 101)
  clock.advance(600_000)
  t.match(ledger.countersOf('r')?.tasks, { length: 1, 0: { taskId: 'task499' } })
})

t.test('a retired server waits until no request can refer to it', async t => {
  const clock = new SimClock()
  const retired = new RetiredServers(clock)
  const deletable = (...lines: string[]): string[] =>
    retired.deletable(rows(...lines)).map(row => row.server)
  retired.replace(new Set(['b/old']))
  t.strictSame(retired.dueBackends(), [])
  clock.advance(10_000)
  retired.replace(new Set(['b/old', 'b/recent']))
  t.strictSame(retired.dueBackends(), ['b'])
  t.strictSame(deletable('old,0', 'recent,0', 'ready,3', 'BACKEND,3'), ['old'])
  t.strictSame(deletable('old,1', 'BACKEND,1'), [], 'it has a connection')
  t.strictSame(deletable('old,0', 'ready,3', 'BACKEND,4'), [], 'a request has no connection')
})

t.test('a route is failing while its latest responses are all errors', async t => {
  const clock = new SimClock()
  const nodes = [new RouteLedger(clock), new RouteLedger(clock)]
  for (const ledger of nodes) ledger.assign(backends('r', 'task'))
  const status = { state: TaskState.RUNNING, container: { listeners: { ports: [22, 3000] } } }
  const tx = {
    get: () => make(v1.Task, { desiredState: TaskState.RUNNING, status }),
  } as unknown as ReadTx
  const after = (node: number, good: number, bad: number) => {
    clock.advance(15_000)
    nodes[node]?.record(
      parseStats(`# pxname,svname,stot,hrsp_2xx,eresp\nb,task,${good + bad},${good},${bad}`),
    )
    const counters = nodes.flatMap(ledger => ledger.countersOf('r') ?? [])
    return withResponses(tx, make(v1.RouteStatus, { id: 'r', state: 'serving' }), counters, 0)
  }
  t.equal(after(0, 10, 5).state, 'serving')
  t.equal(after(0, 10, 6).state, 'serving')
  t.match(after(0, 10, 9), { state: 'failing', problems: [{ reason: /last 4 .* ports 22, 3000/ }] })
  t.equal(after(1, 1, 0).state, 'serving', 'a later success on any node ends it')
})

t.test('a route is failing while its auth service does not respond', async t => {
  const clock = new SimClock()
  const ledger = new RouteLedger(clock)
  ledger.assign(backends('r', 'task'))
  const meta = { updatedAtMs: 0 }
  const tx = { get: (kind: string) => (kind === 'service' ? { meta } : undefined) } as never
  const after = (good: number, bad: number, features = ['forward auth']) => {
    clock.advance(15_000)
    const header = '# pxname,svname,stot,hrsp_2xx,hrsp_5xx'
    const rows = `b,task,${good},${good},0\nb,BACKEND,${good + bad},${good},${bad}`
    ledger.record(parseStats(`${header}\n${rows}`))
    const route = make(v1.RouteStatus, { id: 'r', state: 'serving', features })
    return withResponses(tx, route, [ledger.countersOf('r')!], clock.now())
  }
  t.equal(after(5, 1).state, 'serving')
  t.match(after(5, 4), {
    state: 'failing',
    problems: [{ reason: /forward authentication: the last 3 requests/, next: /port/ }],
  })
  t.equal(after(5, 4, []).state, 'serving')
  meta.updatedAtMs = clock.now()
  t.equal(after(5, 4).state, 'serving', 'an update may have corrected the route')
  t.equal(after(6, 4).state, 'serving')
  ledger.assign(backends('r'))
  ledger.assign(backends('r', 'task'))
  t.equal(after(6, 9).state, 'serving', 'requests that failed without a task are not its fault')
})

t.test("a surge counts the errors of a route's tasks", async t => {
  const clock = new SimClock()
  const ledger = new RouteLedger(clock)
  ledger.assign(backends('r', 'task'))
  const surges = ['100,100,0', '110,105,5', '120,112,8'].map(counts => {
    clock.advance(2_000)
    ledger.record(parseStats(`# pxname,svname,stot,hrsp_2xx,hrsp_5xx\nb,task,${counts}`))
    return ledger.hasSurge('b')
  })
  t.same(surges, [false, true, true])
  t.match(ledger.countersOf('r')?.surge, { total: 10, errors: 3, usualTotal: 100 })
})

t.test("the proxy's own errors are divided among the tasks that did not respond", async t => {
  const ledger = new RouteLedger(new SimClock())
  ledger.assign(backends('r', 'old', 'a', 'b'))
  const errorsAfter = (...lines: string[]) => {
    const header = '# pxname,svname,scur,stot,hrsp_2xx,hrsp_5xx'
    ledger.record(parseStats([header, ...lines.map(line => `b,${line}`)].join('\n')))
    return ledger.countersOf('r')?.tasks.map(({ counters }) => counters?.status_5xx)
  }
  t.strictSame(
    errorsAfter('old,5,9,9,0', 'a,0,2,0,0', 'b,0,2,0,0', 'BACKEND,5,9,4,0'),
    [0, 0, 0],
    'another task served the retries',
  )
  t.strictSame(
    errorsAfter('old,0,10,9,1', 'a,0,14,0,0', 'b,0,14,0,0', 'BACKEND,0,16,9,7'),
    [1, 3, 3],
    'downloads from the old task ended meanwhile',
  )
})

t.test("a task's successes are counted from its last error", async t => {
  const ledger = new RouteLedger(new SimClock())
  ledger.assign(backends('r', 'task'))
  const streaks = ['5,5,0', '9,8,1', '12,11,1', '12,11,1', '16,15,1'].map(counts => {
    ledger.record(parseStats(`# pxname,svname,stot,hrsp_2xx,hrsp_5xx\nb,task,${counts}`))
    return ledger.countersOf('r')?.tasks[0]?.successStreak
  })
  t.same(streaks, [5, 0, 3, 3, 7])
})
