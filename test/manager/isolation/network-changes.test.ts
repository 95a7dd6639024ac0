// Goal: a user who is limited to a stack can change its networks, and reaches no other by doing so.
// Method: deploy through the real authorization, and look at the tasks' networks after every write.
import t, { type Test } from 'tap'
import { make } from '../../../proto/codec.ts'
import { TaskState, v1 } from '../../../proto/index.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { SECOND } from '../world.ts'
import { aLeader, MINUTE } from './fixture.ts'

const subnet = (cidr: string): string => `ipam: { config: [{ subnet: ${cidr} }] }`
const SHOP = subnet('172.28.1.0/24')
const BLOG = subnet('172.28.9.0/24')

const file = (settings: string): string => `services:
  db: { image: "store:1", networks: [lan] }
  web: { image: "web:1", networks: [lan] }
networks: { lan: { ${settings} } }`

async function twoStacks(t: Test) {
  const { w, call, deploy, bob, user, run, running } = await aLeader(t, ['n1', 'n2'])
  const { store } = w
  const subnetPolicy = { allowed: ['172.28.0.0/16'] }
  await store.update(tx => {
    const spec = make(v1.ClusterSpec, { ...tx.cluster().spec, subnetPolicy })
    tx.update('cluster', { ...tx.cluster(), spec })
  })
  const eve = await user('eve', { stacks: ['blog'] })
  await deploy(eve, 'blog', file(`attachable: true, ${BLOG}`))
  await deploy(bob, 'shop', file(SHOP))
  await run(30 * SECOND)

  const tasksOf = (stack: string) => [...running(`${stack}_db`), ...running(`${stack}_web`)]
  const networksOf = (stack: string) =>
    store.view(tx => tx.list('network')).filter(each => nameOf(each).startsWith(stack))
  const stateOf = (stack: string) => ({
    networks: networksOf(stack),
    tasks: tasksOf(stack).map(({ id }) => id),
  })
  /** Each entry names the stack of a task, and the owner of a network on which it has run. */
  const attachments = new Set<string>()
  const record = (): void =>
    store.view(tx => {
      for (const { serviceName, status, networks } of tx.list('task'))
        for (const { networkId } of status?.state === TaskState.RUNNING ? networks : [])
          attachments.add(`${serviceName.split('_')[0]} on ${tx.get('network', networkId)?.owner}`)
    })
  t.teardown(store.watch(record))
  const change = async (settings: string): Promise<void> => {
    await deploy(bob, 'shop', file(settings))
    await run(2 * MINUTE)
  }
  return { call, deploy, bob, eve, change, tasksOf, networksOf, stateOf, attachments }
}

t.test('a limited user changes a network in place, and replaces it', async t => {
  const { call, bob, change, tasksOf, networksOf, stateOf, attachments } = await twoStacks(t)
  const [shop, blog] = [stateOf('shop'), stateOf('blog')]
  await change(`attachable: true, ${SHOP}`)
  t.match(networksOf('shop'), [{ id: shop.networks[0]?.id, spec: { attachable: true } }])
  t.same(stateOf('shop').tasks, shop.tasks)

  const expectSubnet = (cidr: string): void => {
    const networks = networksOf('shop')
    t.same(
      networks.map(each => [nameOf(each), each.subnet, each.owner]),
      [['shop_lan', cidr, 'shop']],
    )
    t.same(
      tasksOf('shop').map(task => task.networks.map(({ networkId }) => networkId)),
      [[networks[0]?.id], [networks[0]?.id]],
    )
  }
  // The services move to the first subnet one by one, and stop together for the overlapping one.
  for (const cidr of ['172.28.2.0/24', '172.28.2.0/23']) {
    await change(subnet(cidr))
    expectSubnet(cidr)
  }
  t.same([...attachments].toSorted(), ['blog on blog', 'shop on shop'])
  t.same(stateOf('blog'), blog)
  await t.rejects(call(bob, 'getNetwork', { id: 'blog_lan' }), { code: 'NotFound' })
})

t.test("a change cannot take another stack's network or addresses", async t => {
  const { change, stateOf } = await twoStacks(t)
  const before = [stateOf('shop'), stateOf('blog')]
  const blogId = before[1]?.networks[0]?.id
  const rejections: Record<string, RegExp> = {
    [BLOG]: /overlaps/,
    [subnet('172.28.0.0/20')]: /overlaps/,
    [subnet('192.0.2.0/24')]: /outside the allowed ranges/,
    [`name: blog_lan, ${SHOP}`]: /blog_lan/,
    'name: blog_lan, external: true': /blog_lan/,
    [`name: ${blogId}, external: true`]: /not found/,
  }
  for (const [settings, message] of Object.entries(rejections))
    await t.rejects(change(settings), { message }, settings)
  t.same([stateOf('shop'), stateOf('blog')], before)
})

t.test('a network that has become attachable stays closed to other stacks', async t => {
  const { deploy, eve, change, networksOf } = await twoStacks(t)
  await change(`attachable: true, ${subnet('172.28.2.0/24')}`)
  const joining = file(`name: ${networksOf('shop')[0]?.id}, external: true`)
  await t.rejects(deploy(eve, 'blog', joining), { code: 'NotFound' })
})
