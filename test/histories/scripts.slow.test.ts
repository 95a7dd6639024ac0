// Goal: a Compose service that declares no server has completed once it exits with code 0.
// Method: run the real CLI against simulated nodes, end tasks, and count the tasks that start.
import t, { type Test } from 'tap'
import { TaskState } from '../../proto/index.ts'
import { STACK_LABEL } from '../../services/compose/stack.ts'
import { observedState } from '../../services/task/task.ts'
import { SECOND } from '../manager/world.ts'
import { aCluster } from './cluster.ts'

const { RUNNING, COMPLETE, FAILED } = TaskState
const file = (more: object = {}) => ({
  'compose.yml': JSON.stringify({ services: { seed: { image: 'seed:1', ...more } } }),
})

async function observed(t: Test, runMs?: number) {
  const cluster = await aCluster(t)
  const started = new Set<string>()
  for (const node of cluster.nodes)
    node.onReport = (task, state) => {
      if (state !== RUNNING || started.has(task.id)) return
      started.add(task.id)
      if (runMs) cluster.clock.after(runMs, () => node.report(task, COMPLETE))
    }
  async function end(state: TaskState): Promise<void> {
    for (const task of cluster.store.view(tx => tx.list('task')))
      if (observedState(task) === RUNNING) cluster.agent(task.nodeId).report(task, state)
    await cluster.run(90 * SECOND)
  }
  return { cluster, started, end }
}

for (const runMs of [SECOND, 15 * SECOND])
  t.test(`a script that succeeds after ${runMs} ms runs once`, async t => {
    const { cluster, started } = await observed(t, runMs)
    t.match(await cluster.deploy(file()), { exit: 0 })
    await cluster.run(120 * SECOND)
    t.match(await cluster.deploy(file()), { exit: 0 })
    t.equal(started.size, 1)
    t.match(await cluster.skein('status'), { output: /^(?!.*app_seed)/s })
  })

for (const [title, more, state] of [
  ['a crash', {}, FAILED],
  ['a deploy section', { deploy: { replicas: 1 } }, COMPLETE],
  ['restart: always', { restart: 'always' }, COMPLETE],
  ['an exposed port', { expose: [80] }, COMPLETE],
  ['a port', { ports: ['80:80'] }, COMPLETE],
  ['a route', { 'x-skein': { routes: ['shop.example.com:80'] } }, COMPLETE],
  [
    'a route label',
    { labels: { 'traefik.http.routers.a.rule': 'Host(`a.example.com`)' } },
    COMPLETE,
  ],
  ['a health check', { healthcheck: { test: 'true' } }, COMPLETE],
] as const)
  t.test(`${title} restarts the task`, async t => {
    const { cluster, started, end } = await observed(t)
    t.match(await cluster.deploy(file(more)), { exit: 0 })
    await end(state)
    t.equal(started.size, 2)
  })

t.test('the plan shows the new policy of a stored service, which keeps its task', async t => {
  const { cluster, started, end } = await observed(t)
  await cluster.deploy(file({ restart: 'always' }))
  t.match(await cluster.deploy(file()), {
    exit: 0,
    output: /no longer restarts after it exits with code 0/,
  })
  await cluster.run(90 * SECOND)
  t.equal(started.size, 1)
  await end(COMPLETE)
  await end(COMPLETE)
  t.equal(started.size, 2)
})

t.test('a service that becomes a server keeps its task, and restarts it', async t => {
  const { cluster, started, end } = await observed(t)
  await cluster.deploy(file())
  await cluster.deploy(file({ deploy: { replicas: 1 } }))
  await cluster.run(90 * SECOND)
  t.equal(started.size, 1)
  await end(COMPLETE)
  t.equal(started.size, 2)
})

t.test('an exit that the agent does not confirm as a completion restarts the task', async t => {
  const { cluster, started, end } = await observed(t)
  for (const node of cluster.nodes) node.details = () => ({})
  await cluster.deploy(file())
  await end(COMPLETE)
  t.equal(started.size, 2)
})

t.test('a deploy fails if an unconfirmed exit repeats', async t => {
  const { cluster } = await observed(t, 100)
  for (const node of cluster.nodes) node.details = () => ({})
  t.match(await cluster.deploy(file()), { exit: 1, output: 'restart: "no"' })
})

t.test('a completed script runs again if it changes, or becomes a server', async t => {
  const { cluster, started, end } = await observed(t)
  await cluster.deploy(file())
  await end(COMPLETE)
  t.match(await cluster.deploy(file({ image: 'seed:2' })), { exit: 0 })
  await end(COMPLETE)
  t.equal(started.size, 2)
  t.match(await cluster.deploy(file({ image: 'seed:2', restart: 'always' })), { exit: 0 })
  t.equal(started.size, 3)
})

t.test('an atomic deploy of a script succeeds', async t => {
  const { cluster, started } = await observed(t, SECOND)
  t.match(await cluster.deploy(file(), '--atomic'), { exit: 0 })
  t.match(await cluster.deploy(file({ image: 'seed:2' }), '--atomic'), { exit: 0 })
  await cluster.run(120 * SECOND)
  t.equal(started.size, 2)
})

t.test("a stack's service that no file declares keeps Swarm's default", async t => {
  const { cluster, started, end } = await observed(t)
  await cluster.skein('service', 'create', '--name=app_a', `--label=${STACK_LABEL}=app`, 'seed:1')
  await end(COMPLETE)
  t.equal(started.size, 2)
})
