// Goal: a drain does not take a dependency away from a task that is still finishing its work.
// Method: drain the node of a queue and its worker, whose agent reports the worker's exit late.
import t from 'tap'
import { MountType, TaskState, VolumeLocality } from '../../../../proto/index.ts'
import { aWorld, SECOND } from '../../world.ts'
import { drainCluster } from './cluster.ts'

const VOLUME = { type: MountType.VOLUME, source: 'data', target: '/data' }
const MOUNTS = { stays: VOLUME, moves: { ...VOLUME, volumeLocality: VolumeLocality.PREFERRED } }

for (const [name, mount] of Object.entries(MOUNTS))
  t.test(`a queue whose volume ${name} stops after its worker`, async t => {
    const world = await aWorld(t, ['n1', 'n2'])
    const { add, drain } = drainCluster(world)
    const queue = await add('queue', { container: { image: 'queue:1', mounts: [mount] } })
    const worker = await add(
      'worker',
      { container: { image: 'worker:1', stopGraceMs: 600 * SECOND } },
      { replicated: { replicas: 2 }, rollout: { dependsOn: [{ service: 'queue' }] } },
    )
    await world.run(5 * SECOND)
    const home = world.running(queue.id)[0]?.nodeId ?? ''
    const atHome = (id: string) => world.running(id).find(({ nodeId }) => nodeId === home)
    const [busy, agent] = [atHome(worker.id), world.agent(home)]
    const report = agent.report.bind(agent)
    agent.report = (task, state) => (task.id === busy?.id ? undefined : report(task, state))
    await drain(home)
    await world.run(130 * SECOND)
    t.match(atHome(queue.id), { desiredState: TaskState.RUNNING })
    if (busy) report(busy, TaskState.SHUTDOWN)
    await world.run(15 * SECOND)
    t.notOk(atHome(queue.id))
  })
