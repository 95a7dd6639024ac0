// Goal: a rename passes on everything that a service holds, including the host name of its data.
// Method: run the leader's loops with in-memory agents.
import t, { type Test } from 'tap'
import { make } from '../../../../proto/codec.ts'
import { MountType, type ServiceSpecInit, TaskState, v1 } from '../../../../proto/index.ts'
import { isDesired } from '../../../../services/task/task.ts'
import { caller } from '../../api/fixture.ts'
import { SECOND } from '../../world.ts'
import { aSite, spec } from './site.ts'

const data = (source: string, env: string[] = []) => ({
  task: { container: { env, mounts: [{ type: MountType.VOLUME, source, target: '/d' }] } },
})
const at = (address: string) => ({ task: { networks: [{ target: 'net', addresses: [address] }] } })
const joining = (name: string) => ({ task: { container: { networkMode: `service:${name}` } } })
const members = (names: string, more: ServiceSpecInit = {}) =>
  names.split(' ').map((name, index) => spec(name, 'v1', { ...data(`d${index}`), ...more }))

async function aShop(t: Test, ...services: ServiceSpecInit[]) {
  const site = await aSite(t)
  const { control, service, w } = site
  for (const name of ['d0', 'd1', 'd2'])
    await control.createVolume(
      make(v1.CreateVolumeRequest, { spec: { annotations: { name } } }),
      caller,
    )
  const net = { annotations: { name: 'net' }, ipam: [{ subnet: '10.9.0.0/24' }] }
  await control.createNetwork(make(v1.CreateNetworkRequest, { spec: net }), caller)
  await site.deploy(...services)
  const hostnames = (name: string) => w.running(service(name).id).map(it => it.storage?.hostname)
  return { ...site, hostnames }
}

const STACKS: Record<string, (name: string) => ServiceSpecInit[]> = {
  'static IP address': name => [spec(name, 'v1', at('10.9.0.50'))],
  'joins another': name => [spec('vpn', 'v1'), spec(name, 'v1', joining('vpn'))],
  'app joins': name => [spec(name, 'v1'), spec('app', 'v1', joining(name))],
  'is a job': name => [
    spec(name, 'v1', data('d0')),
    spec(`${name}-init`, 'v1', { ...data('d0'), replicatedJob: {} }),
  ],
}
for (const [reason, stack] of Object.entries(STACKS))
  t.test(`a serving service is renamed in one deploy: ${reason}`, async t => {
    const { deploy, images, hostnames, service, run } = await aShop(t, ...stack('old'))
    const names = hostnames('old')
    await deploy(...stack('new'))
    await run(15 * SECOND)
    t.same([images('new'), hostnames('new'), service('old')], [['v1'], names, undefined])
  })

t.test('a stopped stack can be renamed, and the rename rolled back', async t => {
  const { deploy, control, run, images } = await aShop(t, spec('old', 'v1', at('10.9.0.50')))
  await control.stopStack(make(v1.StackLifecycleRequest, { name: 'shop' }), caller)
  await run(10 * SECOND)
  await deploy(spec('new', 'v1', at('10.9.0.50')))
  t.same(images('new'), ['v1'])
  await control.rollBackStack(make(v1.RollBackStackRequest, { name: 'shop', revision: 1 }), caller)
  await run(15 * SECOND)
  t.same(images('old'), ['v1'])
})

t.test('a service whose static address is not needed serves until it is replaced', async t => {
  const routes = [{ host: 'a.test', port: 80 }]
  const { deploy, served } = await aShop(t, spec('old', 'v1', { ...at('10.9.0.50'), routes }))
  await deploy(spec('new', 'bad', { ...at('10.9.0.51'), routes }))
  t.same(served(), { 'a.test': 'v1:80' })
})

for (const [mode, more] of Object.entries({ replicated: {}, global: { global: {} } }))
  t.test(`the data of a ${mode} service keeps its host name`, async t => {
    const shape = { ...data('d0'), ...more }
    const { deploy, hostnames } = await aShop(t, spec('mq', 'v1', shape))
    const names = hostnames('mq')
    t.match(names, [/^mq-/])
    await deploy(spec('rabbit', 'v1', shape))
    await deploy(spec('dump', 'tool', shape), spec('broker', 'v1', shape))
    t.same(hostnames('broker'), names)
    t.match(hostnames('dump'), [/^dump-/])
  })

