// Goal: console pages show the information that users need.
// Method: call the console's pure model functions with fixtures.
import t from 'tap'
import type { ConsoleTaskRow } from '../../proto/console.ts'
import { type InitOf, make } from '../../proto/codec.ts'
import {
  JobResult,
  NodeState,
  RolloutCode,
  RolloutPhase,
  RolloutStage,
  RolloutVerdict,
  TaskState,
  UpdateState,
  v1,
} from '../../proto/index.ts'
import { shellQuote } from '../../runtime/text.ts'
import { PermissionSet } from '../../services/permissions/permissions.ts'
import { partsOf } from '../../web/model/ansi.ts'
import { displayStateOf, taskStatusLabel } from '../../web/model/display-state.ts'
import { matchesFilter } from '../../web/model/map-filter.ts'
import { fieldsOf } from '../../web/model/log-fields.ts'
import { pausedText } from '../../web/model/policy.ts'
import { stackOf } from '../../web/model/rights.ts'
import { routeFindings } from '../../web/model/routes.ts'
import { phasesOf } from '../../web/model/rollout.ts'
import { resultOf, runsOf, scheduleText } from '../../web/model/runs.ts'
import { find } from '../../web/model/search.ts'
import { serviceView } from '../../web/model/service.ts'
import { slotsOf } from '../../web/model/slots.ts'
import { size } from '../../web/model/text.ts'
import { ago } from '../../web/model/time.ts'
import { toleranceLine } from '../../web/model/tolerance.ts'
import { decodeSeries, joined, newestOf, sumOf } from '../../web/model/usage.ts'
import { ClusterMirror } from '../../web/live/replica.ts'
import { rowOf } from '../../daemon/api/console/rows.ts'
import { aNode, aService, aTask } from '../manager/world.ts'
import { withStage } from '../../manager/upgrade/rollouts.ts'

const web = aService('web', { replicated: { replicas: 2 } })
const service = rowOf('service', web)
const row = (
  init: Parameters<typeof aTask>[1] = {},
  more: Partial<ConsoleTaskRow> = {},
): ConsoleTaskRow => ({
  ...rowOf('task', aTask(web, init)),
  ...more,
})
const n1 = aNode('n1')
const nodes = new Map([['n1', n1]])

t.test('a service shows its problem and the reason, or else its progress', async t => {
  t.match(serviceView(service, [row(), row({ slot: 2 })], nodes), { look: 'running', running: 2 })
  const waiting = row({ slot: 2, nodeId: '', status: { state: TaskState.PENDING } })
  const view = (...problems: readonly InitOf<typeof v1.Problem>[]) =>
    serviceView(
      service,
      [row(), waiting],
      nodes,
      problems.map(each => make(v1.Problem, each)),
    )
  t.match(view(), { look: 'starting', text: '1 pending', running: 1, wanted: 2 })
  t.match(view({ code: 'content-copies-missing' }), { look: 'starting' })
  t.match(view({ code: 'tasks-pending', message: 'has a pending task: no suitable node' }), {
    look: 'waiting',
    detail: 'has a pending task: no suitable node',
  })
  const crash = { code: 'crash-loop', severity: 'critical', output: ['no table'] }
  t.match(view({ ...crash, fields: { failures: 3 } }), {
    look: 'failed',
    detail: 'failed 3 times in a row: no table',
  })
})

t.test('a crashing task does not look like a waiting one', async t => {
  const crashing = row({ status: { state: TaskState.READY } }, { crashes: 3 })
  t.equal(displayStateOf(crashing, n1), 'failed')
  t.equal(taskStatusLabel(crashing, 'failed'), 'crash-looping')
  t.equal(displayStateOf(row({ status: { state: TaskState.PENDING } }), n1), 'waiting')
})

t.test('slots show the old task until the new one has taken over', async t => {
  const old = row({}, { fingerprint: 'old' })
  t.match(slotsOf(service, [old]), [{ name: 'web.1', old: { id: old.id }, present: undefined }])
  const fresh = row({ status: { state: TaskState.STARTING } })
  t.match(slotsOf(service, [old, fresh]), [{ old: { id: old.id }, present: { id: fresh.id } }])
  t.match(slotsOf(service, [{ ...old, state: TaskState.SHUTDOWN }, fresh]), [{ old: undefined }])
})

