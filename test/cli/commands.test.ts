// Goal: CLI commands produce the expected output and exit code when they call the daemon over gRPC
// on a Unix socket.
// Method: call run() with captured streams against a fake daemon. No process is started.
import { createServer } from 'node:http'
import { join } from 'node:path'
import t from 'tap'
import { Exit } from '../../cli/failure.ts'
import { type Service, type Task, TaskState, UpdateState } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { desiredReplicas } from '../../services/service/service.ts'
import { aTask, type TaskOptions } from './builders.ts'
import type { FakeDaemon } from './fake-daemon.ts'
import { started as start } from './started.ts'
import { withStage } from '../../manager/upgrade/rollouts.ts'

/** Creates one task per slot of the service, using the given options. */
function tasksFor(service: Service, options: TaskOptions = {}): readonly Task[] {
  const count = service.spec === null ? 0 : (desiredReplicas(service.spec) ?? 0)
  return Array.from({ length: count }, (_, index) =>
    aTask(service, { slot: index + 1, id: `t${index + 1}v${service.meta?.version}`, ...options }),
  )
}

/** Simulates a manager by stopping the old tasks and moving new tasks from preparing to running. */
function simulateManager(service: Service, daemon: FakeDaemon): void {
  for (const old of daemon.tasks.values()) {
    if (old.serviceId !== service.id) continue
    daemon.putTask({ ...old, desiredState: TaskState.SHUTDOWN })
  }
  for (const task of tasksFor(service, { state: TaskState.PREPARING })) daemon.putTask(task)
  // Mark the tasks as running only after the command has seen them preparing, which can be slow on
  // a busy machine.
  const listCalls = (): number => daemon.calls.filter(call => call === 'listTasks').length
  const before = listCalls()
  const waiting = setInterval(() => {
    if (listCalls() === before) return
    clearInterval(waiting)
    for (const task of tasksFor(service)) daemon.putTask(task)
  }, 100).unref()
}

t.test(
  'service create prints the ID, reports each state change once, and exits when the service is running',
  async t => {
    const { daemon, skein } = await start(t)
    daemon.onWrite = simulateManager
    const result = await skein(
      'service',
      'create',
      '--name',
      'web',
      '--replicas',
      '2',
      'img:1',
      'sh',
    )
    t.match(result, { code: 0, stdout: 'svc-web\n' })
    const lines = result.stderr
      .trimEnd()
      .split('\n')
      .map(line => line.slice(9))
    t.same(lines.slice(0, -1).toSorted(), ['web.1 running on host-n1', 'web.2 running on host-n1'])
    t.match(lines.at(-1), /^web: 2 of 2 in [\d.]+ s$/)
    t.same(daemon.services.get('svc-web')?.spec?.task?.container?.args, ['sh'])
    const again = await skein('service', 'create', '--name', 'web', '-d', 'img:1')
    t.match(again, { code: 1, stderr: 'Error: service web already exists\n' })
  },
)

t.test('ls, ps and inspect show the created service and its tasks', async t => {
  const { daemon, skein } = await start(t)
  daemon.onWrite = service => {
    for (const task of tasksFor(service)) daemon.putTask(task)
  }
  await skein(
    'service',
    'create',
    '-d',
    '--name',
    'web',
    '--replicas',
    '2',
    '-p',
    '8080:80',
    'img:1',
  )
  t.match(await skein('service', 'ls'), {
    stdout: [
      'ID        NAME      MODE         REPLICAS   IMAGE     PORTS',
      'svc-web   web       replicated   2/2        img:1     ',
      '',
    ].join('\n'),
  })
  t.equal((await skein('service', 'ls', '--format', '{{.Name}} {{.Replicas}}')).stdout, 'web 2/2\n')
  t.equal((await skein('service', 'ls', '-q', '--filter', 'name=x')).stdout, '')
  t.match(
    await skein('service', 'ps', 'web', '--format', '{{.Name}} {{.Node}} {{.DesiredState}}'),
    {
      code: 0,
      stdout: 'web.1 host-n1 Running\nweb.2 host-n1 Running\n',
    },
  )
  const nodes = (await skein('node', 'ls')).stdout.split('\n')
  t.match(nodes[0], /^ID +HOSTNAME +STATUS +AVAILABILITY +MANAGER STATUS +ENGINE VERSION$/)
  t.match(nodes[1], /^n1 \* +host-n1 +Ready +Active +28\.5\.1$/)
  t.match(await skein('ps', 'web', '-q'), { code: 0, stdout: /^t1v/ })
  const inspected = JSON.parse((await skein('service', 'inspect', 'web')).stdout) as object[]
  t.match(inspected, [
    { ID: 'svc-web', Spec: { Name: 'web', Mode: { Replicated: { Replicas: 2 } } } },
  ])
  t.match(await skein('service', 'inspect', '--pretty', 'web'), {
    stdout: /^ID: +svc-web\nName: +web/,
  })
})

