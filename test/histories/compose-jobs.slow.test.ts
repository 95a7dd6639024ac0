// Goal: Compose's top-level `jobs` run on their triggers and never on a deploy, and survive an
// export.
// Method: deploy with the real CLI to simulated nodes, and record which containers start.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { parse, stringify } from 'yaml'
import { CatchUp, Overlap, TaskState } from '../../proto/index.ts'
import { isRunnable } from '../../services/task/task.ts'
import { aCluster } from './cluster.ts'
import { composeText } from '../../services/compose/write/compose-text.ts'

const MANUAL = { image: 'tool:1', depends_on: ['db'], triggers: { manual: true } }
const HOURLY = { image: 'tool:1', triggers: { manual: false, schedule: ['0 * * * *'] } }

const file = (jobs: unknown, db: object = {}) => ({
  'compose.yml': stringify({ services: { db: { image: 'store:1', ...db } }, jobs }),
})

async function observedCluster(t: Test) {
  const cluster = await aCluster(t, { nodes: [{}] })
  const started = new Map<string, string>()
  for (const node of cluster.nodes) {
    const { outcome } = node
    node.outcome = task => {
      const { image = '' } = task.spec?.container ?? {}
      if (image.startsWith('tool:')) started.set(task.id, task.serviceName)
      return image.startsWith('tool:fails') ? TaskState.FAILED : outcome(task)
    }
  }
  const specOf = (name: string) => cluster.store.view(tx => tx.resolve('service', name).spec)
  return { cluster, specOf, runs: () => [...started.values()] }
}

t.test('only a user starts a manual job, and a failed run is not repeated', async t => {
  const { cluster, runs } = await observedCluster(t)
  for (const image of ['tool:1', 'tool:2'])
    t.match(await cluster.deploy(file({ migrate: { ...MANUAL, image } })), { exit: 0 })
  for (const command of ['rollback', 'stop', 'start'])
    t.match(await cluster.skein('stack', command, 'app'), { exit: 0 }, command)
  await cluster.run(120_000)
  t.strictSame(runs(), [])
  t.match(await cluster.skein('job', 'run', 'app_migrate'), { exit: 0, output: /complete/ })
  t.match(await cluster.deploy(file({ migrate: { ...MANUAL, image: 'tool:fails' } })), { exit: 0 })
  t.equal(runs().length, 1)
  t.match(await cluster.skein('job', 'run', 'app_migrate'), { exit: 1 })
  await cluster.run(60_000)
  t.equal(runs().length, 2)
  t.match(await cluster.deploy(file({ migrate: MANUAL })), { exit: 0 }, 'after a failed run')
  t.match(await cluster.skein('service', 'inspect', '--pretty', 'app_migrate'), {
    output: /@manual/,
  })
  t.equal(runs().length, 2)
})

t.test("a schedule has Compose's defaults, and can forbid manual runs", async t => {
  const { cluster, runs, specOf } = await observedCluster(t)
  const long = {
    cron: '0 3 1 1 *',
    timezone: 'Asia/Tokyo',
    concurrency: 'queue',
    missed_fires: 'skip',
  }
  const often = { image: 'tool:1', triggers: { manual: false, schedule: ['*/5 * * * *'] } }
  await cluster.deploy(
    file({ often, yearly: { image: 'other:1', triggers: { schedule: [long] } } }),
  )
  t.has(specOf('app_often')?.schedule, {
    overlap: Overlap.OVERLAP_SKIP,
    catchUp: CatchUp.CATCH_UP_LAST,
  })
  t.has(specOf('app_yearly')?.schedule, {
    timeZone: 'Asia/Tokyo',
    overlap: Overlap.OVERLAP_QUEUE,
    catchUp: CatchUp.CATCH_UP_NONE,
  })
  const rejected = /runs only on its schedule/
  t.match(await cluster.skein('job', 'run', 'app_often'), { exit: 1, output: rejected })
  t.match(await cluster.skein('run', 'app_often', 'date'), { output: rejected })
  t.match(await cluster.skein('job', 'run', 'app_yearly'), { exit: 0 })
  t.strictSame(runs(), [])
  await cluster.run(300_000)
  t.strictSame(runs(), ['app_often'])
})

t.test('an export changes nothing, and plain Compose does not run its jobs', async t => {
  const { cluster, runs } = await observedCluster(t)
  await cluster.deploy(file({ migrate: MANUAL, hourly: HOURLY }))
  const text = cluster.store.view(tx => {
    const objects = { networks: tx.list('network'), secrets: [], configs: [] }
    return composeText('app', tx.list('service'), { ...objects, leaving: new Set() })
  })
  t.match(
    await cluster.deploy({ 'compose.yml': text }, '--dry-run', '--exit-code'),
    { exit: 0 },
    text,
  )
  const directory = join(cluster.root, 'out')
  t.match(await cluster.skein('stack', 'export', 'app', directory), { exit: 0 })
  const { services } = parse(readFileSync(join(directory, 'compose.yaml'), 'utf8'))
  t.strictSame([services.migrate.profiles, services.hourly.profiles], [['manual'], ['scheduled']])
  t.strictSame(runs(), [])
})

