// Goal: services can join node-local networks: macvlan on the hosts' link, and bridges. A node
// without the config-only network is not assigned a task, and the scheduling error specifies the
// network.
// Method: uses three hosts with real engines, and addresses on the hosts' link.
import t from 'tap'
import type { Host } from '../lab/lab.ts'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'
import { networkFixture, WAIT_MS } from './network/fixture.ts'

const LAN = '192.168.77'
/** Nodes send their description every 20 s. */
const NODE_REPORT_TIMEOUT_MS = 30_000 + WAIT_MS

const cluster = await clusterFor(t, 'own', { managers: 1 })
const { h1, h2, h3, inside, reachesSoon } = networkFixture(cluster)

/**
 * Creates the config-only network on a host's engine, as an administrator would. It sets the
 * address range that the engine may assign.
 */
const configure = (host: Host, part: number): Promise<string> =>
  host.docker(
    ...`network create --config-only --subnet ${LAN}.0/24 --ip-range ${LAN}.${part}/28`.split(' '),
    '--opt',
    'parent=eth0',
    'lan',
  )

const addressOn = async (host: Host, service: string): Promise<string> => {
  const { text } = await inside(host, service, 'ip', '-4', '-o', 'address', 'show', 'eth0')
  return / inet ([0-9.]+)/.exec(text)?.[1] ?? ''
}

t.test(
  'each configured node runs a task, and the third task reports the missing network configuration',
  async t => {
    await configure(h1, 16)
    await configure(h2, 32)
    const local = 'network create --driver macvlan --scope swarm --config-from lan office'
    await cluster.run(h1, ...local.split(' '))
    const create = 'service create --detach --name desk --replicas 3 --replicas-max-per-node 1'
    const task = '--stop-signal SIGKILL --network office skein/tools:1 sleep 100000'
    await cluster.run(h1, ...create.split(' '), ...task.split(' '))
    await until(
      async () => (await cluster.running(h1, 'desk')).length === 2,
      NODE_REPORT_TIMEOUT_MS,
      () => 'two tasks should run',
    )
    const there = (await cluster.running(h1, 'desk')).map(({ node }) => node).toSorted()
    t.same(there, [h1.name, h2.name])
    const [one, two] = [await addressOn(h1, 'desk'), await addressOn(h2, 'desk')]
    t.match(
      one,
      new RegExp(`^${LAN}\\.(1[6-9]|2\\d|3[01])$`),
      "the address is in the range configured on the node's engine",
    )
    t.ok(await reachesSoon(h1, 'desk', two))
    t.ok(await reachesSoon(h2, 'desk', one))
    const why = await cluster.run(h1, 'why', 'desk')
    t.match(why, new RegExp(`configuration for network office \\(lan\\).*${h3.name}`))
  },
)

t.test('a node is assigned a task once it has the network configuration', async t => {
  await configure(h3, 48)
  await until(
    async () => (await cluster.running(h1, 'desk')).length === 3,
    NODE_REPORT_TIMEOUT_MS,
    () => 'three tasks should run',
  )
  t.ok(await reachesSoon(h3, 'desk', await addressOn(h1, 'desk')))
})

t.test('a standalone container joins a node-local network with the requested address', async t => {
  const docker = async (line: string): Promise<string> => {
    const env = { DOCKER_HOST: 'unix:///run/skein/skein.sock' }
    const { code, stdout, stderr } = await h1.exec(['docker', ...line.split(' ')], { env })
    if (code !== 0) throw new Error(`docker ${line}: ${stderr}`)
    return stdout.trim()
  }
  const run = `run -d --name guest --network office --ip ${LAN}.40 -e constraint:node==h2`
  await docker(`${run} skein/tools:1 sleep 100000`)
  const format =
    '{{range $name, $at := .NetworkSettings.Networks}}{{$name}} {{$at.IPAddress}}{{end}}'
  const { stdout } = await h1.exec(['docker', 'inspect', '-f', format, 'guest'], {
    env: { DOCKER_HOST: 'unix:///run/skein/skein.sock' },
  })
  t.equal(stdout.trim(), `office ${LAN}.40`)
  t.ok(await reachesSoon(h1, 'desk', `${LAN}.40`))
  await docker('restart -t 0 guest')
  t.ok(await reachesSoon(h1, 'desk', `${LAN}.40`))
  await docker('rm -f guest')
})

t.test(
  'a node-local bridge is created through the Docker API and removed from engines that do not use it',
  async t => {
    await h1.docker(...'network create --config-only --subnet 192.168.78.0/24 yard'.split(' '))
    const dockerApi = async (words: string): Promise<string> => {
      const env = { DOCKER_HOST: 'unix:///run/skein/skein.sock' }
      const { stdout, stderr } = await h1.exec(['docker', ...words.split(' ')], { env })
      return stdout + stderr
    }
    await dockerApi('network create --driver bridge --scope swarm --config-from yard court')
    const seen = await dockerApi(
      'network inspect --format {{.Driver}}:{{.ConfigFrom.Network}} court',
    )
    t.equal(seen.trim(), 'bridge:yard')
    const create = 'service create --name ball --stop-signal SIGKILL --network court skein/tools:1'
    await cluster.run(h1, ...create.split(' '), 'sleep', '100000')
    t.match(await addressOn(h1, 'ball'), /^192\.168\.78\./)
    await cluster.run(h1, 'service', 'rm', 'ball', 'desk')
    for (const host of [h1, h2, h3])
      await until(
        async () =>
          !/^(court|office)\./m.test(await host.docker('network', 'ls', '--format', '{{.Name}}')),
        WAIT_MS,
        () => `${host.name} should no longer have the network`,
      )
    await cluster.run(h1, 'network', 'rm', 'office', 'court')
  },
)
