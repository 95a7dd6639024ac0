// Goal: an unhealthy member fails only if its peers do not explain the failure.
// Method: run the leader's loops in virtual time, and check which flag the agents receive.
import t, { type Test } from 'tap'
import { explainTask } from '../../../manager/api/service/task.ts'
import { type Task, TaskState } from '../../../proto/index.ts'
import { isUpdating } from '../../../services/release/update.ts'
import { serviceFinding } from '../../../services/status/services.ts'
import { aPathWorld, service } from '../data/paths/path-world.ts'
import { SECOND } from '../world.ts'

const { RUNNING, STARTING, FAILED } = TaskState
const CHECK = 'healthcheck: { test: [CMD, ok], interval: 1s }'
const SPREAD = 'placement: { preferences: [{ spread: node.labels.zone }] }'
const file = (more = '', deploy = '') =>
  `${service('db', ['data:/data'], `${CHECK}, deploy: { replicas: 3, ${SPREAD}, ${deploy} }, ${more}`)}volumes: { data: {} }`

async function aGroup(t: Test) {
  const p = await aPathWorld(t)
  const { world } = p
  const run = (seconds: number) => world.run(seconds * SECOND)
  const details = () => ({ anonymousVolumes: { names: {} } })
  for (const agent of world.agents.values()) agent.details = details
  await p.deploy(file())
  await run(35)
  const stored = () => world.store.view(tx => tx.resolve('service', 'shop_db'))
  return {
    p,
    run,
    stored,
    members: p.tasks('db') as [Task, Task, Task],
    isSpared: ({ id, nodeId }: Task) => world.agent(nodeId).tasks.get(id)?.spared,
    report: (task: Task, health: string, state: TaskState = RUNNING) => {
      const agent = world.agent(task.nodeId)
      agent.details = () => ({ ...details(), container: { health } })
      agent.report(task, state, state === FAILED ? 'unhealthy' : '')
      agent.details = details
    },
    status: () =>
      world.store.view(tx => {
        const nodes = new Map(tx.list('node').map(node => [node.id, node]))
        return serviceFinding(tx, stored(), nodes, world.clock.now())?.message
      }),
  }
}

t.test('spares a member from before a peer is lost until after it has returned', async t => {
  const { p, run, members, isSpared, report } = await aGroup(t)
  const [own, peer] = members
  t.ok(members.every(isSpared))
  report(own, 'unhealthy')
  await run(5)
  await p.lose(peer.nodeId)
  await run(150)
  t.ok(isSpared(own))
  const { explanation } = await explainTask(p.deps, { id: own.id })
  t.match(explanation.notes.join(), 'kept running, because shop_db.2 of group')
  p.connect(peer.nodeId)
  await run(25)
  t.ok(isSpared(own))
  await run(30)
  t.equal(isSpared(own), false, 'it fails among healthy peers')
  report(own, 'healthy')
  await run(1)
  t.ok(isSpared(own))
})

t.test('keeps and reports a group that is all unhealthy, until it opts out', async t => {
  const { p, run, members, isSpared, report, status } = await aGroup(t)
  for (const task of members) report(task, 'unhealthy')
  await run(60)
  t.ok(members.every(isSpared))
  t.match(status(), /3 unhealthy tasks.*all members of group shop_db are unhealthy/)
  await p.deploy(file('', 'labels: { skein.group: "false" }'))
  t.same(members.map(isSpared), [false, false, false])
})

t.test('members that all hang are restarted in the end', async t => {
  const { run, members, isSpared, report } = await aGroup(t)
  for (const task of members) report(task, 'unhealthy')
  await run(150)
  t.same(members.map(isSpared), [false, false, false])
})

for (const [parallelism, seconds] of [
  [1, 11],
  [3, 125],
] as const)
  t.test(`a bad release of ${parallelism} at a time fails its update`, async t => {
    const { p, run, isSpared, report, stored } = await aGroup(t)
    for (const agent of p.world.agents.values()) agent.outcome = () => STARTING
    const update = `update_config: { parallelism: ${parallelism}, failure_action: pause }`
    await p.deploy(file('environment: [A=b]', update))
    await run(20)
    const started = p.tasks('db').filter(task => task.status?.state === STARTING)
    t.equal(started.length, parallelism)
    // Otherwise, the agents would respond to the flag with a status that has no health.
    for (const agent of p.world.agents.values()) agent.hangs = true
    for (const task of started) report(task, 'unhealthy', STARTING)
    await run(seconds - 10)
    t.ok(started.every(isSpared) && isUpdating(stored()))
    await run(10)
    t.match(stored().rollout?.pause?.failure, 'failed its health check')
  })
