// Goal: a scheduled job runs at its scheduled times, finishes, and records its outcome.
// Method: run the leader's loops and the Control API with in-memory agents.
import assert from 'node:assert'
import t, { type Test } from 'tap'
import { Registry } from 'prom-client'
import { controlHandlers } from '../../../../manager/api/control.ts'
import { make } from '../../../../proto/codec.ts'
import {
  JobResult,
  RestartCondition,
  type Schedule,
  TaskState,
  v1,
} from '../../../../proto/index.ts'
import { aSpec, caller } from '../../api/fixture.ts'
import { aWorld, SECOND } from '../../world.ts'

async function withJob(t: Test, schedule: Partial<Schedule>, spec: object = {}) {
  const w = await aWorld(t, ['n1'])
  const { store, clock, random, log } = w
  const control = controlHandlers({
    registry: new Registry(),
    store,
    clock,
    random,
    log,
    nodeId: () => 'n1',
  })
  for (const agent of w.agents.values()) agent.outcome = () => TaskState.COMPLETE
  const job = aSpec('job', {
    replicatedJob: { maxConcurrent: 1, totalCompletions: 1 },
    schedule: make(v1.Schedule, { cron: '*/5 * * * * *', ...schedule }),
    ...spec,
  } as never)
  const { service } = await control.createService({ spec: job }, caller)
  const id = String(service?.id)
  const now = () => store.view(tx => tx.get('service', id))
  return { w, control, id, now }
}

t.test('12 scheduled times produce 12 runs despite constant leader changes', async t => {
  const { w, now } = await withJob(t, { cron: '*/2 * * * * *' })
  const startMs = w.clock.now()
  for (let change = 0; change < 6; change++) {
    await w.stop()
    await w.run(1_300)
    for (const loop of w.parts.loops) loop.start()
    for (const agent of w.agents.values()) agent.connect()
    await w.run(2_700)
  }
  const { jobStatus, runs } = now() ?? {}
  const times = Math.floor(w.clock.now() / 2_000) - Math.floor(startMs / 2_000)
  t.equal(times, 12)
  t.equal(jobStatus?.iteration, times)
  t.equal(runs?.ended.length, times)
  t.ok(runs?.ended.every(({ result }) => result === JobResult.RUN_COMPLETE))
})

t.test('a failed run records its reason, and the next run still starts', async t => {
  const restart = { condition: 1, delayMs: 0, maxAttempts: 1 }
  const { w, now } = await withJob(t, {}, { task: { container: { image: 'x' }, restart } })
  for (const agent of w.agents.values()) agent.outcome = () => TaskState.FAILED
  await w.run(12 * SECOND)
  const { runs, jobStatus } = now() ?? {}
  t.ok((jobStatus?.iteration ?? 0) >= 2)
  t.match(runs?.ended[0], { result: JobResult.RUN_FAILED, tasks: 1, completed: 0, nodeId: /n/ })
})

t.test('a run is stopped at its deadline, and no task starts between two runs', async t => {
  const { w, id, now } = await withJob(t, { cron: '*/20 * * * * *', deadlineMs: 3 * SECOND })
  for (const agent of w.agents.values()) agent.outcome = () => TaskState.RUNNING
  await w.until(tx => tx.get('service', id)?.runs?.current != null, 20 * SECOND)
  await w.run(SECOND)
  t.equal(w.tasks(id).length, 1)
  await w.run(5 * SECOND)
  t.match(now()?.runs, { current: null, ended: [{ result: JobResult.RUN_EXPIRED }] })
  t.ok(w.tasks(id).every(({ status }) => (status?.state ?? 0) > TaskState.RUNNING))
})

