// Goal: a restart replaces running tasks and nothing else.
// Method: run the leader's loops and the Control API with in-memory agents in virtual time.
import t from 'tap'
import { make } from '../../../../proto/codec.ts'
import { UpdateOrder, v1 } from '../../../../proto/index.ts'
import { LOCAL } from '../drain/cluster.ts'
import { MINUTE, SHOP, ONCE, NEEDS_DB, spec, aShop, MIXED } from './lifecycle-fixture.ts'

t.test('a restart replaces running tasks, and repeats no job, hook or canary', async t => {
  const rollout = {
    dependsOn: [NEEDS_DB],
    before: { command: ['migrate'] },
    canary: { tasks: 1, manual: true },
  }
  const update = { order: UpdateOrder.START_FIRST, parallelism: 1 }
  const app = spec('app', { rollout, update })
  const shop = await aShop(t, [...MIXED, spec('db'), app])
  const [before, since] = [shop.running(), shop.mark()]
  const { services } = await shop.settled(shop.control.restartStack(SHOP, LOCAL), 2 * MINUTE)
  t.equal(services?.length, 5)
  t.same(shop.running(), before)
  const started = shop.order('create', since)
  t.same(started.toSorted(), [
    'shop_agent',
    'shop_agent',
    'shop_app',
    'shop_db',
    'shop_web',
    'shop_web',
    'shop_worker',
  ])
  const runningAtMs = shop.up('db')[0]?.status?.runningAtMs ?? Infinity
  t.ok(runningAtMs <= (shop.up('app')[0]?.meta?.createdAtMs ?? 0), 'dependencies restart first')
  const { steps } = await shop.deploy([...MIXED, spec('db'), app], { dryRun: true })
  t.notOk(
    steps?.some(step => step.replacesTasks),
    'the next deploy changes nothing',
  )
  await shop.settled(shop.deploy([{ ...app, task: spec('other').task }]))
  t.equal(shop.order('create', since).filter(name => name === 'shop_app-before').length, 1)
})

t.test('a restart of one service includes only dependents with `restart: true`', async t => {
  const shop = await aShop(t, [
    spec('db'),
    spec('web', { rollout: { dependsOn: [{ ...NEEDS_DB, restart: true }] } }),
    spec('api', { rollout: { dependsOn: [NEEDS_DB] } }),
    spec('migrate', ONCE),
  ])
  const restart = async (id: string): Promise<readonly string[]> => {
    const since = shop.mark()
    await shop.settled(shop.control.restartService({ id }, LOCAL))
    return shop.order('create', since)
  }
  t.same(await restart('shop_db'), ['shop_db', 'shop_web'])
  await t.rejects(restart('shop_migrate'), /skein job run shop_migrate$/)
  await shop.control.removeService({ id: 'shop_db' }, LOCAL)
  t.same(await restart('shop_api'), ['shop_api'], 'a missing dependency does not block it')
})

t.test('a rollback skips restarts', async t => {
  const web = (image: string) => spec('web', { task: { container: { image } } })
  const { control, deploy, settled, service, up } = await aShop(t, [web('web:1')])
  await settled(deploy([web('web:2')]))
  await settled(control.restartStack(SHOP, LOCAL))
  await settled(control.restartStack(SHOP, LOCAL))
  const { id, meta } = service('web')
  const request = { id, specVersion: meta?.specVersion ?? 0, rollback: true }
  await settled(control.updateService(make(v1.UpdateServiceRequest, request), LOCAL))
  t.equal(up('web')[0]?.spec?.container?.image, 'web:1')
})
