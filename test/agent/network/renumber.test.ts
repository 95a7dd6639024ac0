// Goal: a node serves and isolates both ingress networks while one is retiring.
// Method: inspect the rules of a plan, and run a node's network layer against a model kernel.
import t from 'tap'
import { nftTables } from '../../../agent/network/nft/tables.ts'
import { planNetworks } from '../../../agent/network/plan/plan.ts'
import { aState, aTable, aTask, ingress } from './builders.ts'
import { World } from './world.ts'

const retiring = ingress({ retiring: true })
const current = aTable(8, ['h1', 'h2'], {
  ingress: true,
  services: retiring.services,
  endpoints: [aTask('c', '10.8.0.3', 'h2', { serviceId: 'web' })],
})

t.test('a port leads to both subnets, and tasks are isolated in both', async t => {
  const rules = JSON.stringify(nftTables(planNetworks(aState([retiring, current]), 1_500)))
  for (const k of [7, 8]) {
    t.match(rules, `: 10.${k}.0.3 . 80`)
    t.match(rules, `ip daddr 10.${k}.0.0/24 ip daddr != @gateways drop`)
    t.match(rules, `ovb100${k}\\" jump to_ingress`)
  }
})

t.test('replies leave through their own network', async t => {
  const w = new World()
  const routesWith = async (...tables: (typeof current)[]): Promise<string[]> => {
    w.networks.update(aState(tables))
    await w.pass(100)
    t.strictSame(w.networks.applied().problems, [])
    return [...w.kernel.ownRoutes.values()].map(({ table, dev }) => `${table} ${dev}`).sort()
  }
  t.strictSame(await routesWith(ingress()), ['4790 ovb1007'])
  t.strictSame(await routesWith(retiring), ['4789 ovb1007'])
  t.strictSame(await routesWith(retiring, current), ['4789 ovb1007', '4790 ovb1008'])
  t.match([...w.kernel.rules].join(), 'lookup 4789 from 10.7.0.0/24')
  t.strictSame(await routesWith(current), ['4790 ovb1008'])
  t.equal(w.kernel.rules.size, 1)
  await w.networks.stop()
})
