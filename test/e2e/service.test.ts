// Goal: services run on eligible nodes and can be scaled, and the reason for every failure is
// visible in `service ps` and in the exit code.
// Method: run the built CLI against a cluster of three lab hosts with Docker Engine 20.10, 28 and
// 29.
import t from 'tap'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'

const cluster = await clusterFor(t, 'service', { managers: 1, engine: ['20', '28', '29'] })
const [h1, h2] = cluster.lab.hosts
if (!h1 || !h2) throw new Error('the lab has too few hosts')
const IMAGE = 'skein/tools:1'
const SLEEP = ['sleep', '100000']
/**
 * `sleep` ignores SIGTERM when it is a container's first process, so with the default signal every
 * stop would take the whole grace period.
 */
const STOP_IMMEDIATELY = ['--stop-signal', 'SIGKILL']
const create = (name: string, ...args: string[]): ReturnType<typeof cluster.skein> =>
  cluster.skein(h1, 'service', 'create', ...STOP_IMMEDIATELY, '--name', name, ...args)
const errorsOf = async (name: string): Promise<string> =>
  cluster.run(h1, 'service', 'ps', '--no-trunc', name)

t.test('a service is spread across the hosts, and create waits until it is running', async t => {
  const { code, stderr } = await create('web', '--replicas', '6', IMAGE, ...SLEEP)
  t.equal(code, 0, stderr)
  const running = await cluster.running(h1, 'web')
  t.equal(running.length, 6)
  for (const host of cluster.lab.hosts)
    t.equal(running.filter(task => task.node === host.name).length, 2)
  t.match(await cluster.rows(h1, 'service', 'ls'), [
    { Name: 'web', Mode: 'replicated', Replicas: '6/6' },
  ])
})

t.test('scaling up and down keeps the remaining tasks spread across hosts', async t => {
  await cluster.run(h1, 'service', 'scale', 'web=9')
  t.equal((await cluster.running(h1, 'web')).length, 9)
  await cluster.run(h1, 'service', 'scale', 'web=3')
  const running = await cluster.running(h1, 'web')
  t.equal(running.length, 3)
  t.equal(new Set(running.map(task => task.node)).size, 3)
})

t.test('a mistyped constraint stops no replica, and can be rolled back', async t => {
  const containers = (): Promise<string[]> =>
    Promise.all(
      cluster.lab.hosts.map(host =>
        host.docker('ps', '-q', '--filter', 'label=io.skein.service.name=web'),
      ),
    )
  await until(
    async () => (await containers()).every(ids => ids.trim().split('\n').length === 1),
    20_000,
    () => 'the surplus containers did not stop',
  )
  const before = await containers()
  const typo = ['--constraint-add', 'node.role==manger']
  const { code, stderr } = await cluster.skein(h1, 'service', 'update', ...typo, 'web')
  t.equal(code, 6, stderr)
  t.match(await errorsOf('web'), /no suitable node.*constraint/)
  await cluster.run(h1, 'service', 'rollback', 'web')
  t.same(await containers(), before)
})

t.test('an update replaces the tasks, and rm removes all containers', async t => {
  const quick = ['--update-parallelism', '3', '--update-monitor', '200ms']
  await cluster.run(h1, 'service', 'update', '--env-add', 'A=1', ...quick, 'web')
  const ids = await h1.docker('ps', '-q', '--filter', 'label=io.skein.service.name=web')
  const env = await h1.docker('inspect', '--format', '{{.Config.Env}}', ids.split('\n')[0] ?? '')
  t.match(env, /A=1/)
  await cluster.run(h1, 'service', 'rm', 'web')
  await until(
    async () => {
      const left = await Promise.all(
        cluster.lab.hosts.map(host =>
          host.docker('ps', '-aq', '--filter', 'label=io.skein.service.name=web'),
        ),
      )
      return left.every(text => text === '')
    },
    30_000,
    () => 'some containers were not removed',
  )
})

t.test('a global service runs one task on every node that is not drained', async t => {
  t.equal((await create('everywhere', '--mode', 'global', IMAGE, ...SLEEP)).code, 0)
  t.equal((await cluster.running(h1, 'everywhere')).length, 3)
  await cluster.run(h1, 'node', 'update', '--availability', 'drain', 'h2')
  await until(
    async () => (await cluster.running(h1, 'everywhere')).length === 2,
    30_000,
    () => 'the drained node is still running a task',
  )
  await cluster.run(h1, 'node', 'update', '--availability', 'active', 'h2')
  await until(
    async () => (await cluster.running(h1, 'everywhere')).length === 3,
    30_000,
    () => 'the reactivated node did not start a task',
  )
  await cluster.run(h1, 'service', 'rm', 'everywhere')
})

