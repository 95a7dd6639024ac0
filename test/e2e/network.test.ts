// Goal: containers on the same network reach each other across hosts by address and by each of
// their DNS names. Services are load-balanced behind one address and one port on every host, and
// see their clients' addresses. External changes to the kernel's network state are repaired.
// Method: use three hosts with real VXLAN, and send pings, DNS lookups and requests from containers
// and from an external client. All subtests use the services created at the start, and undo their
// changes.
import t from 'tap'
import { Cluster, until } from '../support/cluster.ts'
import { labFor } from '../support/e2e.ts'
import { encrypted } from './network/encrypted.ts'
import {
  curlEachCommand,
  fetchWhoami,
  distinctLines,
  networkFixture,
  linkOf,
  WAIT_MS,
} from './network/fixture.ts'
import { healing } from './network/healing.ts'
import { checkIdleDrain } from './network/idle-drain.ts'
import { checkDiagnostics } from './network/diagnostics.ts'

const lab = await labFor(t, 'network')
const [h1, h2, h3] = lab.hosts
if (!h1 || !h2 || !h3) throw new Error('the lab has too few hosts')
// One link has a smaller MTU and drops larger packets without an ICMP message.
await h3.exec(['ip', 'link', 'set', await linkOf(h3), 'mtu', '1400'])
const cluster = await Cluster.up(lab, { managers: 1 })
const ground = networkFixture(cluster)
const { inside, reachesSoon, service, virtualIp } = ground
const client = lab.client

await cluster.run(h1, 'network', 'create', '--driver=overlay', '--subnet=10.210.0.0/24', 'blue')
await cluster.run(h1, 'network', 'create', '--driver=overlay', 'red')
const fixed = 'blue=10.210.0.21,10.210.0.22,10.210.0.23'
await service('web', `--replicas 3 --network name=blue,alias=site --address ${fixed}`, 'web 80')
await Promise.all([
  service('both', '--network blue --network red --constraint node.hostname==h3'),
  service('stranger', '--network red --constraint node.hostname==h2'),
  service(
    'pub',
    '--network blue --constraint node.hostname==h2 --publish 8080:80 --publish 5353:53/udp --stop-grace-period 60s',
    'web 80',
  ),
])

t.test('three tasks on three hosts have their fixed addresses', async t => {
  const rows = await cluster.running(h1, 'web')
  t.equal(rows.length, 3)
  for (const { name, node } of rows) {
    const { text } = await inside(lab.host(node), 'web', 'ip', '-4', 'addr', 'show')
    t.match(text, new RegExp(`10\\.210\\.0\\.2${name.split('.')[1]}/24`))
  }
})

t.test('tasks reach each other by address across hosts', async t => {
  for (const host of lab.hosts)
    for (const last of [21, 22, 23])
      t.ok(await reachesSoon(host, 'web', `10.210.0.${last}`), `${host.name} → .${last}`)
})

t.test(
  'the MTU matches the smallest link, so large requests succeed between all hosts',
  async t => {
    const post = 'head -c 65536 /dev/zero | curl -s -m 20 --data-binary @-'
    const all = `ip link show eth0; for last in 21 22 23; do ${post} http://10.210.0.$last/cgi-bin/whoami; done`
    await Promise.all(
      lab.hosts.map(async host => {
        const { text } = await inside(host, 'web', 'sh', '-c', all)
        t.match(text, /mtu 1350/, host.name)
        t.equal(text.match(/host=/g)?.length, 3, host.name)
      }),
    )
  },
)

t.test(
  'a service name and alias resolve to the virtual IP; tasks.SERVICE and slot names to task IPs',
  async t => {
    for (const name of ['web', 'site']) {
      const { text } = await inside(h1, 'web', 'nslookup', name)
      t.match(text, new RegExp(`Address[^:]*: ${await virtualIp('web')}`), name)
      t.notMatch(text, /10\.210\.0\.2[123]/, name)
    }
    const { text } = await inside(h1, 'web', 'nslookup', 'tasks.web')
    for (const last of [21, 22, 23]) t.match(text, new RegExp(`10\\.210\\.0\\.${last}`))
    t.match((await inside(h3, 'web', 'nslookup', 'web.2')).text, /10\.210\.0\.22/)
    t.not((await inside(h1, 'web', 'nslookup', 'nobody')).code, 0)
  },
)

t.test(
  'HTTP by name works from a service on two networks, but not from other networks',
  async t => {
    t.equal((await inside(h3, 'both', 'curl', '-sf', '-m', '20', 'http://web/')).code, 0)
    t.not((await inside(h2, 'stranger', 'curl', '-sf', '-m', '3', 'http://web/')).code, 0)
    t.ok(await reachesSoon(h2, 'stranger', 'both'))
  },
)

t.test(
  "a service's virtual IP balances across all tasks, both from a task and from the host",
  async t => {
    const vip = await virtualIp('web')
    for (const host of lab.hosts) {
      const often = curlEachCommand('/', ...Array.from({ length: 9 }, () => vip))
      const byTask = distinctLines((await inside(host, 'web', ...often)).text)
      t.equal(byTask.size, 3, `${host.name}: ${[...byTask].join()}`)
      const byHost = distinctLines((await host.exec(often, { timeoutMs: 60_000 })).stdout)
      t.equal(byHost.size, 3, `host ${host.name}: ${[...byHost].join()}`)
    }
  },
)

