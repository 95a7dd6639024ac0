// Goal: a subnet can be added to a full network while its containers are running, and tasks in all
// its subnets can reach each other, including over IPv6.
// Method: uses three hosts with real engines, a network with six addresses, and an internal network
// that is created with two subnets.
import t from 'tap'
import { until } from '../support/cluster.ts'
import { containersWith, execIn } from '../support/engine-api.ts'
import { clusterFor } from '../support/e2e.ts'
import { curlEachCommand, distinctLines, networkFixture, WAIT_MS } from './network/fixture.ts'

const OLD = '10.220.0'
const ADDED = '10.221.0'

const cluster = await clusterFor(t, 'subnets', { managers: 1 })
const { lab } = cluster
const { h1, h2, h3, inside, reachesSoon, service, virtualIp } = networkFixture(cluster)

interface Running {
  readonly name: string
  readonly host: typeof h1
  readonly address: string
  readonly container: string
}

/** Returns the service's running tasks by slot, each with its container. */
async function running(name: string): Promise<readonly Running[]> {
  const rows = await cluster.running(h1, name)
  const tasks = rows.map(async ({ name: task, node }) => {
    const host = lab.host(node)
    const [container] = await containersWith(host, `io.skein.task.name=${task}`)
    if (container === undefined) throw new Error(`${task} has no container`)
    return { name: task, host, address: container.addresses.join(''), container: container.id }
  })
  return (await Promise.all(tasks)).toSorted((a, b) => a.name.localeCompare(b.name))
}

async function within(task: Running, ...argv: readonly string[]): Promise<string> {
  return (await execIn(task.host, task.container, argv)).text
}

await cluster.run(h1, 'network', 'create', '--subnet', `${OLD}.0/29`, 'small')
const create = ['service', 'create', '--detach', '--name', 'web', '--replicas', '6']
await cluster.run(h1, ...create, '--network', 'small', 'skein/tools:1', 'web', '80')
let before: readonly Running[] = []

t.test('tasks wait for an address when the network is full', async t => {
  const waiting = await until(
    async () => {
      const rows = await cluster.rows(h1, 'service', 'ps', 'web', '--no-trunc')
      const errors = rows.map(row => row['Error'] ?? '').filter(Boolean)
      before = await running('web')
      return before.length === 4 && errors.length === 2 && errors
    },
    WAIT_MS,
    () => 'four tasks should run and two should wait',
  )
  for (const error of waiting)
    t.match(error, /network small: no free address in 10\.220\.0\.0\/29 .*--add-subnet CIDR/)
  const { stderr } = await cluster.skein(h1, 'network', 'ls', '--usage')
  t.match(stderr, 'network small is nearly full: 6 of 6')
  const clash = await cluster.skein(h1, 'network', 'update', 'small', '--add-subnet', `${OLD}.0/24`)
  t.match(clash, { code: 1, stderr: /overlaps 10\.220\.0\.0\/29/ })
})

t.test('after adding a subnet the tasks run, without restarting other containers', async t => {
  await cluster.run(h1, 'network', 'update', 'small', '--add-subnet', `${ADDED}.0/24`)
  const now = await until(
    async () => {
      const tasks = await running('web')
      return tasks.length === 6 && tasks
    },
    WAIT_MS,
    () => 'six tasks should run',
  )
  const containers = (tasks: readonly Running[]): string[] =>
    tasks.map(({ container }) => container)
  const kept = now.filter(({ address }) => address.startsWith(OLD))
  t.same(containers(kept), containers(before))
  const added = now.filter(({ address }) => address.startsWith(ADDED))
  t.equal(added.length, 2)
  const [old] = before
  const far = added.find(({ host }) => host !== old?.host)
  if (old === undefined || far === undefined) throw new Error('all tasks are on one host')
  for (const [from, to] of [
    [old, far],
    [far, old],
  ] as const) {
    t.match(await within(from, 'ping', '-c', '2', '-W', '2', to.name), '2 packets received')
    t.match(await within(from, 'ip', 'route', 'get', to.address), `${to.address} dev eth0`)
    const vip = await virtualIp('web')
    const answers = distinctLines(
      await within(from, ...curlEachCommand('/', ...Array(12).fill(vip))),
    )
    t.equal(answers.size, 6, `${from.name} reaches every task through the virtual IP`)
    const named = distinctLines(
      await within(from, ...curlEachCommand('/', ...Array(6).fill('web'))),
    )
    t.equal(named.size, 6, 'the service name also reaches every task')
  }
  const listed = await cluster.skein(h1, 'network', 'ls', '--usage')
  t.match(listed.stdout, new RegExp(`${OLD}.0/29, ${ADDED}.0/24`))
  t.equal(listed.stderr, '')
})

