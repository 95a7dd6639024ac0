// Goal: a release reads in one screen, hides nothing that matters, and marks what clients notice.
// Method: release a typical application with the real CLI, whose output is not a terminal.
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { TaskState } from '../../proto/index.ts'
import { sleep } from '../../runtime/clock.ts'
import { StatusError } from '../../runtime/errors.ts'
import { SECOND } from '../manager/world.ts'
import { SimulatedBuilder } from './builder.ts'
import { aCluster, STACK } from './cluster.ts'

const BUILD_LOG =
  '#1 [internal] load build definition\n#8 [4/5] RUN npm ci\n#8 0.4 added 1 package\n'
const MIGRATED = { migrate: { condition: 'service_completed_successfully' } }
const APP = { build: '.', image: 'shop' }
const SERVICES = {
  web: {
    ...APP,
    volumes: ['uploads:/uploads'],
    depends_on: MIGRATED,
    'x-skein': { routes: ['shop.example.com:3000,tls=off'] },
  },
  worker: { ...APP, command: 'work', depends_on: MIGRATED },
  migrate: { ...APP, command: 'migrate', depends_on: { db: { condition: 'service_healthy' } } },
  db: {
    image: 'postgres:17',
    volumes: ['data:/var/lib/postgresql/data'],
    healthcheck: { test: ['CMD', 'pg_isready'] },
  },
}

type Overrides = Readonly<Record<string, object>>

/** Deploys the application, with more keys for its services and at the top level. */
async function aShop(t: Test, base: Overrides = {}, top: object = {}) {
  const cluster = await aCluster(t, { isRemote: true })
  const builder = new SimulatedBuilder(cluster)
  for (const name of ['postgres:17', 'postgres:17.1', 'tool:1']) builder.publish(name, name)
  const build = { ms: 0, fails: false, shown: '' }
  const { showProgram } = cluster
  cluster.showProgram = async (name, words, options) => {
    if (options.onOutput) options.onOutput(BUILD_LOG)
    else build.shown += BUILD_LOG
    if (build.ms > 0) await cluster.during(sleep(cluster.clock, build.ms))
    if (build.fails) throw new StatusError('Internal', 'docker buildx build failed')
    return showProgram?.(name, words, options)
  }
  const deploy = async (source: string, more: Overrides = {}, ...flags: readonly string[]) => {
    const services: Record<string, object> = { ...SERVICES }
    for (const [name, keys] of [base, more].flatMap(Object.entries<object>))
      services[name] = { ...services[name], ...keys }
    const text = JSON.stringify({ services, volumes: { uploads: {}, data: {} }, ...top })
    cluster.write({ 'compose.yml': text, source })
    const file = join(cluster.project, 'compose.yml')
    return cluster.skein('deploy', '--name', STACK, '-f', file, ...flags)
  }
  t.equal((await deploy('1', {}, '--profile', '*')).exit, 0)
  await cluster.run(70 * SECOND)
  return { cluster, builder, build, deploy }
}

const HELD = /app_web .*\n +requests are held until the new task is ready, .* 30 s\n/

t.test('a one-line change prints at most 15 lines, and --verbose prints the rest', async t => {
  const { cluster, build, deploy } = await aShop(t)
  const { exit, output: brief } = await deploy('2', {}, '--fail-on', 'interruption')
  t.equal(exit, 0, '--fail-on accepts it', { brief })
  t.ok(brief.trimEnd().split('\n').length <= 15, 'at most 15 lines', { brief })
  t.equal(build.shown, '')
  t.match(brief, HELD)
  for (const name of ['web', 'worker', 'migrate']) t.match(brief, `~ service  app_${name}`)
  t.match(brief, 'app is up. 3 services changed, 1 unchanged.\nhttp://shop.example.com')
  t.notMatch(brief, /! interruption|app_db|npm ci|Would/)

  const details = [/stop-first, .*; no known clients/, /data: volume/, /= service +app_db/]
  const verbose = (await deploy('4', {}, '--verbose')).output
  t.equal(build.shown, BUILD_LOG)
  t.match(verbose, /app_web\.1 running on/)
  const dryRun = (await deploy('5', {}, '--dry-run')).output
  for (const detail of [...details, 'requests are held'])
    for (const full of [verbose, dryRun]) t.match(full, detail)
  const json = (await deploy('5', {}, '--dry-run', '--format', 'json')).output
  t.match(json, /"app_web".*?"Interrupts":false,"HoldsRequests":true.*?"Marks":\[\]/)

  const rollback = await cluster.skein('stack', 'rollback', STACK)
  t.match(rollback.output, HELD)
  t.notMatch(rollback.output, 'app_db')
})

