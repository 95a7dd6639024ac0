// Goal: a drain does not take a dependency away from a task that is still finishing its work.
// Method: drain the node of a queue and its worker, whose agent reports the worker's exit late.
import t, { type Test } from 'tap'
import { MountType, TaskState, VolumeLocality, NodeAvailability } from '../../../../proto/index.ts'
import { aWorld, SECOND, type SpecInit } from '../../world.ts'
import { drainCluster, LOCAL } from './cluster.ts'
import { withAvailability } from '../../../../manager/data/slot-data.ts'
import { isDesired } from '../../../../services/task/task.ts'

const VOLUME = { type: MountType.VOLUME, source: 'data', target: '/data' }
const PREFERRED = { ...VOLUME, volumeLocality: VolumeLocality.PREFERRED }
const TWO = { replicated: { replicas: 2 } }

interface Layout {
  readonly queue?: typeof VOLUME
  readonly mounts?: (typeof VOLUME)[]
  readonly worker?: SpecInit
  readonly moveData?: boolean
}

const LAYOUTS: Readonly<Record<string, Layout>> = {
  'its volume stays': { worker: TWO, moveData: false },
  'its volume is preferred': { queue: PREFERRED, worker: TWO, moveData: false },
  'the drain moves data': { worker: TWO },
  'the worker is global': { worker: { global: {} } },
  'the worker has its own volume': { mounts: [{ ...VOLUME, source: 'scratch' }] },
  'both move with one volume': { mounts: [VOLUME] },
}

/** Starts both services on n1, and drains it while the worker is busy. */
async function draining(t: Test, layout: Layout) {
  const world = await aWorld(t, ['n1', 'n2'])
  const cluster = drainCluster(world)
  const setSpare = (availability: NodeAvailability) =>
    world.store.update(tx => tx.update('node', withAvailability(cluster.node('n2'), availability)))
  await setSpare(NodeAvailability.PAUSE)
  await cluster.add('queue', {
    container: { image: 'queue:1', mounts: [layout.queue ?? VOLUME] },
  })
  const worker = await cluster.add(
    'worker',
    { container: { image: 'worker:1', stopGraceMs: 600 * SECOND, mounts: layout.mounts ?? [] } },
    { ...layout.worker, rollout: { dependsOn: [{ service: 'queue' }] } },
  )
  await cluster.add('other', {})
  await world.run(5 * SECOND)
  await setSpare(NodeAvailability.ACTIVE)
  const [busy, agent] = [world.running(worker.id)[0], world.agent('n1')]
  const report = agent.report.bind(agent)
  agent.report = (task, state) => (task.id === busy?.id ? undefined : report(task, state))
  await cluster.drain('n1', layout.moveData ?? true)
  const staying = () =>
    world.store.view(tx =>
      tx
        .tasksOnNode('n1')
        .filter(isDesired)
        .map(task => task.serviceName)
        .sort(),
    )
  const finishJob = async () => {
    if (busy) report(busy, TaskState.SHUTDOWN)
    await world.run(20 * SECOND)
  }
  return { ...cluster, world, staying, finishJob }
}

for (const [name, layout] of Object.entries(LAYOUTS))
  t.test(`a queue stops after its worker if ${name}`, async t => {
    const { world, staying, finishJob } = await draining(t, layout)
    await world.run(100 * SECOND)
    t.same(staying(), layout.moveData === false ? ['queue'] : ['other', 'queue'])
    await world.run(40 * SECOND)
    t.same(staying(), ['queue'], 'an unrelated service does not wait any longer')
    await finishJob()
    t.same(staying(), [])
  })

t.test('a global worker returns if the drain is cancelled', async t => {
  const { world, control, staying, finishJob } = await draining(t, { worker: { global: {} } })
  await world.run(10 * SECOND)
  await control.drainNode({ id: 'n1', moveData: false, cancel: true }, LOCAL)
  await finishJob()
  t.same(staying(), ['other', 'queue', 'worker'])
})
