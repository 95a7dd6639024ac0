// Goal: a slot whose node is lost can start empty elsewhere, but never on stale or foreign data.
// Method: run the leader's loops in virtual time, lose one of three nodes, and bring it back.
import t, { type Test } from 'tap'
import { replaceSlot } from '../../../manager/api/service/replace.ts'
import { acceptData } from '../../../manager/api/volume/accept.ts'
import { settleVolume } from '../../../manager/api/volume/volume.ts'
import { v1 } from '../../../proto/index.ts'
import { aDirectoryWorld } from './paths/directory-world.ts'
import { constrained, NODES, service } from './paths/path-world.ts'

const ADVICE = /skein service replace shop_db\.1/
const VOLUMES = 'volumes: { data: {} }\n'

async function deployed(t: Test, services: string) {
  const p = await aDirectoryWorld(t, services + VOLUMES)
  await p.settle()
  const replace = (dryRun = false, deps = p.deps) =>
    p.during(replaceSlot(deps, { id: 'shop_db', slot: 0, dryRun }))
  return { p, replace, home: p.where('db')[0] ?? '' }
}

const SOURCES = { data: 'shop_data', './data': 'shop_path-data', '/srv/db': '/srv/db' }
for (const [source, id] of Object.entries(SOURCES))
  for (const fate of ['down', 'removed'])
    t.test(`replaces ${source} on a node that is ${fate}`, async t => {
      const text = service('db', [`${source}:/data`])
      const { p, replace, home } = await deployed(t, text)
      await t.rejects(replace(), /not waiting for data/)
      await p.lose(home)
      if (fate === 'removed') await p.world.store.update(tx => tx.delete('node', home))
      await replace(true)
      await p.settle()
      t.match(p.where('db'), [ADVICE])
      await t.rejects(p.during(acceptData(p.deps, { id, nodeId: '' })), ADVICE)
      if (!id.startsWith('/')) {
        const nodeId = NODES.find(each => each !== home) ?? ''
        await t.rejects(settleVolume(p.deps, { id, nodeId }), ADVICE)
        await t.rejects(p.move(nodeId, id), ADVICE)
      }
      if (source !== 'data')
        await t.rejects(replace(false, { ...p.deps, permits: each => each !== 'host' }), /"host"/)
      const { toNode } = await replace()
      await t.rejects(replace(), /not waiting for data/, 'a retry gives up nothing more')
      await p.settle()
      t.not(toNode, home)
      t.same(p.where('db'), [toNode])
      t.equal(p.world.store.events.filter(each => each.action === 'data-abandoned').length, 1)
      if (fate === 'down') p.connect(home)
      await p.settle()
      await p.deploy(service('db', [`${source}:/data`], 'environment: [A=b]') + VOLUMES)
      await p.settle()
      t.same(p.where('db'), [toNode])
    })

t.test('keeps the backups, and has the stale volume set aside', async t => {
  const { p, replace, home } = await deployed(t, service('db', ['data:/data', '/srv/db:/log']))
  await p.backUp('shop_data')
  await p.lose(home)
  const { dataId } = p.volume('shop_data')
  t.match(await replace(), {
    data: ['volume shop_data', 'path /srv/db'],
    warnings: [/skein volume restore shop_data/],
  })
  const volume = p.volume('shop_data')
  t.not(volume.dataId, dataId)
  t.match(volume.leftovers, [{ nodeId: home, kind: v1.VolumeLeftover.Kind.SUPERSEDED }])
})

t.test('a constraint does not lead back to a stale directory', async t => {
  const { p, replace, home } = await deployed(t, service('db', ['/srv/db:/data']))
  await p.lose(home)
  await replace()
  p.connect(home)
  await p.settle()
  await p.deploy(service('db', ['/srv/db:/data'], constrained(home)))
  await p.settle()
  t.notOk(p.where('db').includes(home))
})

for (const replicas of [2, 3])
  t.test(`one of ${replicas} replicas never gets the volume of another`, async t => {
    const keys = `deploy: { replicas: ${replicas}, placement: { preferences: [{ spread: node.labels.zone }] } }`
    const text = service('db', ['data:/data'], keys)
    const { p, replace, home } = await deployed(t, text)
    await p.lose(home)
    if (replicas === 3) return void (await t.rejects(replace(), /already has data.*add a node/))
    await replace()
    await p.settle()
    t.same([home, ...p.where('db')].toSorted(), NODES)
  })

for (const mount of ['data:/data', '/srv/db:/data'])
  t.test(`rejects ${mount} if another service uses it`, async t => {
    const { p, replace, home } = await deployed(t, service('db', [mount]) + service('web', [mount]))
    await p.lose(home)
    await t.rejects(replace(), /other services, replicas or containers use/)
    t.notMatch(p.where('db')[0], ADVICE)
  })

for (const source of Object.keys(SOURCES))
  t.test(`the watched revision, and not the previous one, initializes ${source}`, async t => {
    const db = (state: string) => service('db', [`${source}:/data`], `environment: [S=${state}]`)
    const { p, replace, home } = await deployed(t, db('new'))
    await p.deploy(db('existing') + VOLUMES)
    await p.world.run(15_000)
    await p.lose(home)
    await p.world.run(30_000)
    t.ok(p.world.store.view(tx => tx.list('service')[0]?.watch))
    await replace()
    await p.settle()
    const started = p.world.store
      .view(tx => tx.list('task'))
      .filter(({ nodeId }) => nodeId !== '' && nodeId !== home)
    t.same(
      started.map(({ spec }) => spec?.container?.env),
      [['S=existing']],
    )
  })
