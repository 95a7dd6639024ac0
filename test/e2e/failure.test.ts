// Goal: killing a process does not affect other processes, and containers keep running.
// Method: inject SIGKILL and power failures on three hosts that are all managers. Containers are
// compared by ID and start time.
// Runs alone: the cluster must recover from faults within its default timeouts.
import t from 'tap'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'
import type { Host } from '../lab/lab.ts'

const cluster = await clusterFor(t, 'failure')
const hosts = cluster.lab.hosts
const [h1] = hosts
if (!h1) throw new Error('the lab has no hosts')
const SERVICE = 'steady'

/**
 * Returns the ID and start time of the service's containers on a host. If the result is unchanged,
 * the containers were not restarted.
 */
const containers = async (host: Host): Promise<string> => {
  const ids = await host.docker(
    'ps',
    '-q',
    '--no-trunc',
    '--filter',
    `label=io.skein.service.name=${SERVICE}`,
  )
  if (ids === '') return ''
  const lines = await host.docker(
    'inspect',
    '--format',
    '{{.Id}} {{.State.StartedAt}} {{.RestartCount}}',
    ...ids.split('\n'),
  )
  return lines.split('\n').toSorted().join('\n')
}
const countContainers = async (): Promise<number> =>
  (await Promise.all(hosts.map(containers))).join('\n').split('\n').filter(Boolean).length
const other = (host: Host): Host => {
  const found = hosts.find(candidate => candidate !== host)
  if (!found) throw new Error('there is only one host')
  return found
}
/** A host that was marked down must also have stopped the containers of its replaced tasks. */
const settled = (via: Host): Promise<unknown> =>
  until(
    async () => {
      const rows = await cluster.rows(via, 'node', 'ls')
      const ready = rows.every(
        row => row['Status'] === 'Ready' && row['ManagerStatus'] !== 'Unreachable',
      )
      const running = await cluster.running(via, SERVICE)
      return ready && running.length === 6 && (await countContainers()) === 6
    },
    60_000,
    async () =>
      `the cluster did not converge:\n${await cluster.run(via, 'node', 'ls')}\n${await cluster.run(via, 'service', 'ps', SERVICE)}`,
  )

t.test('six tasks run, two on each host', async t => {
  await cluster.run(
    h1,
    'service',
    'create',
    '--name',
    SERVICE,
    '--replicas',
    '6',
    'skein/tools:1',
    'sleep',
    '100000',
  )
  for (const host of hosts) t.equal((await containers(host)).split('\n').length, 2)
})

t.test('restarting a daemon does not affect any container', async t => {
  for (const signal of ['SIGTERM', 'SIGKILL'] as const) {
    const before = await Promise.all(hosts.map(containers))
    await cluster.stopDaemon(h1, signal)
    await cluster.startDaemon(h1)
    await settled(other(h1))
    t.same(await Promise.all(hosts.map(containers)), before, signal)
  }
})

t.test(
  'after the leader is killed, a new leader is elected, writes continue and no task moves',
  async t => {
    const leader = await cluster.leader()
    if (!leader) throw new Error('no leader')
    const before = await Promise.all(hosts.map(containers))
    const via = other(leader)
    await cluster.stopDaemon(leader, 'SIGKILL')
    await cluster.run(via, 'node', 'update', '--label-add', 'after=leader', via.name)
    const next = await cluster.leader(via)
    t.ok(next && next !== leader)
    await cluster.startDaemon(leader)
    await settled(via)
    t.match(await cluster.run(leader, 'node', 'inspect', via.name), /"after": ?"leader"/)
    const now = await Promise.all(hosts.map(containers))
    t.same(now[hosts.indexOf(via)], before[hosts.indexOf(via)])
  },
)

t.test(
  'after a follower is killed, the others continue, and it catches up when it restarts',
  async t => {
    const leader = await cluster.leader()
    if (!leader) throw new Error('no leader')
    const follower = other(leader)
    await cluster.stopDaemon(follower, 'SIGKILL')
    await cluster.run(leader, 'node', 'update', '--label-add', 'after=follower', leader.name)
    await cluster.startDaemon(follower)
    await settled(leader)
    t.match(await cluster.run(follower, 'node', 'inspect', leader.name), /"after": ?"follower"/)
  },
)

