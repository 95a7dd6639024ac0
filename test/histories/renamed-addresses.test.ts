// Goal: a client that has resolved a service's name once still reaches it after a rename.
// Method: deploy with the real CLI, and plan the load balancer from a node's tables.
import t, { type Test } from 'tap'
import { virtualServices } from '../../agent/network/plan/balance.ts'
import { TaskState } from '../../proto/index.ts'
import { tablesAt } from '../manager/fake-agent.ts'
import { SECOND } from '../manager/world.ts'
import { aCluster } from './cluster.ts'

const DATA = 'volumes: ["data:/data"]'
const file = (name: string, more = DATA, upstream = name): string => `services:
  ${name}: { image: "web:1", ${more} }
  proxy: { image: "proxy:1", command: [${upstream}], depends_on: [${name}], deploy: { replicas: 2 } }
volumes: { data: {} }`

async function aProxiedSite(t: Test, more = DATA) {
  const cluster = await aCluster(t, { nodes: [{}] })
  const node = cluster.agent('n1')
  const deploy = (text: string, ...flags: string[]) =>
    cluster.deploy({ 'compose.yml': text }, '--prune', ...flags)
  const table = () => [...tablesAt(node).networks.values()].find(it => it.name === 'app_default')
  await deploy(file('web', more))
  const cached = table()?.services.find(({ name }) => name === 'app_web')?.virtualIp
  const balancer = () => virtualServices(table()!, 'n1')
  /** Returns the slots that the cached address leads to, or undefined if packets to it are lost. */
  const reached = () =>
    balancer()
      .find(({ address }) => address === cached)
      ?.backends.map(ip => table()?.endpoints.find(({ address }) => address === ip)?.names[0])
  return { cluster, deploy, balancer, reached }
}

t.test('the address leads to the successor for which the old service stops', async t => {
  const { cluster, deploy, reached } = await aProxiedSite(t)
  const { output } = await deploy(file('site'), '--detach')
  t.notMatch(output, /cached the virtual IP/)
  const seen = new Set<string | undefined>()
  for (let step = 0; step < 60; step++) {
    seen.add(reached()?.join())
    await cluster.run(SECOND / 2)
  }
  t.notOk(seen.has(undefined), 'the address never disappears')
  t.same(reached(), ['app_site.1'])
})

t.test('the address leads to a service that keeps the old name as an alias', async t => {
  const { deploy, reached } = await aProxiedSite(t, '')
  const { exit } = await deploy(file('site', 'networks: { default: { aliases: [web] } }', 'web'))
  t.same([exit, reached()], [0, ['app_site.1']])
})

t.test('the address returns when a failed rename is undone', async t => {
  const { cluster, deploy, reached } = await aProxiedSite(t)
  for (const node of cluster.nodes)
    node.outcome = task => (task.serviceName === 'app_site' ? TaskState.FAILED : TaskState.RUNNING)
  await deploy(file('site'), '--detach')
  await cluster.run(10 * SECOND)
  await deploy(file('web'))
  t.same(reached(), ['app_web.1'])
})

t.test('repeated renames do not use up the subnet', async t => {
  const { deploy, balancer } = await aProxiedSite(t)
  for (let count = 0; count < 9; count++) await deploy(file(`web${count}`, DATA, 'web'))
  t.equal(balancer().length, 8 + 1)
})

t.test('a plan marks the clients if the successor cannot take the address', async t => {
  const { deploy } = await aProxiedSite(t)
  const direct = file('site', `${DATA}, deploy: { endpoint_mode: dnsrr }`)
  const { output } = await deploy(direct, '--dry-run')
  t.match(output, /! interruption: .*cached the virtual IP of app_web/)
  t.notMatch(output, /no interruption/)
})