t.test('a failed build shows its output, and a slow one its progress', async t => {
  const { build, deploy } = await aShop(t)
  build.ms = 150 * SECOND
  const slow = (await deploy('2')).output
  t.match(slow, 'app_shop: [4/5] RUN npm ci\n')
  t.equal(slow.match(/app_shop: still in progress after .*: \[4\/5\] RUN npm ci/g)?.length, 2)
  t.notMatch(slow, 'added 1 package')
  Object.assign(build, { ms: 0, fails: true })
  t.match(await deploy('3'), { exit: 1, output: BUILD_LOG })
})

t.test('waits, failures, new warnings and changes are shown without --verbose', async t => {
  const { cluster, deploy } = await aShop(t)
  const edit = { worker: { environment: { MODE: 'fast' }, cpu_rt_period: 1 } }
  const edited = (await deploy('1', edit)).output
  t.match(edited, /~ service +app_worker.*\n.*MODE/)
  t.match(edited, /^Warning: .*cpu_rt_period/m)

  let migration = TaskState.RUNNING
  for (const node of cluster.nodes) {
    const { outcome } = node
    node.outcome = task => (task.serviceName === 'app_migrate' ? migration : outcome(task))
  }
  const waiting = (await deploy('2', {}, '--timeout', '150s')).output
  t.match(waiting, /\d app_web: waiting for app_migrate: completed/)
  t.match(waiting, /app_web: still in progress after 2 min.*: waiting for app_migrate/)
  migration = TaskState.FAILED
  const failed = await deploy('3', {}, '--timeout', '15m')
  t.not(failed.exit, 0)
  t.match(failed.output, /app_migrate\.1 failed/)
})

t.test('a failed migration is one error, which lists the services that wait for it', async t => {
  const { cluster, deploy } = await aShop(t, { api: { ...APP, depends_on: MIGRATED } })
  for (const node of cluster.nodes) {
    const { outcome } = node
    node.outcome = task => (task.serviceName === 'app_migrate' ? TaskState.FAILED : outcome(task))
  }
  const { exit, output } = await deploy('2')
  t.equal(exit, 5)
  t.strictSame(output.match(/^Error: .*/gm), [
    'Error: the update of app_migrate failed and is paused',
  ])
  for (const name of ['api', 'web', 'worker'])
    t.match(output, ` app_${name} is waiting for app_migrate\n`)
  t.match(output, /skein logs app_migrate.*--ignore-migration-errors/s)
})

const GAP = 'requests fail from the stop of an old task until its replacement is ready'
const NOTICED: readonly (readonly [string, Overrides, Overrides, string])[] = [
  ['a database', {}, { db: { image: 'postgres:17.1' } }, `app_db: interruption: ${GAP}\n`],
  ['a published port', { worker: { ports: ['9000:9000'] } }, {}, 'app_worker: interruption'],
  ['a route and a port', { web: { ports: ['3000:3000'] } }, {}, 'its published ports cannot'],
  ['a dependent', { tool: { image: 'tool:1', depends_on: ['web'] } }, {}, 'app_tool depends on it'],
  ["the host's network", { worker: { network_mode: 'host' } }, {}, 'app_worker: interruption'],
  ['a removed route', {}, { web: { 'x-skein': {} } }, 'app_web: interruption'],
  ['no replicas', {}, { web: { deploy: { replicas: 0 } } }, 'scaled to 0'],
]

for (const [name, base, more, text] of NOTICED)
  t.test(`a stop is marked if clients notice it: ${name}`, async t => {
    const { deploy } = await aShop(t, base)
    const { exit, output } = await deploy('2', more, '--fail-on', 'interruption')
    t.equal(exit, 10)
    t.match(output, text)
  })

t.test('a service that listens on a port without a route has clients', async t => {
  const { cluster, deploy } = await aShop(t)
  const containers: Readonly<Record<string, object>> = {
    app_worker: { sockets: { names: ['8000/tcp'] } },
    app_web: { listeners: { ports: [3000, 5672] } },
  }
  for (const node of cluster.nodes) {
    const { details } = node
    node.details = (task, state) => {
      const container = containers[task.serviceName]
      return { ...details(task, state), ...(container && { container }) }
    }
  }
  await deploy('2')
  const { output } = await deploy('3')
  t.match(output, /app_worker .*\n +stop-first, because .*\n +! interruption: requests fail/)
  t.match(output, /! interruption: .*hold them for up to 30 s, but it also listens on port 5672/)
  t.notMatch(output, HELD)
})

t.test('the plan names the stack, and knows that a profile is off', async t => {
  const debug = { image: 'tool:1', profiles: ['debug'], networks: ['tools'] }
  const top = { networks: { tools: {} }, 'x-skein': { checkpoint: true } }
  const { deploy } = await aShop(t, { debug }, top)
  const { output } = await deploy('2', {}, '--dry-run')
  t.match(output, 'run: skein stack rollback --with-data app\n')
  t.match(output, 'app_debug   its profile is not active')
  t.match(output, 'app_tools   no active service uses it')
  t.notMatch(output, /STACK|no longer in the compose file/)
})
