// Goal: a published port keeps connections open until either end closes them, presents the client
// address to tasks as configured, listens on the configured addresses, and keeps its port number.
// Method: use three hosts whose conntrack entries expire within seconds, three tasks that report
// their clients' addresses, idle clients and an external client.
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import type { Host } from '../lab/host.ts'
import { Cluster, until } from '../support/cluster.ts'
import { labFor } from '../support/e2e.ts'
import { checkReachability } from './network/reached.ts'
import {
  FLOW,
  flow,
  flowInside,
  flowOn,
  type IdleResponses,
  serveFlow,
  IDLE_CONNECTIONS,
} from '../support/flow.ts'

const CONNTRACK_TIMEOUT_S = 5
const IDLE_S = 3 * CONNTRACK_TIMEOUT_S
const IMAGE = 'skein/tools:1'
const TIMEOUTS = ['established', 'close_wait'].map(
  state => `net.netfilter.nf_conntrack_tcp_timeout_${state}=${CONNTRACK_TIMEOUT_S}`,
)

const lab = await labFor(t, 'ports')
const [h1, h2, h3] = lab.hosts
if (!h1 || !h2 || !h3) throw new Error('the lab has too few hosts')
const { client } = lab
for (const host of lab.hosts) await host.exec(['sysctl', '-w', ...TIMEOUTS])
const cluster = await Cluster.up(lab, { managers: 1 })
await cluster.run(h1, 'network', 'create', '--driver=overlay', 'blue')
await serveFlow(
  cluster,
  [
    '--network blue --publish 7000:7000 --publish 7000:7000/udp',
    '--publish published=7001,target=7000,client_ip=masquerade',
    '--publish published=7002,target=7000,client_ip=proxy_protocol',
    `--publish ${h2.address}:7003:7000`,
    `--publish ${h2.address}/24:7004:7000`,
  ].join(' '),
)

/** Connects to the given address and port, and returns the response of the task that answers. */
const asked = async (from: Host, place: string): Promise<string> =>
  (await flow<IdleResponses>(from, `idle ${place} 1 0`)).before[0] ?? ''
const refuses = async (place: string): Promise<boolean> =>
  (await client.exec(['curl', '-s', '-m', '5', `http://${place}/`])).code === 7

await until(
  async () => {
    for (const host of lab.hosts) await asked(client, `${host.address}:7000`)
    return true
  },
  20_000,
  () => 'not every host is responding',
)

t.test(
  'depending on client_ip, the task sees the client, the node, or the node and a PROXY header',
  async t => {
    for (const { name, address } of lab.hosts) {
      t.match(await asked(client, `${address}:7000`), new RegExp(`^\\S+ ${client.address}$`), name)
      const [, node = ''] = (await asked(client, `${address}:7001`)).split(' ')
      t.match(node, /^10\./, name)
      t.not(node, client.address, name)
      const [, relay = '', told] = (await asked(client, `${address}:7002`)).split(' ')
      t.same([relay, told], [node, client.address], name)
    }
    const hex = client.address.split('.').map(part => Number(part).toString(16).padStart(2, '0'))
    const header = `header 0d0a0d0a000d0a515549540a2111000c${hex.join('')}`
    t.match(await cluster.run(h1, 'service', 'logs', FLOW), header)
  },
)

t.test(
  'a port bound to an address is reachable only on that address, in every publish mode',
  async t => {
    t.match(await asked(client, `${h2.address}:7003`), client.address)
    t.equal(await refuses(`${h1.address}:7003`), true)
    for (const { address } of lab.hosts) {
      t.match(await asked(client, `${address}:7004`), client.address)
    }
    t.equal((await h2.exec(['curl', '-s', 'http://127.0.0.1:7004/'])).code, 7)
    const bound = `published=7010,target=80,mode=host,host_ip=${h2.address}`
    const words = ['--constraint', 'node.hostname==h2', '--publish', bound, IMAGE, 'web', '80']
    await cluster.run(h1, 'service', 'create', '--name', 'bound', '--stop-signal=SIGKILL', ...words)
    await until(
      async () =>
        (await client.exec(['curl', '-sm', '5', `http://${h2.address}:7010/`])).code === 0,
      20_000,
      () => 'the host port is not reachable',
    )
    t.equal((await h2.exec(['curl', '-s', 'http://127.0.0.1:7010/'])).code, 7)
    const taken = ['service', 'create', '--name', 'late', '--publish', '7003:80', IMAGE, 'web']
    t.match(
      (await cluster.skein(h1, ...taken)).stderr,
      /port '7003' is already in use by service 'flow'/,
    )
    const fetch = `curl -sfm 5 -o /dev/null ${h2.address}:7010 || echo failed`
    const done = `${h1.dir}/left-host-mode`
    const load = client.exec(['sh', '-c', `until [ -e ${done} ]; do ${fetch}; sleep 0.1; done`])
    const change = `--publish-rm ${bound} --publish-add 7010:80 --update-order start-first`
    try {
      await cluster.run(
        h1,
        'service',
        'update',
        ...change.split(' '),
        '--update-monitor',
        '200ms',
        'bound',
      )
    } finally {
      await client.exec(['touch', done])
    }
    t.equal((await load).stdout, '', 'the port keeps serving while it leaves host mode')
    t.equal((await client.exec(['curl', '-sfm', '5', `${h1.address}:7010`])).code, 0)
    await cluster.run(h1, 'service', 'rm', 'bound')
  },
)