t.test('a rollout shows its completed and remaining phases', async t => {
  const spec = {
    replicated: { replicas: 3 },
    rollout: {
      dependsOn: [{ service: 'db' }],
      before: { command: ['migrate'] },
      canary: { tasks: 1, bakeMs: 600_000 },
    },
  }
  const at = (rollout: InitOf<typeof v1.Rollout>) => {
    const service = aService('web', spec, { rollout })
    return phasesOf(rowOf('service', service), 120_000)
  }
  const stage = RolloutStage.STAGE_BEFORE
  const reports = [
    { code: RolloutCode.HOOK_SUCCEEDED, stage, command: ['migrate'], durationMs: 2_000 },
  ]
  const counts = { tasks: 1, others: 3 }
  const reason = { code: RolloutCode.CANARY_BAKING, canary: counts, durationMs: 600_000 }
  const canary = { stage: RolloutStage.STAGE_CANARY, open: true, reason, reports }
  t.same(at({ ...canary, runningAtMs: 60_000 }), [
    { look: 'done', name: 'Wait for other services', text: '' },
    { look: 'done', name: 'Run the “before” hook', text: 'Done in 2s' },
    {
      look: 'starting',
      name: 'Run a canary with 1 task',
      text: 'Running without failures for 1 min, 9 min remaining',
    },
    { look: 'waiting', name: 'Replace the remaining tasks', text: '' },
  ])
  const starting = { code: RolloutCode.CANARY_STARTING, canary: counts, count: 1 }
  t.match(at({ ...canary, runningAtMs: 60_000, reason: starting })[2], {
    text: /1 new task \(alongside 3 old\), 1 not running; .*skein service promote web$/,
  })
  const passed = ['before: migrate done in 2s']
  const released = at({ phase: RolloutPhase.ROLLOUT_CANARY, message: 'canary: 1 new task', passed })
  t.match(
    [released[0], released[3]],
    [{ name: 'Before: migrate done in 2s' }, { look: 'starting', text: 'Canary: 1 new task' }],
    'the messages of an earlier release are shown unchanged',
  )
  const ended = { phase: RolloutPhase.ROLLOUT_ENDED, verdict: RolloutVerdict.ROLLOUT_REVERTED }
  t.same(
    at({
      ...ended,
      stage: RolloutStage.STAGE_ROLLED_BACK,
      failed: true,
      passed,
      reason: { ...starting, code: RolloutCode.CANARY_TIMED_OUT, durationMs: 5_000 },
    }).map(({ look, name }) => [look, name]),
    [
      ['done', 'Before: migrate done in 2s'],
      ['failed', 'Canary: 1 of 1 new task (alongside 3 old) did not start within 5s'],
    ],
  )
  t.same(
    at({ ...ended, verdict: RolloutVerdict.ROLLOUT_PROMOTED }),
    [],
    'a promoted rollout shows no phases',
  )
})

t.test('one manager suffices when etcd stores the state', async t => {
  const managers = [{ facts: {} }, { facts: {} }, {}]
  const line = (oneSuffices: boolean) =>
    toleranceLine(make(v1.GetManagerStatusResponse, { managers, oneSuffices }))
  t.equal(line(false), 'The cluster cannot tolerate the loss of a manager.')
  t.match(line(true), /^The cluster tolerates the loss of 1 manager/)
})

t.test("a job's status is the progress of its run", async t => {
  const look = (ended: InitOf<typeof v1.JobRun>[]) => {
    const mode = { mode: 'replicatedJob', replicatedJob: { totalCompletions: 1 } }
    const job = aService('report', mode as never, { runs: { ended } })
    return serviceView(rowOf('service', job), [], nodes)
  }
  const failed = { result: JobResult.RUN_FAILED, error: 'exit 1' }
  t.match(look([failed, { result: JobResult.RUN_COMPLETE }]), { text: '0 of 1 finished' })
})

t.test(
  'the replica keeps the newest version of each object and shows a new state only once it is complete',
  async t => {
    const replica = new ClusterMirror()
    const node = (version: number) => aNode('n1', { meta: { version } })
    replica.apply({ reset: true, put: { node: [node(5)] } })
    t.equal(replica.tables.node.size, 0)
    t.ok(replica.apply({ version: 4 }).includes('node'))
    t.same(replica.apply({ put: { node: [node(4)] }, version: 5 }), ['node'])
    t.equal(
      replica.tables.node.get('n1')?.meta?.version,
      5,
      'ignores a change that is older than the list',
    )
    replica.apply({ gone: { node: ['n1'] }, version: 6 })
    t.equal(replica.tables.node.size, 0)
    t.equal(replica.whole().version, 6)
  },
)

