// Goal: a host failure affects only that host, and the commands that Skein suggests fix the
// problem.
// Method: run short scenarios that share three managers with real engines. Suggested commands are
// run exactly as printed.
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Host } from '../lab/lab.ts'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'
import { runPrinted } from '../support/printed.ts'

const cluster = await clusterFor(t, 'operators')
const [h1, h2, h3] = cluster.lab.hosts
if (!h1 || !h2 || !h3) throw new Error('the lab has too few hosts')
const IMAGE = 'skein/tools:1'

const statusOf = async (name: string): Promise<readonly string[]> =>
  (await cluster.rows(h1, 'node', 'ls'))
    .filter(row => row['Hostname'] === name)
    .map(row => row['Status'] ?? '')
const untilStatus = (name: string, status: string, limitMs: number): Promise<unknown> =>
  until(
    async () => (await statusOf(name)).includes(status),
    limitMs,
    async () => `${name} is not ${status}:\n${await cluster.run(h1, 'node', 'ls')}`,
  )
const setAvailability = (host: Host, availability: string): Promise<string> =>
  cluster.run(h1, 'node', 'update', '--availability', availability, host.name)
/** Replaces an interface's address, and keeps the default route. */
const changeAddress = (from: string, to: string): string => `
  set -- $(ip -o -4 addr show to ${from})
  route=$(ip route show default)
  ip addr del "$4" dev "$2"
  ip addr add "${to}/\${4#*/}" dev "$2"
  [ -z "$route" ] || ip route replace $route`

t.test('the suggested command lets the task of a lost host run on a paused node', async t => {
  for (const host of [h1, h3]) await setAvailability(host, 'pause')
  await cluster.run(h1, 'service', 'create', '--name', 'web', IMAGE, 'sleep', '100000')
  t.match(await cluster.running(h1, 'web'), [{ node: 'h2' }])
  await h2.kill()
  await untilStatus('h2', 'Down', 60_000)
  const why = (): Promise<string> => cluster.run(h1, 'why', 'web')
  await until(async () => (await why()).includes('skein node update'), 30_000, why)
  await runPrinted(cluster, h1, await why(), 'skein node update')
  await until(
    async () => (await cluster.running(h1, 'web')).some(({ node }) => node !== 'h2'),
    30_000,
    why,
  )
  for (const host of [h1, h3]) await setAvailability(host, 'active')
})

t.test('a manager that lost its disk rejoins, and its old Raft member can be removed', async t => {
  await h2.start()
  rmSync(join(h2.dir, 'skein'), { recursive: true })
  await cluster.startDaemon(h2)
  await cluster.join(h2, 'manager', h1)
  await untilStatus('h2', 'Ready', 30_000)
  const status = await cluster.run(h1, 'manager', 'status')
  t.match(status, /its address is now used by h2, which has a different state/)
  t.match(status, /cannot tolerate the loss of a manager: 3 of 4/)

  const rows = await cluster.rows(h1, 'node', 'ls')
  const former = rows.find(row => row['Hostname'] === 'h2' && row['Status'] === 'Down')?.['ID']
  if (former === undefined) throw new Error('the former node is not listed')
  const refused = await cluster.skein(h1, 'node', 'rm', former)
  t.equal(refused.code, 1)
  await runPrinted(cluster, h1, refused.stderr, 'skein node demote')
  await until(
    async () => (await cluster.skein(h1, 'node', 'rm', former)).code === 0,
    20_000,
    () => cluster.run(h1, 'node', 'ls'),
  )
  t.match(await cluster.run(h1, 'manager', 'status'), /tolerates the loss of 1 manager: 3 of 3/)
})

t.test('a manager that was removed by mistake can rejoin with the suggested commands', async t => {
  const remove = (): ReturnType<typeof cluster.skein> =>
    cluster.skein(h1, 'node', 'rm', '--force', 'h3')
  await runPrinted(cluster, h1, (await remove()).stderr, 'skein node demote')
  await until(
    async () => (await remove()).code === 0,
    20_000,
    () => cluster.run(h1, 'node', 'ls'),
  )
  const refused = await cluster.skein(h3, 'swarm', 'leave')
  t.equal(refused.code, 1)
  await runPrinted(cluster, h3, refused.stderr, 'skein swarm leave')
  await cluster.join(h3, 'manager', h1)
  await untilStatus('h3', 'Ready', 30_000)
})

t.test('a host whose address changes remains a node and a manager', async t => {
  const address = h3.address.replace(/\d+$/, '77')
  await h3.exec(['sh', '-ec', changeAddress(h3.address, address)])
  await until(
    async () => {
      const status = await cluster.run(h1, 'manager', 'status')
      return (
        status.includes(`${address}:2377`) &&
        status.includes('tolerates the loss of 1 manager: 3 of 3')
      )
    },
    60_000,
    () => cluster.run(h1, 'manager', 'status'),
  )
  await untilStatus('h3', 'Ready', 30_000)
  const create = ['service', 'create', '--name', 'there', '--constraint', 'node.hostname==h3']
  await cluster.run(h1, ...create, IMAGE, 'sleep', '100000')
  t.equal((await cluster.running(h1, 'there')).length, 1)
})

t.test('a second daemon on a host fails to start and does not affect the first', async t => {
  const directory = join(h1.dir, 'second')
  const options = ['--data-dir', directory, '--run-dir', directory, '--listen', '0.0.0.0:3377']
  const { code, stderr, stdout } = await h1.exec(cluster.command('daemon', ...options), {
    timeoutMs: 30_000,
  })
  t.not(code, 0)
  t.match(stderr + stdout, /a host can only belong to one cluster/)
  t.same(await statusOf('h1'), ['Ready'])
})
