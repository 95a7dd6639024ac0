// Goal: a limited role can neither divert the hosts' traffic with a subnet nor exhaust the pools.
// Method: create networks through each API with the tokens of several roles.
import t, { type Test } from 'tap'
import { byFamily } from '../../../../services/net/subnets.ts'
import { startTeams } from './teams.ts'

const OUTSIDE = { code: 'PermissionDenied', message: /--allowed-subnet-add/ }
const QUOTA = { code: 'ResourceExhausted', message: /--subnet-quota/ }

const network = (name: string, ...subnets: string[]) => ({
  spec: {
    annotations: { name },
    ipv6: subnets.some(subnet => subnet.includes(':')),
    ...byFamily(subnets.map(subnet => ({ subnet }))),
  },
})
const stack = (subnet: string) => ({
  name: 'shop',
  networks: [{ name: 'shop_lan', ...network('shop_lan', subnet) }],
  services: [{ annotations: { name: 'shop_web' }, task: { container: { image: 'web:1' } } }],
})

async function aCluster(t: Test) {
  const teams = await startTeams(t)
  const { store, admin } = teams
  await store.update(tx => {
    const cluster = tx.cluster()
    const spec = cluster.spec && { ...cluster.spec, defaultAddressPools: ['10.8.0.0/16'] }
    tx.update('cluster', { ...cluster, spec })
  })
  const setPolicy = (subnetPolicy: object | null) =>
    admin.call('updateCluster', { spec: { ...store.view(tx => tx.cluster().spec), subnetPolicy } })
  return { ...teams, setPolicy }
}

t.test('a chosen subnet must be in an allowed range', async t => {
  const { shop, ask, setPolicy, userOf, store } = await aCluster(t)
  await t.rejects(shop.call('createNetwork', network('shop_x', '10.8.1.0/24')), OUTSIDE)
  await setPolicy({ allowed: ['172.28.0.0/16', 'fd00:5::/32'] })
  await setPolicy(null)
  for (const subnet of ['192.0.2.0/24', '172.28.0.0/15', '2001:db8::/64']) {
    await t.rejects(shop.call('createNetwork', network('shop_a', subnet)), OUTSIDE)
    await t.rejects(shop.call('deployStack', stack(subnet)), OUTSIDE)
    const body = { Name: 'shop_a', EnableIPv6: true, IPAM: { Config: [{ Subnet: subnet }] } }
    t.match(await ask('POST /networks/create', { token: shop.token, body }), { status: 403 })
  }
  const deployer = await userOf('deployer')
  await t.rejects(deployer.call('createNetwork', network('lan', '192.0.2.0/24')), OUTSIDE)
  await t.rejects(
    shop.call('createNetwork', network('shop_a', 'fd00:5::/32')),
    /larger than a \/64/,
  )
  await shop.call('createNetwork', network('shop_a', '172.28.0.0/24', 'fd00:5::/64'))

  await shop.call('createNetwork', network('shop_b'))
  await store.update(tx =>
    tx.update('network', { ...tx.resolve('network', 'shop_b'), subnet: '10.8.0.0/20' }),
  )
  const add = (subnet: string) =>
    shop.call('addSubnets', { network: 'shop_b', subnets: [{ subnet }] })
  await t.rejects(add('192.0.2.0/24'), OUTSIDE)
  await t.resolves(add('172.28.1.0/24'))
})

t.test('an existing subnet can be deployed again', async t => {
  const { shop, admin } = await aCluster(t)
  await admin.call('deployStack', stack('192.0.2.0/24'))
  await t.resolves(shop.call('deployStack', stack('192.0.2.0/24')))
})

t.test('a role gets a quarter of a small pool', async t => {
  const { shop, teamOf, setPolicy } = await aCluster(t)
  await setPolicy({ allowed: ['10.0.0.0/8'] })
  await t.rejects(shop.call('createNetwork', network('shop_all', '10.8.0.0/16')), QUOTA)
  await shop.call('createNetwork', network('shop_two', '10.8.0.0/19'))
  await shop.call('createNetwork', network('shop_tiny', '10.8.32.0/29'))
  await shop.call('createNetwork', network('shop_auto'))
  await t.rejects(shop.call('createNetwork', network('shop_more')), QUOTA)
  await t.resolves((await teamOf('blog')).call('createNetwork', network('blog_a')))
  await setPolicy({ quota: 5 })
  await t.resolves(shop.call('createNetwork', network('shop_more')))
})

t.test('impossible subnets and invalid policies are rejected for administrators', async t => {
  const { admin, setPolicy } = await aCluster(t)
  const subnets = '127.0.0.0/24 0.0.0.0/8 169.0.0.0/8 224.0.0.0/24 255.255.255.0/24 ::/64 fe00::/7'
  for (const subnet of subnets.split(' '))
    await t.rejects(admin.call('createNetwork', network('a', subnet)), /are not routed/, subnet)
  await t.rejects(setPolicy({ allowed: ['10.0.0.0'] }), { code: 'InvalidArgument' })
})
