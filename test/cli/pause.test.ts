// Goal: `service pause` and `service resume` control an update, and listings show that it is
// paused. Commands do not wait for a canary that requires manual promotion.
// Method: run CLI commands over gRPC against the real control API with an in-memory store.
import t from 'tap'
import { make } from '../../proto/codec.ts'
import { advance } from '../../manager/workloads/rollout/advance.ts'
import { TaskState, UpdateState, v1 } from '../../proto/index.ts'
import { LOG_FORMAT } from '../../proto/log-format.ts'
import { aSpec, caller } from '../manager/api/fixture.ts'
import { aTask } from '../manager/world.ts'
import { realControl } from './real-control.ts'
import { withStage } from '../../manager/upgrade/rollouts.ts'

t.test('an update is paused, shown as paused, and resumed', async t => {
  const { skein, control, store } = await realControl(t)
  await control.createService({ spec: aSpec('web') }, caller)
  t.match(await skein('service', 'pause', 'web'), {
    code: 1,
    stderr: /service web: no update is in progress/,
  })
  const updateStatus = make(v1.UpdateStatus, { state: UpdateState.UPDATING })
  await store.update(tx =>
    tx.update('service', withStage({ ...tx.resolve('service', 'web'), updateStatus })),
  )
  t.match(await skein('service', 'pause', 'web'), { code: 0, stdout: 'web\n' })
  const text = /update paused by host-m1/
  t.match(await skein('service', 'ps', 'web'), { code: 0, stderr: text })
  t.match(await skein('service', 'inspect', '--pretty', 'web'), { code: 0, stdout: text })
  t.match(await skein('why', 'web'), { code: 0, stdout: text })
  t.match(
    await skein('service', 'scale', 'web=2'),
    { code: 0, stderr: /paused by host-m1; to resume, run: skein service resume web/ },
    'scaling does not wait for the update',
  )
  t.match(await skein('service', 'resume', '--detach', 'web'), { code: 0, stdout: 'web\n' })
  t.equal((await skein('service', 'ps', 'web')).stderr, '')
})

t.test('a command returns once a manual canary is up and suggests promoting it', async t => {
  const { skein, control, store } = await realControl(t)
  await control.createService({ spec: aSpec('web') }, caller)
  await store.update(tx => tx.update('cluster', { ...tx.cluster(), logFormat: LOG_FORMAT }))
  const started = await skein(
    'service',
    'update',
    '-d',
    '--env-add=A=1',
    '--canary=1',
    '--bake=manual',
    'web',
  )
  t.match(started, { code: 0 })
  await store.update(tx => {
    const service = tx.resolve('service', 'web')
    const task = aTask(service, { slot: 2, status: { state: TaskState.RUNNING } })
    const situation = { nodes: new Map(), find: () => undefined, newId: () => 'job', nowMs: 1_000 }
    const held = advance({ ...situation, service, tasks: [] }).service ?? service
    tx.update('service', advance({ ...situation, service: held, tasks: [task] }).service ?? held)
  })
  t.match(await skein('service', 'update', '--timeout=1s', '--label-add=a=b', 'web'), {
    code: 0,
    stderr: /web: canary: 1 new task \(alongside 1 old\).*\n.*skein service promote web/,
  })
})
