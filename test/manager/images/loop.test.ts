// Goal: built images and project files stay on two nodes while a revision needs them, a shortage is
// reported, and only unneeded files are removed.
// Method: run the loop in virtual time, with real bundle stores and fake engines.
import t from 'tap'
import { ContentCopies } from '../../../manager/images/copies.ts'
import { contentNeeds } from '../../../manager/images/needs.ts'
import { copyTargets } from '../../../manager/images/placement.ts'
import { make } from '../../../proto/codec.ts'
import { NodeAvailability, NodeState, TaskState, v1 } from '../../../proto/index.ts'
import { aSpec } from '../api/fixture.ts'
import { NODES, aBundle, contentWorld } from './content-world.ts'

const MINUTE_MS = 60_000
const running = (imageId: string, imageDigest = '') =>
  aSpec('app', { task: { container: { image: 'app:1', imageId, imageDigest } } })
const service = (spec: ReturnType<typeof aSpec>) =>
  make(v1.Service, { id: 's', owner: 'shop', spec })
const revision = (...services: ReturnType<typeof aSpec>[]) =>
  make(v1.Revision, { id: 'r', stack: { name: 'shop', services } })

t.test('keeps two copies of the builds of all revisions', async t => {
  const { store, node, holders, advance, startLoop, setState } = await contentWorld(t)
  const images = ['sha256:new', 'sha256:old', 'sha256:pulled', 'sha256:unused']
  const counts = () => Promise.all(images.map(async id => (await holders(id)).length))
  node('n2').images = new Set(images)
  startLoop()
  await advance(1_000)
  await store.update(tx => {
    tx.create('service', service(running('sha256:new')))
    tx.create('revision', revision(running('sha256:old'), running('sha256:pulled', 'sha256:d')))
  })
  await advance(15_000)
  t.same(await counts(), [2, 2, 1, 1])
  await setState(['n2'], NodeState.DOWN)
  await advance(5_000)
  t.same(await counts(), [3, 3, 1, 1], 'replaces the copies of a lost node')
  node('n3').images.clear()
  await advance(6 * MINUTE_MS)
  t.same(await counts(), [3, 3, 1, 1], 'replaces copies that were pruned on the host')
})

t.test('copies a new build as soon as its tasks are running', async t => {
  const { store, node, holders, advance, startLoop } = await contentWorld(t)
  const spec = running('sha256:new')
  node('n2').images.add('sha256:new')
  startLoop()
  await advance(MINUTE_MS)
  await store.update(tx => {
    tx.create('service', service(spec))
    tx.create('task', make(v1.Task, { id: 't', serviceId: 's', spec: spec.task }))
  })
  await advance(3_000)
  t.same(await holders('sha256:new'), ['n2'], 'the task may still fetch a tagged copy')
  await store.update(tx => {
    const status = make(v1.TaskStatus, { state: TaskState.RUNNING })
    for (const task of tx.list('task')) tx.update('task', { ...task, status })
  })
  await advance(1_000)
  t.equal((await holders('sha256:new')).length, 2)
})

t.test('reports a lasting shortage with its cause, until it is repaired', async t => {
  const { store, node, holders, advance, startLoop, setState } = await contentWorld(t)
  const problem = () => store.view(tx => tx.get('service', 's')?.contentProblem ?? '')
  node('m1').images.add('sha256:new')
  node('n2').isFull = node('n3').isFull = true
  await store.update(tx => tx.create('service', service(running('sha256:new'))))
  const loop = startLoop()
  await advance(25_000)
  t.equal(problem(), '')
  t.same(loop.onlyCopies(), new Map([['m1', new Map([['s', 'image app:1']])]]))
  await advance(20_000)
  t.match(problem(), /^only node m1 has image app:1: failed to copy to node n.: no space left$/)
  const { version } = store.captureSnapshot()
  await advance(20 * MINUTE_MS)
  t.equal(store.captureSnapshot().version, version, 'retries write nothing')
  node('n3').isFull = false
  await advance(11 * MINUTE_MS)
  t.same([problem(), await holders('sha256:new')], ['', ['m1', 'n3']])
  t.equal(loop.onlyCopies().size, 0)
  await setState(['m1', 'n3'], NodeState.DOWN)
  await advance(35_000)
  t.equal(problem(), 'no ready node has image app:1')
})

t.test('a copy that is under way is a problem only once it is overdue', async t => {
  const { deps, store, node, advance } = await contentWorld(t)
  node('m1').images.add('sha256:new')
  await store.update(tx => tx.create('service', service(running('sha256:new'))))
  const [copies] = [...store.view(contentNeeds).values()].map(
    ({ content }) => new ContentCopies(deps, content),
  )
  await Promise.all([copies?.check(change => store.update(change)), advance(9 * MINUTE_MS)])
  t.equal(copies?.problem, '')
  await advance(2 * MINUTE_MS)
  t.match(copies?.problem, /^only node m1 has .* has not been completed in 10 minutes$/)
})

t.test('repairs needed project files, and removes only the others', async t => {
  const { store, node, upload, read, holders, advance, startLoop, setState } = await contentWorld(t)
  const [current, old, unused, uploading] = [
    aBundle('a', 'b'),
    aBundle('a', 'c'),
    aBundle('a', 'd'),
    aBundle('e'),
  ]
  const all = [current, old, unused, uploading]
  const counts = () => Promise.all(all.map(async ({ key }) => (await holders(key)).length))
  for (const bundle of all) await upload(bundle)
  await store.update(tx => {
    tx.create('service', service(current.spec))
    tx.create('revision', revision(old.spec))
  })
  let isLeader = false
  startLoop(async () => {
    if (!isLeader) throw new Error('deposed')
  })
  await advance(180 * MINUTE_MS)
  t.same(await counts(), [2, 2, 2, 2], 'a deposed leader removes nothing')
  isLeader = true
  await upload(uploading)
  await advance(40 * MINUTE_MS)
  t.same(await counts(), [2, 2, 0, 1])
  const [kept = ''] = await holders(uploading.key)
  t.equal(node(kept).fs.files.size, 3 + 4, 'three indexes and their chunks remain')
  await setState([kept], NodeState.DOWN)
  await advance(5_000)
  for (const id of NODES) t.equal(await read(id, old), 'ac')
})

t.test('avoids full nodes, drained nodes and other architectures', async t => {
  const node = (id: string, description = {}, availability = NodeAvailability.ACTIVE) =>
    make(v1.Node, { id, description, spec: { availability } })
  const nodes = [
    node('a'),
    node('drained', {}, NodeAvailability.DRAIN),
    node('full', { diskPressure: 'full' }),
    node('arm', { platform: { architecture: 'arm64' } }),
    node('b'),
  ]
  const targets = (...holders: string[]) => copyTargets(nodes, holders, 'app').map(({ id }) => id)
  t.same(targets('a'), ['b', 'arm', 'drained'])
  t.same(targets('a', 'drained'), ['b', 'arm'])
  t.same(targets('a', 'full'), [])
  t.same(targets(), [])
})
