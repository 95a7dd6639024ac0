// Goal: verify that every check of the five promises can fail, and that none fails when a node is
// sick.
// Method: deploy a database on a simulated cluster, tamper with a disk, an engine, a balancer or
// the status, and compare the reported failure. Then run the scenarios with sick nodes.
import t from 'tap'
import { make } from '../../../proto/codec.ts'
import { TaskState, v1 } from '../../../proto/index.ts'
import { withBundle } from '../bundle.ts'
import { World } from '../cluster.ts'
import { runSeeds } from '../pool.ts'
import { supervised } from '../run.ts'
import type { ScenarioName } from '../scenarios.ts'
import { deployDatabase, SICK_NODES } from '../scenarios/sick-nodes.ts'
import { SLOW_HOSTS } from '../scenarios/slow-hosts.ts'
import { replicated, Stage } from '../scenarios/stage.ts'
import { BIND_SERVICE } from '../volumes.ts'
import type { Replica } from './observer.ts'

const PATH = '/srv/s10'
const PORT = '8000/tcp'
const LIMIT = { timeout: 1_800_000 }

t.setTimeout(LIMIT.timeout)

function detects(
  name: string,
  failure: RegExp,
  tamper: (stage: Stage, database: Replica) => Promise<void> | void,
): void {
  t.test(`detects ${name}`, LIMIT, async t => {
    const world = new World({ seed: 1 })
    world.calm = true
    const run = supervised(world, async () => {
      await world.boot()
      const stage = new Stage(world)
      const host = await deployDatabase(stage)
      await tamper(stage, { host, task: stage.task(BIND_SERVICE) })
      await world.run(35_000)
    })
    await t.rejects(run, failure)
  })
}

detects('an empty stand-in', /finds path \/srv\/s10 empty/, ({ world }, { host, task }) => {
  world.disks.mount(host.id, PATH).record = 0
  host.engine.exit(task.id, 1)
})

detects('deleted data', /no host has the latest record/, (stage, { host }) => {
  stage.world.disks.remove(host.id, PATH)
  return stage.settle()
})

detects('a replica without traffic', /sends no requests for 8000/, (_, { host }) => {
  host.balancer.change(new Map(), new Map([[PORT, []]]))
})

detects('a route without servers', /sends no requests for shop.test/, (_, { host }) => {
  host.proxy.state = undefined
})

detects('a dead backend', /to nowhere, where no replica responds/, (_, { host: { balancer } }) => {
  balancer.change(new Map(), new Map([[PORT, [...(balancer.placesOf(PORT) ?? []), 'nowhere']]]))
})

detects(
  'a dead container that is shown as running',
  /is shown as running/,
  ({ world }, { task }) => {
    world.invariants.tasks.set('dead', { ...task, id: 'dead' })
  },
)

detects('a pending task without a cause', /gives no cause/, ({ world }) => {
  const task = make(v1.Task, { id: 'pending', desiredState: TaskState.RUNNING })
  world.invariants.tasks.set(task.id, task)
})

detects('a disconnected node that is shown as ready', /is disconnected/, ({ world }) => {
  world.sessionOf = () => ''
})

detects('another revision', /runs other:1 .* shows web:1/, (stage, { host, task }) => {
  const spec = make(v1.TaskSpec, { container: { image: 'other:1' } })
  host.engine.preparedTasks.set(task.id, { ...task, spec })
  return stage.settle()
})

detects('an undeclared network', /joins undeclared network other/, (_, { host, task }) => {
  const networks = [make(v1.NetworkAttachment, { networkId: 'other' })]
  host.engine.preparedTasks.set(task.id, { ...task, networks })
  host.engine.notify(task.id)
})

detects('a port that leads to another service', /belongs to another/, async (stage, { host }) => {
  const ports = [{ target: 80, published: 8001 }]
  await stage.deploy('other', { ...replicated(1), endpoint: { ports } })
  await stage.settle()
  host.balancer.change(new Map(), new Map([['8001/tcp', host.balancer.placesOf(PORT) ?? []]]))
})

t.test('the promises hold when a node is sick or slow, or tasks are replaced', LIMIT, async t => {
  const scenarios = [
    ...Object.keys(SICK_NODES),
    ...Object.keys(SLOW_HOSTS),
    'removed-label',
    'crowded-update',
    'lost-member',
    'random-changes',
    'failover-without-engine',
    'failover-after-exit',
  ] as ScenarioName[]
  const runs = scenarios.map(scenario => ({ seed: 1, scenario }))
  for (const seed of [1, 2, 3]) runs.push({ seed, scenario: 'partitions' })
  const { totals, failures } = await withBundle(program => runSeeds(program, runs, { jobs: 1 }))
  t.strictSame(failures, [])
  t.equal(totals['seeds'], runs.length)
})
