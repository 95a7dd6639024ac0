// Goal: across edits of networks and aliases, clients reach their own stack's server and no other.
// Method: run the leader's loops with an in-memory agent, and resolve names as its DNS server does.
import t, { type Test } from 'tap'
import { answer, nameTables } from '../../../../agent/network/dns/answer.ts'
import { make } from '../../../../proto/codec.ts'
import {
  DependencyCondition,
  EndpointMode,
  MountType,
  type ServiceSpecInit,
  UpdateOrder,
  v1,
} from '../../../../proto/index.ts'
import { seededRandom } from '../../../../runtime/random.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { caller } from '../../api/fixture.ts'
import { tablesAt } from '../../fake-agent.ts'
import { SECOND } from '../../world.ts'
import { aSite, spec } from './site.ts'

t.setTimeout(120_000)

const START_FIRST = { update: { order: UpdateOrder.START_FIRST } }
const HEALTHY = DependencyCondition.DEPENDENCY_HEALTHY
const on = (networks: string, alias: string) =>
  networks.split(' ').map(target => ({ target, aliases: [alias] }))
const app = (networks: string, image = 'v1', host = 'db') =>
  spec('s_app', image, {
    task: { networks: on(networks, 'app'), container: { env: [`URL=${host}`] } },
  })
const db = (networks: string, image = 'v1', alias = 'db') =>
  spec('s_db', image, { task: { networks: on(networks, alias) } })
const needs = (service: string) => ({ rollout: { dependsOn: [{ service }] } })
const named = (name: string) => ({ annotations: { name } })

/** Another stack has a `db` on the network `shared`. */
async function aShop(t: Test, ...first: ServiceSpecInit[]) {
  const site = await aSite(t)
  const { control, agent, w, service, run } = site
  await control.createNetwork(make(v1.CreateNetworkRequest, { spec: named('shared') }), caller)
  await control.createVolume(make(v1.CreateVolumeRequest, { spec: named('data') }), caller)
  const deployAs = async (name: string, services: ServiceSpecInit[]): Promise<string> => {
    const used = new Set(services.flatMap(it => it.task?.networks?.map(n => n.target ?? '') ?? []))
    const networks = [...used]
      .filter(each => each !== 'shared')
      .map(it => ({ name: it, spec: named(it) }))
    const request = make(v1.DeployStackRequest, { name, services, networks, prune: true })
    const { warnings, steps } = await control.deployStack(request, caller)
    await run(25 * SECOND)
    const details = (steps ?? []).flatMap(
      step => step.details?.map(text => `${step.name}: ${text}`) ?? [],
    )
    return [...details, ...(warnings ?? []).filter(each => !each.includes('has no tag'))].join('\n')
  }
  const deploy = (...services: ServiceSpecInit[]) => deployAs('s', services)
  await deployAs('other', [{ ...db('shared'), ...named('other_db') }])
  await deploy(...first)
  /** Returns the `service.network` that the app's tasks get for the name. */
  const resolve = (name = 'db'): string => {
    const tables = nameTables('n1', tablesAt(agent).networks.values())
    const addresses = w.running(service('s_app').id).flatMap(({ networks }) => {
      const found = answer({ name, type: 'A' }, networks[0]?.address ?? '', tables, seededRandom(1))
      return found.kind === 'addresses' ? found.addresses : []
    })
    return addresses
      .flatMap(address => tables.networks.flatMap(it => it.nameOf(address) ?? []))
      .join()
  }
  const networksOf = (name: string): string | undefined =>
    w.store.view(tx =>
      service(name)
        .spec?.task?.networks.map(it => nameOf(tx.get('network', it.target)))
        .join(' '),
    )
  /** Updates one service, as `docker stack deploy` does. */
  const update = async (next: ServiceSpecInit): Promise<string> => {
    const { id, spec: stored } = service(next.annotations?.name ?? '')
    const whole = { ...next, annotations: stored?.annotations ?? null }
    const request = make(v1.UpdateServiceRequest, { id, spec: whole })
    const { warnings } = await control.updateService(request, caller)
    await run(25 * SECOND)
    return (warnings ?? []).join('\n')
  }
  /** Sets the networks by ID, as `--network-rm` and `--network-add` do. */
  const edit = (next: ServiceSpecInit): Promise<string> => {
    const networks = (next.task?.networks ?? []).map(each => ({
      ...each,
      target: w.store.view(tx => tx.resolve('network', each.target ?? '').id),
    }))
    return update({ ...next, task: { ...next.task, networks } })
  }
  return { ...site, deploy, update, edit, resolve, networksOf }
}

