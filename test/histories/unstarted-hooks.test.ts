// Goal: a hook whose command never ran is reported with its cause, and delays no later revision.
// Method: deploy with the real CLI to simulated nodes.
import t, { type Test } from 'tap'
import { stringify } from 'yaml'
import { type Task, TaskState } from '../../proto/index.ts'
import { isTerminal, observedState } from '../../services/task/task.ts'
import { aCluster } from './cluster.ts'

const JOB = 'app_web-before'
const STEP = { pre_start: [{ command: 'migrate' }] }
const HOOK = { 'x-skein': { before: 'migrate' } }
const LIMIT = ['--timeout', '40s']

const on = (node: string) => ({
  deploy: { placement: { constraints: [`node.hostname==${node}`] } },
})
const file = (web: object = {}) => ({
  'compose.yml': stringify({ services: { web: { image: 'site:1', ...STEP, ...web } } }),
})

async function deployed(t: Test, web: object = {}) {
  const cluster = await aCluster(t)
  await cluster.deploy(file(web))
  const unfinished = (): readonly Task[] =>
    cluster.store
      .view(tx => tx.list('task'))
      .filter(task => task.serviceName === JOB && !isTerminal(observedState(task)))
  return { cluster, unfinished }
}

t.test('an unschedulable hook is reported, and the corrected deploy does not wait', async t => {
  for (const kind of [STEP, { pre_start: [], ...HOOK }]) {
    const { cluster } = await deployed(t, kind)
    const wrong = await cluster.deploy(file({ ...kind, ...on('n9') }), ...LIMIT)
    t.match(wrong, { exit: 6, output: /app_web-before cannot be scheduled[^]*constraint/ })
    const corrected = await cluster.deploy(file({ ...kind, ...on('n3') }), ...LIMIT)
    t.equal(corrected.exit, 0, corrected.output)
  }
})

t.test('a short timeout also reports an unschedulable hook of a new service', async t => {
  const cluster = await aCluster(t)
  const wrong = await cluster.deploy(file(on('n9')), '--timeout', '10s')
  t.match(wrong, { exit: 6, output: /no suitable node/ })
  t.equal((await cluster.deploy(file(), ...LIMIT)).exit, 0)
})

t.test('a revert, or a revision without hooks, cancels a hook that has not started', async t => {
  const { cluster, unfinished } = await deployed(t)
  await cluster.deploy(file(on('n9')), '--timeout', '2s')
  t.equal(unfinished().length, 1)
  await cluster.skein('service', 'revert', 'app_web')
  await cluster.run(1_000)
  t.same(unfinished(), [])
  await cluster.deploy(file(on('n9')), '--timeout', '2s')
  await cluster.deploy(file({ pre_start: [] }), ...LIMIT)
  t.same(unfinished(), [])
})

t.test('a hook that is still pulling its image is cancelled', async t => {
  const { cluster } = await deployed(t)
  for (const node of cluster.nodes)
    node.pull = task => (task.spec?.container?.image === 'site:typo' ? 'slow' : 'done')
  await cluster.deploy(file({ image: 'site:typo' }), '--timeout', '5s')
  const { exit, output } = await cluster.deploy(file({ image: 'site:2' }), ...LIMIT)
  t.equal(exit, 0, output)
})

t.test('a hook that has started unseen may finish, and is waited for', async t => {
  const { cluster, unfinished } = await deployed(t)
  for (const node of cluster.nodes) node.pull = () => 'slow'
  await cluster.deploy(file({ image: 'site:2' }), '--timeout', '2s')
  const [task] = unfinished()
  const node = cluster.agent(task!.nodeId)
  for (const each of cluster.nodes) each.pull = () => 'done'
  node.hangs = true
  const { output } = await cluster.deploy(file({ image: 'site:3' }), '--timeout', '20s')
  t.match(output, 'of an earlier revision to finish')
  t.match(unfinished(), [{ id: task!.id, leaving: { waitMs: 600_000 } }])
  node.hangs = false
  node.report(task!, TaskState.COMPLETE)
  t.equal((await cluster.deploy(file({ image: 'site:3' }), ...LIMIT)).exit, 0)
})

t.test('a step whose container cannot start is not a failed migration', async t => {
  const { cluster } = await deployed(t)
  const error = 'failed to initialize logging driver: connection refused'
  for (const node of cluster.nodes) {
    const { outcome, details } = node
    node.outcome = task => (task.serviceName === JOB ? TaskState.FAILED : outcome(task))
    // The engine records an exit code for a container that it could not start.
    node.details = (task, state) =>
      state === TaskState.FAILED
        ? { reason: 'start', error, container: { exitCode: 128 } }
        : details(task, state)
  }
  for (const flags of [[], ['--ignore-migration-errors']]) {
    const { exit, output } = await cluster.deploy(file({ image: 'site:2' }), ...flags)
    t.equal(exit, 4)
    t.match(output, `pre_start step 1 failed: ${error}`)
    t.match(output, `skein service ps --no-trunc ${JOB}`)
    t.notMatch(output, /128|--ignore-migration-errors/)
    t.match((await cluster.skein('why', 'app_web')).output, error)
  }
})

t.test('the plan that undoes a typo says only that the tasks stay', async t => {
  const plain = { pre_start: [] }
  const { cluster } = await deployed(t, plain)
  await cluster.run(70_000)
  for (const node of cluster.nodes)
    node.pull = task => (task.spec?.container?.image === 'site:typo' ? 'missing' : 'done')
  t.equal((await cluster.deploy(file({ ...plain, image: 'site:typo' }))).exit, 5)
  const { exit, output } = await cluster.deploy(file(plain))
  t.equal(exit, 0)
  t.match(output, /~ service +app_web\n +no restart\n/)
})
