// Goal: `network encrypt` encrypts a cluster that is in use. No request fails, no container
// restarts, and a cookie that crossed the link in clear text before no longer does.
// Method: three managers under load from outside and inside, with packet captures on one host's
// link. The leader is killed as soon as the change has begun, and stopped daemons hold up each
// step.
import t from 'tap'
import type { Host } from '../lab/lab.ts'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'
import { linkOf } from './network/fixture.ts'

const WAIT_MS = 60_000
const LIMIT = { timeout: 300_000 }
const STACK = `
x-web: &web
  image: skein/tools:1
  command: web 80
  stop_signal: SIGKILL
  deploy: { mode: global }
services:
  web: { <<: *web, ports: ["8080:80"] }
  open: { <<: *web, networks: [open] }
networks:
  default: { attachable: true }
  open: { driver_opts: { encrypted: "false" } }
`

t.setTimeout(900_000)
const cluster = await clusterFor(t, 'encrypt', { encrypted: false })
const { lab } = cluster
const [h1, h2, h3] = [lab.host('h1'), lab.host('h2'), lab.host('h3')]
const skein = (line: string, via = h2) => cluster.skein(via, ...line.split(' '))
const run = (line: string) => cluster.run(h2, ...line.split(' '))
const waitFor = (what: string, poll: () => Promise<boolean>) => until(poll, WAIT_MS, () => what)

async function sh(host: Host, script: string): Promise<string> {
  const { code, stdout, stderr } = await host.exec(['sh', '-c', script], { timeoutMs: 600_000 })
  if (code !== 0) throw new Error(`${script}: ${stderr}`)
  return stdout.trim()
}

const containerOf = (service: string): string =>
  `$(docker ps -q --filter label=io.skein.service.name=shop_${service})`
const containers = (): Promise<string[]> =>
  Promise.all(
    lab.hosts.map(host => sh(host, 'docker inspect -f "{{.Id}} {{.State.Pid}}" $(docker ps -q)')),
  )
const mtusOf = (host: Host, container: string): Promise<string> =>
  sh(host, `docker exec ${container} sh -c 'cat /sys/class/net/eth*/mtu' | xargs`)

/** The padding fills several packets of the largest size. */
const request = (url: string, cookie: string): string =>
  `curl -sf -o /dev/null -m 10 -H "Cookie: ${cookie}" -H "X-Pad: ${'x'.repeat(4_000)}" ${url}`
const thrice = (command: string): string => Array(3).fill(command).join(' && ')

/** Returns the cookies that are readable on the link of h2. Each visits the tasks of all hosts. */
async function cookiesOnLink(name: string): Promise<string> {
  const file = `/run/${name}.pcap`
  const argv = ['tcpdump', '-Z', 'root', '-i', await linkOf(h2), '-U', '-w', file, 'udp']
  const { pid } = await h2.spawn(argv, { logFile: `${h2.dir}/tcpdump.log` })
  try {
    await waitFor(
      'tcpdump should start',
      async () => (await h2.exec(['test', '-s', file])).code === 0,
    )
    await sh(h2, thrice(request(`http://${h2.address}:8080/`, 'marker=published')))
    for (const service of ['web', 'open']) {
      const call = request(`http://${service}/`, `marker=${service}`)
      await sh(h2, `docker exec ${containerOf(service)} sh -c '${thrice(call)}'`)
    }
    const seen = (): Promise<string> => sh(h2, `grep -ao 'marker=[a-z]*' ${file} | sort -u | xargs`)
    // The capture is written in order, and the last requests use the unencrypted network.
    await waitFor('the capture should be complete', async () => (await seen()).includes('open'))
    return await seen()
  } finally {
    process.kill(pid)
  }
}

/** Starts the clients. The returned function stops them, and gives the output of each. */
async function startLoad(): Promise<() => Promise<string[]>> {
  const loop = (url: string): string =>
    `n=0; while [ ! -e /tmp/stop-load ]; do ${request(url, 'load')} || echo "failed: $?"; n=$((n+1)); sleep 0.05; done; rm /tmp/stop-load; echo "$n requests"`
  // One connection that predates the change, and keeps sending packets of the largest size.
  const stream = `while [ ! -e /tmp/stop-stream ]; do head -c 20000 /dev/zero; sleep 0.05; done | nc box 9000 && echo "stream ended"`
  const outside = loop(`http://${h2.address}:8080/`).replaceAll('/tmp/', `${h2.dir}/`)
  const running = Promise.all([
    sh(lab.client, outside),
    sh(h3, `docker exec ${containerOf('web')} sh -c '${loop('http://web/')}'`),
    sh(h1, `docker exec ${containerOf('web')} sh -c '${stream}'`),
  ])
  await waitFor('the stream should flow', async () => (await received()) > 100_000)
  return async () => {
    await sh(lab.client, `touch ${h2.dir}/stop-load`)
    await sh(h3, `docker exec ${containerOf('web')} touch /tmp/stop-load`)
    await sh(h1, `docker exec ${containerOf('web')} touch /tmp/stop-stream`)
    return running
  }
}