t.test(
  'without quorum, writes are rejected with an explanation and containers keep running',
  async t => {
    const [a, b, c] = hosts
    if (!a || !b || !c) throw new Error('three hosts are needed')
    const before = await containers(c)
    await Promise.all([cluster.stopDaemon(a, 'SIGKILL'), cluster.stopDaemon(b, 'SIGKILL')])
    const refused = await cluster.skein(c, 'node', 'update', '--label-add', 'x=y', c.name)
    t.not(refused.code, 0)
    t.match(refused.stderr, /no leader|majority/i)
    t.equal(await containers(c), before)
    await Promise.all([cluster.startDaemon(a), cluster.startDaemon(b)])
    await settled(c)
    t.equal(await containers(c), before)
  },
)

t.test('containers keep running when their engine is killed and restarted', async t => {
  const before = await containers(h1)
  await h1.stopEngine('SIGKILL')
  await new Promise(resume => setTimeout(resume, 2_000))
  await h1.startEngine()
  await settled(other(h1))
  t.equal(await containers(h1), before)
})

t.test(
  "after a power failure the host's tasks run elsewhere, and are not duplicated when it restarts",
  async t => {
    const leader = await cluster.leader()
    if (!leader) throw new Error('no leader')
    const victim = other(leader)
    await victim.kill()
    await until(
      async () => {
        const running = await cluster.running(leader, SERVICE)
        return running.length === 6 && running.every(task => task.node !== victim.name)
      },
      40_000,
      async () => `the tasks did not move:\n${await cluster.run(leader, 'service', 'ps', SERVICE)}`,
    )
    await victim.start()
    await cluster.startDaemon(victim)
    await settled(leader)
    t.equal(await containers(victim), '')
  },
)

t.test(
  'when the leader is partitioned, a new leader is elected and the old one accepts no writes',
  async t => {
    const leader = await cluster.leader()
    if (!leader) throw new Error('no leader')
    const via = other(leader)
    await cluster.lab.partition(leader.name)
    const next = await until(
      async () => {
        const host = await cluster.leader(via)
        return host !== undefined && host !== leader && host
      },
      20_000,
      () => 'the majority elected no leader',
    )
    const lone = await cluster.skein(
      leader,
      'node',
      'update',
      '--label-add',
      'lone=true',
      leader.name,
    )
    t.not(lone.code, 0, 'the minority must not acknowledge a write')
    await cluster.run(next, 'node', 'update', '--label-add', 'majority=true', next.name)
    await cluster.lab.heal()
    await settled(next)
    const inspected = await cluster.run(leader, 'node', 'inspect', leader.name, next.name)
    t.match(inspected, /"majority": ?"true"/)
    t.notMatch(inspected, /"lone": ?"true"/)
  },
)

t.test(
  "a worker's tasks keep running while its daemon is down, and are managed again after a restart",
  async t => {
    const leader = await cluster.leader()
    if (!leader) throw new Error('no leader')
    // The earlier faults may have moved every task to the leader.
    await cluster.run(leader, 'rebalance', SERVICE)
    await settled(leader)
    const worker = await until(
      async () => {
        for (const host of hosts)
          if (host !== leader && (await containers(host)) !== '') return host
        return undefined
      },
      5_000,
      () => 'all tasks are on the leader',
    )
    await cluster.run(leader, 'node', 'demote', worker.name)
    await until(
      async () => {
        const rows = await cluster.rows(leader, 'node', 'ls')
        return rows.some(row => row['Hostname'] === worker.name && row['ManagerStatus'] === '')
      },
      20_000,
      () => cluster.run(leader, 'node', 'ls'),
    )
    await settled(leader)
    const tasks = async (): Promise<readonly string[]> => {
      const rows = await cluster.rows(leader, 'service', 'ps', SERVICE, '--no-trunc')
      return rows
        .filter(row => row['DesiredState'] === 'Running')
        .map(row => `${row['ID']} ${row['Node']}`)
        .toSorted((a, b) => a.localeCompare(b))
    }
    const [ran, were] = [await containers(worker), await tasks()]
    t.equal(were.length, 6)
    await cluster.stopDaemon(worker, 'SIGKILL')
    t.equal(await containers(worker), ran, 'containers keep running without the daemon')
    await cluster.startDaemon(worker)
    await settled(leader)
    t.equal(await containers(worker), ran)
    t.same(await tasks(), were)
    const [lost = ''] = ran.split(' ')
    await worker.docker('rm', '-f', lost)
    await until(
      async () =>
        (await cluster.running(leader, SERVICE)).length === 6 &&
        (await tasks()).join() !== were.join(),
      30_000,
      () => cluster.run(leader, 'service', 'ps', SERVICE),
    )
    t.notMatch(await containers(worker), lost)
  },
)
