// Goal: a `pre_start` step is never a second writer beside a sole replica, and the old image does
// not start automatically on data that a new one has run on.
// Method: deploy with the real CLI to simulated nodes, and record when containers start and stop.
import t, { type Test } from 'tap'
import { type Task, TaskState } from '../../proto/index.ts'
import { isRunningAsDesired } from '../../services/task/task.ts'
import { aCluster, type ClusterOptions } from './cluster.ts'

const MINUTE = 60_000

const serviceOf = (image: string, more: object = {}) => ({
  image,
  command: 'serve',
  volumes: ['data:/data'],
  pre_start: [{ command: 'migrate' }],
  ...more,
})
const stack = (services: object) => ({
  'compose.yml': JSON.stringify({ services, volumes: { data: {}, other: {} } }),
})
const file = (image: string, more: object = {}) => stack({ web: serviceOf(image, more) })
const steps = (...commands: string[]) => ({ pre_start: commands.map(command => ({ command })) })

const commandOf = ({ spec }: Task): string => spec?.container?.args[0] ?? ''
const labelOf = (task: Task): string =>
  `${commandOf(task)} ${task.spec?.container?.image.split('@')[0]}`

/** The command `fail` exits with an error, and `slow` takes five minutes. */
async function deployed(t: Test, files = file('site:1'), options?: ClusterOptions) {
  const cluster = await aCluster(t, options)
  const log: string[] = []
  const started = new Set<string>()
  for (const node of cluster.nodes) {
    const { outcome, details } = node
    node.stopMs = () => 3_000
    node.pull = task => (labelOf(task).endsWith(':missing') ? 'missing' : 'done')
    node.outcome = task => {
      const isSlow = commandOf(task) === 'slow'
      if (!started.has(task.id)) {
        log.push(labelOf(task))
        if (isSlow) cluster.clock.after(5 * MINUTE, () => node.report(task, TaskState.COMPLETE))
      }
      started.add(task.id)
      if (commandOf(task) === 'fail') return TaskState.FAILED
      return isSlow ? TaskState.RUNNING : outcome(task)
    }
    node.details = (task, state) =>
      state === TaskState.FAILED ? { container: { exitCode: 3 } } : details(task, state)
    node.onReport = (task, state) => {
      const hasEnded =
        state === (commandOf(task) === 'slow' ? TaskState.COMPLETE : TaskState.SHUTDOWN)
      if (hasEnded && started.has(task.id)) log.push(`ended ${labelOf(task)}`)
    }
  }
  const { exit, output } = await cluster.deploy(files)
  t.equal(exit, 0, 'the first deploy', { output })
  await cluster.run(2 * MINUTE)
  log.length = 0
  const serving = (): readonly string[] =>
    cluster.store
      .view(tx => tx.list('task'))
      .filter(isRunningAsDesired)
      .map(labelOf)
  return { cluster, serving, take: () => [...new Set(log.splice(0))] }
}

for (const [name, more] of Object.entries({
  'a named volume': {},
  'an anonymous volume': { volumes: ['/data'] },
  'a host path': { volumes: ['/var/lib/site:/data'] },
  'start-first, which a volume overrides': { deploy: { update_config: { order: 'start-first' } } },
  'a global service on one node': { deploy: { mode: 'global' } },
}))
  t.test(`the old task stops before the step: ${name}`, async t => {
    const routed = { ...more, 'x-skein': { routes: ['site.test:80,tls=off'] } }
    const { cluster, take } = await deployed(t, file('site:1', routed), { nodes: [{}] })
    const { exit, output } = await cluster.deploy(file('site:2', routed))
    t.equal(exit, 0, output)
    t.match(output, /interruption.*until the pre_start steps have finished/)
    t.match(output, 'stops before its pre_start steps')
    t.strictSame(take(), ['ended serve site:1', 'migrate site:2', 'serve site:2'])
  })

for (const [name, more] of Object.entries({
  'no data': { volumes: [] },
  'a read-only volume': { volumes: ['data:/data:ro'] },
  'a system path': { volumes: ['/var/run/docker.sock:/var/run/docker.sock'] },
  'replicas that share a volume': {
    volumes: ['/var/lib/site:/data'],
    deploy: { replicas: 2 },
  },
}))
  t.test(`the service keeps serving during a step: ${name}`, async t => {
    const { cluster, take } = await deployed(t, file('site:1', more), { nodes: [{}] })
    const { exit, output } = await cluster.deploy(file('site:2', { ...more, ...steps('fail') }))
    t.equal(exit, 4, output)
    t.notMatch(output, 'stops before its pre_start steps')
    t.strictSame(take(), ['fail site:2'])
  })

for (const [name, files] of Object.entries({
  "the service's image is missing": file('site:missing'),
  "a later step's image is missing": file('site:2', {
    pre_start: [{ command: 'migrate' }, { image: 'tools:missing', command: 'seed' }],
  }),
  'the new task fits nowhere': file('site:2', {
    deploy: { resources: { reservations: { cpus: '1000' } } },
  }),
}))
  t.test(`nothing stops or runs if ${name}`, async t => {
    const { cluster, take, serving } = await deployed(t)
    const { exit, output } = await cluster.deploy(files)
    t.not(exit, 0, output)
    await cluster.run(15 * MINUTE)
    t.strictSame(take(), [])
    t.strictSame(serving(), ['serve site:1'])
  })