t.test('log lines keep their colors, and other control characters are made visible', async t => {
  t.same(partsOf('plain <b>'), [{ text: 'plain <b>', style: '' }])
  t.same(partsOf('a \u001b[1;31mred\u001b[0m b'), [
    { text: 'a ', style: '' },
    { text: 'red', style: 'bold red' },
    { text: ' b', style: '' },
  ])
  t.same(partsOf('\u001b]0;title\u0007\u202eevil\r'), [
    { text: '\\x1b]0;title\\x07\\u202eevil', style: '' },
  ])
})

t.test('the map filters tasks by service and state', async t => {
  const down = aNode('n2', { status: { state: NodeState.DOWN } })
  const [runs, waits] = [row(), row({ status: { state: TaskState.PENDING } })]
  const of = (look: string, text = '') =>
    [matchesFilter(runs, n1, { text, look }), matchesFilter(waits, n1, { text, look })] as const
  t.same(of(''), [true, true])
  t.same(of('running'), [true, false])
  t.same(of('waiting', ' WEB '), [false, true])
  t.same(of('waiting', 'other'), [false, false])
  t.ok(matchesFilter(runs, down, { text: '', look: 'lost' }))
})

t.test('a paused update suggests next steps', async t => {
  const at = (state: UpdateState, hasPrevious = true) =>
    pausedText(
      withStage({ rollout: null, updateStatus: make(v1.UpdateStatus, { state }), hasPrevious }),
    )
  t.match(at(UpdateState.UPDATE_PAUSED), 'Roll back, or edit the service')
  t.match(at(UpdateState.UPDATE_PAUSED, false), 'Edit the service')
  t.match(at(UpdateState.ROLLBACK_PAUSED), /Edit the service.*resume the rollback/)
  t.equal(at(UpdateState.UPDATING), '')
  t.equal(pausedText({ rollout: null, updateStatus: null, hasPrevious: true }), '')
})

t.test('extracts fields from a log line that is a JSON object', async t => {
  const line = '{"msg":"slow","ms":812,"req":{"path":"/","tags":["a"],"extra":{}},"user":null}\r'
  t.same(fieldsOf(line), [
    ['msg', 'slow'],
    ['ms', '812'],
    ['req.path', '/'],
    ['req.tags', '["a"]'],
    ['req.extra', '{}'],
    ['user', 'null'],
  ])
  t.same(fieldsOf('{"a":{"b":{"c":{"d":{"e":1}}}}}'), [['a.b.c.d', '{"e":1}']])
  for (const text of ['GET /', '{}', '[1]', '{"msg":', '{not} {json}', ''])
    t.equal(fieldsOf(text), undefined, text)
})

t.test('fuzzy search lists the closest names first', async t => {
  const all = ['shop_web', 'web', 'infra_agent', 'swab_eb'].map(name => ({
    name,
    path: name,
    kind: '',
  }))
  t.same(
    find('web', all).map(({ name }) => name),
    ['web', 'shop_web', 'swab_eb'],
  )
  t.same(find('zz', all), [])
})

t.test('formats sizes, times and shell words compactly', async t => {
  t.same([size(0), size(512_000), size(8 * 1024 ** 3, 1_024)], ['0 B', '512 kB', '8 GB'])
  t.same([ago(0, 9), ago(1, 2), ago(1, 61_001)], ['', 'now', '1 min ago'])
  t.same([shellQuote('web-1'), shellQuote("it's")], ['web-1', `'it'\\''s'`])
})

t.test('a blocked rollout shows what it is waiting for', async t => {
  const held = (phase: RolloutPhase, message: string) =>
    serviceView({ ...service, rollout: make(v1.Rollout, { phase, message }) }, [row()], nodes)
  t.match(held(RolloutPhase.ROLLOUT_CANARY, 'canary: 1 task, until 18:40'), {
    look: 'starting',
    detail: 'running a canary: canary: 1 task, until 18:40',
  })
  t.match(
    held(RolloutPhase.ROLLOUT_WAITING, ''),
    { look: 'starting', detail: /^waiting for dependencies$/ },
    'shows the rollout as blocked even before the manager has set a message',
  )
})

