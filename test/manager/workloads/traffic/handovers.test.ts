// Goal: whatever a file gives to another service passes to it in that deploy, as the plan says.
// Method: run the leader's loops with in-memory agents, and check every state of the store.
import t, { type Test } from 'tap'
import { make } from '../../../../proto/codec.ts'
import {
  type DeployStackResponseInit,
  MountType,
  PublishMode,
  type ServiceSpecInit,
  type Task,
  TaskState,
  UpdateOrder,
  v1,
} from '../../../../proto/index.ts'
import { aSpec, caller } from '../../api/fixture.ts'
import { SECOND } from '../../world.ts'
import { aCluster } from '../rollout/cluster.ts'
import { aSite, spec } from './site.ts'

const port = (published: number, target: number, mode = PublishMode.INGRESS) => ({
  endpoint: { ports: [{ published, target, mode }] },
})
const at = (address: string) => ({ task: { networks: [{ target: 'net', addresses: [address] }] } })
const MOUNTS = [{ type: MountType.VOLUME, source: 'data', target: '/d' }]
const DATA = { task: { container: { mounts: MOUNTS } } }
const STARTS_FIRST = { update: { order: UpdateOrder.START_FIRST } }
const needs = (service: string) => ({ rollout: { dependsOn: [{ service }] } })
const isUp = ({ status }: Task): boolean =>
  status?.state === TaskState.STARTING || status?.state === TaskState.RUNNING

function planOf({ steps }: DeployStackResponseInit, name: string): string {
  const step = steps?.find(each => each.name === name)
  return [...(step?.details ?? []), ...(step?.marks ?? []).map(it => `! ${it.text}`)].join('\n')
}

async function aShop(t: Test, ...services: ServiceSpecInit[]) {
  const site = await aSite(t)
  const { control, w, run, served } = site
  const volume = { spec: { annotations: { name: 'data' } } }
  await control.createVolume(make(v1.CreateVolumeRequest, volume), caller)
  const net = { annotations: { name: 'net' }, ipam: [{ subnet: '10.9.0.0/24' }] }
  await control.createNetwork(make(v1.CreateNetworkRequest, { spec: net }), caller)
  await site.deploy(...services)
  const seen = { writers: 0 }
  const count = (): number =>
    w.store.view(tx => tx.list('task')).filter(it => isUp(it) && it.spec?.container?.mounts.length)
      .length
  t.teardown(w.store.watch(() => void (seen.writers = Math.max(seen.writers, count()))))
  /** Deploys, and returns the backends that each port has had since, in order. */
  const change = async (...next: ServiceSpecInit[]) => {
    const request = make(v1.DeployStackRequest, { name: 'shop', services: next, prune: true })
    const plan = await control.deployStack(request, caller)
    const backends: Record<string, string[]> = Object.fromEntries(
      Object.keys(served()).map(key => [key, []]),
    )
    for (let step = 0; step < 160; step++) {
      await run(SECOND / 4)
      const now = served()
      for (const [key, list] of Object.entries(backends))
        for (const each of (now[key] ?? '').split(',')) if (!list.includes(each)) list.push(each)
    }
    return { plan, backends }
  }
  const records = () =>
    w.store.view(tx => tx.list('service')).flatMap(it => [...it.movingPorts, ...it.predecessors])
  return { ...site, change, seen, records }
}

const API = spec('api', 'v1', { ...STARTS_FIRST, ...port(8080, 80) })
const BEHIND = spec('api', 'v2', STARTS_FIRST)

for (const [name, more] of Object.entries({ 'a proxy': {}, 'a dependent proxy': needs('api') }))
  t.test(`a port moves to ${name} without a gap`, async t => {
    const { change, served, records } = await aShop(t, API)
    const { plan, backends } = await change(
      spec('proxy', 'p1', { ...port(8080, 90), ...more }),
      BEHIND,
    )
    t.notOk(backends[8080]?.includes(''))
    t.same([served(), records()], [{ 8080: 'p1:90' }, []])
    t.match(planOf(plan, 'proxy'), /port 8080 from api once it is ready[^!]*$/)
  })

t.test('a port stays with new tasks of its service until a successor works', async t => {
  const { change, served, control, records } = await aShop(t, API)
  await change(BEHIND, spec('proxy', 'bad', port(8080, 90)))
  t.same(served(), { 8080: 'v2:80' })
  const outsider = make(v1.CreateServiceRequest, { spec: aSpec('outsider', port(8080, 80)) })
  await t.rejects(control.createService(outsider, caller), /already in use/)
  await change(BEHIND, spec('other', 'slow', port(8080, 90)))
  t.same(served(), { 8080: 'v2:80' }, 'it follows a later deploy')
  const { backends } = await change(API)
  t.same([backends[8080]?.includes(''), served(), records()], [false, { 8080: 'v1:80' }, []])
})

