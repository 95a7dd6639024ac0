// Goal: one line in a compose file gives a site that every node serves with a certificate from one
// order, and that loses no request when tasks, routes and daemons change.
// Method: three managers with HAProxy 2.6 and 3.0, pebble as the authority, and clients on the
// outside host. `npm run load -- --https` applies the same load for longer.
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { mixedHaproxies } from '../lab/haproxy.ts'
import type { Host } from '../lab/lab.ts'
import { startPebble } from '../lab/pebble.ts'
import { overHttps } from '../load/clients.ts'
import { loadOverHttps, SITE, STEADY_SITE, untilReady } from '../load/https.ts'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'
import { statusOf, untilServed } from '../support/sites.ts'

const PUBLIC_SITE = 'www.example.com'
const HTTPD = 'mkdir /www; echo hello > /www/index.html; exec httpd -f -p 8080 -h /www'
const COMPOSE = `services:
  web:
    image: skein/tools:1
    command: [sh, -c, "${HTTPD}"]
    stop_grace_period: 0s
    expose: [8080]
    deploy: { mode: global }
    x-skein:
      routes: [${PUBLIC_SITE}]
`
const REVERTED = 4

const log = (line: string): void => t.comment(line)
const cluster = await clusterFor(t, 'https', { daemonEnv: await mixedHaproxies(log) })
const { lab } = cluster
const [h1, h2, h3] = lab.hosts as [Host, Host, Host]
const addresses = lab.hosts.map(host => host.address)
const pebble = await startPebble({
  version: '2.6',
  host: lab.client,
  dnsPort: 53,
  rejectedNoncesPercent: 10,
})
t.teardown(() => pebble.stop())
const publicRoot = await pebble.issuingRoot()
const skein = (line: string): Promise<string> => cluster.run(h1, ...line.split(' '))

function file(name: string, content: string): string {
  writeFileSync(join(h1.dir, name), content)
  return join(h1.dir, name)
}

t.test('three nodes make one order, although the leader is killed', async t => {
  await pebble.addAddresses(PUBLIC_SITE, addresses)
  const resolvConf = file('resolv.conf', `nameserver ${lab.client.address}\n`)
  for (const host of lab.hosts) {
    t.has(await host.exec(['mount', '--bind', resolvConf, '/etc/resolv.conf']), { code: 0 })
    // As on many rented servers. The DNS check must ignore this entry.
    appendFileSync(join(host.dir, 'etc/hosts'), `127.0.1.1 ${PUBLIC_SITE}\n`)
  }
  const authority = `--directory ${pebble.directoryUrl} --root ${file('root.pem', pebble.rootPem)}`
  await skein(`certificate enable --email admin@example.com --accept-terms ${authority}`)
  const leader = (await cluster.leader()) ?? h1
  await skein(`stack deploy --detach -c ${file('compose.yaml', COMPOSE)} site`)
  await until(
    async () => pebble.orders() > 0,
    60_000,
    () => skein(`route why ${PUBLIC_SITE}`),
  )
  await cluster.stopDaemon(leader, 'SIGKILL')
  await cluster.startDaemon(leader)
  const restartedMs = performance.now()
  await untilServed(lab, `https://${PUBLIC_SITE}/`, publicRoot, { limitMs: 90_000 })
  log(`served ${Math.round(performance.now() - restartedMs)} ms after the restart`)
  if (!t.equal(pebble.orders(), 1, 'one order'))
    for (const host of lab.hosts) log(readFileSync(cluster.logFile(host), 'utf8'))
  t.equal(
    await statusOf(lab, { url: `http://${PUBLIC_SITE}/`, node: h3, rootPem: publicRoot }),
    '308',
  )
  await untilReady(cluster)
  log(await skein('route ls'))
  t.match(await skein(`route why ${PUBLIC_SITE}`), /site_web/)
})

t.test('no request fails and no WebSocket is dropped', async t => {
  const plan = { perSecond: 100, updates: 2, drains: 1, changes: 8, log }
  const { sent, echoed = 0, failures } = await loadOverHttps(cluster, plan)
  t.strictSame(failures.slice(0, 20), [], `${failures.length} of ${sent} requests failed`)
  t.ok(sent > 500 && echoed > 100, `${sent} requests and ${echoed} messages`)
})

t.test('reverts a healthy canary that responds with status 500', async t => {
  const rootPem = await skein('certificate authority')
  const sites = { site: SITE, steadySite: STEADY_SITE }
  const client = await overHttps(lab.client, { addresses, rootPem, perSecond: 100, ...sites })
  const canary = 'service update --canary 1 --bake 60s --env-add GOOD_FOR=0'.split(' ')
  const check = ['--health-cmd', 'nc 127.0.0.1 80 </dev/null']
  const { code, stderr } = await cluster.skein(h1, ...canary, ...check, 'shop')
  client.stop()
  log(stderr)
  t.equal(code, REVERTED)
  t.match(stderr, '5xx')
  const { failures } = await client.result
  t.strictSame(failures.filter(line => !line.includes('status 500')).slice(0, 20), [])
  const { stdout } = await h1.exec(['curl', '-s', 'http://127.0.0.1:9477/metrics'])
  t.match(stdout, /^skein_\w+\{.*route="shop\.test".*5xx.*\} [1-9]/m)
})

