// Goal: builds that differ only in their health check are not confused, even without the original.
// Method: run the control API and the agent code with in-memory engines. A start interval gives a
// build the fingerprint that 0.4 stored for every build.
import t from 'tap'
import { ContentCopies } from '../../../manager/images/copies.ts'
import { contentNeeds } from '../../../manager/images/needs.ts'
import { make } from '../../../proto/codec.ts'
import { NodeState, v1 } from '../../../proto/index.ts'
import { aSpec, caller } from '../../manager/api/fixture.ts'
import { IMAGE, imageCluster } from './fake-images.ts'

const { DOWN, NODE_READY } = NodeState
const WAITS = { code: 'Unavailable', message: /no ready node has version .*health check/ }

/** Node n1 has built and deployed `curl`. */
async function deployed(builder: string, others: string) {
  const s = await imageCluster({ m1: others, n1: builder, n2: others, n3: others })
  const services = [aSpec('web', { task: { container: { image: IMAGE } } })]
  const deploy = () =>
    s.control.deployStack(make(v1.DeployStackRequest, { name: 'shop', services }), caller)
  const release = (node: 'n1' | 'n2', check: string, label = 'v1') => {
    s.clock.advance(1_000)
    const image = { label, architecture: 'amd64', isPulled: false, check }
    s.engines[node].add({ ...image, checkOptions: { StartInterval: 1 } }, true)
    s.engines[node].namedAtMs = s.clock.now()
    s.clock.advance(1_000)
    return deploy()
  }
  await release('n1', 'curl')
  return {
    ...s,
    deploy,
    release,
    rollBack: () =>
      s.control.updateService(
        make(v1.UpdateServiceRequest, { id: 'web', rollback: true, revision: 1 }),
        caller,
      ),
    set: (id: string, state: NodeState) =>
      s.store.update(tx =>
        tx.update('node', { ...tx.resolve('node', id), status: make(v1.NodeStatus, { state }) }),
      ),
  }
}

for (const kind of ['classic', 'containerd']) {
  for (const hasGap of [false, true])
    t.test(`${kind}: each revision waits for its own build (gap: ${hasGap})`, async t => {
      const s = await deployed(kind, kind)
      await s.set('n1', DOWN)
      if (hasGap) await s.release('n2', 'curl', 'v2')
      await s.release('n2', 'wget')
      await Promise.all([s.set('n1', NODE_READY), s.set('n2', DOWN)])
      await t.rejects(s.start('n1'), /this revision requires version/)
      await Promise.all([s.set('n1', DOWN), s.set('n2', NODE_READY)])
      t.equal(await s.start('m1'), 'wget')
      await s.rollBack()
      for (const node of ['m1', 'n2', 'n3'] as const) await t.rejects(s.start(node), WAITS)
      await Promise.all([s.set('m1', DOWN), s.set('n2', DOWN)])
      await t.rejects(s.start('n2'), /requires version/, 'the leader cannot inspect the match')
      await s.set('n2', NODE_READY)
      await s.set('n1', NODE_READY)
      t.same([await s.start('n2'), await s.start('n3')], ['curl', 'curl'])
    })

  t.test(`${kind}: a copy with another ID stands in for a lost original`, async t => {
    const s = await deployed(kind === 'classic' ? 'containerd' : 'classic', kind)
    await s.start('m1')
    await s.set('n1', DOWN)
    const { spec } = s.service()
    await s.deploy()
    t.same([s.service().spec, await s.start('m1')], [spec, 'curl'])
    await s.store.update(tx => tx.delete('node', 'n1'))
    await s.release('n2', 'wget')
    t.equal(await s.start('m1'), 'wget')
    await s.rollBack()
    for (const node of ['m1', 'n2', 'n3'] as const) t.equal(await s.start(node), 'curl')
  })
}

