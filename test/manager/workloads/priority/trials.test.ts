// Goal: a revision that has never worked evicts for one task, and returns the room if that fails.
// Method: run the leader's loops in virtual time on three full nodes, without task history.
import t, { type Test } from 'tap'
import { TaskState } from '../../../../proto/index.ts'
import { anElectingWorld, sized } from './world.ts'

const THREE = { replicated: { replicas: 3 } }

async function aFullCluster(t: Test) {
  const world = await anElectingWorld(t, ['n1', 'n2', 'n3'])
  await world.store.update(tx => {
    const cluster = tx.cluster()
    tx.update('cluster', {
      ...cluster,
      spec: cluster.spec && { ...cluster.spec, taskHistoryLimit: 0 },
    })
  })
  const site = await world.deploy(sized('site', 7, THREE))
  const evicted = new Set<string>()
  world.store.watch(({ changes }) => {
    for (const { kind, after } of changes)
      if (kind === 'task' && after?.eviction) evicted.add(after.id)
  })
  const endIn = (state: TaskState): void => {
    for (const agent of world.agents.values())
      agent.outcome = ({ serviceId }) => (serviceId === site.id ? TaskState.RUNNING : state)
  }
  return { world, site, evicted, endIn }
}

for (const [name, state, gib] of [
  ['a rejected task', TaskState.REJECTED, 6],
  ['a crash of two tasks in the same room', TaskState.FAILED, 3],
] as const)
  t.test(`the victim returns after ${name}`, async t => {
    const { world, site, evicted, endIn } = await aFullCluster(t)
    endIn(state)
    const urgent = await world.deploy(sized('urgent', gib, { ...THREE, priority: 10 }))
    await world.elect()
    await world.update(urgent.id, () => ({ replicated: { replicas: 4 } }))
    await world.run(15_000)
    t.same([world.counts(site, urgent), evicted.size], [[3, 0], 1])
    t.match(world.tasks(urgent.id).at(-1)?.status?.error, 'this revision evicts no more tasks')
    endIn(TaskState.RUNNING)
    await world.update(urgent.id, ({ task }) => ({ ...THREE, task: { ...task, forceUpdate: 1 } }))
    await world.run(20_000)
    t.same(world.counts(urgent), [3], 'a new revision gets another trial')
  })

t.test('the other tasks wait for the trial, and a removed task has not failed', async t => {
  const { world, site, endIn } = await aFullCluster(t)
  endIn(TaskState.STARTING)
  const urgent = await world.deploy(sized('urgent', 6, { ...THREE, priority: 10 }))
  t.same(world.counts(site), [2])
  t.match(world.tasks(urgent.id).at(-1)?.status?.error, 'run through its monitoring period')
  endIn(TaskState.RUNNING)
  for (const replicas of [0, 3]) {
    await world.update(urgent.id, () => ({ replicated: { replicas } }))
    await world.run(5_000)
  }
  t.same(world.counts(site, urgent), [0, 3])
})

t.test('a revision that has worked needs no trial after a scale', async t => {
  const { world, site, endIn } = await aFullCluster(t)
  const urgent = await world.deploy(sized('urgent', 6, { priority: 10 }))
  endIn(TaskState.STARTING)
  for (const replicas of [0, 3]) {
    await world.elect()
    await world.update(urgent.id, () => ({ replicated: { replicas } }))
    await world.run(5_000)
  }
  t.same(world.counts(site), [0])
})