t.test(
  'a task in the added subnet can reach external hosts, and its published host ports work',
  async t => {
    const port = 'mode=host,published=8081,target=80'
    await service(
      'out',
      `--network small --constraint node.hostname==h3 --publish ${port}`,
      'web 80',
    )
    const [out] = await running('out')
    t.match(out?.address, ADDED)
    t.ok(await reachesSoon(h3, 'out', lab.client.address), 'the task reaches the external client')
    for (const from of [lab.client, h1, h3]) {
      const { stdout } = await from.exec(['curl', '-s', '-m', '5', `http://${h3.address}:8081/`])
      t.not(stdout, '', from.name)
    }
  },
)

t.test(
  'tasks reach each other on an internal encrypted network created with two subnets',
  async t => {
    const subnets = ['--subnet=10.222.0.0/24', '--subnet=10.223.0.0/24']
    const options = ['--internal', '--opt', 'encrypted', ...subnets]
    await cluster.run(h1, 'network', 'create', ...options, 'inner')
    const at = (host: string, address: string): string =>
      `--network name=inner --address inner=${address} --constraint node.hostname==${host}`
    await Promise.all([
      service('one', at('h1', '10.222.0.10')),
      service('two', at('h2', '10.223.0.10')),
      service('near', at('h2', '10.222.0.11')),
    ])
    t.ok(await reachesSoon(h1, 'one', 'two'))
    t.ok(await reachesSoon(h2, 'two', '10.222.0.10'))
    t.ok(await reachesSoon(h2, 'near', '10.223.0.10'))
    t.not((await inside(h2, 'near', 'ping', '-c', '1', '-W', '1', lab.client.address)).code, 0)
  },
)

t.test(
  'containers on two hosts reach each other over IPv6, including on an encrypted network',
  async t => {
    await cluster.run(h1, 'network', 'create', '--ipv6', '--subnet', 'fd00:77::/64', 'six')
    await cluster.run(h1, 'network', 'create', '--ipv6', '--opt', 'encrypted', 'veiled')
    const at = (host: string, last: string): string =>
      `--endpoint-mode dnsrr --network name=six,ip6=fd00:77::${last} --network veiled --constraint node.hostname==${host}`
    await Promise.all([service('left', at('h1', 'a1')), service('right', at('h2', 'a2'))])
    t.ok(
      await reachesSoon(h1, 'left', 'fd00:77::a2'),
      'the task is reachable at the requested address',
    )
    for (const name of ['left.six', 'left.veiled'])
      await until(
        async () =>
          (await inside(h2, 'right', 'ping', '-6', '-c', '1', '-W', '2', name)).code === 0,
        WAIT_MS,
        () => `service "right" cannot reach ${name} over IPv6`,
      )
    const [left] = await containersWith(h1, 'io.skein.service.name=left')
    const shown = await h1.docker(
      'inspect',
      '--format',
      '{{json .NetworkSettings}}',
      left?.id ?? '',
    )
    t.match(shown, '"GlobalIPv6Address":"fd00:77::a1"')
    await cluster.run(h1, 'service', 'rm', 'left', 'right')
  },
)

t.test(
  'net doctor finds no problems, and a container that lost a route uses the gateway',
  async t => {
    const { code, stdout, stderr } = await cluster.skein(h1, 'net', 'doctor')
    t.equal(code, 0, stdout + stderr)
    const [task] = before
    if (task === undefined) throw new Error('there is no task')
    const pid = await task.host.docker('inspect', '--format', '{{.State.Pid}}', task.container)
    const routes = ['nsenter', '-t', pid, '-n', 'ip', 'route']
    await task.host.exec([...routes, 'del', `${ADDED}.0/24`])
    t.match(await within(task, 'ping', '-c', '1', '-W', '2', `${ADDED}.1`), '1 packets received')
  },
)

t.test('both subnets work after a host loses power', async t => {
  await h2.kill()
  await h2.start()
  await cluster.startDaemon(h2)
  t.ok(
    await reachesSoon(h2, 'two', '10.222.0.11'),
    'tasks in different subnets on the same host reach each other',
  )
  t.ok(await reachesSoon(h2, 'two', '10.222.0.10'))
  t.ok(await reachesSoon(h1, 'one', '10.223.0.10'))
  const { stdout } = await h2.exec(['ip', 'link', 'show', 'type', 'bridge'])
  t.match(stdout, /altname ovb[0-9a-f]+_[01]/)
  t.notMatch(
    stdout,
    /: ovb[0-9a-f]+_/,
    'the replacement bridge that the engine created has been removed',
  )
})
