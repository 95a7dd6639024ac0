// Goal: a cluster works on hosts behind 1:1 NAT and on an engine with userns-remap, and `swarm
// init` and `swarm join` reject hosts and addresses that cannot work, without changing anything.
// Method: two hosts that reach each other only through a NAT without hairpin support. The second
// host's engine remaps user IDs.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Host } from '../lab/lab.ts'
import { publicAddress } from '../lab/nat.ts'
import { Cluster, until } from '../support/cluster.ts'
import { labFor } from '../support/e2e.ts'
import { containersWith, execIn } from '../support/engine-api.ts'
import { fetchWhoami, WAIT_MS } from './network/fixture.ts'

const lab = await labFor(t, 'nat', 2)
const [h1, h2] = [lab.host('h1'), lab.host('h2')]
const [public1, public2] = [publicAddress(h1), publicAddress(h2)]
const cluster = new Cluster(lab)
await Promise.all([
  lab.putBehindNat(),
  h2.stopEngine(),
  ...lab.hosts.map(host => cluster.startDaemon(host)),
])

const skein = (host: Host, line: string) => cluster.skein(host, ...line.split(' '))
const run = (host: Host, line: string) => cluster.run(host, ...line.split(' '))
const joinLine = async (address: string): Promise<string> =>
  `swarm join --token ${await cluster.token('manager')} --advertise-addr ${address} ${public1}`

async function inside(host: Host, service: string, script: string): Promise<string> {
  const [container] = await containersWith(host, `io.skein.service.name=${service}`)
  return (await execIn(host, container?.id ?? '', ['sh', '-c', script])).text.trim()
}

t.test('init rejects an address that the host lacks, unless it is behind NAT', async t => {
  t.match(await skein(h1, 'swarm init --advertise-addr 10.0.0.1'), {
    code: 1,
    stderr: `10.0.0.1 is not an address of this host (${h1.address} on eth0)`,
  })
  t.match(await skein(h1, `swarm init --advertise-addr ${public1} --local-addr eth0`), {
    code: 0,
    stdout: ` ${public1}:2377\n`,
    stderr: `only if a 1:1 NAT forwards it to ${h1.address}`,
  })
  t.match(await run(h1, 'info'), '10.48.0.0/12, 10.16.0.0/12, 10.128.0.0/10, 10.192.0.0/10')
})

t.test('join rejects a stopped engine, and an address that the NAT does not use', async t => {
  t.match(await skein(h2, await joinLine(public2)), {
    code: 1,
    stderr: /Docker Engine is not responding .* --skip-checks/,
  })
  await startRemappedEngine(h2)
  t.match(await skein(h2, await joinLine('203.0.113.77')), {
    code: 1,
    stderr: `sees this host as ${public2}; use --advertise-addr ${public2}`,
  })
  t.equal((await cluster.rows(h1, 'node', 'ls')).length, 1)
  t.match(await skein(h2, await joinLine(public2)), { code: 0, stderr: /^$/ })
  t.equal(await run(h1, 'node inspect --format {{.Status.Addr}} h1 h2'), `${public1}\n${public2}`)
})

t.test('plain and encrypted networks and published ports cross the NAT', async t => {
  const kinds = { plain: ' --opt encrypted=false', routed: '', bridged: ' --ipv6' }
  for (const [name, options] of Object.entries(kinds))
    await run(h1, `network create${options} ${name}`)
  const networks = Object.keys(kinds).map(name => `--network ${name}`)
  const create = (name: string, host: Host, options: string): Promise<string> =>
    run(
      h1,
      `service create --name ${name} --constraint node.hostname==${host.name} ${networks.join(' ')} ${options} skein/tools:1 web 80`,
    )
  await Promise.all([
    create('one', h1, '--publish 8081:80'),
    create('two', h2, '--publish 8082:80'),
  ])
  const addresses = (await inside(h2, 'two', 'ip -o -4 addr')).match(/(?<=inet )10\.[\d.]+/g) ?? []
  t.equal(addresses.length, 4, 'three networks and ingress')
  const check = await until(
    async () => {
      const result = await skein(h1, 'network doctor')
      return result.code === 0 && result.stdout
    },
    WAIT_MS,
    async () => JSON.stringify(await skein(h1, 'network doctor')),
  )
  for (const name of Object.keys(kinds)) t.match(check, name)
  t.match(await inside(h1, 'one', 'curl -s -m 5 http://two/cgi-bin/whoami'), /^host=/)
  t.not((await fetchWhoami(h1, `${public2}:8081`)).host, '')
  t.not((await fetchWhoami(h2, `${public1}:8082`)).host, '')
})

t.test('a secret and a config belong to their owner under userns-remap', async t => {
  h1.disk.write('/srv/value', 'hidden')
  for (const kind of ['secret', 'config'])
    await run(h1, `${kind} create key ${h1.disk.locate('/srv/value')}`)
  const file = 'source=key,uid=1234,gid=4321,mode=0400'
  const options = `--constraint node.hostname==h2 --user 1234 --secret ${file} --config ${file}`
  const script = 'for f in /run/secrets/key /key; do cat $f; stat -c " %u:%g" $f; done'
  await Promise.all(
    Object.entries({ remapped: '', unmapped: ' --userns host' }).map(async ([name, mode]) => {
      await run(h1, `service create --name ${name} ${options}${mode} skein/tools:1 sleep 1000`)
      t.equal(await inside(h2, name, script), 'hidden 1234:4321\nhidden 1234:4321', name)
    }),
  )
  t.match(await inside(h2, 'remapped', 'cat /proc/self/uid_map'), /^0 +200000 +65536$/)
})

t.test('a manager behind NAT resumes after a restart, also as the only manager', async t => {
  await run(h1, 'node demote h2')
  await until(
    async () =>
      (await cluster.rows(h1, 'node', 'ls')).filter(row => row['ManagerStatus']).length === 1,
    WAIT_MS,
    () => 'h2 should leave the Raft group',
  )
  await cluster.stopDaemon(h1)
  await cluster.startDaemon(h1)
  await run(h1, 'service scale one=2')
  t.equal((await cluster.running(h1, 'one')).length, 2)
})

/** The ID ranges are mounted over the machine's files, in the host's mount namespace only. */
async function startRemappedEngine(host: Host): Promise<void> {
  for (const [name, first] of Object.entries({ subuid: 200_000, subgid: 300_000 })) {
    const file = join(host.dir, name)
    writeFileSync(file, `daemon:${first}:65536\n`)
    await host.exec(['mount', '--bind', file, `/etc/${name}`])
  }
  writeFileSync(join(host.dir, 'etc/docker/daemon.json'), '{ "userns-remap": "daemon" }')
  await host.startEngine()
  await lab.loadImages()
}
