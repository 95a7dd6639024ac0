// Goal: job progress is measured in completions, not replicas, both in listings and while waiting.
// Method: evaluate snapshots of a running job.
import t from 'tap'
import { Exit } from '../../cli/failure.ts'
import { replicasText } from '../../cli/model/replicas.ts'
import { byId } from '../../runtime/collections.ts'
import { DockerFilters } from '../../services/docker/filters.ts'
import { countReplicas } from '../../services/status/replicas.ts'
import { runFields, runRows } from '../../cli/model/run-rows.ts'
import { taskRows } from '../../cli/model/task-rows.ts'
import { checkConvergence } from '../../cli/wait/converge.ts'
import { EMPTY_WAIT_HISTORY, type WaitHistory } from '../../cli/wait/memory.ts'
import { type InitOf, make } from '../../proto/codec.ts'
import {
  JobResult,
  RestartCondition,
  type Service,
  type ServiceSpecInit,
  type Task,
  TaskState,
  v1,
} from '../../proto/index.ts'
import { aNode, aService, aTask, type TaskOptions } from './builders.ts'

const NODES = [aNode('n1'), aNode('n2')]
const GOAL = { serviceId: 'svc1', version: 5, action: 'create', isAttended: false } as const

function aJob(mode: ServiceSpecInit, iteration = 0): Service {
  return { ...aService({ name: 'job', spec: mode }), jobStatus: { iteration, lastExecutionMs: 1 } }
}

function part(job: Service, slot: number, state: TaskState, iteration = 0): Task {
  const task = aTask(job, { slot, state, id: `t${iteration}-${slot}` })
  return { ...task, jobIteration: iteration, desiredState: TaskState.COMPLETE }
}

const replicated = aJob({ replicatedJob: { maxConcurrent: 2, totalCompletions: 3 } })

t.test('service ls counts the completions of the current run', async t => {
  const text = (job: Service, tasks: readonly Task[]): string =>
    replicasText(job, countReplicas(job, tasks, byId(NODES)))
  const tasks = [
    part(replicated, 1, TaskState.COMPLETE),
    part(replicated, 2, TaskState.COMPLETE),
    part(replicated, 3, TaskState.RUNNING),
  ]
  t.equal(text(replicated, tasks), '1/2 (2/3 completed)')
  const again = aJob({ replicatedJob: { maxConcurrent: 2, totalCompletions: 3 } }, 1)
  t.equal(text(again, tasks), '0/2 (0/3 completed)', 'tasks of the previous run are not counted')
  const global = aJob({ globalJob: {} })
  const each = [
    { ...part(global, 0, TaskState.COMPLETE), nodeId: 'n1' },
    { ...part(global, 0, TaskState.RUNNING), nodeId: 'n2' },
  ]
  t.equal(text(global, each), '1/1 (1 completed)')
  t.same(
    taskRows(each, NODES, new DockerFilters(), 0).map(row => row.name),
    ['job.host-n1', 'job.host-n2'],
  )
})

t.test('stops waiting immediately after the last completion', async t => {
  let memory: WaitHistory = EMPTY_WAIT_HISTORY
  const at = (nowMs: number, tasks: readonly Task[], job = replicated) => {
    const seen = checkConvergence(GOAL, memory, { service: job, tasks, nodes: NODES }, nowMs)
    memory = seen.memory
    return seen.progress
  }
  const begun = at(0, [
    part(replicated, 1, TaskState.COMPLETE),
    part(replicated, 2, TaskState.RUNNING),
  ])
  t.match(begun, {
    running: 1,
    wanted: 3,
    note: 'completed; 1 active (limit 2)',
    outcome: { kind: 'waiting' },
  })
  const done = at(
    10,
    [1, 2, 3].map(slot => part(replicated, slot, TaskState.COMPLETE)),
  )
  t.match(done, { running: 3, wanted: 3, note: '', outcome: { kind: 'done' } })
})