const untilWaitingFor = ({ name }: Host): Promise<unknown> =>
  waitFor(`status should name only ${name}`, async () => {
    const { stdout } = await skein('status')
    const awaited = stdout.match(/(?<=is not fully encrypted yet: .* encryption: ).*/g) ?? []
    return awaited.length > 0 && awaited.every(names => names === name)
  })

const received = async (): Promise<number> =>
  Number(await sh(h2, 'docker exec box stat -c %s /tmp/received'))

const DEPLOY = `stack deploy -c ${t.testdir({ 'shop.yaml': STACK })}/shop.yaml shop`
await run(DEPLOY)
const BOX = '-d --name box --network shop_default --stop-signal SIGKILL -e constraint:node==h2'
await sh(
  h2,
  `docker -H unix:///run/skein/skein.sock run ${BOX} skein/tools:1 sh -c 'sleep 1d | nc -l -p 9000 > /tmp/received & sleep 1d'`,
)

t.test('a closed port is named, and nothing changes', LIMIT, async t => {
  const rule = `udp dport 51840 ip saddr ${h1.address} drop`
  await sh(
    h3,
    `nft 'table ip closed { chain input { type filter hook input priority 0; ${rule}; }; }'`,
  )
  const { code, stderr } = await skein('network encrypt')
  t.equal(code, 1)
  t.match(
    stderr,
    /check failed: h1 and h3 cannot complete a WireGuard handshake; allow 51840\/udp[^.]*$/,
  )
  await sh(h3, 'nft delete table ip closed')
  t.match(
    await run('network encrypt --dry-run'),
    /ingress \(MTU 1370\)\n {2}shop_default.*\n.*\n {2}shop_open\n/,
  )
  t.equal(await mtusOf(h2, containerOf('web')), '1450 1450')
  t.equal(await cookiesOnLink('before'), 'marker=open marker=published marker=web')
})

t.test('the change survives its leader, and interrupts nothing', LIMIT, async t => {
  const before = await containers()
  t.equal((await cluster.leader())?.name, 'h1')
  const stopLoad = await startLoad()
  t.match(await skein('network encrypt --timeout 1ms'), { stderr: 'still being encrypted' })
  await cluster.stopDaemon(h1, 'SIGKILL')
  await untilWaitingFor(h1)
  t.match(await run('why shop_web'), /not fully encrypted yet: .*h1/)
  t.match(await skein('network encrypt --timeout 2s'), { stderr: /encryption: h1/ })
  // The stopped daemon has reported the current step, so the others get one step ahead of it.
  for (const [behind, next] of [
    [h1, h3],
    [h3, h1],
  ] as const) {
    await cluster.stopDaemon(next, 'SIGKILL')
    await cluster.startDaemon(behind)
    await untilWaitingFor(next)
    t.comment(`${next.name} is behind: ${await cookiesOnLink(next.name)}`)
  }
  await cluster.startDaemon(h1)
  t.match(await run('network encrypt'), 'is encrypted on all other networks')
  t.equal(await cookiesOnLink('after'), 'marker=open')
  const bytes = await received()
  await waitFor('the stream should continue', async () => (await received()) > bytes + 100_000)
  const outputs = await stopLoad()
  t.comment(outputs.join(', '))
  t.match(outputs, [/^\d\d+ requests$/, /^\d\d+ requests$/, 'stream ended'])
  t.strictSame(await containers(), before)
})

t.test('containers have the smaller MTU, and the stack is unchanged', LIMIT, async t => {
  t.equal(await mtusOf(h3, containerOf('web')), '1370 1370')
  t.equal(await mtusOf(h3, containerOf('open')), '1450')
  t.equal(await mtusOf(h2, 'box'), '1370')
  const before = await containers()
  await run(DEPLOY)
  t.strictSame(await containers(), before)
  await run('service update --force --update-parallelism 0 --update-monitor 200ms shop_web')
  await sh(h2, 'docker restart box')
  await waitFor(
    'a restarted container should get it',
    async () => (await mtusOf(h2, 'box')) === '1370',
  )
  t.equal(await mtusOf(h3, containerOf('web')), '1370 1370')
  t.match(await skein('net doctor shop_default ingress'), { code: 0, stdout: /1370 +wireguard/ })
  t.notMatch(await sh(h1, 'ip -o link show type vxlan | grep "mtu 1370"'), /ovx[0-9a-f]+:/)
})
