// Goal: `why` explains why a service is pending and how to fix it. If all tasks are running, it
// explains their placement.
// Method: run CLI commands against a fake daemon.
import t from 'tap'
import { explanationLines } from '../../cli/output/explanation.ts'
import { make } from '../../proto/codec.ts'
import { RolloutCode, RolloutStage, TaskState, v1 } from '../../proto/index.ts'
import { recordOf } from '../../services/release/rollout-record.ts'
import { aService, aTask } from './builders.ts'
import { started } from './started.ts'

t.test("for a running service, compares each task's node with the next best node", async t => {
  const { daemon, skein } = await started(t)
  daemon.onWrite = service => daemon.putTask(aTask(service, { id: 't1' }))
  await skein('service', 'create', '-d', '--name', 'web', 'img:1')
  const parts = (own: number, share: number) => [
    { name: 'recent failures', value: 0 },
    { name: 'tasks of the service', value: own },
    { name: 'share in use', value: share, share: true },
  ]
  daemon.explained = {
    summary: 'fits on 2 of 2 nodes, best on host-n1: decided by tasks of the service',
    nodes: [{ hostname: 'host-n1', fits: true }],
    scores: [
      { hostname: 'host-n1', parts: parts(0, 0.25) },
      { hostname: 'n2', parts: parts(1, 0.125) },
    ],
  }
  const { stdout } = await skein('why', 'web')
  const [head, task, ...rest] = stdout.trimEnd().split('\n')
  t.match([head, task], [/^web +1\/1 running/, /^web\.1 +running on host-n1/])
  t.same(rest, [
    '  fits on 2 of 2 nodes, best on host-n1: decided by tasks of the service',
    '    host-n1  tasks of the service 0 · share in use 25 %',
    '    n2       tasks of the service 1 · share in use 12.5 %',
  ])
})

t.test("a service's name takes precedence over the start of a task's ID", async t => {
  const { daemon, skein } = await started(t)
  const ids = ['db7k2m', 'x4q9zp']
  daemon.onWrite = service => daemon.putTask(aTask(service, { id: ids.shift() ?? '' }))
  for (const name of ['web', 'db']) await skein('service', 'create', '-d', '--name', name, 'img:1')
  t.match((await skein('why', 'db')).stdout, /^db +1\/1 running/)
  t.match((await skein('why', 'db7')).stdout, /^web\.1 /)
})

t.test('explains a kept task instead of its cancelled replacement', async t => {
  const { daemon, skein } = await started(t)
  const cancelled = { order: 2, state: TaskState.SHUTDOWN, desired: TaskState.SHUTDOWN }
  daemon.onWrite = service => {
    for (const options of [{}, cancelled]) daemon.putTask(aTask(service, options))
  }
  await skein('service', 'create', '-d', '--name', 'web', 'img:1')
  t.match((await skein('why', 'web')).stdout, /^web\.1 +running on host-n1/m)
})

t.test(
  'for a pending service, shows every node, the closest match and the effect of each suggestion',
  async t => {
    const { daemon, skein } = await started(t)
    const options = { id: 't1', state: TaskState.PENDING, nodeId: '' }
    daemon.onWrite = service => daemon.putTask(aTask(service, options))
    await skein('service', 'create', '-d', '--name', 'gpu', 'img:1')
    const { stdout } = await skein('why', 'gpu')
    t.match(stdout, /host-n1 {2}no {3}gpu label missing/)
    t.match(stdout, /skein node update --label-add gpu=true host-n1 {2}# would schedule 2 tasks\n/)
    const [n1, n2] = ['n1', 'n2'].map((hostname, at) => ({
      hostname,
      failures: [{ reason: 'full' }, { reason: 'drained' }].slice(at),
    }))
    const explanation = make(v1.Explanation, { nodes: [n1, n2] as never, closest: n2 as never })
    t.equal(explanationLines(explanation).at(-1), 'Closest match: n2 (failed 1 check)')
  },
)

t.test('a service that keeps exiting with 0: the wait and `why` give the same advice', async t => {
  const { daemon, skein } = await started(t)
  const ended = { state: TaskState.COMPLETE, desired: TaskState.SHUTDOWN }
  daemon.onWrite = service => {
    for (const order of [1, 2]) daemon.putTask(aTask(service, { ...ended, order }))
    daemon.putTask(aTask(service, { state: TaskState.READY, order: 3 }))
  }
  const advice = /seed\.1 on host-n1: exited with code 0 soon after starting\n.*set restart: "no"/
  const created = await skein('service', 'create', '--name', 'seed', 'img:1')
  t.match(created, { code: 1, stderr: advice })
  t.match(await skein('why', 'seed'), { code: 0, stdout: advice })
})

t.test('after a fallback, `why`, `ls` and `ps` show the revision that serves', async t => {
  const { daemon, skein } = await started(t)
  const spec = { global: {} }
  const old = aService({ spec, image: 'img:1', specVersion: 2 })
  const pause = { code: RolloutCode.PAUSED_BY_FAILURE, taskId: 'bad', failure: 'a new task failed' }
  const service = {
    ...aService({ spec, image: 'img:2' }),
    ...recordOf(make(v1.Rollout, { stage: RolloutStage.STAGE_UPDATING, pause })),
    workingSpec: old.spec,
    watch: make(v1.RevisionWatch, { workingVersion: 2, workingRevision: 1 }),
  }
  const failed = { state: TaskState.FAILED, desired: TaskState.SHUTDOWN, log: ['no such table'] }
  daemon.putService(service, false)
  for (const id of ['n1', 'n2']) daemon.putTask(aTask(old, { id, nodeId: id, slot: 0 }))
  daemon.putTask(aTask(service, { ...failed, id: 'bad', slot: 0, order: 2, exitCode: 1 }))
  const { stdout } = await skein('why', 'web')
  t.match(
    stdout,
    /cause: a new task failed\n +web\.host-n1 .*no such table\nservice revision 1 is serving/s,
  )
  t.match(stdout, /^web\.host-n1 +running/m)
  t.match(JSON.parse((await skein('why', 'web', '--format', 'json')).stdout), {
    Service: { FailedUpdate: { Serving: 'service revision 1 is serving', Task: { ID: 'bad' } } },
  })
  t.match((await skein('service', 'ls')).stdout, /2\/2 \(update failed\) +img:1/)
  t.equal((await skein('service', 'ls', '--format', '{{.Image}}')).stdout, 'img:2\n')
  t.match((await skein('service', 'ps', 'web')).stderr, 'web: service revision 1 is serving')
})

t.test('while an update waits, `ls` shows the image that serves', async t => {
  const { daemon, skein } = await started(t)
  const service = aService({ image: 'img:2' })
  daemon.putService(service, false)
  daemon.putTask(aTask(aService({ image: 'img:1', specVersion: 2 }), { id: 'old' }))
  t.match((await skein('service', 'ls')).stdout, / img:1 \(img:2 pending\)/)
  t.equal((await skein('service', 'ls', '--format', '{{.Image}}')).stdout, 'img:2\n')
  daemon.putTask(aTask(service, { id: 'new', slot: 2 }))
  t.match((await skein('service', 'ls')).stdout, / img:1, img:2\s*$/)
})