t.test(
  'a job runs to completion two tasks at a time, and runs again after a forced update',
  async t => {
    const { code, stderr } = await create(
      'job',
      '--mode',
      'replicated-job',
      '--replicas',
      '4',
      '--max-concurrent',
      '2',
      IMAGE,
      'true',
    )
    t.equal(code, 0, stderr)
    const done = [{ Name: 'job', Mode: 'replicated-job', Replicas: '0/2 (4/4 completed)' }]
    t.match(await cluster.rows(h1, 'service', 'ls', '--filter', 'name=job'), done)
    const first = await cluster.run(h1, 'service', 'ps', '-q', '--no-trunc', 'job')
    t.equal(first.trim().split('\n').length, 4)
    const forced = await cluster.skein(h1, 'service', 'update', '--force', 'job')
    t.equal(forced.code, 0, forced.stderr)
    t.match(await cluster.rows(h1, 'service', 'ls', '--filter', 'name=job'), done)
    const second = await cluster.run(h1, 'service', 'ps', '-q', '--no-trunc', 'job')
    t.notOk(
      second.split('\n').some(id => id !== '' && first.includes(id)),
      'no task from the first run is listed',
    )
    await cluster.run(h1, 'service', 'rm', 'job')
  },
)

t.test('a global job completes on every node, and a failed job reports its output', async t => {
  const each = await create('each', '--mode', 'global-job', IMAGE, 'true')
  t.equal(each.code, 0, each.stderr)
  const parts = await cluster.rows(h1, 'service', 'ps', 'each')
  const names = parts.map(part => part['Node'] ?? '')
  t.same(
    names.toSorted((a, b) => a.localeCompare(b)),
    ['h1', 'h2', 'h3'],
  )
  await cluster.run(h1, 'service', 'rm', 'each')
  const bad = await create(
    'badjob',
    '--mode',
    'replicated-job',
    '--restart-condition',
    'none',
    IMAGE,
    'sh',
    '-c',
    'echo no such table; exit 3',
  )
  t.equal(bad.code, 1)
  t.match(bad.stderr, /no such table/)
  await cluster.run(h1, 'service', 'rm', 'badjob')
})

t.test(
  'when a container crashes, create fails and shows the exit code and last output',
  async t => {
    const { code, stderr } = await create(
      'crash',
      '--restart-max-attempts',
      '1',
      '--restart-delay',
      '1s',
      IMAGE,
      'sh',
      '-c',
      'echo the disk is upside down; exit 3',
    )
    t.equal(code, 1)
    t.match(stderr, /code 3/)
    t.match(stderr, /the disk is upside down/)
    t.match(await errorsOf('crash'), /code 3/)
    await cluster.run(h1, 'service', 'rm', 'crash')
  },
)