t.test("route logs shows the canary's failed requests, and then all requests", async t => {
  const failed = await skein(`route logs --status 500 --tail 1 ${SITE}`)
  t.match(failed, /^\S+Z [\d.]+ [A-Z]+ \/\S* 500 \d+B \d+ms [\w.]+$/)
  const [rootPem, url] = [publicRoot, `https://${PUBLIC_SITE}/index.html?token=secret`]
  const recorded = async (flags = ''): Promise<readonly { Time: string; Node: string }[]> =>
    (await skein(`route logs --format json --status 2xx ${flags}${PUBLIC_SITE}`))
      .split('\n')
      .flatMap(line => (line === '' ? [] : [JSON.parse(line) as { Time: string; Node: string }]))
  t.strictSame(await recorded(), await recorded('--slow '))
  await skein('proxy update --access-log all')
  const requests = await until(
    async () => {
      for (const node of lab.hosts) await statusOf(lab, { url, node, rootPem })
      const found = await recorded()
      return new Set(found.map(({ Node }) => Node)).size === 3 && found
    },
    30_000,
    () => skein('route logs --tail 10'),
  )
  const times = requests.map(({ Time }) => Time)
  t.strictSame(times, times.toSorted())
  t.has(requests[0], { Client: lab.client.address, Path: '/index.html', Route: PUBLIC_SITE })
  t.match(requests[0], { Task: /^site_web\./ })
})

t.test('routes containers by their Traefik labels and VIRTUAL_HOST', async t => {
  const rootPem = await skein('certificate authority')
  const run = async (...flags: string[]): Promise<void> => {
    const docker = ['docker', '-H', 'unix:///run/skein/skein.sock', 'run', '-d', '--expose', '8080']
    const { code, stderr } = await h1.exec([
      ...docker,
      ...flags,
      'skein/tools:1',
      'sh',
      '-c',
      HTTPD,
    ])
    if (code !== 0) throw new Error(stderr)
  }
  const router = (name: string, middleware: string): string[] =>
    [`rule=Host(\`${name}.test\`)`, `middlewares=${middleware}`].flatMap(option => [
      '-l',
      `traefik.http.routers.${name}.${option}`,
    ])
  await skein('proxy update --read-labels')
  await run(
    '-e',
    'VIRTUAL_HOST=wiki.test',
    '-l',
    'traefik.http.middlewares.lan.ipallowlist.sourcerange=192.0.2.0/24',
  )
  await run(...router('admin', 'lan@docker'))
  await run(...router('legacy', 'login@file'))
  await untilServed(lab, 'https://wiki.test/', rootPem)
  await untilServed(lab, 'https://admin.test/', rootPem, { status: '403' })
  await untilServed(lab, 'https://legacy.test/', rootPem, { status: '503' })
  const why = await cluster.skein(h1, 'route', 'why', 'legacy.test')
  t.match(why.stdout + why.stderr, 'login@file')
})

t.test('a container that is restarted or recreated loses no request', async t => {
  const [url, rootPem] = ['https://box.test/', await skein('certificate authority')]
  const docker = async (line: string, ...command: string[]): Promise<void> => {
    const argv = ['docker', '-H', 'unix:///run/skein/skein.sock', ...line.split(' '), ...command]
    const { code, stderr } = await h1.exec(argv)
    if (code !== 0) throw new Error(stderr)
  }
  const flags = '-l com.docker.compose.project=box -l skein.route=box.test:8080 --stop-timeout 0'
  const create = (name: string): Promise<void> =>
    docker(`create --name ${name} ${flags} skein/tools:1 sh -c`, `sleep 1; ${HTTPD}`)
  await create('box1')
  await docker('start box1')
  await untilServed(lab, url, rootPem)
  const statuses = new Set<string>()
  const done = new AbortController()
  const load = async (): Promise<void> => {
    while (!done.signal.aborted) statuses.add(await statusOf(lab, { url, node: h2, rootPem }))
  }
  const change = async (): Promise<void> => {
    await docker('restart box1')
    await untilServed(lab, url, rootPem)
    // Compose recreates a container in this order.
    await create('box2')
    for (const line of ['stop box1', 'rm box1', 'start box2']) await docker(line)
    await untilServed(lab, url, rootPem)
  }
  await Promise.all([load(), change().finally(() => done.abort())])
  t.same([...statuses], ['200'])
  await docker('rm -f box2')
})

t.test('a restored cluster serves the certificate without a new order', async t => {
  await skein('service rm shop chat')
  const backup = join(h1.dir, 'cluster.backup')
  await skein(`cluster backup ${backup}`)
  await skein('node demote h3')
  await cluster.run(h3, 'swarm', 'leave', '--force')
  for (const host of [h1, h2]) await host.kill()
  t.equal((await h3.exec(['ss', '-Hltn', 'sport = :443'])).stdout, '', 'leaving stops the proxy')
  await cluster.run(h3, 'cluster', 'restore', backup, '--advertise-addr', h3.address)
  await untilServed(lab, `https://${PUBLIC_SITE}/`, publicRoot, { hosts: [h3], limitMs: 90_000 })
  t.equal(pebble.orders(), 1)
})