t.test('a renamed network is left in that deploy, and the plan marks the gap', async t => {
  const { deploy, resolve, networksOf } = await aShop(t, app('a'), db('a'))
  const plan = await deploy(app('b'), db('b'))
  t.match(
    plan,
    /s_db: leaves network a\n.*no network in common with the old tasks of s_app.*list both/,
  )
  t.notMatch(plan, /loses its last/)
  t.same([resolve(), networksOf('s_db'), networksOf('s_app')], ['s_db.b', 'b', 'b'])
  t.equal(await deploy(app('b'), db('b')), '')
})

t.test('a network is renamed without a gap in two deploys, even if a service fails', async t => {
  for (const [client, server] of [
    ['slow', 'v1'],
    ['v1', 'slow'],
  ]) {
    const stack = (networks: string, ...images: (string | undefined)[]) =>
      [app(networks, images[0]), db(networks, images[1])].map(it => ({ ...it, ...START_FIRST }))
    const { deploy, resolve } = await aShop(t, ...stack('a'))
    for (const networks of ['a b', 'b']) {
      t.notMatch(await deploy(...stack(networks, client, server)), /in common/)
      t.match(resolve(), /^s_db/)
      await deploy(...stack(networks))
    }
    t.equal(resolve(), 's_db.b')
  }
})

t.test('a revision can be restored after its network is gone', async t => {
  const { deploy, resolve, run, control, w } = await aShop(t, app('a'), db('a'))
  for (const image of ['v1', 'v2']) {
    await deploy(app('b', image), db('b', image))
    await run(60 * SECOND)
  }
  t.same(
    w.store.view(tx => tx.byName('network', 'a')),
    [],
  )
  await control.rollBackStack(make(v1.RollBackStackRequest, { name: 's', revision: 1 }), caller)
  await run(25 * SECOND)
  t.equal(resolve(), 's_db.a')
})

t.test('an alias is dropped in that deploy, even if a variable has its name', async t => {
  const { deploy, resolve } = await aShop(t, app('a shared'), db('a'))
  t.match(await deploy(app('a shared'), db('a', 'v1', 'sql')), /s_db: is no longer reachable as db/)
  t.same(['db', 'sql'].map(resolve), ['', 's_db.a'])
})

t.test('a file separates two services, whatever their variables say', async t => {
  for (const [client, server, leaver, peer] of [
    ['a shared', 'b', 's_db', 's_app'],
    ['shared', 'a', 's_app', 's_db'],
  ] as const) {
    const { deploy, resolve, networksOf } = await aShop(t, app('a shared'), db('a'))
    const plan = await deploy(app(client), db(server))
    t.match(plan, `${leaver}: loses its last network in common with ${peer};`)
    t.notMatch(plan, `${peer}: loses`)
    t.same([resolve(), networksOf('s_app'), networksOf('s_db')], ['', client, server])
  }
})

t.test('a client restarts when a service that it depends on releases a virtual IP', async t => {
  const client = { ...app('a b', 'v1', ''), ...needs('s_db') }
  for (const next of [
    { ...db('b'), ...START_FIRST },
    { ...db('a b'), endpoint: { mode: EndpointMode.DNSRR } },
  ]) {
    const { deploy, resolve, w, service } = await aShop(t, client, db('a b'))
    const [task] = w.running(service('s_app').id)
    t.match(await deploy(client, next), /s_app: restarts after s_db, whose virtual IP/)
    t.not(w.running(service('s_app').id)[0]?.id, task?.id)
    t.match(resolve(), next.endpoint ? /^s_db/ : /^s_db\.b$/)
  }
})