// Most of these tests wait for a timeout, so they run in parallel.
t.test('every kind of failure reports its reason', { jobs: 5 }, async t => {
  t.test(
    "when the image does not exist, create fails and service ps shows the engine's error",
    async t => {
      const { code, stderr } = await create(
        'noimage',
        '--restart-max-attempts',
        '1',
        '--restart-delay',
        '1s',
        '127.0.0.1:1/nope:1',
      )
      t.equal(code, 1)
      t.match(stderr, /127\.0\.0\.1:1\/nope:1/)
      t.match(await errorsOf('noimage'), /127\.0\.0\.1:1\/nope:1/)
      await cluster.run(h1, 'service', 'rm', 'noimage')
    },
  )

  t.test(
    'rejects a port that another service publishes, and explains when no node has a host port free',
    async t => {
      t.equal((await create('p1', '--publish', '8080:80', IMAGE, 'web', '80')).code, 0)
      const conflict = await create('p2', '--publish', '8080:80', IMAGE, ...SLEEP)
      t.equal(conflict.code, 1)
      t.match(conflict.stderr, /8080.*p1|p1.*8080/s)
      await cluster.run(h1, 'service', 'rm', 'p1')

      const mode = ['--publish', 'published=8081,target=80,mode=host']
      const tooMany = await create('p3', '--replicas', '4', ...mode, IMAGE, 'web', '80')
      t.equal(tooMany.code, 6, tooMany.stderr)
      t.match(await errorsOf('p3'), /port/)
      await cluster.run(h1, 'service', 'rm', 'p3')
    },
  )

  t.test(
    'a container that exits soon after starting counts as failed, even on a busy node',
    async t => {
      const ENDS = ['sh', '-c', 'sleep 0.2; exit 3']
      const created = await create('ends', '--restart-condition', 'none', IMAGE, ...ENDS)
      t.equal(created.code, 1, created.stdout)
      t.match(created.stderr, /ends\.1 stopped and will not be restarted/)
      await cluster.run(h1, 'service', 'rm', 'ends')

      t.equal((await create('falls', '--replicas', '2', IMAGE, ...SLEEP)).code, 0)
      const args = ['--args', 'sh -c "sleep 0.2; exit 3"', '--update-monitor', '2s']
      const updated = await cluster.skein(h1, 'service', 'update', ...args, 'falls')
      t.equal(updated.code, 5, updated.stdout)
      await cluster.run(h1, 'service', 'rm', 'falls')
    },
  )

  t.test(
    'a command that exits with code 0 is not considered up unless restarts are disabled',
    async t => {
      const created = await create('seed', '--restart-delay', '200ms', IMAGE, 'echo', 'seeded')
      t.match(created, { code: 1, stderr: /keeps exiting with code 0[^]*restart: "no"/ })
      const once = ['--restart-condition', 'none', '--update-monitor', '1s']
      t.match(await cluster.skein(h1, 'service', 'update', ...once, 'seed'), { code: 0 })
      t.match(await cluster.skein(h1, 'why', 'seed'), {
        stdout: /1 task completed with exit code 0/,
      })
      await cluster.run(h1, 'service', 'rm', 'seed')
    },
  )

  t.test('reports a constraint that no node satisfies and exits with code 6', async t => {
    const { code, stderr } = await create(
      'nowhere',
      '--constraint',
      'node.labels.gpu==true',
      IMAGE,
      ...SLEEP,
    )
    t.equal(code, 6, stderr)
    t.match(stderr, /constraint/)
    t.match(await errorsOf('nowhere'), /no suitable node.*constraint/)
    await cluster.run(h1, 'node', 'update', '--label-add', 'gpu=true', 'h2')
    await until(
      async () => (await cluster.running(h1, 'nowhere')).some(task => task.node === 'h2'),
      20_000,
      () => 'the task did not start after the label was added',
    )
    await cluster.run(h1, 'service', 'rm', 'nowhere')
  })
})

t.test('rejects invalid input, identifies the invalid option and creates nothing', async t => {
  const cases: [string[], RegExp][] = [
    [['--replicas', '-1', IMAGE], /replicas/],
    [['--mount', 'type=volume,source=x', IMAGE], /target/],
    [['--constraint', 'node.lables.x==y', IMAGE], /node\.lables/],
    [['--limit-memory', '1', IMAGE], /memory/i],
    [['--network', 'missing', IMAGE], /network: missing/],
    [['--secret', 'missing', IMAGE], /secret: missing/],
  ]
  for (const [args, expected] of cases) {
    const { code, stderr } = await create('bad', ...args)
    t.not(code, 0, args.join(' '))
    t.match(stderr, expected)
  }
  t.same(await cluster.rows(h1, 'service', 'ls'), [])
})

t.test('secrets and configs are files that only the task can read', async t => {
  await h1.exec(cluster.command('secret', 'create', 'word', '-'), { input: 'hunter2' })
  await h1.exec(cluster.command('config', 'create', 'greeting', '-'), { input: 'hello' })
  const { code, stderr } = await create(
    'files',
    '--secret',
    'word',
    '--config',
    'source=greeting,target=/etc/greeting',
    '--constraint',
    'node.hostname==h2',
    IMAGE,
    ...SLEEP,
  )
  t.equal(code, 0, stderr)
  const id = await h2.docker('ps', '-q', '--filter', 'label=io.skein.service.name=files')
  t.equal(await h2.docker('exec', id, 'cat', '/run/secrets/word'), 'hunter2')
  t.equal(await h2.docker('exec', id, 'cat', '/etc/greeting'), 'hello')
  t.notMatch(await h2.docker('inspect', id), /hunter2/)
  t.notMatch(await cluster.run(h1, 'secret', 'inspect', 'word'), /hunter2|aHVudGVyMg/)
  const used = await cluster.skein(h1, 'secret', 'rm', 'word')
  t.equal(used.code, 1)
  t.match(used.stderr, /in use by.*files/)
  await cluster.run(h1, 'service', 'rm', 'files')
})

