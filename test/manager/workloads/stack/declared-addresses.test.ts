// Goal: a static address that a deploy adds is taken from whatever had it dynamically in the stack.
// Method: deploy to in-memory agents, declare an allocated address, and compare the running tasks.
import t from 'tap'
import { UpdateOrder, v1 } from '../../../../proto/index.ts'
import { caller } from '../../api/fixture.ts'
import { SECOND } from '../../world.ts'
import { after, aNetworkedStack, attached, FIRST, NET, shop } from './network-fixture.ts'

type Stack = Awaited<ReturnType<typeof aNetworkedStack>>

const tasksOf = (s: Stack, name: string) => s.live().filter(task => task.serviceName === name)
const addressOf = (s: Stack, name: string) => tasksOf(s, name)[0]?.networks[0]?.address ?? ''
const virtualIpOf = (s: Stack, name: string) => s.service(name).endpoint?.virtualIps[0]?.address
const idsOf = (s: Stack, name: string) => tasksOf(s, name).map(({ id }) => id)
const dnsAt = (address = '') => attached('dns', {}, 'v1', address)

t.test('a virtual IP moves, and only its declared clients restart', async t => {
  const services = [attached('db'), attached('web', after('db')), attached('other')]
  const s = await aNetworkedStack(t, services)
  const address = virtualIpOf(s, 'db')
  const [db, web, other] = ['db', 'web', 'other'].map(name => idsOf(s, name))
  const { step } = await s.change(FIRST, [...services, dnsAt(address)])
  t.equal(addressOf(s, 'dns'), address)
  t.match(virtualIpOf(s, 'db'), /^10\.1\.0\./)
  t.not(virtualIpOf(s, 'db'), address)
  t.match(step('db').details, [/another virtual IP, because dns declares/, /other may have cached/])
  t.match(step('web').details, [/restarts after db/])
  t.same([idsOf(s, 'db'), idsOf(s, 'other')], [db, other])
  t.notSame(idsOf(s, 'web'), web)
})

t.test("a service may declare its own virtual IP as its task's address", async t => {
  const s = await aNetworkedStack(t, [dnsAt()])
  const address = virtualIpOf(s, 'dns')
  await s.change(FIRST, [dnsAt(address)])
  t.equal(addressOf(s, 'dns'), address)
})

for (const [title, labels] of [
  ['a replica', {}],
  ['a member of a group', { 'skein.group': 'web' }],
] as const)
  t.test(`${title} gives up its address, and no other task is replaced`, async t => {
    const update = { order: UpdateOrder.START_FIRST }
    const more = { replicated: { replicas: 3 }, update, annotations: { name: 'web', labels } }
    const web = attached('web', more)
    const s = await aNetworkedStack(t, [web])
    t.equal(Boolean(s.service('web').identities), 'skein.group' in labels)
    const [address, [, ...others]] = [addressOf(s, 'web'), idsOf(s, 'web')]
    const { step } = await s.change(FIRST, [web, dnsAt(address)])
    t.match(step('web').details, [/replaces web\.\d, because dns declares/])
    const { START_FIRST, STOP_FIRST } = v1.ServiceEffects.Order
    t.equal(step('web').effects?.order, 'skein.group' in labels ? STOP_FIRST : START_FIRST)
    t.equal(addressOf(s, 'dns'), address)
    t.equal(idsOf(s, 'web').length, 3)
    t.same(
      idsOf(s, 'web').filter(id => others.includes(id)),
      others,
    )
  })

t.test("a node's gateway gives way to a declared address in a marked step", async t => {
  const s = await aNetworkedStack(t)
  const address = s.networks()[0]?.gateways[0]?.address
  const { step } = await s.change(FIRST, [...shop(), dnsAt(address)])
  t.equal(step(NET).marks.length, 1)
  t.same([addressOf(s, 'dns'), s.live().length], [address, 4])
})

t.test('a workload outside the stack keeps its address, and the plan names it', async t => {
  const s = await aNetworkedStack(t)
  await s.control.createService({ spec: attached('guest') }, caller)
  await s.run(5 * SECOND)
  const [address, ids] = [virtualIpOf(s, 'guest'), idsOf(s, 'guest')]
  const { steps } = await s.start([...shop(), dnsAt(address)], s.request(FIRST))
  await s.run(5 * SECOND)
  t.match(steps?.find(({ name }) => name === 'dns')?.blocked, /in use by service guest/)
  t.same([virtualIpOf(s, 'guest'), idsOf(s, 'guest')], [address, ids])
})
