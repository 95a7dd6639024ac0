// Goal: a migration runs once per deploy, and the exit code agrees with what happens later.
// Method: run the real CLI against simulated nodes, whose migrations end as the test has scripted.
import t, { type Test } from 'tap'
import { type Task, TaskState } from '../../proto/index.ts'
import { isRunningAsDesired } from '../../services/task/task.ts'
import { SECOND } from '../manager/world.ts'
import { aCluster } from './cluster.ts'

const { RUNNING, COMPLETE, FAILED, REJECTED } = TaskState
const MINUTE = 60 * SECOND
const JOB = { deploy: { mode: 'replicated-job' } }
const HEALTHY = /^(?!.*app_(migrate|web))/s

/** A container that `is killed` has not exited by itself, as when its host reboots. */
type Ending = 'succeeds' | 'fails' | 'is killed' | 'is not pulled'

const file = (version: number, more: object = {}) => ({
  'compose.yml': JSON.stringify({
    services: {
      migrate: { image: `migrate:${version}`, ...more },
      web: {
        image: `web:${version}`,
        depends_on: { migrate: { condition: 'service_completed_successfully' } },
      },
    },
  }),
})

async function aShop(t: Test, runMs = SECOND) {
  const cluster = await aCluster(t)
  /** How the next runs end. Any further run succeeds. */
  const script: Ending[] = []
  const endings = new Map<string, Ending>()
  const runs: string[] = []
  const imageOf = (task: Task): string => task.spec?.container?.image ?? ''
  for (const node of cluster.nodes) {
    node.outcome = task => {
      if (task.serviceName !== 'app_migrate' || endings.has(task.id)) return RUNNING
      const ending = script.shift() ?? 'succeeds'
      endings.set(task.id, ending)
      runs.push(imageOf(task))
      if (ending === 'is not pulled') return REJECTED
      cluster.clock.after(runMs, () => {
        const latest = cluster.store.view(tx => tx.get('task', task.id))
        if (latest && isRunningAsDesired(latest))
          node.report(task, ending === 'succeeds' ? COMPLETE : FAILED)
      })
      return RUNNING
    }
    const { details } = node
    node.details = (task, state) => {
      if (state !== FAILED) return details(task, state)
      const failedByItself = endings.get(task.id) === 'fails' && task.spec?.restart?.unlessFailed
      return { container: { exitCode: 3, ...(failedByItself && { failedByItself }) } }
    }
  }
  const web = (): string =>
    cluster.store
      .view(tx => tx.list('task'))
      .filter(task => task.serviceName === 'app_web' && isRunningAsDesired(task))
      .map(imageOf)
      .join()
  const output = async (...argv: string[]): Promise<string> => (await cluster.skein(...argv)).output
  return { cluster, script, runs, web, output }
}

for (const [title, more, runMs] of [
  ['no restart policy', {}, SECOND],
  ['restart: "no"', { restart: 'no' }, SECOND],
  ['a long run', {}, 90 * SECOND],
  ['job mode', JOB, SECOND],
] as const)
  for (const isFirst of [false, true])
    t.test(`${title}: a failure ends the ${isFirst ? 'first' : 'second'} deploy`, async t => {
      const { cluster, script, runs, web, output } = await aShop(t, runMs)
      if (!isFirst) t.match(await cluster.deploy(file(1, more)), { exit: 0 })
      runs.length = 0
      script.push('fails')
      t.not((await cluster.deploy(file(2, more))).exit, 0)
      await cluster.run(2 * MINUTE)
      t.same([runs, web()], [['migrate:2'], isFirst ? '' : 'web:1'])
      t.match(await output('status'), /app_migrate.*exit code 3.*not retried.*deploy again/s)
      t.match(await output('why', 'app_migrate'), /not retried.*deploy again/)
      t.match(await output('stack', 'history', 'app'), /failed/)

      t.match(await cluster.deploy(file(2, more)), { exit: 0, output: /runs again, because/ })
      t.match(await cluster.deploy(file(2, more)), { exit: 0 })
      t.same([runs, web()], [['migrate:2', 'migrate:2'], 'web:2'])
      t.match(await output('status'), HEALTHY)
    })

