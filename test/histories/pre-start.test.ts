// Goal: `pre_start` steps run in order, once per revision, on the service's data, and a failure
// with the same images returns to the previous revision.
// Method: deploy with the real CLI to simulated nodes, and record which containers start.
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { stringify } from 'yaml'
import { DatabaseGuard } from '../../agent/executor/docker/database-guard.ts'
import { ABSENT } from '../../agent/executor/types.ts'
import { writersOf } from '../../agent/task/database-users.ts'
import { make } from '../../proto/codec.ts'
import { type Task, TaskState, v1 } from '../../proto/index.ts'
import { systemPinDirectory } from '../../runtime/pinned-file.ts'
import { hidden } from '../../services/permissions/field.ts'
import { SERVICE_SPEC } from '../../services/permissions/specs.ts'
import { isActive } from '../../services/task/task.ts'
import { aCluster, type ClusterOptions } from './cluster.ts'
import { withStepImages } from '../../services/release/pre-start.ts'

const CHOWN = { image: 'tools:1', command: 'chown' }

const file = (web: object = {}) => ({
  'compose.yml': stringify({
    services: {
      db: { image: 'store:1' },
      web: {
        image: 'site:1',
        entrypoint: 'start',
        command: 'serve',
        user: '1000',
        environment: { A: 'service', B: 'service' },
        depends_on: ['db'],
        volumes: ['files:/files', '/cache'],
        pre_start: [CHOWN, { command: 'migrate', environment: { B: 'step' } }],
        ...web,
      },
    },
    volumes: { files: {} },
  }),
})

/** A container whose command is `fail` exits with an error. */
async function observedCluster(t: Test, options?: ClusterOptions) {
  const cluster = await aCluster(t, options)
  const started = new Map<string, Task>()
  const commandOf = ({ spec }: Task): string => spec?.container?.args[0] ?? 'db'
  for (const node of cluster.nodes) {
    const { outcome, details } = node
    node.outcome = task => {
      started.set(task.id, task)
      return commandOf(task) === 'fail' ? TaskState.FAILED : outcome(task)
    }
    node.details = (task, state) =>
      state === TaskState.FAILED
        ? { container: { exitCode: 3, lastLogLines: ['no such column'] } }
        : details(task, state)
  }
  const take = (): readonly Task[] => {
    const tasks = [...started.values()]
    started.clear()
    return tasks
  }
  const serving = (): readonly Task[] =>
    cluster.store
      .view(tx => tx.list('task'))
      .filter(task => task.serviceName === 'app_web' && isActive(task))
  return { cluster, take, serving, commands: () => take().map(commandOf) }
}

t.test('steps run in order, with the volumes that the service then gets', async t => {
  const { cluster, take } = await observedCluster(t)
  const { exit, output } = await cluster.deploy(file())
  t.equal(exit, 0, output)
  t.match(output, 'pre_start: [tools:1] (hidden)')
  const [db, chown, migrate, web] = take()
  t.equal(db?.serviceName, 'app_db')
  t.match(chown?.spec?.container, { image: 'tools:1', args: ['chown'], user: '1000' })
  t.match(migrate?.spec?.container, { image: 'site:1', args: ['migrate'], user: '1000' })
  t.strictSame(migrate?.spec?.container?.command, ['start'])
  t.strictSame(migrate?.spec?.container?.env, ['A=service', 'B=step'])
  const volumes = web?.storage?.inheritedVolumes ?? {}
  t.strictSame(Object.keys(volumes), ['/cache'])
  t.same(migrate?.storage?.inheritedVolumes, volumes)

  t.equal((await cluster.deploy(file({ image: 'site:2' }))).exit, 0)
  const update = take()
  t.equal(update.length, 3)
  for (const task of update) t.same(task.storage?.inheritedVolumes, volumes)
  t.equal(new Set([chown, migrate, web, ...update].map(task => task?.nodeId)).size, 1)
})

t.test('steps run again only for a new revision', async t => {
  const { cluster, commands } = await observedCluster(t)
  await cluster.deploy(file())
  commands()
  await cluster.deploy(file())
  t.strictSame(commands(), [], 'an unchanged file')
  t.equal((await cluster.skein('restart', 'app_web')).exit, 0)
  t.strictSame(commands(), ['serve'], 'a restart')
  await cluster.deploy(file({ pre_start: [{ command: 'other' }], 'x-skein': { before: 'last' } }))
  t.strictSame(commands(), ['other', 'last', 'serve'], 'a changed step')
  t.equal((await cluster.skein('service', 'rollback', 'app_web')).exit, 0)
  t.strictSame(commands(), ['serve'], 'a rollback')
  await cluster.skein('service', 'scale', 'app_web=2')
  t.strictSame(commands(), ['serve'], 'another replica')
})

t.test('a failed step returns to the previous revision', async t => {
  const { cluster, commands } = await observedCluster(t)
  await cluster.deploy(file())
  commands()
  const failing = file({ pre_start: [CHOWN, { command: 'fail' }, { command: 'seed' }] })
  const { exit, output } = await cluster.deploy(failing)
  t.not(exit, 0)
  t.match(output, 'pre_start step 2 failed: exited with code 3')
  t.match(output, 'no such column')
  await cluster.run(5_000)
  t.strictSame(commands(), ['chown', 'fail', 'serve'])
  t.equal((await cluster.deploy(failing, '--ignore-migration-errors')).exit, 0)
  t.strictSame(commands(), ['chown', 'fail', 'seed', 'serve'])
})

