// Goal: across edits of networks and aliases, clients reach their own stack's server and no other.
// Method: run the leader's loops with an in-memory agent, and resolve names as its DNS server does.
import t, { type Test } from 'tap'
import { answer, nameTables } from '../../../../agent/network/dns/answer.ts'
import { make } from '../../../../proto/codec.ts'
import {
  DependencyCondition,
  MountType,
  type ServiceSpecInit,
  UpdateOrder,
  v1,
} from '../../../../proto/index.ts'
import { seededRandom } from '../../../../runtime/random.ts'
import { nameOf } from '../../../../services/model/object-names.ts'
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
    const { warnings } = await control.deployStack(request, caller)
    await run(25 * SECOND)
    return (warnings ?? []).filter(each => !each.includes('has no tag')).join('\n')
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
  const edit = (next: ServiceSpecInit, forceUpdate = 0): Promise<string> => {
    const networks = (next.task?.networks ?? []).map(each => ({
      ...each,
      target: w.store.view(tx => tx.resolve('network', each.target ?? '').id),
    }))
    return update({ ...next, task: { ...next.task, networks, forceUpdate } })
  }
  return { ...site, deploy, update, edit, resolve, networksOf }
}

t.test('a network is renamed in two deploys, so either service may fail to follow', async t => {
  for (const [client, server] of [
    ['slow', 'v1'],
    ['v1', 'slow'],
  ]) {
    const first = [app('a shared'), db('a')].map(it => ({ ...it, ...START_FIRST }))
    const { deploy, resolve, networksOf, run } = await aShop(t, ...first)
    const next = [app('b shared', client), db('b', server)].map(it => ({ ...it, ...START_FIRST }))
    t.match(await deploy(...next), /s_db: stays on network a/)
    t.equal(resolve(), 's_db.a')
    await deploy(app('b shared'), db('b'))
    await run(70 * SECOND)
    t.equal(await deploy(app('b shared'), db('b')), '')
    t.same([resolve(), networksOf('s_db'), networksOf('s_app')], ['s_db.b', 'b', 'b shared'])
  }
})

t.test('a revision with a kept network can be restored after the network is gone', async t => {
  const { deploy, resolve, run, control, w } = await aShop(t, app('a'), db('a'))
  for (const image of ['v1', 'v2', 'v3']) {
    await deploy(app('b', image), db('b', image))
    await run(60 * SECOND)
  }
  t.same(
    w.store.view(tx => tx.byName('network', 'a')),
    [],
  )
  await control.rollBackStack(make(v1.RollBackStackRequest, { name: 's', revision: 2 }), caller)
  await run(25 * SECOND)
  t.equal(resolve(), 's_db.a')
})

t.test('an alias works until no revision uses it', async t => {
  const { deploy, resolve, run } = await aShop(t, app('a'), db('a'))
  const next = [app('a', 'v1', 'db://db:db@sql/db'), db('a', 'v1', 'sql')]
  t.match(await deploy(...next), /keeps the alias db/)
  t.equal(resolve(), 's_db.a')
  await run(70 * SECOND)
  t.same([await deploy(...next), resolve()], ['', ''])
})

t.test('a file separates two services only if neither refers to the other', async t => {
  for (const next of [
    [app('a shared'), db('b')],
    [app('shared'), db('a')],
  ]) {
    const { deploy, resolve } = await aShop(t, app('a shared'), db('a'))
    t.match(await deploy(...next), /no network in common/)
    t.equal(resolve(), 's_db.a')
  }
  const unrelated = app('a shared', 'v1', '/db.py')
  const { deploy, resolve, networksOf } = await aShop(t, unrelated, db('a'))
  t.same([await deploy(unrelated, db('b')), networksOf('s_db'), resolve()], ['', 'b', ''])
})

t.test('a client restarts, and gets the address that stays, when its server leaves', async t => {
  const { deploy, resolve, w, service } = await aShop(t, app('a b'), db('a b'))
  const [task] = w.running(service('s_app').id)
  await deploy(app('a b'), { ...db('b', 'slow'), ...START_FIRST })
  t.not(w.running(service('s_app').id)[0]?.id, task?.id)
  t.equal(resolve(), 's_db.b')
})

