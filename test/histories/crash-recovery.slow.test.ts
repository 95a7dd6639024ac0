// Goal: a health check does not kill a task with data that has not been healthy since it started.
// Method: run the real CLI against simulated nodes, whose agents kill tasks that are not spared.
import t, { type Test } from 'tap'
import { type Task, TaskState } from '../../proto/index.ts'
import { holdsResources } from '../../services/task/task.ts'
import { SECOND } from '../manager/world.ts'
import { aCluster } from './cluster.ts'

t.setTimeout(120_000)

const { STARTING, RUNNING, FAILED } = TaskState
const DB = { image: 'store:1', volumes: ['data:/data'], healthcheck: { test: 'ready' } }
const file = (more: object = {}) => ({
  'compose.yml': JSON.stringify({ services: { db: { ...DB, ...more } }, volumes: { data: {} } }),
})

async function observed(t: Test) {
  const cluster = await aCluster(t)
  const health = new Map<string, string>()
  const engine: { killed: number; isSlow(task: Task): boolean } = { killed: 0, isSlow: () => false }
  const live = () => cluster.store.view(tx => tx.list('task')).filter(holdsResources)
  function probe(task: Task, result: string, state: TaskState): void {
    const node = cluster.agent(task.nodeId)
    const assigned = node.tasks.get(task.id)
    if (assigned?.desiredState !== RUNNING) return
    health.set(task.id, result)
    const isKilled = result === 'unhealthy' && !assigned.spared
    if (isKilled) engine.killed += 1
    node.report(task, isKilled ? FAILED : state, isKilled ? 'unhealthy' : '')
  }
  for (const node of cluster.nodes) {
    const { outcome, details } = node
    node.details = (task, state) => ({
      ...details(task, state),
      container: { health: health.get(task.id) ?? '' },
    })
    node.outcome = task => {
      const state = outcome(task)
      if (!health.has(task.id)) {
        health.set(task.id, engine.isSlow(task) ? 'starting' : 'healthy')
        if (engine.isSlow(task))
          cluster.clock.after(15 * SECOND, () => probe(task, 'unhealthy', STARTING))
      }
      return health.get(task.id) === 'healthy' ? state : STARTING
    }
  }
  async function crash(): Promise<void> {
    await cluster.run(70 * SECOND)
    engine.isSlow = () => true
    for (const task of live()) cluster.agent(task.nodeId).report(task, FAILED)
    await cluster.run(150 * SECOND)
  }
  return { cluster, engine, live, probe, crash }
}

t.test('a long recovery finishes, and the check applies again afterwards', async t => {
  const { cluster, engine, live, probe, crash } = await observed(t)
  await cluster.deploy(file())
  await crash()
  t.equal(engine.killed, 0)
  t.match((await cluster.skein('status')).output, /may\s+be\s+recovering/)
  const task = live()[0] as Task
  probe(task, 'healthy', RUNNING)
  await cluster.run(5 * SECOND)
  probe(task, 'unhealthy', RUNNING)
  t.equal(engine.killed, 1)
})

t.test('a restart stops a recovering task', async t => {
  const { cluster, engine, live, crash } = await observed(t)
  await cluster.deploy(file())
  await crash()
  engine.isSlow = () => false
  t.match(await cluster.skein('restart', 'app_db'), { exit: 0 })
  t.strictSame(
    live().map(task => task.status?.state),
    [RUNNING],
  )
})

t.test('the check kills a task without writable data', async t => {
  const { cluster, engine, crash } = await observed(t)
  await cluster.deploy(file({ volumes: ['data:/data:ro'] }))
  await crash()
  t.ok(engine.killed > 0)
})

t.test('the update to a new image fails, and its task runs until a rollback', async t => {
  const { cluster, engine, live } = await observed(t)
  await cluster.deploy(file())
  await cluster.run(70 * SECOND)
  engine.isSlow = task => task.spec?.container?.image === 'store:2'
  const result = await cluster.deploy(file({ image: 'store:2' }))
  t.not(result.exit, 0)
  t.match(result.output, 'failed its health check')
  const ids = live().map(({ id }) => id)
  await cluster.run(150 * SECOND)
  t.not((await cluster.deploy(file({ image: 'store:2' }))).exit, 0, 'a second deploy also fails')
  t.strictSame([engine.killed, live().map(({ id }) => id)], [0, ids])
  t.match(await cluster.skein('service', 'rollback', 'app_db'), { exit: 0 })
  t.strictSame(
    live().map(task => task.spec?.container?.image),
    ['store:1'],
  )
})

t.test('a bad setting falls back to the working revision', async t => {
  const { cluster, engine, live } = await observed(t)
  await cluster.deploy(file())
  await cluster.run(70 * SECOND)
  engine.isSlow = task => task.spec?.container?.env.includes('BAD=1') ?? false
  t.not((await cluster.deploy(file({ environment: ['BAD=1'] }))).exit, 0)
  await cluster.run(70 * SECOND)
  t.strictSame(
    live().map(task => [task.status?.state, engine.isSlow(task)]),
    [[RUNNING, false]],
  )
})

t.test('the first deploy of a service that never becomes healthy fails', async t => {
  const { cluster, engine } = await observed(t)
  engine.isSlow = () => true
  const result = await cluster.deploy(file())
  t.not(result.exit, 0)
  t.match(result.output, 'has not passed its health check')
  t.equal(engine.killed, 0)
})
