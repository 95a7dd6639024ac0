// Goal: a new routed service is start-first unless its user gave an order, an existing service
// keeps its order, and only a user's own `monitor` turns off the one-minute watch.
// Method: run the CLI and the Docker API's conversions against a control API in memory.
import t, { type Test } from 'tap'
import { make } from '../../../../proto/codec.ts'
import { v1 } from '../../../../proto/index.ts'
import { composeText } from '../../../../services/compose/write/compose-text.ts'
import { UPDATE_ORDERS } from '../../../../services/docker/swarm/enum-names.ts'
import type { Json } from '../../../../services/docker/json.ts'
import { readServiceSpec } from '../../../../services/docker/swarm/read-service.ts'
import { withoutOmitted } from '../../../../services/docker/swarm/omitted-fields.ts'
import { defaultUpdate } from '../../../../services/spec/defaults.ts'
import { caller } from '../../api/fixture.ts'
import { routed, routedCluster } from './routed-cluster.ts'

const [START, STOP] = ['start-first start-first', 'stop-first stop-first']
const SITE = routed('shop.example.com:80')
const LABELS = { 'skein.route': 'a.example.com:80' }
const STARTS_FIRST = { update_config: { order: 'start-first' } }
const updating = (config: object) => ({ ...SITE, deploy: { update_config: config } })

async function cluster(t: Test) {
  const cli = await routedCluster(t)
  const stored = (name = 'shop_web') => cli.store.view(tx => tx.resolve('service', name))
  const orders = (name?: string): string =>
    [stored(name).spec?.update, stored(name).spec?.rollback]
      .map(config => config && UPDATE_ORDERS[config.order])
      .join(' ')
  const exported = () =>
    cli.store.view(tx =>
      composeText('shop', tx.list('service'), {
        networks: tx.list('network'),
        secrets: [],
        configs: [],
        leaving: new Set(),
      }),
    )
  return { ...cli, stored, orders, exported }
}

for (const [name, web, expected] of [
  ['a route', SITE, START],
  ['a route from labels', { deploy: { labels: LABELS } }, START],
  ['a global service', { ...SITE, deploy: { mode: 'global' } }, START],
  ['other update settings', updating({ parallelism: 2 }), START],
  ['an explicit monitor', updating({ monitor: '5s' }), START],
  ['explicit stop-first', updating({ order: 'stop-first' }), STOP],
  ['no route', {}, STOP],
  ['explicit start-first', { deploy: STARTS_FIRST }, START],
  [
    'an explicit rollback order',
    { deploy: { ...STARTS_FIRST, rollback_config: { order: 'stop-first' } } },
    'start-first stop-first',
  ],
  ['writable data', { ...SITE, volumes: ['/srv/a:/a'] }, STOP],
  ['a device', { ...SITE, devices: ['/dev/ttyUSB0'] }, STOP],
] as const)
  t.test(`${name}: the order survives a redeploy and an export`, async t => {
    const [own, other] = [await cluster(t), await cluster(t)]
    t.equal(await own.deploy({ web }), '')
    t.equal(own.orders(), expected)
    const first = own.stored()
    t.equal(first.spec?.update?.monitorSet, name === 'an explicit monitor' || undefined)
    t.equal(await own.deploy({ web }), '')
    const text = own.exported()
    for (const each of [own, other]) {
      each.files.set('/e.yml', text)
      t.equal(await each.errorOf('deploy -d /e.yml'), '')
    }
    t.strictSame(own.stored(), first)
    t.strictSame(other.stored().spec?.update, first.spec?.update)
    t.equal(other.orders(), expected)
  })

t.test('a stored rollback order follows the update only with the next change', async t => {
  const { deploy, store, stored, orders } = await cluster(t)
  await deploy({ web: { deploy: STARTS_FIRST } })
  const { spec } = stored()
  const released = spec && { ...spec, rollback: defaultUpdate() }
  await store.update(tx => tx.update('service', { ...stored(), spec: released }))
  const before = stored()
  await deploy({ web: { deploy: STARTS_FIRST } })
  t.strictSame(stored(), before)
  await deploy({ web: { deploy: STARTS_FIRST, image: 'web:2' } })
  t.equal(orders(), START)
})

t.test('a Docker client does not see a rollback order that it has not sent', async t => {
  const { control, orders, stored } = await cluster(t)
  const TaskTemplate = { ContainerSpec: { Image: 'web:1' } }
  const body = { Name: 'a', TaskTemplate, UpdateConfig: { Order: 'start-first' } }
  await control.createService({ spec: readServiceSpec(body, null) }, caller)
  t.equal(orders('a'), START)
  t.notOk('RollbackConfig' in (withoutOmitted(stored('a'), ['RollbackConfig'])['Spec'] as Json))
})

