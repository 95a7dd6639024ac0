// Goal: once a release has run on a volume that it added, losing its node does not start the
// previous revision, which would serve without that data.
// Method: run the leader's loops in virtual time, and take the node away during the watch.
import t, { type Test } from 'tap'
import { NodeAvailability } from '../../../proto/index.ts'
import { aDirectoryWorld } from './paths/directory-world.ts'
import { constrained, service } from './paths/path-world.ts'

const VOLUMES = 'volumes: { data: {} }\n'
const DRAINED = { availability: NodeAvailability.DRAIN }
/** The previous revision runs on n1. */
const HOMES: Record<string, string> = { data: 'n2', './data': 'n1', '/srv/db': 'n1' }

async function expectToStay(
  t: Test,
  source: string,
  fate: string,
  { taskHistoryLimit = 5, reelects = false } = {},
) {
  const home = HOMES[source] ?? ''
  const p = await aDirectoryWorld(t, service('db', []) + VOLUMES)
  const { store } = p.world
  await store.update(tx => {
    const { spec, ...cluster } = tx.resolve('cluster', 'cluster')
    tx.update('cluster', { ...cluster, spec: spec && { ...spec, taskHistoryLimit } })
  })
  await p.settle()
  const placement = home === 'n1' ? [] : [constrained(home)]
  await p.deploy(service('db', [`${source}:/data`], ...placement) + VOLUMES)
  await p.world.run(15_000)
  t.same(p.where('db'), [home])
  if (fate.includes('down')) await p.lose(home)
  t.ok(store.view(tx => tx.list('service')[0]?.watch))
  await store.update(tx => {
    const node = tx.get('node', home)
    if (fate.includes('removed')) tx.delete('node', home)
    if (fate.includes('drained') && node?.spec)
      tx.update('node', { ...node, spec: { ...node.spec, ...DRAINED } })
  })
  const mounts = new Set<number | undefined>()
  for (let seconds = 0; seconds < 90; seconds++) {
    if (reelects && seconds % 30 === 1) await p.world.reelect()
    await p.world.run(1_000)
    for (const { spec } of p.tasks('db')) mounts.add(spec?.container?.mounts.length)
  }
  t.same([...mounts], [1])
}

for (const fate of ['down', 'drained', 'down and drained', 'down and removed'])
  t.test(`the slot stays with its data on a node that is ${fate}`, async t => {
    for (const source of Object.keys(HOMES))
      await t.test(source, t => expectToStay(t, source, fate))
    await t.test('across elections', t => expectToStay(t, 'data', fate, { reelects: true }))
    await t.test('with a short task history', t =>
      expectToStay(t, 'data', fate, { taskHistoryLimit: 1 }),
    )
  })
