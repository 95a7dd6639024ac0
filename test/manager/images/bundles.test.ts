// Goal: project files reach two nodes before a deploy, only changes are uploaded, and a node
// receives exactly the files that its tasks mount.
// Method: run the CLI's upload, the leader's handlers and the nodes' stores over in-memory streams.
import t from 'tap'
import { copyBundles } from '../../../manager/images/bundles.ts'
import { make } from '../../../proto/codec.ts'
import { NodeState, v1 } from '../../../proto/index.ts'
import { aTask, caller } from '../api/fixture.ts'
import { NODES, aBundle, contentWorld } from './content-world.ts'

const PARTS = Array.from({ length: 200 }, (_, i) => `part ${i};`)

t.test('uploads only missing chunks, and writes nothing to the cluster state', async t => {
  const { upload, holders, store } = await contentWorld(t)
  const { version } = store.captureSnapshot()
  const parts = [...PARTS, 'x'.repeat(2 ** 20), 'y'.repeat(2 ** 20)]
  const first = aBundle(...parts, 'part 0;')
  t.equal((await upload(first)).uploadedBytes, parts.join('').length)
  t.equal((await holders(first.key)).length, 2)
  t.same(await upload(first), { uploadedBytes: 0, calls: 1 })
  const edited = aBundle(...parts.with(7, 'edit'))
  t.same(await upload(edited), { uploadedBytes: 4, calls: 2 })
  t.same(await holders(edited.key), await holders(first.key))
  t.equal(store.captureSnapshot().version, version)
})

t.test('an upload continues on another node if its node is lost', async t => {
  const { upload, holders, node, setState } = await contentWorld(t)
  const bundle = aBundle(...PARTS)
  let lost: string[] = []
  const chunk: typeof bundle.chunk = async position => {
    if (position === 100 && lost.length === 0) {
      lost = NODES.filter(id => node(id).fs.files.size > 0)
      await setState(lost, NodeState.DOWN)
    }
    return bundle.chunk(position)
  }
  await upload({ ...bundle, chunk })
  t.same(
    await holders(bundle.key),
    NODES.filter(id => id !== lost[0]),
  )
})

t.test('rejects wrong content and invalid names', async t => {
  const { upload, holders, node } = await contentWorld(t)
  const bundle = aBundle('a')
  await t.rejects(upload({ ...bundle, chunk: aBundle('b').chunk }), { message: /do not match/ })
  await t.rejects(upload({ ...bundle, index: Buffer.alloc(33) }), { code: 'InvalidArgument' })
  t.same(await holders(bundle.key), [])
  await t.rejects(node('m1').bundles.remove(`../${bundle.hash}`), { code: 'InvalidArgument' })
})

t.test('a deploy or rollback cannot introduce files that no ready node has', async t => {
  const { upload, run, control, node } = await contentWorld(t)
  const [one, two] = [aBundle('1'), aBundle('2')]
  const deploy = ({ spec }: typeof one, dryRun = false) =>
    run(
      control.deployStack(
        make(v1.DeployStackRequest, { name: 'shop', services: [spec], dryRun }),
        caller,
      ),
    )
  await t.resolves(deploy(one, true))
  await t.rejects(deploy(one), { message: /no ready node has project files/ })
  for (const bundle of [one, two]) {
    await upload(bundle)
    await deploy(bundle)
  }
  for (const id of NODES) node(id).fs.files.clear()
  const rollback = make(v1.RollBackStackRequest, { name: 'shop', revision: 1 })
  await t.rejects(run(control.rollBackStack(rollback, caller)), { message: /no ready node has/ })
  for (const revision of [0, 1]) {
    const request = make(v1.UpdateServiceRequest, { id: 'shop_web', rollback: true, revision })
    await t.rejects(run(control.updateService(request, caller)), { message: /no ready node has/ })
  }
  await t.resolves(deploy(two), 'files that are already deployed do not block a deploy')
})

t.test("a node fetches its tasks' files, waits for a holder and repairs damage", async t => {
  const { upload, holders, read, store, node, setState } = await contentWorld(t)
  const bundle = aBundle('a', 'b', 'a', 'c')
  await upload(bundle)
  const sources = await holders(bundle.key)
  const nodeId = NODES.find(id => !sources.includes(id)) ?? ''
  const assign = (owner: string) =>
    store.update(tx => {
      tx.create(
        'service',
        make(v1.Service, { id: owner, owner, spec: { annotations: { name: owner } } }),
      )
      tx.create('task', aTask(owner, { nodeId, serviceId: owner, spec: bundle.spec.task }))
    })
  await assign('bank')
  await t.rejects(read(nodeId, bundle), { message: /no task on node/ }, 'a task of another stack')
  await assign('shop')
  await setState(sources, NodeState.DOWN)
  await t.rejects(read(nodeId, bundle), {
    reason: 'content-unavailable',
    message: /no ready node has/,
  })
  await setState(sources, NodeState.NODE_READY)
  t.equal(await read(nodeId, bundle), 'abac')
  const { files } = node(nodeId).fs
  for (const path of files.keys()) if (path.includes('/chunks/')) files.set(path, Buffer.from('?'))
  t.equal(await read(nodeId, bundle), 'abac')
  await setState(sources, NodeState.DOWN)
  t.equal(await read(nodeId, bundle), 'abac', 'the local copy is enough')
})

t.test("a sealed copy gets its own copy of its source's files", async t => {
  const { deps, upload, holders, run, signal } = await contentWorld(t)
  const bundle = aBundle('one', 'two')
  const specs = [make(v1.ServiceSpec, bundle.spec)]
  const copy = () => run(copyBundles(deps, { from: 'shop', to: 'trial' }, specs, signal))
  await t.rejects(copy(), /no ready node has project files/)
  await upload(bundle)
  await copy()
  t.equal((await holders(`trial/${bundle.hash}`)).length, 1)
})