t.test('a renamed database keeps the name that a client still has', async t => {
  const container = { mounts: [{ type: MountType.VOLUME, source: 'data', target: '/d' }] }
  const as = (name: string) =>
    spec(`s_${name}`, 'v1', { task: { container, networks: on('a', name) } })
  const { deploy, resolve } = await aShop(t, app('a shared'), as('db'))
  t.match(await deploy(app('a shared'), as('pg')), /s_pg: keeps the alias db/)
  t.equal(resolve(), 's_pg.a')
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
    t.match(await deploy(app('a shared', 'v2')), /refers to db.*full name/)
    t.equal(resolve(), '')
  }
})

t.test('a name that only the image has is released by the next update', async t => {
  const { deploy, resolve } = await aShop(t, app('shared', 'v1', ''), db('shared'))
  await deploy(app('shared', 'v1', ''))
  t.equal(resolve(), '')
  await deploy(app('shared', 'v2', ''))
  t.equal(resolve(), 'other_db.shared')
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
  const { deploy, resolve, control, run } = await aShop(t, app('shared'))
  await deploy(app('shared'), db('shared'))
  await control.rollBackStack(make(v1.RollBackStackRequest, { name: 's', revision: 1 }), caller)
  await run(25 * SECOND)
  t.equal(resolve(), 'other_db.shared')
})

t.test('a name that only the old image has works until that image is gone', async t => {
  const client = (image: string) => ({ ...app('a', image, ''), ...START_FIRST })
  for (const name of ['s_db', 's_sql']) {
    const { deploy, resolve, run } = await aShop(t, client('v1'), db('a'))
    const server = { ...db('a', 'v1', 'sql'), ...named(name) }
    for (const _ of [1, 2]) await deploy(client('slow'), server)
    t.equal(resolve(), 's_db.a')
    await deploy(client('v2'), server)
    await run(70 * SECOND)
    t.same([await deploy(client('v2'), server), resolve()], ['', ''])
  }
})

t.test('a service that is pruned without a successor does not wait for a new image', async t => {
  const { deploy, service } = await aShop(t, app('a', 'v1', ''), db('a'), spec('s_cron', 'v1'))
  await deploy(app('a', 'slow', ''), spec('s_cron', 'v1'))
  t.equal(service('s_db'), undefined)
})

t.test('services that change networks one by one stay connected', async t => {
  const next = [app('shared', 'v1', ''), db('shared')]
  for (const order of [next, next.toReversed()]) {
    const { update, resolve, networksOf, run } = await aShop(t, app('a', 'v1', ''), db('a'))
    for (const each of [...order, ...order]) {
      await update(each)
      t.match(resolve(), /^s_db/)
      await run(70 * SECOND)
    }
    t.same(['s_app', 's_db'].map(networksOf), ['shared', 'shared'])
  }
})

t.test('an update keeps an alias that it exchanges', async t => {
  const { update, resolve } = await aShop(t, app('a'), db('a b'))
  await update(db('a b', 'v1', 'sql'))
  t.equal(resolve(), 's_db.a')
  await update(spec('s_app', 'v1', { task: { networks: on('a', 'db') } }))
  t.equal(resolve(), 's_app.a', 'the alias yields to a service that declares it')
})

t.test('a server that only drops a network waits for its client to follow', async t => {
  const { update, resolve, networksOf, run } = await aShop(t, app('a', 'v1', ''), db('a b'))
  for (const each of [db('b'), app('b', 'v1', ''), db('b')]) {
    await update(each)
    t.match(resolve(), /^s_db/)
    await run(70 * SECOND)
  }
  t.same(['s_app', 's_db'].map(networksOf), ['b', 'b'])
})

t.test('--network-rm needs --force only if it separates a client from its server', async t => {
  for (const next of [db('b'), db('b shared'), app('shared')]) {
    const { edit, resolve } = await aShop(t, app('a'), db('a b'))
    t.match(await edit(next), /stays on network a.*--force --network-rm a/)
    t.equal(resolve(), 's_db.a')
    t.notMatch(await edit(next, 1), /stays/)
    t.equal(resolve(), '')
  }
  for (const networks of ['b', 'b shared']) {
    const { edit, networksOf } = await aShop(t, app('a', 'v1', ''), db('a b'))
    await edit(db(networks))
    t.equal(networksOf('s_db'), networks)
  }
})

t.test('a service that waits for its turn in a stack removal keeps its names', async t => {
  const rollout = { dependsOn: [{ service: 's_app', condition: HEALTHY }] }
  const front = spec('s_front', 'v1', { rollout })
  const { control, service } = await aShop(t, app('a shared'), db('a'), front)
  await control.removeStack(make(v1.RemoveStackRequest, { name: 's' }), caller)
  t.ok(service('s_app').reservedNames.includes('db'))
})