t.test('jobs are included, merged and selected by profile like services', async t => {
  const { cluster, specOf } = await observedCluster(t)
  const hourly = { ...HOURLY, command: ['a'], environment: ['A=1'] }
  const override = { command: ['b'], environment: { B: 2 }, triggers: { schedule: ['@daily'] } }
  const files = {
    'compose.yml': stringify({ include: ['part.yml'], jobs: { hourly } }),
    'part.yml': stringify({ jobs: { seed: { ...HOURLY, profiles: ['tools'] } } }),
    'override.yml': stringify({ jobs: { hourly: override } }),
  }
  const flags = ['-f', join(cluster.project, 'override.yml')]
  t.match(await cluster.deploy(files, ...flags), { exit: 0 })
  const spec = specOf('app_hourly')
  t.strictSame(
    [spec?.task?.container?.args, spec?.task?.container?.env, spec?.schedule?.cron],
    [['b'], ['A=1', 'B=2'], '@daily'],
  )
  t.throws(() => specOf('app_seed'))
  await cluster.deploy(files, ...flags, '--profile', 'tools')
  t.ok(specOf('app_seed'))
})

t.test('mistakes are reported at their place under jobs', async t => {
  const { cluster } = await observedCluster(t)
  const triggered = (triggers: unknown) => file({ a: { image: 'tool:1', triggers } })
  const cases = [
    [triggered(undefined), 'jobs.a: a job needs triggers'],
    [triggered({ manual: true, schedule: ['@daily'] }), 'jobs.a.triggers.manual: cannot be true'],
    [triggered({ schedule: ['@daily', '@hourly'] }), 'jobs.a.triggers.schedule[1]: a job can have'],
    [triggered({ schedule: ['often'] }), 'jobs.a.triggers.schedule[0]: "often" must have five'],
    [triggered({ schedule: [{ timezone: 'UTC' }] }), '"cron" is required'],
    [file({ a: { ...MANUAL, imagee: 'x' } }), 'jobs.a.imagee: '],
    [file({ a: { ...MANUAL, extends: 'db' } }), 'jobs.a.extends: not supported'],
    [file({ db: MANUAL }), 'jobs.db: a service has the same name'],
    [file({ a: HOURLY }, { depends_on: ['a'] }), 'a service cannot depend on job "a"'],
    [file({}, { triggers: { manual: true } }), 'services.db.triggers: '],
    [file(['a']), 'jobs: must be a mapping'],
  ] as const
  for (const [files, output] of cases)
    t.match(await cluster.deploy(files), { exit: 1, output }, output)
})

t.test('a requested run follows the jobs that it depends on, and fails with them', async t => {
  const { cluster, runs } = await observedCluster(t)
  const completed = { condition: 'service_completed_successfully' }
  const jobs = (image: string, triggers: object = MANUAL.triggers) =>
    file({
      migrate: { ...MANUAL, image, triggers },
      seed: { ...MANUAL, depends_on: { migrate: completed } },
      report: { ...MANUAL, depends_on: ['seed', 'migrate'] },
    })
  const runReport = () => cluster.skein('job', 'run', 'app_report')
  t.match(await cluster.deploy(jobs('tool:1')), { exit: 0 })
  for (const round of [1, 2]) t.match(await runReport(), { exit: 0 }, `round ${round}`)
  const order = ['app_migrate', 'app_seed', 'app_report']
  t.strictSame(runs(), [...order, ...order])
  t.match(await cluster.deploy(jobs('tool:fails')), { exit: 0 })
  t.match(await runReport(), { exit: 1, output: /app_migrate, which it depends on, has failed/ })
  await cluster.deploy(jobs('tool:1', { manual: false, schedule: ['0 0 29 2 *'] }))
  t.match(await runReport(), { exit: 1, output: /app_migrate runs only on its schedule/ })
  t.strictSame(runs().slice(6), ['app_migrate'])
})

t.test(
  'a requested run waits for its services for a limited time, unlike a scheduled one',
  async t => {
    const { cluster, runs } = await observedCluster(t)
    const depends_on = { db: { condition: 'service_healthy' } }
    const often = { ...MANUAL, depends_on, triggers: { schedule: ['*/5 * * * *'] } }
    await cluster.deploy(file({ migrate: { ...MANUAL, depends_on }, often }))
    await cluster.run(70_000)
    let state: TaskState = TaskState.STARTING
    const [node] = cluster.nodes
    const { outcome } = node as NonNullable<typeof node>
    if (node) node.outcome = task => (task.serviceName === 'app_db' ? state : outcome(task))
    const crashDatabase = (): void => {
      const { id } = cluster.store.view(tx => tx.resolve('service', 'app_db'))
      for (const task of cluster.tasks(id).filter(isRunnable)) node?.report(task, TaskState.FAILED)
    }
    crashDatabase()
    await cluster.run(1_000)
    t.match(await cluster.skein('job', 'run', 'app_migrate'), {
      exit: 1,
      output: /waited 10m.*app_db/,
    })
    t.strictSame([...new Set(runs())], ['app_often'])
    await cluster.skein('job', 'run', '--detach', 'app_migrate')
    await cluster.run(5_000)
    t.match((await cluster.skein('why', 'app_migrate')).output, 'waiting for app_db')
    state = TaskState.RUNNING
    crashDatabase()
    await cluster.run(60_000)
    t.ok(runs().includes('app_migrate'))
  },
)