t.test('any other service keeps running when its peer leaves a network', async t => {
  const { deploy, w, service } = await aShop(t, app('a b'), db('a b'))
  const tasks = w.running(service('s_db').id)
  t.match(await deploy(app('b'), db('a b')), /s_db may have cached; .* add s_app to .* depends_on/)
  t.same(w.running(service('s_db').id), tasks)
})

t.test("a renamed database's old name does not lead to another stack", async t => {
  const container = { mounts: [{ type: MountType.VOLUME, source: 'data', target: '/d' }] }
  const as = (name: string) =>
    spec(`s_${name}`, 'v1', { task: { container, networks: on('a', name) } })
  const { deploy, resolve } = await aShop(t, app('a shared'), as('db'))
  t.match(await deploy(app('a shared'), as('pg')), /s_app: db does not resolve.*full name/)
  t.same(['db', 'pg'].map(resolve), ['', 's_pg.a'])
})

t.test("a removed service's name does not lead to another stack", async t => {
  for (const isPruned of [true, false]) {
    const { deploy, resolve, control, run } = await aShop(t, app('a shared'), db('a'))
    if (isPruned) await deploy(app('a shared'))
    else await control.removeService({ id: 's_db' }, caller)
    await run(15 * SECOND)
    t.same(['db', 'tasks.db', 'db.shared', 'other_db'].map(resolve), [
      '',
      '',
      '',
      'other_db.shared',
    ])
    t.match(await deploy(app('a shared', 'v2')), /db does not resolve.*full name/)
    t.equal(resolve(), '')
  }
})

t.test('a former name stays reserved for services that join a shared network later', async t => {
  const { deploy, resolve } = await aShop(t, db('a'))
  await deploy(app('a', 'v1', ''))
  for (const image of ['v1', 'v2']) {
    await deploy(app('shared', image, ''))
    t.equal(resolve(), '')
  }
})

t.test("a former name does not lead to a stack that joins the client's network", async t => {
  const { deploy, resolve, control, run } = await aShop(t, app('a', 'v1', ''), db('a'))
  await deploy(app('a', 'v1', ''))
  const services = [{ ...db('a'), ...named('late_db') }]
  await control.deployStack(make(v1.DeployStackRequest, { name: 'late', services }), caller)
  await run(25 * SECOND)
  t.same(['db', 'late_db'].map(resolve), ['', 'late_db.a'])
})

t.test("a new stack gets another stack's name only if it does not have that name", async t => {
  const held = { ...db('a'), rollout: { dependsOn: [{ service: 's_init', condition: HEALTHY }] } }
  for (const [others, expected] of [
    [[], 'other_db.shared'],
    [[db('b')], ''],
    [[held, spec('s_init', 'slow')], ''],
  ] as const) {
    const { resolve } = await aShop(t, app('a shared'), ...others)
    t.equal(resolve(), expected)
  }
})

t.test("a rollback returns to another stack's service that its revision used", async t => {
  for (const network of ['shared', 'a']) {
    const { deploy, resolve, control, run } = await aShop(t, app('shared'))
    await deploy(app('shared'), db(network))
    t.notMatch(resolve(), /other/)
    await control.rollBackStack(make(v1.RollBackStackRequest, { name: 's', revision: 1 }), caller)
    await run(25 * SECOND)
    t.equal(resolve(), 'other_db.shared')
  }
})

