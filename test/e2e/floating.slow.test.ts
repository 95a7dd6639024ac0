// Goal: one address reaches a route through the loss of its holder, and stays in place while only a
// daemon or the quorum is down. Every proxy reaches the task, and containers reach the proxy.
// Method: a manager and two serving workers on the lab's bridge, and a client that keeps its ARP
// cache, so that it follows the address only if the new holder announces it.
import t from 'tap'
import type { Host } from '../lab/lab.ts'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'

const WAIT_MS = 15_000

const cluster = await clusterFor(t, 'floating', { managers: 1 })
const { lab } = cluster
const [manager, ...workers] = lab.hosts as readonly [Host, Host, Host]
const floating = manager.address.replace(/\d+$/, '200')
const skein = (line: string): Promise<string> => cluster.run(manager, ...line.split(' '))

async function holders(): Promise<string> {
  const listings = await Promise.all(lab.hosts.map(host => host.exec(['ip', '-4', 'address'])))
  const holding = lab.hosts.filter((_, i) => listings[i]?.stdout.includes(` ${floating}/`))
  return holding.map(host => host.name).join(' ')
}

async function untilServed(address: string): Promise<void> {
  const curl = ['curl', '-sfm', '1', '-H', 'Host: shop.test', `${address}/cgi-bin/whoami`]
  await until(
    async () => (await lab.client.exec(curl)).stdout.includes('host='),
    WAIT_MS,
    async () => `no response from ${address}: ${await skein('proxy status')}`,
  )
}

async function untilHeldBy(names: string): Promise<void> {
  await until(
    async () => (await holders()) === names,
    WAIT_MS,
    async () => `held by "${await holders()}" instead of "${names}"`,
  )
}

async function untilReady(host: Host): Promise<void> {
  await until(
    async () => new RegExp(`${host.name} +Ready`).test(await skein('node ls')),
    WAIT_MS,
    () => `${host.name} is not ready`,
  )
}

await skein('swarm update --node-down-grace 5m')
await skein(`proxy update --constraint-add node.role==worker --floating-address ${floating}`)
await skein(
  'service create --name web --constraint node.role==manager --route shop.test:80,tls=off skein/tools:1 web',
)
await untilServed(floating)
const first = lab.host(await holders())
const second = workers.find(host => host !== first) as Host

t.test('every proxy reaches the task, and the task reaches the proxy', async t => {
  for (const host of workers) await untilServed(host.address)
  const id = await manager.docker('ps', '-qf', 'name=web')
  const wget = ['wget', '-qO-', '--header', 'Host: shop.test', `${floating}/cgi-bin/whoami`]
  t.match(await manager.docker('exec', id, ...wget), 'host=')
  const route = await first.exec(['ip', 'route', 'get', manager.address])
  t.match(route.stdout, `src ${first.address} `, 'the holder keeps its own source address')
})

t.test('the address stays while the daemons are down, and after they restart', async t => {
  await cluster.stopDaemon(first, 'SIGKILL')
  await untilServed(floating)
  await cluster.startDaemon(first)
  await untilReady(first)
  await cluster.stopDaemon(manager, 'SIGKILL')
  await untilServed(floating)
  await cluster.startDaemon(manager)
  for (const host of workers) await untilReady(host)
  t.equal(await holders(), first.name)
})

t.test('the address moves when its holder is cut off, and does not move back', async t => {
  await lab.partition(first.name)
  await untilHeldBy('h2 h3')
  await untilServed(floating)
  await lab.heal()
  await untilHeldBy(second.name)
  await untilReady(first)
  await untilServed(floating)
  t.equal(await holders(), second.name)
})

t.test('the address leaves a drained node, and a node that leaves the cluster', async t => {
  await skein(`node update --availability drain ${second.name}`)
  await untilHeldBy(first.name)
  await untilServed(floating)
  await cluster.run(first, 'swarm', 'leave')
  t.equal(await holders(), '')
  t.equal((await first.exec(['ss', '-Hlnt', 'sport = :80'])).stdout, '', 'the proxy has stopped')
  await skein(`node update --availability active ${second.name}`)
  await untilHeldBy(second.name)
})
