// Goal: a new leader converts the old shapes in every release's state once, and changes no spec.
// Method: load each recorded backup into an in-memory store, and convert it.
import t from 'tap'
import { convertOldShapes, hasOldShapes } from '../../manager/upgrade/shapes.ts'
import { skeinPorts } from '../../manager/allocator/node-ports.ts'
import { type Event, RolloutStage } from '../../proto/index.ts'
import { stopFirstCause } from '../../services/task/stop-cause.ts'
import { rolloutOutcome } from '../../services/release/rollout.ts'
import type { World } from '../manager/world.ts'
import { PREVIOUS_RELEASE, RELEASE_0_3, RELEASES } from './releases.ts'
import { aStoppedCluster } from './upgraded-cluster.ts'

const RELEASE_0_2 = '4986d8ef'
const RELEASE_0_4 = '40e7ca2e'

const convert = ({ store, clock }: World): Promise<void> => convertOldShapes(store, clock.now())

/** Returns everything whose change would replace a task. */
function workloadsOf({ store }: World): object {
  const { service, task } = store.captureSnapshot().objects
  return {
    services: service.map(({ id, spec, meta }) => [id, spec, meta?.specVersion]),
    tasks: task.map(({ id, spec, desiredState }) => [id, spec, desiredState]),
  }
}

for (const { version, commit } of RELEASES)
  t.test(`the state of ${version} is converted once`, async t => {
    const world = await aStoppedCluster(t, commit)
    const before = workloadsOf(world)
    await convert(world)
    t.strictSame(workloadsOf(world), before)
    t.notOk(world.store.view(hasOldShapes))
    const converted = world.store.version
    await convert(world)
    t.equal(world.store.version, converted, 'a second conversion writes nothing')
  })

t.test('the previous release writes no old shape', async t => {
  const { store } = await aStoppedCluster(t, PREVIOUS_RELEASE.commit)
  t.notOk(store.view(hasOldShapes))
})

for (const { version, commit } of RELEASES.slice(0, 2))
  t.test(`a completed update of ${version} gets its stage`, async t => {
    const world = await aStoppedCluster(t, commit)
    const web = () => world.store.view(tx => tx.resolve('service', 'web'))
    const { updateStatus } = web()
    await convert(world)
    t.has(web().rollout, {
      stage: RolloutStage.STAGE_UPDATED,
      updateCompletedAtMs: updateStatus?.completedAtMs,
    })
    t.strictSame([rolloutOutcome(web()), web().updateStatus], ['succeeded', updateStatus])
  })

t.test('a backup of 0.2 restores the latest snapshot', async t => {
  const world = await aStoppedCluster(t, RELEASE_0_2)
  await convert(world)
  const backups = world.store.view(tx => tx.list('volume').flatMap(({ backup }) => backup ?? []))
  t.match(backups, { length: 1, 0: { snapshot: 'latest', setId: '' } })
})

t.test('the ports of a node of 0.3 are reserved', async t => {
  const world = await aStoppedCluster(t, RELEASE_0_3.commit)
  await convert(world)
  const reserved = world.store.view(skeinPorts).map(({ published }) => published)
  for (const port of [2377, 2378, 2443, 9477]) t.ok(reserved.includes(port), `port ${port}`)
})

t.test('a task that 0.4 stopped ahead of its successor still counts as such', async t => {
  const world = await aStoppedCluster(t, RELEASE_0_4)
  await convert(world)
  const causes = world.store.view(tx => tx.list('task').flatMap(task => stopFirstCause(task) ?? []))
  t.strictSame(causes, Array(5).fill('unknown'))
})

t.test('the events of 0.2 get their fields and owners when they are loaded', async t => {
  const { store } = await aStoppedCluster(t, RELEASE_0_2)
  const ownersOf = (isMatch: (event: Event) => boolean): readonly string[] => [
    ...new Set(store.events.filter(isMatch).map(({ owner }) => owner)),
  ]
  t.ok(store.events.every(({ fields }) => fields !== null))
  t.strictSame(
    ownersOf(({ kind, serviceName }) => kind === 'task' && serviceName === 'shop_api'),
    ['shop'],
  )
  t.strictSame(
    ownersOf(({ kind }) => kind === 'node'),
    [''],
  )
})
