// Goal: nodes join, change role and leave on request, and an invalid or rotated token is rejected.
// Method: run the built CLI on four lab hosts and check the output of `node ls`.
import t from 'tap'
import { Cluster, until } from '../support/cluster.ts'
import { labFor } from '../support/e2e.ts'

const lab = await labFor(t, 'member', 4)
const [h1, h2, h3, h4] = lab.hosts
if (!h1 || !h2 || !h3 || !h4) throw new Error('the lab has too few hosts')
const cluster = new Cluster(lab)
await Promise.all(lab.hosts.map(host => cluster.startDaemon(host)))

/** The manager that the test queries. This is h1 until h1 is demoted. */
let via = h1
const status = async (name: string): Promise<Record<string, string> | undefined> =>
  (await cluster.rows(via, 'node', 'ls')).find(row => row['Hostname'] === name)
const untilStatus = (
  name: string,
  holds: (row: Record<string, string>) => boolean,
): Promise<unknown> =>
  until(
    async () => {
      const row = await status(name)
      return row !== undefined && holds(row)
    },
    20_000,
    async () =>
      `${name} did not reach the expected state:\n${await cluster.run(via, 'node', 'ls')}`,
  )

t.test(
  'before init, commands report that the node is not in a cluster and suggest a fix',
  async t => {
    const { code, stderr } = await cluster.skein(h1, 'node', 'ls')
    t.equal(code, 1)
    t.match(stderr, /not part of a (cluster|swarm)/i)
    t.match(stderr, /swarm init/)
  },
)

t.test('init creates a single-node cluster, and a second init is rejected', async t => {
  const printed = await cluster.run(h1, 'swarm', 'init', '--advertise-addr', h1.address)
  t.match(printed, /SKNTKN-1-/)
  t.match(await status('h1'), { Status: 'Ready', Availability: 'Active', ManagerStatus: 'Leader' })
  const again = await cluster.skein(h1, 'swarm', 'init', '--advertise-addr', h1.address)
  t.equal(again.code, 1)
  t.match(again.stderr, /already/)
})

t.test(
  'a worker joins with a valid token; a wrong secret, wrong digest or malformed token is rejected',
  async t => {
    const token = await cluster.token('worker')
    const join = (text: string): ReturnType<Cluster['skein']> =>
      cluster.skein(h2, 'swarm', 'join', '--token', text, `${h1.address}:2377`)

    const wrongSecret = await join(
      `${token.slice(0, -5)}${token.endsWith('00000') ? '11111' : '00000'}`,
    )
    t.not(wrongSecret.code, 0)
    t.match(wrongSecret.stderr, /join token was rejected/)

    const parts = token.split('-')
    const digest = parts[2] ?? ''
    parts[2] = (digest.startsWith('0') ? '1' : '0') + digest.slice(1)
    const wrongDigest = await join(parts.join('-'))
    t.not(wrongDigest.code, 0)
    t.match(wrongDigest.stderr, /secret was not sent/)

    const nonsense = await join('hello')
    t.not(nonsense.code, 0)
    t.match(nonsense.stderr, /token/)

    const joinAt = (port: number): ReturnType<Cluster['skein']> =>
      cluster.skein(h2, 'swarm', 'join', '--token', token, `${h1.address}:${port}`)
    await cluster.untilHttpsListens(h1)
    t.match((await joinAt(2443)).stderr, /does not accept join requests; .*2377/)
    t.match((await joinAt(2399)).stderr, /:2399: connection refused.*firewalls/s)

    await cluster.join(h2, 'worker')
    await untilStatus('h2', row => row['Status'] === 'Ready' && row['ManagerStatus'] === '')
  },
)

t.test('after a rotation only the new token works', async t => {
  const old = await cluster.token('worker')
  const fresh = await cluster.run(h1, 'swarm', 'join-token', '--rotate', '-q', 'worker')
  t.not(fresh, old)
  const refused = await cluster.skein(h3, 'swarm', 'join', '--token', old, `${h1.address}:2377`)
  t.not(refused.code, 0)
  t.match(refused.stderr, /token was rejected/)
  await cluster.join(h3, 'worker')
  await untilStatus('h3', row => row['Status'] === 'Ready')
})