t.test('a failed step of a new image leaves the service stopped', async t => {
  const { cluster, take, serving } = await deployed(t)
  const failing = file('site:2', steps('fail'))
  const { exit, output } = await cluster.deploy(failing)
  t.equal(exit, 1, output)
  t.match(output, /pre_start step 1 failed[^]*skein service rollback app_web/)
  t.match(output, '--ignore-migration-errors')
  await cluster.run(15 * MINUTE)
  t.strictSame(take(), ['ended serve site:1', 'fail site:2'])
  t.match(
    (await cluster.skein('status')).output,
    /may have changed the data[^]*skein service rollback app_web/,
  )
  t.equal((await cluster.skein('service', 'rollback', 'app_web')).exit, 0)
  t.strictSame(serving(), ['serve site:1'])
  await cluster.run(2 * MINUTE)

  t.equal((await cluster.deploy(failing)).exit, 1)
  take()
  t.equal((await cluster.deploy(failing, '--ignore-migration-errors')).exit, 0)
  t.strictSame(take(), ['fail site:2', 'serve site:2'])
})

t.test("a step's own new image counts like the service's", async t => {
  const tool = (tag: number, command: string) => ({
    pre_start: [{ image: `tool:${tag}`, command }],
  })
  const { cluster, serving } = await deployed(t, file('site:1', tool(1, 'migrate')))
  const { output } = await cluster.deploy(file('site:1', tool(2, 'fail')))
  t.match(output, 'no automatic rollback')
  await cluster.run(5 * MINUTE)
  t.strictSame(serving(), [])
  t.equal((await cluster.skein('stack', 'rollback', 'app')).exit, 0)
  t.strictSame(serving(), ['serve site:1'])
})

for (const [name, image, more, flags] of [
  ['the image is the same', 'site:1', {}, []],
  ['failure_action', 'site:2', { deploy: { update_config: { failure_action: 'rollback' } } }, []],
  ['--atomic', 'site:2', {}, ['--atomic']],
] as const)
  t.test(`the old revision returns after a failed step: ${name}`, async t => {
    const { cluster, take } = await deployed(t)
    const { exit, output } = await cluster.deploy(
      file(image, { ...more, ...steps('fail') }),
      ...flags,
    )
    t.equal(exit, 4, output)
    await cluster.run(10_000)
    t.strictSame(take(), ['ended serve site:1', `fail ${image}`, 'serve site:1'])
  })

t.test('no task starts during a long step, even after a rollback', async t => {
  const { cluster, take } = await deployed(t)
  await cluster.deploy(file('site:1', steps('slow')), '--detach')
  await cluster.run(3 * MINUTE)
  t.match((await cluster.skein('why', 'app_web')).output, 'running pre_start step 1')
  await cluster.skein('service', 'rollback', '--detach', 'app_web')
  await cluster.run(5 * MINUTE)
  t.strictSame(take(), ['ended serve site:1', 'slow site:1', 'ended slow site:1', 'serve site:1'])
})

t.test('a deploy during a step runs its own steps afterwards', async t => {
  const { cluster, take } = await deployed(t)
  await cluster.deploy(file('site:2', steps('slow')), '--detach')
  await cluster.run(MINUTE)
  take()
  t.equal((await cluster.deploy(file('site:3'), '--timeout', '10m')).exit, 0)
  t.strictSame(take(), ['ended slow site:2', 'migrate site:3', 'serve site:3'])
})

t.test('the old image does not replace a new task that cannot start after its steps', async t => {
  const { cluster, take } = await deployed(t)
  for (const node of cluster.nodes)
    node.pull = task => (labelOf(task) === 'serve site:2' ? 'missing' : 'done')
  t.not((await cluster.deploy(file('site:2'))).exit, 0)
  await cluster.run(5 * MINUTE)
  t.strictSame(take(), ['ended serve site:1', 'migrate site:2'])
})

t.test('the members of a group stop for their steps one at a time', async t => {
  const member = { 'x-skein': { group: 'store' } }
  const pair = (image: string, more: object = {}) =>
    stack({
      a: serviceOf(image, { ...member, ...more }),
      b: serviceOf(image, { ...member, ...more, volumes: ['other:/data'] }),
    })
  const { cluster, serving } = await deployed(t, pair('site:1'))
  const counts: number[] = []
  const count = () => counts.push(serving().filter(each => each.startsWith('serve')).length)
  t.teardown(cluster.store.watch(count))
  const { exit, output } = await cluster.deploy(pair('site:2', steps('slow')), '--timeout', '30m')
  t.equal(exit, 0, output)
  t.equal(Math.min(...counts), 1)
})

t.test("a renamed service's step waits for the service that had the data", async t => {
  const { cluster, take } = await deployed(t)
  const { exit, output } = await cluster.deploy(stack({ site: serviceOf('site:2') }), '--prune')
  t.equal(exit, 0, output)
  t.strictSame(take(), ['ended serve site:1', 'migrate site:2', 'serve site:2'])
})