for (const [title, more, endings] of [
  ['a reboot', {}, ['is killed']],
  ['failed pulls', {}, ['is not pulled', 'is not pulled', 'is not pulled']],
  ['declared retries', { restart: 'on-failure' }, ['fails', 'fails', 'fails', 'fails']],
  ['a declared limit', { restart: 'on-failure:7' }, Array<Ending>(7).fill('fails')],
  ["a job's retries", { ...JOB, restart: 'on-failure' }, ['fails', 'fails', 'fails', 'fails']],
] as const)
  t.test(`a deploy waits through ${title}`, async t => {
    const { cluster, script, web, output } = await aShop(t)
    for (const version of [1, 2]) {
      script.push(...endings)
      t.match(await cluster.deploy(file(version, more), '--atomic'), { exit: 0 })
      t.same([script, web()], [[], `web:${version}`])
      t.match(await output('status'), HEALTHY)
    }
  })

for (const [restart, attempts] of [
  ['on-failure', 5],
  ['on-failure:1', 2],
] as const)
  t.test(`the retries of ${restart} end with the deploy`, async t => {
    const { cluster, script, runs, web } = await aShop(t)
    await cluster.deploy(file(1, { restart }))
    script.push(...Array<Ending>(attempts).fill('fails'))
    t.match(await cluster.deploy(file(2, { restart })), { exit: 5 })
    await cluster.run(4 * MINUTE)
    t.same([runs.length, web()], [1 + attempts, 'web:1'])
    t.match(await cluster.skein('service', 'resume', 'app_migrate'), { exit: 0 })
    await cluster.run(30 * SECOND)
    t.equal(web(), 'web:2')
  })

t.test('a migration that is rolled back for its failure releases nothing', async t => {
  const { cluster, script, runs, web } = await aShop(t)
  const more = { deploy: { update_config: { failure_action: 'rollback' } } }
  await cluster.deploy(file(1, more))
  script.push('fails')
  t.match(await cluster.deploy(file(2, more)), { exit: 4 })
  await cluster.run(MINUTE)
  t.same([runs, web()], [['migrate:1', 'migrate:2'], 'web:1'])
  t.match(await cluster.deploy(file(2, more)), { exit: 0 })
})

t.test('a late second attempt gets the whole time that its dependents wait', async t => {
  const { cluster, script, web } = await aShop(t, 90 * SECOND)
  await cluster.deploy(file(1))
  script.push('fails')
  await cluster.deploy(file(2))
  await cluster.run(7.5 * MINUTE)
  t.match(await cluster.deploy(file(2)), { exit: 0 })
  t.equal(web(), 'web:2')
})

for (const mode of [{}, JOB])
  t.test('a stored migration with the former default does not run for the new one', async t => {
    const { cluster, runs } = await aShop(t)
    await cluster.deploy(file(1, { ...mode, restart: 'on-failure' }))
    t.match(await cluster.deploy(file(1, mode)), { exit: 0, output: /no longer retried/ })
    await cluster.run(30 * SECOND)
    t.same(runs, ['migrate:1'])
  })

for (const state of ['has completed', 'has failed', 'is being retried', 'is running'] as const)
  t.test(`a rollback runs no migration if the newer one ${state}`, async t => {
    const { cluster, script, runs, web, output } = await aShop(t, 70 * SECOND)
    const more = state === 'is being retried' ? { restart: 'on-failure' } : {}
    await cluster.deploy(file(1, more))
    if (state !== 'has completed') script.push('fails')
    const { output: plan } = await cluster.deploy(file(2, more), '--detach')
    t.notMatch(plan, /no working revision/)
    await cluster.run(
      (state === 'is running' ? 20 : state === 'is being retried' ? 73 : 100) * SECOND,
    )
    const before = [...runs]
    t.match(await cluster.skein('stack', 'rollback', 'app'), {
      exit: 0,
      output: /app_migrate.*does not run again/s,
    })
    await cluster.run(2 * MINUTE)
    t.match(await cluster.deploy(file(1, more)), { exit: 0 })
    t.same([runs, web()], [before, 'web:1'])
    t.match(await output('status'), HEALTHY)
    t.match(await cluster.deploy(file(2, more)), { exit: 0 })
    t.same([runs, web()], [[...before, 'migrate:2'], 'web:2'])
  })