t.test('inspect --pretty shows the host IP and client IP mode of a published port', async t => {
  const { daemon, skein } = await start(t)
  daemon.onWrite = () => undefined
  const port = 'published=8080,target=80,host_ip=10.0.0.5,client_ip=masquerade'
  await skein('service', 'create', '-d', '--name', 'web', '--publish', port, 'img:1')
  t.match(await skein('service', 'inspect', '--pretty', 'web'), {
    stdout: /80\/tcp: +10\.0\.0\.5:8080 \(ingress, client_ip=masquerade\)/,
  })
})

t.test('suggests the closest name when an object is not found', async t => {
  const { daemon, skein } = await start(t)
  daemon.onWrite = () => undefined
  await skein('service', 'create', '-d', '--name', 'web', 'img:1')
  t.match(await skein('service', 'ps', 'wep'), {
    code: 1,
    stderr: 'Error: no such service: wep\n  next   did you mean web?\n',
  })
  t.match(await skein('service', 'rm', '-d', 'nope', 'web'), { code: 1, stdout: 'web\n' })
  t.match(await skein('servic'), { code: Exit.USAGE })
  t.match(await skein('service', 'create', '--nope', 'x'), { code: Exit.USAGE, stderr: /--nope/ })
  t.match(await skein('service', 'ls', '--filter', 'x=y'), { code: Exit.USAGE })
  t.match(await skein('--version'), { code: 0, stdout: '9.9.9\n' })
  t.match(await skein('service', 'scale', '--help'), {
    code: 0,
    stdout: /Usage: skein service scale/,
  })
})

t.test('an update that is rolled back exits 4 and shows the task’s last log lines', async t => {
  const { daemon, skein } = await start(t)
  daemon.onWrite = service => {
    for (const task of tasksFor(service)) daemon.putTask(task)
  }
  await skein('service', 'create', '-d', '--name', 'web', 'img:1')
  daemon.onWrite = service => {
    const failed = aTask(service, {
      id: 'bad',
      order: 9,
      state: TaskState.FAILED,
      desired: TaskState.SHUTDOWN,
      error: 'task: non-zero exit (3)',
      exitCode: 3,
      log: ['fatal: unknown key'],
    })
    daemon.putTask(failed)
    const status = {
      state: UpdateState.ROLLBACK_COMPLETED,
      startedAtMs: 1,
      completedAtMs: 2,
      pausedBy: '',
    }
    daemon.putService(
      withStage({
        ...service,
        spec: service.previousSpec,
        updateStatus: { ...status, message: 'update rolled back due to failure of task bad' },
      }),
      false,
    )
  }
  const result = await skein('service', 'update', '--image', 'img:2', 'web')
  t.equal(result.code, Exit.ROLLED_BACK)
  t.match(result.stderr, /Error: the update of web failed and was rolled back/)
  t.match(result.stderr, /why {4}web\.1 on host-n1: task: non-zero exit \(3\)/)
  t.match(result.stderr, / {11}fatal: unknown key/)
  t.match(result.stderr, /next {3}skein logs web\.1/)
})

t.test(
  'service rollback restores the previous spec, and fails if there is no previous spec',
  async t => {
    const { daemon, skein } = await start(t)
    daemon.onWrite = simulateManager
    await skein('service', 'create', '-d', '--name', 'web', 'img:1')
    const none = await skein('service', 'rollback', 'web')
    t.match(none, { code: 1, stderr: /web does not have a previous spec/ })
    await skein('service', 'update', '-d', '--image', 'img:2', 'web')
    const image = () => daemon.services.get('svc-web')?.spec?.task?.container?.image
    t.equal(image(), 'img:2')
    t.match(await skein('service', 'rollback', 'web'), { code: 0, stdout: 'web\n' })
    t.equal(image(), 'img:1')
  },
)

t.test('keeps waiting across a leader change', async t => {
  const { daemon, skein } = await start(t)
  daemon.onWrite = service => {
    for (const task of tasksFor(service, { state: TaskState.PREPARING })) daemon.putTask(task)
    setTimeout(() => {
      daemon.dropWatches()
      // No watch event is published, so the client sees this change only if it lists the tasks
      // again.
      for (const task of tasksFor(service)) daemon.tasks.set(task.id, task)
    }, 200)
  }
  daemon.unavailable = 2
  t.match(await skein('service', 'create', '--name', 'web', 'img:1'), { code: 0 })
  t.ok(daemon.calls.filter(call => call === 'watch').length > 1, 'the watch was reopened')
  daemon.unavailable = 2
  t.match(
    await skein('service', 'ls', '-q'),
    { code: 0, stdout: 'svc-web\n' },
    'read requests are retried',
  )
})