t.test('a port moves from a service that waits for its successor', async t => {
  const { change, served, records } = await aShop(t, API)
  const { backends } = await change(
    { ...BEHIND, ...needs('proxy') },
    spec('proxy', 'p1', port(8080, 90)),
  )
  t.same([backends[8080]?.includes(''), served(), records()], [false, { 8080: 'p1:90' }, []])
})

t.test('a file that publishes a port twice is still rejected', async t => {
  const { deploy } = await aShop(t, API)
  await t.rejects(deploy(spec('proxy', 'p1', port(8080, 90)), API), /in use by service 'api'/)
})

const { HOST, INGRESS } = PublishMode
for (const modes of [
  [INGRESS, INGRESS],
  [HOST, HOST],
  [HOST, INGRESS],
])
  t.test(`two services swap ports of the modes ${modes.join()}`, async t => {
    const file = (a: 0 | 1, b: 0 | 1) => [
      spec('a', 'a', { ...STARTS_FIRST, ...port(8080 + a, 80, modes[a]) }),
      spec('b', 'b', { ...STARTS_FIRST, ...port(8080 + b, 90, modes[b]) }),
    ]
    const { change, w, service, records, served } = await aShop(t, ...file(0, 1))
    const { backends } = await change(...file(1, 0))
    const declared = ['a', 'b'].map(name =>
      w.running(service(name).id).map(task => task.endpoint?.spec?.ports[0]?.published),
    )
    t.same([declared, records()], [[[8081], [8080]], []])
    if (modes[1] === INGRESS) t.equal(served()[8081], 'a:80')
    if (modes[0] === INGRESS) t.same(backends, { 8080: ['a:80', 'b:90'], 8081: ['b:90', 'a:80'] })
  })

for (const [name, more] of Object.entries({ services: {}, 'dependent services': needs('b') }))
  t.test(`two ${name} swap addresses`, async t => {
    const file = (a: number, b: number) => [
      spec('a', 'a', { ...at(`10.9.0.${a}`), ...more }),
      spec('b', 'b', at(`10.9.0.${b}`)),
    ]
    const { change, w, service, records } = await aShop(t, ...file(50, 51))
    const { plan } = await change(...file(51, 50))
    const addresses = ['a', 'b']
      .flatMap(it => w.running(service(it).id))
      .map(it => it.networks[0]?.address)
    t.same([addresses, records()], [['10.9.0.51', '10.9.0.50'], []])
    t.match(planOf(plan, 'a'), /! b stops serving before a starts.*address 10.9.0.51/)
  })

t.test('an address stays with its service while the successor has no node', async t => {
  const { change, images } = await aShop(t, spec('old', 'v1', at('10.9.0.50')))
  const placement = { constraints: ['node.hostname==none'] }
  await change(spec('new', 'v1', { task: { ...at('10.9.0.50').task, placement } }))
  t.same(images('old'), ['v1'])
})

const DATA_MOVES: Record<string, readonly [ServiceSpecInit[], ServiceSpecInit[]]> = {
  'from a pruned service to an existing one': [[spec('app', 'v1', DATA), spec('db', 'd1')], []],
  'from a service that stays': [[spec('app', 'v1', DATA)], [spec('app', 'v2')]],
  'from a service that waits for its successor': [
    [spec('app', 'v1', DATA)],
    [spec('app', 'v2', needs('db'))],
  ],
}
for (const [name, [before, rest]] of Object.entries(DATA_MOVES))
  t.test(`a volume passes ${name}, and has one writer`, async t => {
    const { change, images, seen, records, w } = await aShop(t, ...before)
    const { plan } = await change(...rest, spec('db', 'd2', DATA))
    const running = w.store.view(tx => tx.list('task')).filter(isUp)
    t.same(
      [images('db'), running.length, seen.writers, records()],
      [['d2'], rest.length + 1, 1, []],
    )
    t.match(planOf(plan, 'db'), /volume data from app, which stops once the new task is prepared/)
  })

t.test('an existing successor keeps its old task until it can start the new one', async t => {
  const { change, images } = await aShop(t, spec('app', 'v1', DATA), spec('db', 'd1'))
  const placement = { constraints: ['node.hostname==none'] }
  await change(spec('db', 'd2', DATA), spec('dump', 'v1', { task: { ...DATA.task, placement } }))
  t.same(['app', 'db'].flatMap(images), ['v1', 'd1'])
  await change(spec('db', 'd2', DATA))
  t.same(images('db'), ['d2'])
})