t.test('idle connections can still be used after a long time', async t => {
  const [vip] = (
    await cluster.run(
      h1,
      'service',
      'inspect',
      '--format',
      '{{range .Endpoint.VirtualIPs}}{{.Addr}}{{end}}',
      FLOW,
    )
  ).split('/')
  const { address } = h1
  const idle = (place: string): string => `idle ${place} ${IDLE_CONNECTIONS} ${IDLE_S}`
  // Open one connection per task, since connections are distributed round-robin.
  const halves = Array.from({ length: 3 }, () =>
    flow<{ answer: string }>(client, `later ${address}:7000 ${IDLE_S}`, IDLE_S),
  )
  const found = await Promise.all([
    flowInside<IdleResponses>(h1, idle(`${vip}:7000`), IDLE_S),
    ...[7000, 7001, 7002].map(port =>
      flow<IdleResponses>(client, idle(`${address}:${port}`), IDLE_S),
    ),
  ])
  for (const { answer } of await Promise.all(halves))
    t.match(
      answer,
      /^[0-9a-f]{12}$/,
      'the response arrives long after the client half-closed the connection',
    )
  for (const { before, after } of found) {
    t.same(after, before)
    t.ok(new Set(before).size > 1, 'the connections are spread over several tasks')
  }
})

t.test('a client can use one source port for connections through two nodes', async t => {
  const connections = flow<IdleResponses>(client, `reuse ${h1.address}:7000 2 ${IDLE_S}`, 60)
  // Another network replaces the nodes' rules while the connections are open.
  await cluster.run(h1, 'network', 'create', '--driver=overlay', 'green')
  const create = `service create --name other --mode global --network green --stop-signal SIGKILL`
  await sleep(3_000)
  await cluster.run(h1, ...create.split(' '), IMAGE, 'sleep', '1000')
  const { before, after } = await connections
  t.same([...new Set(before.map(line => line.split(' ').at(-1)))], [client.address])
  t.same(after, before)
  await cluster.run(h1, 'service', 'rm', 'other')
})

t.test('datagrams from one source port go to another task when their task exits', async t => {
  const responder = (): Promise<string> => flow(client, `datagrams ${h1.address}:7000 7100`)
  const ids = await Promise.all(lab.hosts.map(flowOn))
  const first = await responder()
  t.equal(await responder(), first, 'the datagrams stay with one task')
  const home = lab.hosts[ids.indexOf(first)]
  if (!home) throw new Error(`expected a response from one of ${ids.join()}, got ${first}`)
  // A replacement would have the same address, and so hide a stale conntrack entry.
  await cluster.run(h1, 'node', 'update', '--availability', 'pause', home.name)
  await home.docker('kill', first)
  const next = await responder()
  t.ok(next !== first && ids.includes(next), `another task responds: ${next}`)
  await cluster.run(h1, 'node', 'update', '--availability', 'active', home.name)
})

interface Watched {
  readonly ended: string
}
const entrance = h1.address
/**
 * Opens six connections to a port on the first host and uses them until they close. Resolves once
 * all are established.
 */
async function watch(
  port: number,
): Promise<{ standing: () => Promise<number>; all: Promise<Watched[]> }> {
  const all = flow<Watched[]>(client, `watch ${entrance}:${port} 6`, 120)
  const standing = async (): Promise<number> => {
    const argv = ['ss', '-Htn', 'state', 'established', `dport = :${port}`]
    return (await client.exec(argv)).stdout.split('\n').filter(line => line !== '').length
  }
  await until(
    async () => (await standing()) === 6,
    10_000,
    () => `not all connections to port ${port} are established`,
  )
  return { standing, all }
}

