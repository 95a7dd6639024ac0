// Goal: with default settings, nothing that a container or a route sends crosses between hosts in
// clear text. A single node needs no WireGuard tools, and join names what is missing.
// Method: two hosts, whose tools are hidden at first, and a packet capture on the link between
// them. Markers on a network and in a cluster that opt out show that the capture would find a leak.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import type { Host } from '../lab/lab.ts'
import { Cluster, until } from '../support/cluster.ts'
import { labFor } from '../support/e2e.ts'
import { linkOf, WAIT_MS } from './network/fixture.ts'

const LIMIT = { timeout: 600_000 }
const IMAGE = 'skein/tools:1'
const DOCKER = 'docker -H unix:///run/skein/skein.sock'
const TOOLS = '/usr/bin/wg /usr/bin/wireguard-go'
const CAPTURE = '/run/link.pcap'

const service = (host: string, more: string): string => `
    image: ${IMAGE}
    command: [web, '80']
    stop_grace_period: 0s
    cap_add: [NET_ADMIN]
    deploy: { placement: { constraints: [node.hostname==${host}] } }
    ${more}`
const NETWORKS = 'networks: [default, dual, plain, wide]'
const NEAR = `  near:${service('h1', NETWORKS)}
    ports: ['8081:80']
    x-skein: { routes: [near.test] }`
const FAR = `  far:${service('h2', NETWORKS)}
    ports: ['8082:80']
    x-skein: { routes: [far.test] }`
const DECLARED = `networks:
  dual: { enable_ipv6: true, internal: true }
  plain: { driver_opts: { encrypted: 'false' } }
  wide: { driver_opts: { com.docker.network.driver.mtu: 1500 } }`

const lab = await labFor(t, 'encryption', 2)
const [h1, h2] = lab.hosts as [Host, Host]
const cluster = new Cluster(lab)
const skein = (line: string): Promise<string> => cluster.run(h1, ...line.split(' '))

async function sh(host: Host, script: string): Promise<string> {
  const { code, stdout, stderr } = await host.exec(['sh', '-ec', script], { timeoutMs: 120_000 })
  if (code !== 0) throw new Error(`${script}: ${stderr}${stdout}`)
  return stdout.trim()
}

const succeeds = (host: Host, script: string): Promise<string> =>
  until(
    () => sh(host, script),
    WAIT_MS,
    () => `failed: ${script}`,
  )
const curl = (words: string): string => `curl -fsSgk --noproxy '*' -m 5 ${words}`
const viaRoute = (site: string, cookie: string): string =>
  curl(`--connect-to ::${h1.address}: -b session=${cookie} https://${site}/`)
const containerOf = (name: string): string =>
  `$(docker ps -qf label=io.skein.service.name=shop_${name})`
const inNear = (command: string): string => `docker exec ${containerOf('near')} ${command}`
const farAddress = (network: string, field = 'IPAddress'): Promise<string> =>
  sh(
    h2,
    `docker inspect -f '{{(index .NetworkSettings.Networks "shop_${network}").${field}}}' ${containerOf('far')}`,
  )

function deploy(...services: readonly string[]): Promise<string> {
  const file = join(h1.dir, 'compose.yaml')
  writeFileSync(file, `services:\n${services.join('\n')}\n${DECLARED}\n`)
  return skein(`stack deploy -c ${file} shop`)
}

/** Returns the markers that crossed h2's link in clear text while `send` ran. */
async function readableDuring(t: Test, send: () => Promise<unknown>): Promise<string[]> {
  await sh(h2, `rm -f ${CAPTURE}`)
  const argv = ['tcpdump', '-Z', 'root', '-i', await linkOf(h2), '-U', '-w', CAPTURE]
  const { pid } = await h2.spawn(argv, { logFile: join(h2.dir, 'tcpdump.log') })
  t.teardown(() => void process.kill(pid))
  await succeeds(h2, `test -s ${CAPTURE}`)
  await send()
  // The capture is written with a delay. It is complete once it has this ping's pattern, "THE_END".
  await succeeds(h1, `ping -c 1 -p 5448455f454e44 ${h2.address}`)
  await succeeds(h2, `grep -qa THE_END ${CAPTURE}`)
  const found = await sh(h2, `grep -aoE 'MARKER_[a-z]+' ${CAPTURE} | sort -u`)
  return found.split('\n').filter(Boolean)
}

t.test('a single node works without the tools, and reports no problem', LIMIT, async t => {
  for (const host of lab.hosts)
    await sh(host, `for tool in ${TOOLS}; do mount --bind /dev/null $tool; done`)
  await Promise.all(lab.hosts.map(host => cluster.startDaemon(host)))
  const init = await cluster.skein(h1, 'swarm', 'init', '--advertise-addr', h1.address)
  t.equal(init.code, 0)
  t.notMatch(init.stderr, /wg|wireguard/i)
  await deploy(NEAR)
  await succeeds(lab.client, viaRoute('near.test', 'any'))
  await succeeds(lab.client, curl(`http://${h1.address}:8081/`))
  await succeeds(h1, inNear(curl('http://near/')))
  t.match(await cluster.skein(h1, 'net', 'doctor'), { code: 0, stderr: /^$/ })
  t.notMatch(await skein('status'), /wg|wireguard|tunnel|problem:/i)
  const { stdout } = await h1.exec(cluster.command('doctor'), { timeoutMs: 120_000 })
  t.match(stdout, /^ok +wireguard +not installed, and not needed on a single node/m)
})

