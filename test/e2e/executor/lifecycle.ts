// Tests the lifecycle of a task in the engine.
import t from 'tap'
import { TaskState } from '../../../proto/index.ts'
import { agent, docker, eventually, isListed, task } from './fixture.ts'

t.test("describes the node's resources and engine", async t => {
  const description = await agent.executor.describe()
  t.ok((description.resources?.nanoCpus ?? 0) >= 1e9)
  t.ok((description.resources?.memoryBytes ?? 0) > 1e8)
  t.match(description.engine?.apiVersion, /^1\.\d+$/)
  t.ok(
    description.engine?.plugins.some(({ type, name }) => type === 'Network' && name === 'overlay'),
  )
  t.comment(JSON.stringify(description))
})

t.test('a task runs, is stopped with its signal, and removed', async t => {
  const one = task({
    args: ['sleep', '1000'],
    env: ['SLOT={{.Task.Slot}}'],
    labels: { 'io.skein.task.id': 'forged', mine: 'yes' },
  })
  const sinceMs = Date.now()
  agent.assign(one)
  const status = await agent.until(one.id, TaskState.RUNNING)
  t.comment(`running after ${Date.now() - sinceMs} ms`)
  t.ok((status.container?.pid ?? 0) > 0)
  const inspect = await docker.getContainer(status.container?.containerId ?? '').inspect()
  t.equal(inspect.Name, `/e2e.1.${one.id}`)
  t.match(inspect.Config.Labels, {
    'io.skein.task.id': one.id,
    mine: 'yes',
    'io.skein.cluster': agent.clusterId,
  })
  t.ok(inspect.Config.Env.includes('SLOT=1'))
  agent.assign({ ...one, desiredState: TaskState.SHUTDOWN })
  await agent.until(one.id, TaskState.SHUTDOWN)
  agent.assign({ ...one, desiredState: TaskState.REMOVE })
  await eventually(async () => !(await isListed(one)))
  t.notOk(await isListed(one))
})

t.test('a task is RUNNING once it is healthy, and ends when it becomes unhealthy', async t => {
  const healthcheck = {
    test: ['CMD-SHELL', 'test -e /tmp/ok || { echo not yet; false; }'],
    intervalMs: 300,
    retries: 3,
    startPeriodMs: 30_000,
    // By default, newer engines run the health check every 5 s until it first succeeds.
    startIntervalMs: 300,
  }
  const script = `trap 'rm /tmp/ok' USR1
    mkdir -p /tmp; sleep 1; touch /tmp/ok; while :; do sleep 0.1; done`
  const one = task({ args: ['sh', '-c', script], healthcheck })
  agent.assign(one)
  await agent.until(one.id, TaskState.STARTING)
  const { container } = await agent.until(one.id, TaskState.RUNNING)
  t.equal(container?.health, 'healthy')
  if (!container?.pid) throw new Error('the task has no process')
  process.kill(container.pid, 'SIGUSR1')
  const { error } = await agent.until(one.id, TaskState.FAILED)
  t.match(error, /^unhealthy container: health check failed 3 times: not yet/)
})

t.test('startup probes neither wait for the interval nor use up the retries', async t => {
  // Fails the first time and passes the second time.
  const test = ['CMD-SHELL', 'test -e /probed || { touch /probed; false; }']
  const healthcheck = { test, intervalMs: 3_600_000, retries: 1 }
  const one = task({ args: ['sleep', '1000'], stopSignal: 'SIGKILL', healthcheck })
  agent.assign(one)
  const { container } = await agent.until(one.id, TaskState.RUNNING)
  t.equal(container?.health, 'starting', 'dependents wait for the engine')
})

t.test('commands run in the container after its start and before its stop', async t => {
  const one = task({
    args: [
      'sh',
      '-c',
      'for f in /tmp/a /tmp/b; do until [ -e $f ]; do sleep 0.1; done; echo $f; done',
    ],
    postStart: [{ command: ['sh', '-c', 'mkdir -p /tmp; echo $WORD > /tmp/a'], env: ['WORD=x'] }],
    preStop: [{ command: ['touch', '/tmp/b'] }],
  })
  agent.assign(one)
  await agent.until(one.id, TaskState.RUNNING)
  agent.assign({ ...one, desiredState: TaskState.SHUTDOWN })
  t.same(await agent.readLog(one, { tail: -1, follow: true }, 2), ['/tmp/a', '/tmp/b'])
  const bad = task({
    args: ['sleep', '1000'],
    stopSignal: 'SIGKILL',
    postStart: [{ command: ['sh', '-c', 'echo no schema; exit 4'] }],
  })
  agent.assign(bad)
  const { error } = await agent.until(bad.id, TaskState.FAILED)
  t.equal(error, 'post_start command 1 exited with code 4: no schema')
  for (const each of [one, bad]) agent.assign({ ...each, desiredState: TaskState.REMOVE })
})