/** Starts a job whose task runs past its 3 s deadline, on an agent that has stopped reporting. */
async function overdue(t: Test, cron: string) {
  const restart = { condition: RestartCondition.NONE }
  const task = { container: { image: 'x' }, restart }
  const job = await withJob(t, { cron, deadlineMs: 3 * SECOND }, { task })
  const { w, id } = job
  const agent = w.agents.get('n1')
  assert(agent)
  agent.outcome = () => TaskState.RUNNING
  await w.until(() => w.tasks(id)[0]?.status?.state === TaskState.RUNNING, 60 * SECOND)
  agent.hangs = true
  await w.run(4 * SECOND)
  const kill = async (): Promise<void> => {
    const container = { exitCode: 137, lastLogLines: ['working'] }
    const status = make(v1.TaskStatus, { state: TaskState.SHUTDOWN, runningAtMs: 1, container })
    await w.store.update(tx => {
      for (const each of tx.tasksOfService(id)) tx.update('task', { ...each, status })
    })
    await w.run(SECOND / 2)
  }
  return { ...job, kill }
}

t.test(
  'a run that is stopped at its deadline has the exit code and output of its task',
  async t => {
    const { now, kill } = await overdue(t, '0 * * * * *')
    t.same(now()?.runs?.ended, [], 'the task is still stopping')
    await kill()
    const [run] = now()?.runs?.ended ?? []
    t.match(run, { result: JobResult.RUN_EXPIRED, exitCode: 137, nodeId: 'n1' })
    t.same(run?.lastLines, ['working'])
  },
)

t.test('a run ends even when its node never reports the stop', async t => {
  const { w, now } = await overdue(t, '0 * * * * *')
  await w.run(45 * SECOND)
  t.match(now()?.runs, { current: null, ended: [{ result: JobResult.RUN_EXPIRED, nodeId: 'n1' }] })
})

t.test('a run that is due while an expired one is stopping is not skipped', async t => {
  const { w, now, kill } = await overdue(t, '*/5 * * * * *')
  await w.run(2 * SECOND)
  await kill()
  t.match(now()?.runs, { current: { iteration: 2 }, ended: [{ iteration: 1, skipped: 0 }] })
})

t.test('a run that never got a node ends at its deadline with the reason', async t => {
  const task = { container: { image: 'x' }, placement: { constraints: ['node.labels.gpu==yes'] } }
  const { w, now } = await withJob(t, { deadlineMs: 3 * SECOND }, { task })
  await w.run(9 * SECOND)
  t.match(now()?.runs?.ended[0], {
    result: JobResult.RUN_EXPIRED,
    error: /^job\.1 never started: no suitable node/,
  })
})

t.test('a job can be run manually, with or without a schedule', async t => {
  const { w, control, id, now } = await withJob(t, { cron: '0 3 1 1 *' })
  await w.run(SECOND)
  t.equal(w.tasks(id).length, 0)
  await control.runJob({ id: 'job' }, caller)
  await w.run(SECOND)
  t.match(now()?.runs, { current: null, ended: [{ dueAtMs: 0, result: JobResult.RUN_COMPLETE }] })
  const plain = aSpec('plain', {
    replicatedJob: { maxConcurrent: 1, totalCompletions: 1 },
  } as never)
  await control.createService({ spec: plain }, caller)
  await w.run(SECOND)
  await control.runJob({ id: 'plain' }, caller)
  await w.run(SECOND)
  const task = { container: { image: 'later:2' } }
  const later = {
    ...aSpec('plain', { task }),
    mode: plain.mode,
    replicatedJob: { maxConcurrent: 1, totalCompletions: 1 },
  }
  const change = { id: 'plain', specVersion: 0, rollback: false }
  await control.updateService({ ...change, spec: later as never }, caller)
  await w.run(SECOND)
  const { service } = await control.getService({ id: 'plain' }, caller)
  t.match(service?.runs?.ended, [{ iteration: 0 }, { iteration: 1 }, { iteration: 2 }])
  t.equal(service?.spec?.task?.container?.image, 'later:2')
  for (const agent of w.agents.values()) agent.outcome = () => TaskState.RUNNING
  await control.runJob({ id: 'job' }, caller)
  await t.rejects(control.runJob({ id: 'job' }, caller), { message: /job job is still running/ })
  await control.createService({ spec: aSpec('web') }, caller)
  await t.rejects(control.runJob({ id: 'web' }, caller), {
    message: /service web is a long-running service, not a job/,
  })
})