t.test('join names a missing tool or a closed port, and changes nothing', LIMIT, async t => {
  await t.rejects(
    cluster.join(h2, 'worker'),
    /on this host, .*wg .*missing; run there: apt install wireguard-tools.* on node h1, .*wg .*missing/,
  )
  for (const host of lab.hosts) await sh(host, `umount -l ${TOOLS}`)
  for (const host of lab.hosts) {
    const chain = 'chain input { type filter hook input priority 0; udp dport 51840 drop; }'
    await sh(host, `nft 'table inet closed { ${chain}; }'`)
    await t.rejects(
      cluster.join(h2, 'worker'),
      /between nodes, but 51840\/udp is closed between the leader and this host .*ufw allow Skein/,
      `closed on ${host.name}`,
    )
    await sh(host, 'nft delete table inet closed')
  }
  t.equal((await cluster.rows(h1, 'node', 'ls')).length, 1)
})

t.test("the first node's tasks keep serving while a second node joins", LIMIT, async t => {
  const before = await sh(h1, `echo ${containerOf('near')}`)
  const requests = `${viaRoute('near.test', 'any')}; ${curl(`http://${h1.address}:8081/`)}`
  let isJoined = false
  const joining = cluster
    .join(h2, 'worker')
    .then(() => succeeds(lab.client, curl(`http://${h2.address}:8081/`)))
    .finally(() => (isJoined = true))
  const requesting = async (): Promise<void> => {
    for (;;) {
      await sh(lab.client, `for n in 1 2 3 4 5; do ${requests}; done`)
      if (isJoined) return
    }
  }
  await Promise.all([joining, requesting()])
  await deploy(NEAR, FAR)
  t.equal(await sh(h1, `echo ${containerOf('near')}`), before)
})

t.test('only the network that opts out is readable between the hosts', LIMIT, async t => {
  await sh(h1, `${DOCKER} network create tools`)
  for (const { name } of lab.hosts) {
    const place = `--name on-${name} --network tools -e constraint:node==${name}`
    await sh(h1, `${DOCKER} run -d --stop-signal KILL ${place} ${IMAGE} web 80`)
  }
  t.match(await h2.docker('ps', '--format', '{{.Names}}'), 'on-h2')
  const urls = [
    `${await farAddress('default')}/?MARKER_compose`,
    `${await farAddress('dual')}/?MARKER_dual`,
    `[${await farAddress('dual', 'GlobalIPv6Address')}]/?MARKER_six`,
    `${await farAddress('plain')}/?MARKER_optout`,
  ]
  const readable = await readableDuring(t, async () => {
    await succeeds(lab.client, viaRoute('far.test', 'MARKER_cookie'))
    await succeeds(lab.client, curl(`http://${h1.address}:8082/?MARKER_mesh`))
    for (const url of urls) await succeeds(h1, inNear(curl(`http://${url}`)))
    await succeeds(h1, `${DOCKER} exec on-h1 ${curl('http://on-h2/?MARKER_standalone')}`)
  })
  t.strictSame(readable, ['MARKER_optout'])
})

t.test('an encrypted network carries large packets, but no foreign address', LIMIT, async t => {
  const inFar = `docker exec ${containerOf('far')}`
  await sh(
    h2,
    `${inFar} sh -c 'ip addr add 192.0.2.7/32 dev lo; head -c 1000000 /dev/zero > /www/big'`,
  )
  for (const network of ['default', 'dual', 'wide']) {
    const request = curl(`-o /dev/null -w '%{size_download}' ${await farAddress(network)}/big`)
    t.equal(await succeeds(h1, inNear(request)), '1000000', network)
  }
  const isReachedVia = async (network: string): Promise<boolean> => {
    await sh(h1, inNear(`ip route replace 192.0.2.7 via ${await farAddress(network)}`))
    return (await h1.exec(['sh', '-c', inNear('ping -c 2 -W 2 192.0.2.7')])).code === 0
  }
  t.ok(await isReachedVia('plain'), 'a container on another host is a gateway if it opts out')
  t.ok(await isReachedVia('dual'), 'or has IPv6')
  t.notOk(await isReachedVia('default'))
  const arrives = async (ttl: number): Promise<boolean> => {
    const ping = inNear(`ping -c 2 -W 2 -t ${ttl} ${await farAddress('default')}`)
    return (await h1.exec(['sh', '-c', ping])).code === 0
  }
  t.strictSame([await arrives(2), await arrives(3)], [false, true], 'each host is a hop')
})

t.test('a cluster that opts out sends the cookie in clear text', LIMIT, async t => {
  for (const host of [h2, h1]) await cluster.run(host, 'swarm', 'leave', '--force')
  await skein(`swarm init --advertise-addr ${h1.address} --encrypt-networks=false`)
  await cluster.join(h2, 'worker')
  await deploy(NEAR, FAR)
  const url = `http://${await farAddress('default')}/?MARKER_compose`
  const readable = await readableDuring(t, async () => {
    await succeeds(lab.client, viaRoute('far.test', 'MARKER_cookie'))
    await succeeds(h1, inNear(curl(url)))
  })
  t.strictSame(readable, ['MARKER_compose', 'MARKER_cookie'])
})