t.test('the members of a group are renamed, and the rename rolled back', async t => {
  const { deploy, images, control, run } = await aShop(t, ...members('a b c'))
  await deploy(...members('x b c'))
  t.same(images('x'), ['v1'])
  const labels = { 'skein.group.max-unavailable': '3' }
  await deploy(...members('p q r', { annotations: { labels } }))
  t.same(['p', 'q', 'r'].flatMap(images), ['v1', 'v1', 'v1'])
  await control.rollBackStack(make(v1.RollBackStackRequest, { name: 'shop', revision: 2 }), caller)
  await run(30 * SECOND)
  t.same(['x', 'b', 'c'].flatMap(images), ['v1', 'v1', 'v1'])
})

t.test('a rename that creates a group completes', async t => {
  const { deploy, images } = await aShop(t, ...members('a b'))
  await deploy(...members('x y z'))
  t.same(['x', 'y', 'z'].flatMap(images), ['v1', 'v1', 'v1'])
})

t.test('exchanging a sidecar for an unrelated one is not a rename', async t => {
  const { deploy, images } = await aShop(t, spec('vpn', 'v1'), spec('a', 'v1', joining('vpn')))
  await deploy(spec('vpn', 'v1'), spec('b', 'tool', joining('vpn')))
  t.same(images('b'), ['tool'])
})

t.test('a renamed member runs until the others are healthy', async t => {
  const { deploy, images, agent, service, run, w } = await aShop(t, ...members('a b c'))
  agent.outcome = task => (task.serviceName === 'x' ? TaskState.STARTING : TaskState.RUNNING)
  await deploy(...members('x b c'))
  await deploy(...members('x y c'))
  t.same(images('b'), ['v1'])
  await deploy(...members('x y z'))
  t.same(['b', 'c'].flatMap(images), ['v1', 'v1'])
  for (const task of w.store.view(tx => tx.tasksOfService(service('x').id)))
    agent.report(task, TaskState.RUNNING)
  await run(30 * SECOND)
  t.same([service('b'), service('c')], [undefined, undefined])
  t.same(['y', 'z'].flatMap(images), ['v1', 'v1'])
})

const GROUPED = { annotations: { labels: { 'skein.group': 'g' } } }
const MEMBERS: Record<string, (name: string, index: number) => ServiceSpecInit[]> = {
  'a static address': (name, index) => [
    spec(name, 'v1', { task: { ...data(`d${index}`).task, ...at(`10.9.0.5${index}`).task } }),
  ],
  'a static address and no data': (name, index) => [
    spec(name, 'v1', { ...GROUPED, ...at(`10.9.0.5${index}`) }),
  ],
  'a static address, among dependent members': (name, index) => {
    const next = String.fromCharCode(name.charCodeAt(0) + 1)
    const rollout = { dependsOn: index < 2 ? [{ service: next }] : [] }
    return [spec(name, 'v1', { ...GROUPED, ...at(`10.9.0.5${index}`), rollout })]
  },
  "another service's namespaces": (name, index) => [
    spec(`vpn${index}`, 'vpn'),
    spec(name, 'v1', {
      task: {
        container: { ...data(`d${index}`).task.container, networkMode: `service:vpn${index}` },
      },
    }),
  ],
  'namespaces that a member joins': (name, index) => [
    spec(name, 'vpn'),
    spec(`db${index}`, 'v1', { ...GROUPED, ...joining(name) }),
  ],
}
for (const [held, member] of Object.entries(MEMBERS))
  t.test(`a rollback stops one member at a time, if a rename passes on ${held}`, async t => {
    const { deploy, control, run, w, service } = await aShop(t, ...['a', 'b', 'c'].flatMap(member))
    await control.stopStack(make(v1.StackLifecycleRequest, { name: 'shop' }), caller)
    await run(10 * SECOND)
    await deploy(...['x', 'y', 'z'].flatMap(member))
    await run(90 * SECOND)
    const working = (): number =>
      w.store
        .view(tx => tx.list('task'))
        .filter(task => task.spec?.container?.image === 'v1' && isDesired(task))
        .filter(task => task.status?.state === TaskState.RUNNING).length
    let fewest = working()
    t.equal(fewest, 3)
    t.teardown(w.store.watch(() => void (fewest = Math.min(fewest, working()))))
    const request = make(v1.RollBackStackRequest, { name: 'shop', revision: 1 })
    await control.rollBackStack(request, caller)
    await run(120 * SECOND)
    t.same([fewest, working(), ['x', 'y', 'z'].filter(name => service(name))], [2, 3, []])
  })