t.test("an application shares a VPN container's network and restarts with it", async t => {
  const vpn = ['--network', 'lan', '--publish', '8090:80', '--cap-add', 'NET_ADMIN']
  await cluster.run(h1, 'network', 'create', '--driver', 'overlay', 'lan')
  t.equal((await create('vpn', '--detach', ...vpn, IMAGE, ...SLEEP)).code, 0)
  const app = await create('app', '--network', 'service:vpn', IMAGE, 'web', '80')
  t.equal(app.code, 0, app.stderr)
  const answers = async (): Promise<boolean> =>
    (await h1.exec(['curl', '-s', '-m', '5', `http://${h2.address}:8090/`])).code === 0
  await until(answers, 60_000, () => "the application is not reachable through the VPN's port")
  const [first] = await cluster.running(h1, 'vpn')
  const host = cluster.lab.hosts.find(({ name }) => name === first?.node) ?? h1
  const idOf = (name: string): Promise<string> =>
    host.docker('ps', '-q', '--filter', `label=io.skein.service.name=${name}`)
  const names = await host.docker('exec', await idOf('app'), 'cat', '/etc/resolv.conf')
  t.equal(names, await host.docker('exec', await idOf('vpn'), 'cat', '/etc/resolv.conf'))
  const old = await idOf('app')
  await host.docker('kill', await idOf('vpn'))
  await until(
    async () => (await idOf('app')) !== old && (await answers()),
    60_000,
    () => 'the application did not restart with its VPN',
  )
  await cluster.run(h1, 'service', 'rm', 'app', 'vpn')
})

t.test('logs are collected from every node', async t => {
  t.equal(
    (
      await create(
        'talk',
        '--replicas',
        '3',
        IMAGE,
        'sh',
        '-c',
        'echo I am $(hostname); sleep 100000',
      )
    ).code,
    0,
  )
  const lines = await until(
    async () => {
      const text = await cluster.run(h1, 'service', 'logs', 'talk')
      return text.match(/I am/g)?.length === 3 && text
    },
    20_000,
    () => 'the logs do not include output from every task',
  )
  t.match(lines, /talk\.1/)
  await cluster.run(h1, 'service', 'rm', 'talk')
})

t.test(
  'reverts a bad version at the canary stage, and a failed migration before the update starts',
  async t => {
    const healthy = ['--health-cmd', '[ "$BAD" = "" ]', '--health-interval', '1s']
    const phases = ['--canary', '1', '--bake', '3s', '--health-retries', '1']
    const made = await create('shop', '--replicas', '3', ...healthy, ...phases, IMAGE, ...SLEEP)
    t.equal(made.code, 0, made.stderr)
    const ids = async (): Promise<readonly string[]> =>
      (await cluster.rows(h1, 'service', 'ps', 'shop', '--filter', 'desired-state=running'))
        .map(row => String(row['ID']))
        .toSorted()
    const before = await ids()
    const update = (...args: string[]): ReturnType<typeof cluster.skein> =>
      cluster.skein(h1, 'service', 'update', ...args, 'shop')

    // The command would time out if the revert waited for the end of the bake time.
    const bad = await update('--env-add', 'BAD=1', '--bake', '1h')
    t.equal(bad.code, 4, bad.stderr)
    t.match(bad.stderr, /rolled back: canary: 1 of 1 new task \(alongside 3 old\) failed: shop\.4 /)
    t.same(await ids(), before)

    const migration = ['--before', 'sh -c "echo no such table; exit 3"']
    const failed = await update('--env-add', 'A=1', ...migration)
    t.equal(failed.code, 4, failed.stderr)
    t.match(failed.stderr, /the "before" hook failed: exited with code 3[^]*no such table/)
    t.same(await ids(), before)

    const quick = ['--update-parallelism', '0', '--update-monitor', '1s']
    const good = await update('--env-add', 'A=1', '--before', 'echo done', ...quick)
    t.equal(good.code, 0, good.stderr)
    t.match(good.stdout + good.stderr, /completed; before hook done .*none failed/)
    t.match(await cluster.run(h1, 'service', 'history', 'shop'), /rolled back: the "before" hook/)
    await cluster.run(h1, 'service', 'rm', 'shop')
  },
)