t.test(
  "a published port is reachable on every host, and the task sees the client's address",
  async t => {
    for (const host of lab.hosts) {
      await until(
        async () => (await fetchWhoami(client, `${host.address}:8080`)).host !== '',
        WAIT_MS,
        () => `${host.name} is not responding on port 8080`,
      )
      t.equal((await fetchWhoami(client, `${host.address}:8080`)).client, client.address, host.name)
      const others = lab.hosts.map(other => `${other.address}:8080`)
      const { stdout } = await host.exec(
        curlEachCommand('/cgi-bin/whoami', '127.0.0.1:8080', ...others),
        {
          timeoutMs: 60_000,
        },
      )
      t.equal(stdout.match(/host=/g)?.length, 4, `${host.name} to itself and to each host`)
    }
    // The task is also on another network, so it reaches the hosts' ports through its default
    // route.
    const url = `http://${h3.address}:8080/`
    t.equal((await inside(h2, 'pub', 'curl', '-sf', '-m', '20', url)).code, 0)
    t.equal((await inside(h1, 'web', 'curl', '-sf', '-m', '20', url)).code, 0)
  },
)

t.test(
  'an in-flight response completes after its task is withdrawn, while new connections are refused',
  async t => {
    t.teardown(() => cluster.run(h1, 'service', 'scale', 'pub=1'))
    const url = `http://${h3.address}:8080/cgi-bin/slow?600`
    const slow = client.exec(['curl', '-s', '-m', '300', url], { timeoutMs: 300_000 })
    await until(
      async () => (await inside(h2, 'pub', 'pidof', 'sleep')).code === 0,
      WAIT_MS,
      () => 'the request did not reach the task',
    )
    await cluster.run(h1, 'service', 'scale', '--detach', 'pub=0')
    const asked = ['curl', '-s', '-m', '5', `http://${h1.address}:8080/`]
    await until(
      async () => (await client.exec(asked)).code === 7,
      WAIT_MS,
      () => 'new connections are still accepted',
    )
    t.equal((await inside(h2, 'pub', 'killall', 'sleep')).code, 0, 'the task is still running')
    const { code, stdout } = await slow
    t.equal(code, 0)
    t.not(stdout.trim(), '', 'the complete response was received')
  },
)

t.test("external changes to the kernel's network state are reverted and counted", t =>
  healing(t, ground),
)

t.test('doctor, resolve and trace describe the network and report its problems', t =>
  checkDiagnostics(t, ground),
)

t.test(
  'an encrypted network sends no plaintext, even during startup, restarts and key rotation',
  t => encrypted(t, ground),
)

t.test('a slot that moves keeps its address and its name', async t => {
  const available = (what: string): Promise<string> =>
    cluster.run(h1, 'node', 'update', '--availability', what, 'h2')
  t.teardown(() => available('active'))
  await available('drain')
  await until(
    async () => {
      const rows = await cluster.running(h1, 'web')
      return rows.length === 3 && rows.every(row => row.node !== 'h2')
    },
    2 * WAIT_MS,
    () => cluster.run(h1, 'service', 'ps', 'web'),
  )
  for (const last of [21, 22, 23])
    t.ok(await reachesSoon(h3, 'both', `10.210.0.${last}`), `.${last} after the move`)
  t.match((await inside(h3, 'both', 'nslookup', 'tasks.web')).text, /10\.210\.0\.22/)
})

t.test('idle tasks end their drain wait early, and no request fails', t =>
  checkIdleDrain(t, ground),
)

t.test('rejects overlapping subnets and reports the conflicting network', async t => {
  t.teardown(() => cluster.skein(h1, 'network', 'rm', 'one', 'two', 'lan'))
  await cluster.run(h1, 'network', 'create', '--subnet', '10.220.0.0/24', 'one')
  const overlap = await cluster.skein(h1, 'network', 'create', '--subnet', '10.220.0.128/25', 'two')
  t.equal(overlap.code, 1)
  t.match(overlap.stderr, /10\.220\.0\.128\/25.*one|one.*10\.220/s)
  const lan = await cluster.skein(h1, 'network', 'create', '--subnet', `${h1.address}/24`, 'lan')
  t.equal(lan.code, 1)
})

t.test(
  'a network in use cannot be removed, and removing an unused one deletes its devices',
  async t => {
    const used = await cluster.skein(h1, 'network', 'rm', 'blue')
    t.equal(used.code, 1)
    t.match(used.stderr, /in use by/)
    const listed = async (what: string): Promise<string[]> =>
      (await cluster.run(h1, what, 'ls', '-q')).split('\n').filter(id => id !== '')
    await cluster.run(h1, 'service', 'rm', ...(await listed('service')))
    await cluster.run(h1, 'network', 'rm', ...(await listed('network')))
    const left = 'ip -o link show type vxlan; ip -o link show ovwg0; nft list tables; ip rule show'
    for (const host of lab.hosts) {
      const rest = async (): Promise<string> =>
        (await host.exec(['sh', '-c', `(${left}) 2> /dev/null | grep -E 'ov[xw]|skein|4790'`]))
          .stdout
      await until(
        async () => (await rest()) === '',
        2 * WAIT_MS,
        async () => `${host.name} still has ${await rest()}`,
      )
    }
  },
)