t.test("a renamed service's name works until its client's old image is gone", async t => {
  const client = (image: string) => ({ ...app('a', image, ''), ...START_FIRST })
  const { deploy, resolve, run } = await aShop(t, client('v1'), db('a'))
  const server = { ...db('a', 'v1', 'sql'), ...named('s_sql') }
  for (const _ of [1, 2]) await deploy(client('slow'), server)
  t.equal(resolve(), 's_db.a')
  await deploy(client('v2'), server)
  await run(70 * SECOND)
  t.same([await deploy(client('v2'), server), resolve()], ['', ''])
})

t.test('only depends_on makes a service without a successor wait for its client', async t => {
  for (const isDeclared of [false, true]) {
    const client = { ...app('a'), ...START_FIRST, ...(isDeclared && needs('s_db')) }
    const { deploy, resolve } = await aShop(t, client, db('a'), spec('s_cron', 'v1'))
    const plan = await deploy({ ...app('a', 'slow', ''), ...START_FIRST }, spec('s_cron', 'v1'))
    t.match(plan, isDeclared ? /s_db: keeps serving until s_app/ : /s_app: loses s_db before/)
    t.equal(resolve(), isDeclared ? 's_db.a' : '')
  }
})

t.test('an update of one service applies its networks, by name or ID, and warns', async t => {
  for (const method of ['update', 'edit'] as const) {
    const shop = await aShop(t, app('a shared'), db('a b'))
    t.match(await shop[method](db('b')), /s_db: loses its last network in common with s_app/)
    t.same([shop.networksOf('s_db'), shop.resolve()], ['b', ''])
  }
})

t.test('an update of one service drops an alias that it exchanges', async t => {
  const { update, resolve } = await aShop(t, app('a shared'), db('a'))
  t.match(await update(db('a', 'v1', 'sql')), /no longer reachable as db/)
  t.same(['db', 'sql'].map(resolve), ['', 's_db.a'])
})

t.test('an update of one service names the clients that may have cached its address', async t => {
  const { edit } = await aShop(t, app('a b'), db('a b'))
  t.match(await edit(db('b')), /may have cached.*skein service update --force s_app/)
})

t.test('a service that waits for its turn in a stack removal keeps its names', async t => {
  const rollout = { dependsOn: [{ service: 's_app', condition: HEALTHY }] }
  const front = spec('s_front', 'v1', { rollout })
  const { control, service } = await aShop(t, app('a shared'), db('a'), front)
  await control.removeStack(make(v1.RemoveStackRequest, { name: 's' }), caller)
  t.ok(service('s_app').reservedNames.includes('db'))
})

t.test(
  'a service on a shared network does not store each name that a large stack has lost',
  async t => {
    const aliases = ['db', ...Array.from({ length: 70 }, (_, at) => `name${at}`)]
    const named = spec('s_db', 'v1', { task: { networks: [{ target: 'a', aliases }] } })
    const { control, run, service, resolve } = await aShop(t, app('a shared'), named)
    await control.removeService(make(v1.RemoveServiceRequest, { id: 's_db' }), caller)
    await run(10 * SECOND)
    const late = spec('late', 'v1', { task: { networks: on('shared', 'name7') } })
    await control.createService(make(v1.CreateServiceRequest, { spec: late }), caller)
    await run(10 * SECOND)
    t.same([service('s_app').reservedNames, resolve('db'), resolve('name7')], [['db'], '', ''])
  },
)

t.test("the tables list a large stack's names once, and not for each service", async t => {
  const many = Array.from({ length: 70 }, (_, at) =>
    spec(`s_w${at}`, 'v1', {
      replicated: { replicas: at < 3 ? 1 : 0 },
      task: { networks: [...on(`own${at % 20}`, `name${at}`), { target: 'shared' }] },
    }),
  )
  const { agent, resolve } = await aShop(t, app('a shared'), db('b'), ...many)
  const listed = JSON.stringify([...tablesAt(agent).networks.values()]).match(/"name69"/g) ?? []
  t.equal(listed.length, 1, 'only the table of the shared network has it')
  t.equal(resolve('db'), '')
})