/** The tasks have no health check, so a restarted one receives connections before it listens. */
async function untilAllTasksListen(): Promise<void> {
  await until(
    async () => {
      const { before } = await flow<IdleResponses>(client, `idle ${entrance}:7000 12 0`)
      return new Set(before.map(response => response.split(' ')[0])).size === 3
    },
    30_000,
    () => 'the tasks did not restart',
  )
}

t.test('a host without its daemon relays ports, and avoids an unreachable node', async t => {
  await untilAllTasksListen()
  await cluster.stopDaemon(h2)
  t.match(await asked(client, `${h2.address}:7002`), client.address)
  await h2.exec(['ip', 'route', 'add', 'blackhole', h3.address])
  const chain = async (): Promise<string> =>
    (await h2.exec('nft list chain ip skein port_tcp_7000'.split(' '))).stdout
  await until(async () => /mod [12] /.test(await chain()), 40_000, chain)
  for (let turn = 0; turn < 3; turn++)
    t.match(await asked(client, `${h2.address}:7000`), client.address)
  await h2.exec(['ip', 'route', 'del', 'blackhole', h3.address])
  await cluster.startDaemon(h2)
})

t.test('removing a task closes its open connections', async t => {
  await untilAllTasksListen()
  const watched = await Promise.all([7000, 7002].map(watch))
  await cluster.run(h1, 'service', 'update', '--force', '--update-parallelism', '3', FLOW)
  for (const { ended } of (await Promise.all(watched.map(({ all }) => all))).flat())
    t.match(ended, /^(end|ECONNRESET|EPIPE)$/)
})

t.test(
  'an automatically assigned port is preserved across updates from the Docker CLI',
  async t => {
    const socket = 'unix:///run/skein/skein.sock'
    const docker = async (line: string, ...more: string[]): Promise<string> => {
      const argv = ['docker', '-H', socket, 'service', ...line.split(' '), ...more]
      const { code, stdout, stderr } = await h1.exec(argv, { timeoutMs: 60_000 })
      if (code !== 0) throw new Error(`docker service ${line}: ${stderr}`)
      return stdout.trim()
    }
    const ports = async (): Promise<Record<string, string>> => {
      const format = '{{range .Endpoint.Ports}}{{.TargetPort}}={{.PublishedPort}},{{end}}'
      const text = await docker('inspect auto --format', format)
      return Object.fromEntries(
        text.split(',').flatMap(each => (each === '' ? [] : [each.split('=')])),
      )
    }
    /** Runs a command, and waits until exactly these target ports are published. */
    const portsAfter = async (line: string, targets: string): Promise<Record<string, string>> => {
      await docker(line)
      return until(
        async () => {
          const found = await ports()
          return Object.keys(found).join() === targets && found
        },
        10_000,
        async () => `after ${line}, the ports are ${JSON.stringify(await ports())}`,
      )
    }
    const create = `create --detach --name auto -p 80 -p 90 ${IMAGE} sleep 100000`
    const first = await portsAfter(create, '80,90')
    const update = 'update --detach --no-resolve-image'
    for (const [change, targets] of Object.entries({
      '--env-add A=1': '80,90',
      '--publish-add 8': '8,80,90',
      '--publish-rm 90': '8,80',
      '--image skein/tools:2': '8,80',
      '--publish-add 90': '8,80,90',
    }))
      t.equal((await portsAfter(`${update} ${change} auto`, targets))['80'], first['80'], change)
    await portsAfter(`${update} --publish-rm 90 --publish-rm 80 auto`, '8')
    t.equal((await portsAfter('rollback --detach auto', '8,80,90'))['80'], first['80'])
  },
)

t.test(
  'standalone containers are reachable from every host after restarts and a power failure',
  t => checkReachability(t, cluster, h2, h3),
)

t.test('connections to a lost host are reset', async t => {
  await untilAllTasksListen()
  const { standing, all } = await watch(7000)
  await h3.kill()
  await until(
    async () => (await standing()) < 6,
    30_000,
    () => 'no connection was closed',
  )
  await cluster.run(h1, 'service', 'rm', FLOW)
  const ended = (await all).map(each => each.ended)
  t.ok(ended.includes('ECONNRESET'), ended.join())
  t.notOk(ended.includes('silence'), ended.join())
})