t.test('a job shows its runs, the latest first, each with its result', async t => {
  const run = (iteration: number, more: object) =>
    make(v1.JobRun, { iteration, startedAtMs: 1, endedAtMs: 2, ...more })
  const runs = make(v1.JobRuns, {
    ended: [
      run(1, { result: JobResult.RUN_FAILED, error: 'exited with code 3' }),
      run(2, { result: JobResult.RUN_COMPLETE }),
    ],
    current: run(3, { endedAtMs: 0 }),
    queued: [make(v1.JobRun, { dueAtMs: 5 })],
  })
  const task = { iteration: 3, state: TaskState.RUNNING, desired: TaskState.COMPLETE }
  const job = aService('job', {}, { runs })
  const pending = aTask(job, {
    nodeId: '',
    status: { state: TaskState.PENDING, error: 'it is full' },
  })
  const { waitsFor = '' } = rowOf('task', pending)
  const unplaced = { ...task, state: TaskState.PENDING, waitsFor }
  t.same(resultOf(run(3, { endedAtMs: 0 }), [unplaced, { ...task, iteration: 2 }]), {
    look: 'waiting',
    text: 'Waiting for a node for job.1: it is full',
  })
  t.same(
    runsOf({ runs }).map(each => resultOf(each, [task], rowOf('service', job).queueWaitsFor)),
    [
      { look: 'waiting', text: 'Waiting for the current run to finish' },
      { look: 'running', text: 'Running' },
      { look: 'done', text: 'Complete' },
      { look: 'failed', text: 'Failed: exited with code 3' },
    ],
  )
  const spec = make(v1.ServiceSpec, { schedule: { cron: '0 3 * * *' } })
  t.equal(scheduleText({ spec }), 'at 0 3 * * * (UTC)')
  t.same([runsOf({ runs: null }), scheduleText({ spec: null })], [[], ''])
})

t.test('merges overlapping usage responses into one series', async t => {
  const at = (startMs: number, ...seconds: readonly number[]) =>
    decodeSeries({ startMs }, floats(seconds.flatMap(second => [second, 0.5, 100, 1, 2])))
  const first = at(1_000_000, 0, 5, 10)
  t.same(first[1], [1_005_000, 0.5, 100, 1, 2])
  // The timestamps of the two responses differ by a few milliseconds.
  const both = joined(first, at(1_005_004, 0, 5, 10))
  t.same(
    both.map(([atMs]) => Math.round(atMs / 1_000)),
    [1_000, 1_005, 1_010, 1_015],
  )
})

t.test('a list sums the available usage of its tasks', async t => {
  const course = [
    [1, 0.5, 100, 0, 0],
    [2, 0.7, 120, 0, 0],
    [3, NaN, 130, 0, 0],
  ] as const
  t.same(newestOf(course), { cpus: 0.7, memoryBytes: 130 })
  t.same(newestOf([]), { cpus: NaN, memoryBytes: NaN })
  const [some, unknown] = [newestOf(course), newestOf([])]
  t.same(sumOf([some, undefined, unknown, some]), { cpus: 1.4, memoryBytes: 260 })
  t.same(sumOf([undefined]), { cpus: NaN, memoryBytes: NaN })
})

const floats = (values: readonly number[]): Uint8Array =>
  new Uint8Array(Float32Array.from(values).buffer)

t.test('permissions apply only to the stacks of their role', async t => {
  const grants = [
    { rights: ['view'], stacks: ['*'], domains: [] },
    { rights: ['deploy'], stacks: ['shop', 'shop-*.x'], domains: [] },
  ]
  const rights = new PermissionSet(grants)
  const may = (right: 'deploy' | 'exec' | 'view', stack: string) => rights.allows(right, stack)
  t.ok(may('view', '*'))
  t.ok(may('deploy', 'Shop'))
  t.ok(may('deploy', 'shop-2.x'))
  for (const stack of ['*', 'shops', 'shop-2yx', 'bank']) t.notOk(may('deploy', stack), stack)
  t.ok(rights.allowsAnyStack('deploy'))
  t.notOk(rights.allowsAnyStack('exec'))
  const labels = { 'com.docker.compose.project': 'shop' }
  t.equal(stackOf({ spec: { annotations: { name: 'db', labels } } }), 'shop')
  t.equal(stackOf({ spec: { annotations: { name: 'db', labels: {} } } }), 'db')
})

t.test('lists each problem of routes once, and ignores nodes that are excluded', async t => {
  const problems = [
    { part: 'nodes', reason: 'no node' },
    { part: 'dns', reason: 'no record' },
  ]
  const routes = ['a.example', 'a.example/x'].map(id => ({ id, problems }))
  const texts = (state: string): readonly string[] => {
    const nodes = [{ name: 'h1', state, problem: state }]
    const findings = routeFindings(make(v1.ListRoutesResponse, { routes, nodes }))
    return findings.map(({ subjects, reason }) => `${subjects}: ${reason}`)
  }
  const both = 'a.example, a.example/x'
  t.same(texts('failed'), ['h1: failed', `${both}: no record`])
  t.same(texts('excluded'), [`${both}: no node`, `${both}: no record`])
})
