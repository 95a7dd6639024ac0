// Goal: one deploy changes the subnet of a stack's network. No request fails unless the old and the
// new subnet overlap, in which case the plan marks the interruption and the stack comes back.
// Method: uses three hosts with real engines, and a client service that calls a server by name.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { stringify } from 'yaml'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'
import { containersWith } from '../support/engine-api.ts'
import { networkFixture, WAIT_MS } from './network/fixture.ts'

const CALLS =
  'trap exit TERM; while sleep 0.2; do curl -sf -m 2 -o /dev/null http://web/ && echo served || echo failed; done'

const cluster = await clusterFor(t, 'renet', { managers: 1 })
const { h1 } = networkFixture(cluster)
const FILE = join(h1.dir, 'shop.yaml')

async function deploy(subnet: string): Promise<string> {
  const image = 'skein/tools:1'
  const services = {
    web: { image, command: ['web', '80'], stop_grace_period: '1s', deploy: { replicas: 2 } },
    client: { image, command: ['sh', '-c', CALLS], depends_on: ['web'] },
  }
  const file = stringify({ services, networks: { default: { ipam: { config: [{ subnet }] } } } })
  writeFileSync(FILE, file)
  const { code, stdout, stderr } = await cluster.skein(h1, 'stack', 'deploy', '-c', FILE, 'shop')
  if (code !== 0) throw new Error(stdout + stderr)
  return stdout + stderr
}

/** Returns the first two bytes of every address of the stack's containers. */
async function prefixes(): Promise<readonly string[]> {
  const found = cluster.lab.hosts.flatMap(host =>
    ['web', 'client'].map(name => containersWith(host, `io.skein.service.name=shop_${name}`)),
  )
  const addresses = (await Promise.all(found)).flat().flatMap(each => each.addresses)
  return addresses.map(address => address.split('.', 2).join('.'))
}

const calls = async (): Promise<readonly string[]> =>
  (await cluster.run(h1, 'service', 'logs', '--raw', 'shop_client')).split('\n').filter(Boolean)

async function untilOnlyNetwork(subnet: string): Promise<void> {
  await until(
    async () => {
      const listed = await cluster.run(h1, 'network', 'ls', '--usage')
      return listed.includes(subnet) && !listed.includes('shop_default-old')
    },
    WAIT_MS,
    () => `the stack should have only a network with ${subnet}`,
  )
}

async function untilServed(): Promise<void> {
  const count = async (): Promise<number> => (await calls()).filter(it => it === 'served').length
  const before = await count()
  await until(
    async () => (await count()) >= before + 10,
    WAIT_MS,
    () => 'the client should reach the server',
  )
}

await deploy('10.222.0.0/24')
await untilServed()

t.test('no request fails while the stack moves to another subnet', async t => {
  const failures = async (): Promise<number> => (await calls()).filter(it => it !== 'served').length
  const before = await failures()
  t.match(await deploy('10.223.0.0/24'), /replaced twice/)
  await untilOnlyNetwork('10.223.0.0/24')
  await untilServed()
  t.same(await prefixes(), ['10.223', '10.223', '10.223'])
  t.equal(await failures(), before)
})

t.test('the stack stops and comes back for a subnet that overlaps the old one', async t => {
  t.match(await deploy('10.223.0.0/20'), /old and new subnets overlap/)
  await untilOnlyNetwork('10.223.0.0/20')
  await untilServed()
  t.same(await prefixes(), ['10.223', '10.223', '10.223'])
})
