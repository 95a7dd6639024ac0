// Goal: a rename without --prune says how to finish it, whatever the old service holds.
// Method: deploy with the real CLI to simulated nodes.
import t from 'tap'
import { aCluster } from './cluster.ts'

const HOLDINGS = {
  'a port': 'ports: ["8080:80"]',
  'a host port': 'ports: [{ target: 80, published: 8080, mode: host }]',
  'a route': 'x-skein: { routes: [{ host: shop.example, port: 80 }] }',
  'a static address': 'networks: { default: { ipv4_address: 10.200.0.9 } }',
}

const file = (name: string, holding: string) => ({
  'compose.yml': `services: { ${name}: { image: "web:1", ${holding} } }
networks: { default: { ipam: { config: [{ subnet: 10.200.0.0/24 }] } } }`,
})

for (const [what, holding] of Object.entries(HOLDINGS))
  t.test(what, async t => {
    const cluster = await aCluster(t, { nodes: [{}] })
    await cluster.deploy(file('web', holding))
    const { exit, output } = await cluster.deploy(file('site', holding))
    t.not(exit, 0)
    t.match(output, /--prune/)
    t.notMatch(output, /service rollback/, 'a new service has no revision to return to')
    t.equal((await cluster.deploy(file('site', holding), '--prune')).exit, 0)
  })