t.test('a service from 0.4 keeps its order, and a plan that replaces tasks says so', async t => {
  const { deploy, store, stored, orders, files, skein } = await cluster(t)
  await deploy({ web: SITE })
  const { spec } = stored()
  const released = spec && { ...spec, update: defaultUpdate(), rollback: defaultUpdate() }
  await store.update(tx => tx.update('service', { ...stored(), spec: released }))
  const before = stored()
  await deploy({ web: SITE })
  t.strictSame(stored(), before)
  files.set('/f.yml', String(files.get('/f.yml')).replace('web:1', 'web:2'))
  t.match((await skein('deploy', '-d', '--verbose', '/f.yml')).stdout, /order: start-first/)
  t.equal(orders(), STOP)
})

t.test('an export does not declare an order that was only kept, and says so', async t => {
  const { deploy, stored, exported, files, errorOf } = await cluster(t)
  await deploy({ web: {} })
  await deploy({ web: SITE })
  const before = stored()
  files.set('/e.yml', exported())
  t.equal(await errorOf('deploy -d /e.yml'), '')
  t.strictSame(stored(), before)
  t.match(exported(), /# .*start-first.*\n +# .*order: stop-first.*\n +web:/)
  await deploy({ web: updating({ order: 'stop-first' }) })
  t.notMatch(exported(), '#')
})

t.test('a default order yields to a static address, and a rollback restores it', async t => {
  const { deploy, orders, errorOf, update } = await cluster(t)
  const more = { networks: { default: { ipam: { config: [{ subnet: '10.9.0.0/24' }] } } } }
  await deploy({ web: SITE }, more)
  const fixed = { ...SITE, networks: { default: { ipv4_address: '10.9.0.9' } } }
  t.equal(await deploy({ web: fixed }, more), '')
  t.equal(orders(), STOP)
  t.equal(await errorOf('stack rollback -d shop --to 1'), '')
  t.equal(orders(), START)
  t.equal(await update('shop_web', '--mount-add type=bind,src=/srv/a,dst=/data'), '')
  t.equal(orders(), STOP)
})

t.test('flags', async t => {
  const { create, update, orders, stored } = await cluster(t)
  await create('a', '--route a.example.com:80 --update-delay 1s')
  await create('b', '--route b.example.com:80 --update-order stop-first --update-monitor 5s')
  for (const name of 'ab') t.equal(await update(name, '--update-parallelism 2'), '')
  t.strictSame([orders('a'), orders('b')], [START, STOP])
  t.notOk(stored('a').spec?.update?.monitorSet)
  t.ok(stored('b').spec?.update?.monitorSet)
  await update('a', '--update-order stop-first')
  t.equal(orders('a'), STOP)
})

t.test('Docker clients', async t => {
  const { control, orders, stored, update } = await cluster(t)
  const body = { Name: 'a', Labels: LABELS, TaskTemplate: { ContainerSpec: { Image: 'web:1' } } }
  await control.createService({ spec: readServiceSpec(body, null) }, caller)
  t.equal(orders('a'), START)
  const send = async (json: unknown) => {
    const { id, spec, meta } = stored('a')
    const request = { id, specVersion: meta?.specVersion, spec: readServiceSpec(json, spec) }
    await control.updateService(make(v1.UpdateServiceRequest, request), caller)
    return stored('a').spec
  }
  const edit = (fields: Json) => {
    const json = withoutOmitted(stored('a'), ['RollbackConfig'])['Spec'] as Json
    return send({ ...json, UpdateConfig: { ...(json['UpdateConfig'] as Json), ...fields } })
  }
  const first = stored('a').spec
  t.strictSame(await send(body), first)
  t.strictSame((await edit({ Parallelism: 2 }))?.update, { ...first?.update, parallelism: 2 })
  await edit({ Order: 'stop-first' })
  t.equal(orders('a'), STOP)
  await update('a', '--update-monitor 5s --rollback-monitor 5s')
  const set = { monitorSet: true }
  t.has(await edit({ Parallelism: 3 }), { update: set, rollback: set })
  const read = (UpdateConfig: Json) => readServiceSpec({ ...body, UpdateConfig }, null).update
  t.has(read({ Monitor: 5e9 }), set, 'docker stack deploy')
  t.notOk(read({ Monitor: 5e9, FailureAction: 'pause', Order: 'stop-first' })?.monitorSet)
  const filledIn = { Monitor: 5e9, FailureAction: 'pause', Order: 'stop-first' }
  t.notOk(read(filledIn)?.orderSet, 'docker service create')
  t.ok(read({ FailureAction: 'pause', Order: 'stop-first' })?.orderSet, 'docker stack deploy')
  t.notOk(stored('a').spec?.update?.orderSet)
  await update('a', '--update-order stop-first')
  t.ok((await edit({ Parallelism: 4 }))?.update?.orderSet, 'a config that is sent back')
})