t.test('exits with 3 on timeout, 6 if no node is suitable, and 130 on Ctrl-C', async t => {
  const { daemon, skein, interrupt } = await start(t)
  daemon.onWrite = service => {
    for (const task of tasksFor(service, { state: TaskState.PREPARING })) daemon.putTask(task)
  }
  const late = await skein('service', 'create', '--name', 'slow', '--timeout', '2s', 'img:1')
  t.match(late, { code: Exit.TIMEOUT, stderr: /why {4}slow\.1 preparing on host-n1/ })
  daemon.onWrite = service => {
    const options = { state: TaskState.PENDING, nodeId: '', error: 'no suitable node' }
    for (const task of tasksFor(service, options)) daemon.putTask(task)
  }
  const stuck = await skein('service', 'create', '--name', 'gpu', '--timeout', '5500ms', 'img:1')
  t.match(stuck, { code: Exit.UNPLACEABLE, stderr: /host-n1 {2}no {3}gpu label missing/ })
  t.match(stuck.stderr, /skein node update --label-add gpu=true host-n1/)
  setTimeout(() => interrupt.abort(new StatusError('Cancelled', 'interrupted')), 2_000)
  const stopped = await skein('service', 'create', '--name', 'more', 'img:1')
  t.match(stopped, {
    code: Exit.INTERRUPTED,
    stderr: /more is still starting in the background/,
  })
})

t.test('log lines keep their output stream, and warnings go to stderr', async t => {
  const { daemon, skein } = await start(t)
  daemon.onWrite = service => daemon.putTask(aTask(service, { id: 'task1x1' }))
  await skein('service', 'create', '-d', '--name', 'web', 'img:1')
  const result = await skein('logs', '-t', 'web')
  t.equal(result.stdout, '2023-11-14T22:13:20.000000005Z web.1.task1x1@host-n1    | hello\n')
  t.match(result.stderr, /web\.1\.task1x1@host-n1 {4}\| oops\nWarning: web\.5: node w3 is down/)
  t.equal((await skein('logs', '--raw', 'web')).stdout, 'hello\n')
})

t.test(
  'logs supports --no-resolve and --details, and --strict exits with 8 if lines are missing',
  async t => {
    const { daemon, skein } = await start(t)
    daemon.onWrite = service => daemon.putTask(aTask(service, { id: 'task1x1' }))
    await skein('service', 'create', '-d', '--name', 'web', 'img:1')
    const logs = async (...flags: string[]) =>
      (await skein('service', 'logs', ...flags, 'web')).stdout
    t.equal(await logs('--no-resolve'), 'svc-web.1.task1x1@n1    | hello\n')
    const ids = ['node.id=n1', 'service.id=svc-web', 'task.id=task1x1']
    const details = ids.map(id => `com.docker.swarm.${id}`).join(',')
    t.equal(await logs('--details'), `web.1.task1x1@host-n1    | ${details} hello\n`)
    t.equal(await logs('--details', '--raw'), `${details} hello\n`)
    t.match(await skein('logs', 'web'), { code: 0 })
    t.match(await skein('logs', '--strict', 'web'), {
      code: Exit.PARTIAL,
      stdout: /hello/,
      stderr: /Warning: web\.5[\s\S]*Error: the output is incomplete/,
    })
  },
)

t.test('image ls warns about unreachable nodes, and exits with 8 if --strict is set', async t => {
  const { skein, dir } = await start(t)
  const images = [{ Id: 'sha256:abc', RepoTags: ['img:1'], Size: 1_000, Nodes: ['h1'] }]
  const server = createServer((_request, response) => {
    response.setHeader('Skein-Warning', 'node h3 is down')
    response.end(JSON.stringify(images))
  })
  await new Promise<void>(resolve => server.listen(join(dir, 'skein.sock'), resolve))
  t.teardown(() => server.close())
  const stderr = 'Warning: the image list is incomplete: node h3 is down\n'
  t.match(await skein('image', 'ls'), { code: 0, stdout: /img:1/, stderr })
  t.match(await skein('image', 'ls', '--strict'), { code: Exit.PARTIAL, stdout: /img:1/ })
})

t.test('scale continues with the remaining services if one fails', async t => {
  const { daemon, skein } = await start(t)
  await skein('service', 'create', '-d', '--name', 'web', 'img:1')
  await skein('service', 'create', '-d', '--name', 'each', '--mode', 'global', 'img:1')
  const before = daemon.services.get('svc-each')
  t.match(await skein('service', 'scale', '-d', 'each=3', 'web=2'), {
    code: Exit.FAILED,
    stdout: 'web scaled to 2\n',
    stderr: 'Error: each: scale can only be used with replicated or replicated-job mode\n',
  })
  t.same(daemon.services.get('svc-each'), before)
  for (const count of ['foobar', '-1'])
    t.match(await skein('service', 'scale', `web=${count}`), { stderr: /invalid replicas value/ })
})

t.test(
  'init prints the join command, swarm info prints the state, and an unreachable daemon is reported',
  async t => {
    const { skein } = await start(t)
    const made = await skein('init', '--advertise-addr', '10.0.0.1')
    t.match(made.stdout, /skein swarm join --token SKNTKN-1-x-y 10\.0\.0\.1:2377/)
    t.match(await skein('swarm', 'info'), { code: 0, stdout: 'State: inactive\n' })
    const nowhere = await skein('-H', 'unix:///nowhere/s', 'ps')
    t.match(nowhere, {
      code: 1,
      stderr: /cannot connect to the Skein daemon at \/nowhere\/s[\s\S]*skein daemon/,
    })
    t.match(await skein('-H', 'tcp://1.2.3.4:5', 'ps'), { code: Exit.USAGE })
  },
)