t.test('an unplaceable task is reported before later slots have started', async t => {
  const stuck = part(replicated, 1, TaskState.PENDING)
  const waiting = {
    ...stuck,
    nodeId: '',
    status: { ...stuck.status, state: TaskState.PENDING, error: 'no suitable node' } as never,
  }
  let memory: WaitHistory = EMPTY_WAIT_HISTORY
  let outcome = {}
  for (const nowMs of [0, 20_000]) {
    const snapshot = { service: replicated, tasks: [waiting], nodes: NODES }
    const seen = checkConvergence(GOAL, memory, snapshot, nowMs)
    memory = seen.memory
    outcome = seen.progress.outcome
  }
  t.match(outcome, { kind: 'failed', exit: Exit.UNPLACEABLE, task: { id: waiting.id } })
})

t.test('stops waiting and reports the task when a slot will not be restarted', async t => {
  const spec = make(v1.TaskSpec, { restart: { condition: RestartCondition.NONE } })
  const failed = {
    ...part(replicated, 1, TaskState.FAILED),
    desiredState: TaskState.SHUTDOWN,
    spec,
  }
  let memory: WaitHistory = EMPTY_WAIT_HISTORY
  let outcome = {}
  for (const nowMs of [0, 4_000]) {
    const snapshot = { service: replicated, tasks: [failed], nodes: NODES }
    const seen = checkConvergence(GOAL, memory, snapshot, nowMs)
    memory = seen.memory
    outcome = seen.progress.outcome
  }
  t.match(outcome, {
    kind: 'failed',
    exit: Exit.FAILED,
    reason: 'job.1 stopped and will not be restarted',
    task: { id: failed.id },
  })
})

function history(runs: InitOf<typeof v1.JobRuns>, tasks: readonly Task[] = []) {
  const job = { ...replicated, runs: make(v1.JobRuns, runs) }
  return runRows(job, tasks, NODES, 9_000).map(row =>
    Object.fromEntries(runFields(false).map(field => [field.name, field.value(row)])),
  )
}

t.test('the history shows what the tasks of the current run are doing', async t => {
  const shown = (options: TaskOptions) => {
    const [row] = history({ current: { startedAtMs: 1 } }, [aTask(replicated, options)])
    return [row?.['Result'], row?.['Node']]
  }
  const unplaced = { state: TaskState.PENDING, nodeId: '', error: 'no suitable node' }
  t.same(shown(unplaced), ['waiting for a node: no suitable node', ''])
  t.same(shown({ state: TaskState.PREPARING }), ['starting', 'host-n1'])
  t.same(shown({}), ['running', 'host-n1'])
  t.same(shown({ desired: TaskState.SHUTDOWN }), ['stopping', 'host-n1'])
  t.same(shown({ jobIteration: 7 }), ['waiting', ''], 'tasks of other runs do not count')
})

t.test('the history shows exit code 0 only for a run that completed', async t => {
  const code = (result: JobResult, exitCode = 0) =>
    history({ ended: [{ startedAtMs: 1, endedAtMs: 2, result, exitCode }] })[0]?.['ExitCode']
  t.equal(code(JobResult.RUN_COMPLETE), '0')
  t.equal(code(JobResult.RUN_EXPIRED, 137), '137')
  for (const result of [JobResult.RUN_EXPIRED, JobResult.RUN_REPLACED, JobResult.RUN_FAILED])
    t.equal(code(result), '')
})

t.test('does not wait for a run of a scheduled job', async t => {
  const service = {
    ...replicated,
    spec: make(v1.ServiceSpec, { ...replicated.spec, schedule: { cron: '0 3 * * *' } }),
    runs: make(v1.JobRuns, { current: { startedAtMs: 1 } }),
  }
  for (const state of [TaskState.PENDING, TaskState.RUNNING, TaskState.FAILED]) {
    const snapshot = { service, tasks: [part(replicated, 1, state)], nodes: NODES }
    t.equal(checkConvergence(GOAL, EMPTY_WAIT_HISTORY, snapshot, 0).progress.outcome.kind, 'done')
  }
})
