// Goal: a job with a schedule runs at its times, ends, and shows how.
// Method: the leader's loops with agents in memory, and the control API beside them.
import t, { type Test } from 'tap'
import { Registry } from 'prom-client'
import { controlHandlers } from '../../../manager/controlapi/control.ts'
import { make } from '../../../proto/codec.ts'
import { JobResult, type Schedule, TaskState, v1 } from '../../../proto/index.ts'
import { aSpec, caller } from '../controlapi/fixture.ts'
import { aWorld, SECOND } from '../world.ts'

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

t.test('leaders change all the time: 12 times, 12 runs', async t => {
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

t.test('a run that fails ends, shows why, and the next one comes', async t => {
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

t.test('a job runs when a user asks, with or without a schedule', async t => {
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
  await t.rejects(control.runJob({ id: 'job' }, caller), { message: /job job still runs/ })
  await control.createService({ spec: aSpec('web') }, caller)
  await t.rejects(control.runJob({ id: 'web' }, caller), { message: /service web is no job/ })
})

t.test('schedules wait for the end of an upgrade', async t => {
  const { w, control } = await withJob(t, {})
  await w.store.update(tx => tx.update('cluster', { ...tx.cluster(), logFormat: 2 }))
  const { service } = await control.getService({ id: 'job' }, caller)
  const spec = { ...service?.spec, annotations: { name: 'other', labels: {} } } as never
  await t.rejects(control.createService({ spec }, caller), {
    code: 'FailedPrecondition',
    message: /schedules of jobs are available once the upgrade/,
  })
})