for (const builder of ['classic', 'containerd'])
  for (const isUpgraded of [false, true])
    t.test(`${builder}: a build that was never deployed does not run (${isUpgraded})`, async t => {
      const s = await deployed(builder, builder === 'classic' ? 'containerd' : 'classic')
      if (isUpgraded) {
        await s.store.update(tx => tx.update('service', { ...s.service(), images: [] }))
        for (const { content } of s.store.view(contentNeeds).values())
          await new ContentCopies(s.deps, content).check(change => s.store.update(change))
      }
      await s.store.update(tx => tx.delete('node', 'n1'))
      const image = { label: 'v1', architecture: 'amd64', isPulled: false }
      s.engines.n2.add({ ...image, check: 'wget' }, false)
      for (const node of ['n2', 'n3'] as const) await t.rejects(s.start(node), WAITS)
      await s.set('n2', DOWN)
      await t.rejects(s.start('n2'), /requires version/, 'the leader cannot inspect the match')
      await s.set('n2', NODE_READY)
      s.engines.m1.add({ ...image, check: 'curl' }, false)
      t.equal(await s.start('m1'), 'curl', 'an old engine omits the start interval of a true copy')
      s.engines.m1.images.length = 0
      await s.release('n2', 'wget')
      t.equal(await s.start('n2'), 'wget', 'a deploy ends the wait')
    })

t.test('a build that 0.4 deployed is lost before its health check is recorded', async t => {
  for (const [builder, others] of [
    ['classic', 'classic'],
    ['classic', 'containerd'],
    ['containerd', 'classic'],
  ] as const) {
    const s = await deployed(builder, others)
    if (builder !== others) await s.start('m1')
    await s.store.update(tx => {
      tx.update('service', { ...s.service(), images: [] })
      tx.delete('node', 'n1')
    })
    s.engines.n2.add({ label: 'v1', architecture: 'amd64', isPulled: false, check: 'wget' }, false)
    for (const node of ['n2', 'n3', 'm1'] as const)
      if (builder === others) await t.rejects(s.start(node), WAITS)
      else t.equal(await s.start(node), 'curl', 'a container identifies the true copy')
    await s.release('n2', 'wget')
    t.equal(await s.start('n2'), 'wget')
  }
})

/** The leader has never seen the original, which 0.4 deployed. */
async function lostBuild() {
  const s = await deployed('classic', 'containerd')
  await s.start('m1')
  await s.store.update(tx => {
    tx.update('service', { ...s.service(), images: [] })
    tx.delete('node', 'n1')
  })
  return {
    ...s,
    addTwin: (node: 'm1' | 'n2') =>
      s.engines[node].add(
        { label: 'v1', architecture: 'amd64', isPulled: false, check: 'wget' },
        true,
      ),
  }
}

for (const node of ['m1', 'n2'] as const)
  t.test(`without a container, differing matches of a lost build wait (${node})`, async t => {
    const s = await lostBuild()
    s.engines.m1.containers.clear()
    s.addTwin(node)
    for (const each of ['n2', 'n3', 'm1'] as const) await t.rejects(s.start(each), WAITS)
    await s.release('n2', 'wget')
    t.equal(await s.start('n2'), 'wget', 'a deploy ends the wait')
  })

t.test('without a container, matches that agree stand in for a lost build', async t => {
  const s = await lostBuild()
  s.engines.m1.containers.clear()
  // An old engine omits the start interval.
  s.engines.n2.add({ label: 'v1', architecture: 'amd64', isPulled: false, check: 'curl' }, false)
  t.equal(await s.start('n3'), 'curl')
})

t.test('a lost build waits for the node of its container to respond', async t => {
  const s = await lostBuild()
  s.addTwin('n2')
  const { m1 } = s.engines
  const respond = m1.respond.bind(m1)
  m1.respond = () => {
    throw new Error('the node is not connected')
  }
  await t.rejects(s.start('n2'), WAITS)
  m1.respond = respond
  t.equal(await s.start('n2'), 'curl')
})