for (const [name, held] of Object.entries({
  'a port': port(8080, 80),
  'an address': at('10.9.0.50'),
  'a volume': DATA,
}))
  for (const rest of [[], [spec('app', 'v1')]])
    t.test(
      `an atomic deploy returns ${name} to a ${rest[0] ? 'kept' : 'pruned'} service`,
      async t => {
        const { control, run, images, seen, records, service, served } = await aShop(
          t,
          spec('app', 'v1', held),
        )
        const before = served()
        const services = [...rest, spec('next', 'v1', held), spec('broken', 'bad')]
        const request = { name: 'shop', services, prune: true, atomic: true }
        await control.deployStack(make(v1.DeployStackRequest, request), caller)
        await run(120 * SECOND)
        t.same(
          [images('app'), service('next'), served(), records()],
          [['v1'], undefined, before, []],
        )
        t.ok(seen.writers <= 1)
      },
    )

t.test('a rename that is corrected waits for an old task in any slot', async t => {
  const { change, seen, images, w, service } = await aShop(t, spec('db', 'v1', DATA))
  const [task] = w.running(service('db').id)
  await w.store.update(tx => tx.update('task', { ...tx.resolve('task', task?.id ?? ''), slot: 2 }))
  const placement = { constraints: ['node.hostname==none'] }
  await change(spec('pg', 'v1', { task: { ...DATA.task, placement } }))
  await change(spec('sql', 'v1', DATA))
  t.same([images('sql'), seen.writers], [['v1'], 1])
})

/** Three replicas on three nodes, each with its own copy of the volume. */
async function aDatabase(t: Test) {
  const { w, control } = await aCluster(t, ['n1', 'n2', 'n3'])
  const volume = { spec: { annotations: { name: 'data' } } }
  await control.createVolume(make(v1.CreateVolumeRequest, volume), caller)
  const deploy = (name: string, replicas = 3) => {
    const task = { ...DATA.task, placement: { preferences: [{ spread: 'node.labels.zone' }] } }
    const services = [spec(name, 'v1', { task, replicated: { replicas } })]
    return control.deployStack(
      make(v1.DeployStackRequest, { name: 'shop', services, prune: true }),
      caller,
    )
  }
  await deploy('db')
  await w.run(30 * SECOND)
  const up = () => w.store.view(tx => tx.list('task')).filter(isUp)
  const slots = () =>
    up()
      .map(it => `${it.slot} ${it.nodeId} ${it.storage?.hostname}`)
      .toSorted()
  const seen = { fewest: 3, hasTwoWriters: false }
  const stop = w.store.watch(() => {
    seen.fewest = Math.min(seen.fewest, up().length)
    seen.hasTwoWriters ||= new Set(up().map(({ nodeId }) => nodeId)).size < up().length
  })
  t.teardown(stop)
  const owners = () =>
    w.store.view(tx =>
      tx
        .list('volume')[0]
        ?.copies.map(it => it.owner)
        .toSorted(),
    )
  const until = async (name: string): Promise<void> => {
    for (let step = 0; step < 240 && !up().some(it => it.serviceName === name); step++)
      await w.run(SECOND / 4)
  }
  return { w, deploy, slots, seen, owners, until, before: slots() }
}

t.test('each copy and host name goes to the same slot, one slot at a time', async t => {
  const { w, deploy, slots, seen, owners, before } = await aDatabase(t)
  await deploy('pg')
  await w.run(90 * SECOND)
  t.same([slots(), seen], [before, { fewest: 2, hasTwoWriters: false }])
  t.same(owners(), ['pg.1', 'pg.2', 'pg.3'])
})

for (const name of ['db', 'sql'])
  t.test(`a rename that has passed one slot is changed to ${name}`, async t => {
    const { w, deploy, slots, seen, owners, until, before } = await aDatabase(t)
    await deploy('pg')
    await until('pg')
    await deploy(name)
    await w.run(120 * SECOND)
    t.same([slots(), seen], [before, { fewest: 2, hasTwoWriters: false }])
    t.same(owners(), [`${name}.1`, `${name}.2`, `${name}.3`])
  })

t.test('a rename completes after an earlier leader has dropped the pairing of slots', async t => {
  const { w, deploy, slots, seen, until, before } = await aDatabase(t)
  await deploy('pg')
  await until('pg')
  await w.store.update(tx => {
    for (const each of tx.list('service')) {
      const predecessors = each.predecessors.map(({ serviceId, aliases }) => ({
        serviceId,
        aliases,
        slots: [],
        mounts: [],
      }))
      tx.update('service', { ...each, predecessors, keptGroup: null })
    }
  })
  await w.run(90 * SECOND)
  const names = w.store.view(tx => tx.list('service')).map(it => it.spec?.annotations?.name)
  t.same([slots(), seen.hasTwoWriters, names], [before, false, ['pg']])
})