t.test("a step uses the first replica's volumes, and the deploy says so", async t => {
  const { cluster, take } = await observedCluster(t)
  const replicas = { deploy: { replicas: 3 }, volumes: ['/cache'] }
  const { output } = await cluster.deploy(file(replicas))
  t.match(output, "they see only one task's copy of /cache")
  take()
  await cluster.deploy(file({ ...replicas, image: 'site:2' }))
  const [step, ...others] = take()
  const first = others.find(({ serviceName, slot }) => serviceName === 'app_web' && slot === 1)
  t.equal(step?.nodeId, first?.nodeId)
  t.same(step?.storage?.inheritedVolumes, first?.storage?.inheritedVolumes)
  const each = await cluster.deploy(file({ pre_start: [{ command: 'a', per_replica: true }] }))
  t.match(each, { exit: 1, output: /per_replica: not supported, as in Docker Compose/ })
})

t.test("a running database's files are read-only for a step, unless it is forced", async t => {
  const { cluster, take, serving } = await observedCluster(t, { nodes: [{}] })
  const root = t.testdir({ app_files: { 'postmaster.opts': '', PG_VERSION: '17' } })
  // A sole replica would stop for the step.
  const deploy = { replicas: 2, placement: { constraints: ['node.hostname==n1'] } }
  // Simulated nodes have no engine, so the agent's guard is applied to the task that they get.
  const isReadOnly = async (step: object): Promise<boolean | undefined> => {
    const running = serving()
    const shared = { 'x-skein': { volumes: { files: { shared: true } } } }
    await cluster.deploy(file({ volumes: ['files:/files'], pre_start: [step], deploy, ...shared }))
    const { spec, nodeId } = take().find(task => task.serviceName === 'app_web-before')!
    const node = cluster.store.view(tx => tx.resolve('node', nodeId))
    const others = running
      .filter(task => task.nodeId === nodeId)
      .map(task => ({ task, seen: ABSENT, heldLocations: [] }))
    const guard = new DatabaseGuard({
      adapter: {
        inspectImage: async () => ({ Config: {} }),
        inspectVolume: async (path: string) => ({ path, driver: 'local', options: {}, labels: {} }),
      },
      hostPaths: { locate: async (path: string) => join(root, path) },
      pinDirectory: systemPinDirectory,
      writersOf: (location: string) => writersOf(location, node, others),
    } as never)
    await guard.decide(spec!.container!, 'image')
    return guard.apply(spec!.container!).mounts[0]?.readOnly
  }
  t.equal(await isReadOnly({ command: 'first' }), false, 'no task runs yet')
  t.equal(await isReadOnly({ command: 'second' }), true)
  t.equal(await isReadOnly({ command: 'third', 'x-skein': { force: true } }), false)
})

t.test('jobs and global services have steps too', async t => {
  for (const [mode, tasks] of [
    ['replicated-job', ['serve']],
    ['global', ['serve', 'serve', 'serve']],
  ] as const) {
    const { cluster, commands } = await observedCluster(t)
    const { exit, output } = await cluster.deploy(file({ deploy: { mode } }))
    t.equal(exit, 0, output)
    t.strictSame(commands(), ['db', 'chown', 'migrate', ...tasks], mode)
  }
})

t.test("a step is pulled with the login for its own image's registry", async t => {
  const { cluster, take } = await observedCluster(t)
  const pre_start = [{ image: 'one.example/tool', command: 'a' }, { image: 'two.example/tool' }]
  await cluster.deploy(file({ pre_start }))
  take()
  const { id, spec } = cluster.store.view(tx => tx.resolve('service', 'app_web'))
  const container = withStepImages(spec!.task!.container!, image =>
    image.name.startsWith('one') ? { ...image, registryAuth: 'login' } : image,
  )
  const withLogin = { ...spec!, task: { ...spec!.task!, container } }
  const request = { ...make(v1.UpdateServiceRequest, { id }), spec: withLogin }
  await cluster.during(cluster.api.control.updateService(request))
  await cluster.run(10_000)
  t.strictSame(take(), [], 'a new login replaces no task')
  await cluster.deploy(file({ pre_start, image: 'site:2' }))
  const logins = take().map(task => task.spec?.container?.pull?.registryAuth ?? '')
  t.strictSame(logins, ['login', '', ''], 'a deploy without the login keeps it')
})

t.test('an override adds only the steps that are new', async t => {
  const { cluster, commands } = await observedCluster(t)
  const pre_start = [{ command: 'chown', image: 'tools:1' }, { command: 'seed' }]
  const files = { ...file(), 'more.yml': stringify({ services: { web: { pre_start } } }) }
  await cluster.deploy(files, '-f', `${cluster.project}/more.yml`)
  t.strictSame(commands(), ['db', 'chown', 'migrate', 'seed', 'serve'])
})

t.test('a job without a trigger is rejected with the keys to use', async t => {
  const cluster = await aCluster(t)
  const text = 'services: { a: { image: a } }\njobs: { b: { image: b } }'
  t.match((await cluster.deploy({ 'compose.yml': text })).output, /jobs\.b: .*triggers\.manual/)
})

t.test('authorization sees every field of a step', async t => {
  const image = { name: 'tools:1', registryAuth: 'login' }
  const steps = [{ image, privileged: true, env: ['PASSWORD=private'] }]
  const spec = make(v1.ServiceSpec, { task: { container: { preStart: { steps } } } })
  t.strictSame(SERVICE_SPEC.hostAccess?.(spec), ['a privileged pre_start step'])
  t.notMatch(JSON.stringify(hidden(SERVICE_SPEC, spec)), /login|private/)
})