t.test('a worker rejects manager-only commands', async t => {
  const { code, stderr } = await cluster.skein(h2, 'node', 'ls')
  t.equal(code, 1)
  t.match(stderr, /not a (swarm )?manager/i)
})

t.test('promoted nodes serve manager requests without a restart', async t => {
  const before = [cluster.daemonPid(h2), cluster.daemonPid(h3)]
  await cluster.run(h1, 'node', 'promote', 'h2', 'h3')
  await untilStatus('h2', row => row['ManagerStatus'] === 'Reachable')
  await untilStatus('h3', row => row['ManagerStatus'] === 'Reachable')
  t.match(await cluster.run(h3, 'node', 'ls'), /Leader/)
  t.same([cluster.daemonPid(h2), cluster.daemonPid(h3)], before)
})

t.test('writes through a follower are visible on every manager', async t => {
  await cluster.run(h3, 'node', 'update', '--label-add', 'zone=b', 'h2')
  t.match(await cluster.run(h2, 'node', 'inspect', 'h2'), /"zone": ?"b"/)
})

t.test('demoting the leader elects a new leader, and the node stays ready', async t => {
  via = h2
  await cluster.run(h2, 'node', 'demote', 'h1')
  const leader = await until(
    async () => {
      const host = await cluster.leader(h2)
      return host !== undefined && host !== h1 && host
    },
    20_000,
    () => 'no new leader was elected',
  )
  t.ok(leader)
  await until(
    async () => {
      const row = (await cluster.rows(h2, 'node', 'ls')).find(row => row['Hostname'] === 'h1')
      return row?.['ManagerStatus'] === '' && row['Status'] === 'Ready'
    },
    20_000,
    () => 'h1 did not become a worker',
  )
  await cluster.run(h2, 'node', 'promote', 'h1')
  await untilStatus('h1', row => row['ManagerStatus'] === 'Reachable')
})

t.test('a worker that leaves is down, can be removed, and can join again', async t => {
  await cluster.join(h4, 'worker', h2)
  await untilStatus('h4', row => row['Status'] === 'Ready')
  const options = '-d --name box -v /data --restart always -e constraint:node==h4'.split(' ')
  const run = ['docker', 'run', ...options, 'skein/tools:1', 'sleep', '3600']
  const env = { DOCKER_HOST: 'unix:///run/skein/skein.sock' }
  t.match(await h2.exec(run, { env }), { code: 0 })
  await h4.docker('exec', 'box', 'sh', '-c', 'echo kept > /data/file')
  await cluster.run(h4, 'swarm', 'leave')
  await untilStatus('h4', row => row['Status'] === 'Down')
  await cluster.run(h1, 'node', 'rm', 'h4')
  t.equal(await h4.docker('exec', 'box', 'cat', '/data/file'), 'kept', 'its container still runs')
  await h4.docker('rm', '--force', '--volumes', 'box')
  t.equal(await status('h4'), undefined)
  await cluster.join(h4, 'worker', h2)
  await untilStatus('h4', row => row['Status'] === 'Ready')
})

t.test('removing a running node requires --force, and a manager must be demoted first', async t => {
  const live = await cluster.skein(h1, 'node', 'rm', 'h4')
  t.equal(live.code, 1)
  t.match(live.stderr, /not down|is ready|drain|leave|--force/i)
  const manager = await cluster.skein(h1, 'node', 'rm', '--force', 'h2')
  t.equal(manager.code, 1)
  t.match(manager.stderr, /demote/)
})

t.test('a removed node is rejected when it reconnects', async t => {
  await cluster.run(h1, 'node', 'rm', '--force', 'h4')
  await until(
    async () =>
      (await cluster.run(h4, 'swarm', 'info')).match(
        /removed|refused|no session|not connected|error/i,
      ) !== null,
    20_000,
    async () => `h4 did not detect its removal:\n${await cluster.run(h4, 'swarm', 'info')}`,
  )
  t.equal(await status('h4'), undefined)
})
