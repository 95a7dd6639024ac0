// Goal: a port that a network's option or an engine's settings bind to the loopback address is
// closed to other hosts, however it is published.
// Method: a cluster of one host, whose engine restarts with new settings, and an outside host.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Host } from '../../lab/lab.ts'
import { until } from '../../support/cluster.ts'
import { clusterFor } from '../../support/e2e.ts'
import { WAIT_MS } from './fixture.ts'

const BINDING = 'com.docker.network.bridge.host_binding_ipv4'
const cluster = await clusterFor(t, 'bindings', { hosts: 2, members: 1, liveRestore: false })
const [h1, outside] = [cluster.lab.host('h1'), cluster.lab.host('h2')]
const WEB = { image: 'skein/tools:1', command: 'web 80', stop_signal: 'SIGKILL' }
const BOUND = { default: { driver_opts: { [BINDING]: '127.0.0.1' } } }

function write(name: string, services: object, networks: object = {}): string {
  const path = join(h1.dir, `${name}.json`)
  writeFileSync(path, JSON.stringify({ name, services, networks }))
  return path
}

async function docker(line: string): Promise<void> {
  const env = { DOCKER_HOST: 'unix:///run/skein/skein.sock' }
  const { code, stderr } = await h1.exec(['docker', ...line.split(' ')], {
    env,
    timeoutMs: 120_000,
  })
  if (code !== 0) throw new Error(`docker ${line} exited with ${code}: ${stderr}`)
}

async function responds(from: Host, address: string, port: number): Promise<boolean> {
  return (await from.exec(['curl', '-sf', '-m', '2', `http://${address}:${port}/`])).code === 0
}

/** Waits until h1 serves the ports, and returns those that the outside host reaches too. */
async function openAmong(...ports: readonly number[]): Promise<readonly number[]> {
  const open: number[] = []
  for (const port of ports) {
    await until(
      () => responds(h1, '127.0.0.1', port),
      WAIT_MS,
      () => `h1 should serve port ${port}`,
    )
    if (await responds(outside, h1.address, port)) open.push(port)
  }
  return open
}

t.test("a network's option closes the ports of a running stack", async t => {
  const ports = ['8001:80', { target: 80, published: 8002, mode: 'host' }, '0.0.0.0:8003:80']
  const services = { web: { ...WEB, ports } }
  await cluster.run(h1, 'deploy', '-f', write('shop', services))
  t.strictSame(await openAmong(8001, 8002, 8003), [8001, 8002, 8003])
  await cluster.run(h1, 'deploy', '-f', write('shop', services, BOUND))
  t.strictSame(await openAmong(8001, 8002, 8003), [8003])
})

t.test('it applies to the containers of docker compose', async t => {
  const services = { web: { ...WEB, ports: ['8011:80', '0.0.0.0:8012:80'] } }
  await docker(`compose -f ${write('project', services, BOUND)} up -d`)
  t.strictSame(await openAmong(8011, 8012), [8012])
})

t.test("the engine's settings apply to new ports, and leave existing ones alone", async t => {
  await cluster.run(h1, 'deploy', '-f', write('earlier', { web: { ...WEB, ports: ['8020:80'] } }))
  const defaults = { bridge: BOUND.default.driver_opts }
  const settings = { ip: '127.0.0.1', 'default-network-opts': defaults }
  await h1.stopEngine()
  writeFileSync(join(h1.dir, 'etc/docker/daemon.json'), JSON.stringify(settings))
  await h1.startEngine()
  const file = write('later', { web: { ...WEB, ports: ['8021:80'] } })
  await until(
    async () =>
      (await cluster.skein(h1, 'deploy', '--dry-run', '-f', file)).stdout.includes(
        '127.0.0.1:8021',
      ),
    WAIT_MS,
    () => "the plan should show the engine's address",
  )
  await cluster.run(h1, 'deploy', '-f', file)
  await docker('run -d -p 8022:80 skein/tools:1 web 80')
  t.strictSame(await openAmong(8020, 8021, 8022), [8020])
  t.notMatch(await h1.docker('network', 'ls'), 'skein-default-options', 'the probe is removed')
})

t.test('an engine without iptables makes a port on all addresses explicit', async t => {
  await h1.stopEngine()
  writeFileSync(join(h1.dir, 'etc/docker/daemon.json'), '{ "iptables": false }')
  await h1.startEngine()
  const file = write('guarded', { web: { ...WEB, ports: ['8031:80'] } })
  const preview = () => cluster.skein(h1, 'deploy', '--dry-run', '-f', file)
  await until(
    async () => (await preview()).code !== 0,
    WAIT_MS,
    () => 'the deploy should be rejected',
  )
  t.match((await preview()).stderr, 'h1 has iptables=false')
})
