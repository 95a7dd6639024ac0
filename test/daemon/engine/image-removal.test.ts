// Goal: the leader never lets a node remove an image that could not be obtained again and is still
// wanted, and does let it remove every other image.
// Method: run the control API and the leader's image handler with in-memory engines and an
// in-memory registry, and send the requests that an agent would send.
import t from 'tap'
import { storedImageOf } from '../../../agent/disk/engine-storage.ts'
import { reviewRemoval } from '../../../daemon/engine/image.ts'
import { make } from '../../../proto/codec.ts'
import {
  type ImageRemoval,
  NodeState,
  RemovalVerdict,
  TaskState,
  v1,
} from '../../../proto/index.ts'
import {
  type InspectedImage,
  contentOf,
  exactContentOf,
} from '../../../services/docker/images/content.ts'
import { aSpec, caller } from '../../manager/api/fixture.ts'
import { IMAGE, imageCluster } from './fake-images.ts'

const { REMOVAL_ALLOWED, REMOVAL_LAST_COPY, REMOVAL_REVISION_NEEDS, REMOVAL_TASK_NEEDS } =
  RemovalVerdict

async function rig(kind: string) {
  const cluster = await imageCluster({ m1: kind, n2: kind, n3: 'graph' })
  const { control, store, clock, engines, open } = cluster
  type Id = keyof typeof engines
  await store.update(tx => {
    const old = tx.resolve('cluster', 'c1')
    tx.update('cluster', { ...old, spec: old.spec && { ...old.spec, revisionLimit: 3 } })
  })
  return {
    ...cluster,
    deploy: (container = {}) => {
      clock.advance(1_000)
      const services = [aSpec('web', { task: { container: { image: IMAGE, ...container } } })]
      return control.deployStack(make(v1.DeployStackRequest, { name: 'shop', services }), caller)
    },
    finishTasks: () =>
      store.update(tx => {
        for (const task of tx.list('task'))
          tx.update('task', { ...task, desiredState: TaskState.SHUTDOWN })
      }),
    review: (nodeId: Id, label: string, more: Partial<ImageRemoval> = {}) => {
      const engine = engines[nodeId]
      const stored = engine.images.find(each => each.label === label)
      if (!stored) throw new Error(`${nodeId} has no image ${label}`)
      const image = engine.get(`/images/${engine.idOf(stored)}/json`) as InspectedImage
      const { id, digests } = storedImageOf(image)
      const tags = engine.named === stored ? [IMAGE] : []
      const facts = {
        id,
        digests,
        tags,
        content: contentOf(image),
        exactContent: exactContentOf(image),
        pulled: stored.isPulled,
      }
      return reviewRemoval(
        { clock, open: () => open(nodeId) },
        { ...facts, deployed: false, ...more },
      )
    },
  }
}

for (const kind of ['graph', 'containerd']) {
  t.test(`${kind}: a build is kept on every node until its revision expires`, async t => {
    const { engines, deploy, start, finishTasks, review } = await rig(kind)
    engines.m1.build('v1')
    await deploy()
    await start('n3')
    t.equal(await review('n3', 'v1'), REMOVAL_TASK_NEEDS)
    await finishTasks()
    for (const label of ['v2', 'v3', 'v4']) {
      t.equal(await review('m1', 'v1'), REMOVAL_REVISION_NEEDS)
      t.equal(await review('n3', 'v1'), REMOVAL_REVISION_NEEDS)
      engines.m1.build(label)
      await deploy()
    }
    t.equal(await review('m1', 'v1'), REMOVAL_ALLOWED)
    t.equal(await review('n3', 'v1', { deployed: true }), REMOVAL_ALLOWED, 'even with a stale tag')
    t.equal(await review('m1', 'v2'), REMOVAL_REVISION_NEEDS)
  })

  t.test(`${kind}: a revision's image is removed only while its registry has it`, async t => {
    const { registry, clock, deploy, start, finishTasks, review } = await rig(kind)
    registry.labels.push('v1')
    await deploy()
    await start('n2')
    await finishTasks()
    t.equal(await review('n2', 'v1'), REMOVAL_ALLOWED)
    registry.error = 'connection refused'
    t.equal(await review('n2', 'v1'), REMOVAL_REVISION_NEEDS)
    const { queries } = registry
    t.equal(await review('n2', 'v1'), REMOVAL_REVISION_NEEDS)
    t.equal(registry.queries, queries, 'does not query the registry again immediately')
    clock.advance(120_000)
    registry.error = ''
    registry.labels[0] = 'v2'
    t.equal(await review('n2', 'v1'), REMOVAL_REVISION_NEEDS, 'the registry has deleted it')
    clock.advance(120_000)
    registry.labels.unshift('v1')
    t.equal(await review('n2', 'v1'), REMOVAL_ALLOWED, 'the tag has moved, but the digest exists')
    await deploy({ pull: { policy: 'never' } })
    t.equal(await review('n2', 'v1'), REMOVAL_REVISION_NEEDS, 'the service never pulls')
  })

  t.test(`${kind}: one copy of a tagged build remains`, async t => {
    const { store, engines, review } = await rig(kind)
    for (const engine of Object.values(engines)) engine.build('base')
    const all = () => Promise.all((['m1', 'n2', 'n3'] as const).map(id => review(id, 'base')))
    t.same(await all(), [REMOVAL_LAST_COPY, REMOVAL_ALLOWED, REMOVAL_ALLOWED])
    t.equal(await review('m1', 'base', { deployed: true }), REMOVAL_LAST_COPY, 'has no successor')
    await store.update(tx => {
      const node = tx.resolve('node', 'm1')
      tx.update('node', { ...node, status: make(v1.NodeStatus, { state: NodeState.DOWN }) })
    })
    t.same((await all()).slice(1), [REMOVAL_LAST_COPY, REMOVAL_ALLOWED], 'ignores a down node')
    engines.n2.build('other')
    t.equal(await review('n3', 'base'), REMOVAL_LAST_COPY, 'ignores another image with the tag')
  })
}

t.test('if no version is recorded, a tag must still refer to the image', async t => {
  const { registry, engines, deploy, review } = await rig('graph')
  await deploy()
  registry.labels.push('v1')
  engines.n2.pull(IMAGE)
  t.equal(await review('n2', 'v1'), REMOVAL_ALLOWED)
  registry.labels.push('v2')
  t.equal(await review('n2', 'v1'), REMOVAL_REVISION_NEEDS)
})

t.test('rejects a malformed request', async t => {
  const { engines, review } = await rig('graph')
  engines.n2.build('v1')
  await t.rejects(review('n2', 'v1', { tags: ['not a tag'] }), { code: 'OutOfRange' })
})
