// Goal: a one-off command runs at most once, with the data of its service and without its traffic,
// never disturbs the service, and leaves nothing behind.
// Method: run the leader's loops and the Control API with in-memory agents in virtual time.
import t, { type Test } from 'tap'
import { leaderLoops } from '../../../../manager/leader-loops.ts'
import { type InitOf, make } from '../../../../proto/codec.ts'
import {
  MountType,
  OneOffStage,
  type ServiceSpec,
  type ServiceSpecInit,
  type Task,
  TaskState,
  v1,
  VolumeLocality,
} from '../../../../proto/index.ts'
import { LOG_FORMAT } from '../../../../proto/log-format.ts'
import { expandTask } from '../../../../services/template/expand.ts'
import { problemsIn } from '../../../services/status/support.ts'
import { aSpec } from '../../api/fixture.ts'
import { aDescription } from '../../fake-agent.ts'
import { aNode, aWorld, SECOND } from '../../world.ts'
import { drainCluster, LOCAL } from '../drain/cluster.ts'

const { ONE_OFF_READY, ONE_OFF_RUNNING, ONE_OFF_EXITED, ONE_OFF_FAILED } = OneOffStage
const MINUTE = 60 * SECOND
const DB = 'shop_db'

function db(
  replicas: number,
  mount?: InitOf<typeof v1.Mount>,
  more: ServiceSpecInit = {},
): ServiceSpec {
  const volume = { type: MountType.VOLUME, source: 'data', target: '/data', ...mount }
  const container = { image: 'db:1', args: ['serve'], mounts: mount ? [volume] : [] }
  return aSpec(DB, { task: { container }, replicated: { replicas }, ...more } as ServiceSpecInit)
}

async function aShop(t: Test, spec: ServiceSpec) {
  const w = await aWorld(t, ['n1', 'n2', 'n3'])
  const { control, drain } = drainCluster(w)
  for (const [id, agent] of w.agents) {
    agent.outcome = () => TaskState.RUNNING
    agent.send({ description: { ...aDescription(id), logFormat: LOG_FORMAT } })
  }
  const deploy = async (next: ServiceSpec): Promise<void> => {
    const request = { name: 'shop', services: [next], prune: true }
    await control.deployStack(make(v1.DeployStackRequest, request), LOCAL)
    await w.run(20 * SECOND)
  }
  const create = async (init: InitOf<typeof v1.CreateOneOffRequest> = {}) => {
    const request = make(v1.CreateOneOffRequest, { id: DB, command: ['fix'], ...init })
    return make(v1.CreateOneOffResponse, await control.createOneOff(request, LOCAL))
  }
  const status = async (id: string) => (await control.waitOneOff({ id, seen: null }, LOCAL)).status
  await control.createVolume(
    make(v1.CreateVolumeRequest, { spec: { annotations: { name: 'data' } } }),
    LOCAL,
  )
  await deploy(spec)
  const service = () => w.store.view(tx => tx.resolve('service', DB))
  return {
    w,
    control,
    drain,
    deploy,
    create,
    status,
    service,
    exists: (id: string) => w.store.view(tx => tx.get('service', id)) !== undefined,
    copies: () => w.store.view(tx => tx.resolve('volume', 'data')).copies,
    up: () => w.running(service().id),
    async run(init: InitOf<typeof v1.CreateOneOffRequest> = {}) {
      const job = await create({ detach: true, ...init })
      await w.run(SECOND)
      return { ...job, task: w.tasks(job.id)[0] as Task }
    },
    async end(
      task: Task,
      exitCode: number,
      reason = 'exit',
      error = `exited with code ${exitCode}`,
    ) {
      const agent = w.agent(task.nodeId)
      agent.details = () => ({ container: { exitCode }, error })
      agent.report(task, TaskState.FAILED, reason)
      agent.details = () => ({})
      await w.run(SECOND)
    },
  }
}

t.test('an attached command waits for its client, and has none of the traffic', async t => {
  const container = { image: 'db:1', hostname: 'db', env: ['A=1', 'ME={{.Service.Name}}'] }
  const endpoint = { ports: [{ target: 80, published: 8080 }] }
  const shop = await aShop(t, db(1, undefined, { task: { container }, endpoint }))
  const { id, task } = await shop.run({ detach: false, env: ['A={{2}}'], user: '7' })
  await shop.w.run(30 * SECOND)
  t.match(await shop.status(id), { stage: ONE_OFF_READY })
  await shop.control.startOneOff({ id }, LOCAL)
  await shop.w.run(SECOND)
  t.match(await shop.status(id), { stage: ONE_OFF_RUNNING })
  const { env, args, user, hostname } = expandTask(task, aNode('n1')).container ?? {}
  t.strictSame([env, args, user, hostname], [['ME=shop_db', 'A={{2}}'], ['fix'], '7', ''])
  t.strictSame([task.endpoint?.ports, task.networks, task.spec?.logDriver?.name], [[], [], 'none'])
  await shop.end(task, 42)
  t.match(await shop.status(id), { stage: ONE_OFF_EXITED, exitCode: 42, message: /^$/ })
  t.strictSame(await problemsIn(shop.w), [])
})

t.test('only a missing or unusable program has its own exit code', async t => {
  const shop = await aShop(t, db(0))
  for (const [engineCode, exitCode] of [
    [127, 127],
    [126, 126],
    [128, 125],
    [0, 125],
  ] as const) {
    const { id, task } = await shop.run()
    await shop.end(task, engineCode, 'start', 'no start')
    t.match(await shop.status(id), { stage: ONE_OFF_FAILED, exitCode, message: 'no start' })
  }
})

t.test("it uses the slot's copy of a volume, and changes no copy", async t => {
  const mount = { volumeLocality: VolumeLocality.PREFERRED }
  const shop = await aShop(t, db(2, mount))
  const copies = shop.copies()
  const home = (slot: number) => copies.find(({ owner }) => owner === `${DB}.${slot}`)?.nodeId
  t.not(home(1), home(2))
  await shop.deploy(db(0, mount))
  t.equal((await shop.run()).task.nodeId, home(1))
  t.equal((await shop.run({ slot: '2' })).task.nodeId, home(2))
  await t.rejects(shop.create({ slot: '3' }), /no such slot: shop_db\.3/)
  t.strictSame(shop.copies(), copies)

  await shop.deploy(db(3, mount))
  t.equal(
    new Set(shop.copies().map(({ nodeId }) => nodeId)).size,
    3,
    'a new slot gets its own copy',
  )
  await shop.deploy(db(0, mount))
  shop.w.agent(home(1) ?? '').silent = true
  await shop.w.run(MINUTE)
  const { id } = await shop.run()
  await shop.w.run(20 * SECOND)
  const message = /cannot start: .*volume data of shop_db\.1 is on node n\d, which is down/
  t.match(await shop.status(id), { stage: ONE_OFF_FAILED, exitCode: 125, message })
})

t.test('the service starts where a command has created its data', async t => {
  const shop = await aShop(t, db(0, {}))
  const { task } = await shop.run()
  await shop.deploy(db(1, {}))
  t.strictSame(
    shop.up().map(({ nodeId }) => nodeId),
    [task.nodeId],
  )
  await t.rejects(shop.create({ command: [] }), /a second instance of service shop_db would write/)
})

t.test('rejects the commands that would start a second server on a volume', async t => {
  const shop = await aShop(t, db(1, {}))
  await t.rejects(shop.create({ command: ['serve'] }), /specify another command/)
  await t.rejects(shop.create({ command: ['-i'] }), /put flags such as -i before the service/)
  await t.rejects(shop.create({ command: ['postgres', '-c', 'fsync=on'] }), /a second instance/)
  await t.rejects(shop.create({ entrypoint: '/bin/redis-server' }), /a second instance/)
  await t.resolves(shop.create({ command: ['postgres', '--version'] }))
  await t.rejects(shop.create({ command: ['serve'] }), /add --force/)
  await t.resolves(shop.create({ command: ['serve'], force: true }))
  const withScript = (script: string): ServiceSpec => {
    const mounts = [{ type: MountType.VOLUME, source: 'data', target: '/data' }]
    const container = { image: 'db:1', command: ['sh', '-ec', script], mounts }
    return db(1, {}, { task: { container } })
  }
  await shop.deploy(withScript('exec serve'))
  await t.rejects(shop.create(), /--entrypoint PROGRAM/)
  await t.resolves(shop.create({ entrypoint: '' }))
  await shop.deploy(withScript('exec "$@"'))
  await t.resolves(shop.create())
})

t.test('a command of a global service uses the data of one node', async t => {
  const { task } = db(0, {})
  const shop = await aShop(t, {
    ...make(v1.ServiceSpec, { annotations: { name: DB }, global: {} }),
    task,
  })
  t.match((await shop.run({ slot: 'n3' })).task, {
    nodeId: 'n3',
    status: { state: TaskState.RUNNING },
  })
  t.strictSame(shop.copies(), [])
})

t.test('an exclusive volume never has two users', async t => {
  const mount = { volumeExclusive: true }
  const shop = await aShop(t, db(1, mount))
  const inUse = /exclusive volume data is in use by shop_db\.1; .*skein service scale shop_db=0/
  await t.rejects(shop.create(), inUse)
  await shop.end(shop.up()[0] as Task, 1)
  await t.rejects(shop.create(), inUse, 'nor between the restarts of a crash loop')
  await shop.deploy(db(0, mount))
  const { name, task } = await shop.run()
  await t.rejects(shop.create(), new RegExp(`skein service rm ${name}`))
  await shop.deploy(db(1, mount))
  t.strictSame(shop.up(), [])
  t.match(shop.w.tasks(shop.service().id).at(-1)?.explanation?.summary, `in use by ${name}.1`)
  await shop.end(task, 1)
  await shop.w.run(5 * SECOND)
  t.equal(shop.up().length, 1)
})

t.test('a command is never run again', async t => {
  const shop = await aShop(t, db(0))
  const expectOnce = async ({ id }: { id: string }, message: RegExp): Promise<void> => {
    await shop.w.run(MINUTE)
    t.match(await shop.status(id), { stage: ONE_OFF_FAILED, exitCode: 125, message })
    t.match(shop.w.tasks(id), { length: 1, 0: { desiredState: TaskState.SHUTDOWN } })
  }
  await expectOnce(await shop.run({ timeoutMs: 30 * SECOND }), /stopped after 30s/)
  const drained = await shop.run()
  await shop.drain(drained.task.nodeId)
  await expectOnce(drained, /node n\d is drained/)
  const lost = await shop.run()
  shop.w.agent(lost.task.nodeId).silent = true
  await expectOnce(lost, /is down, so the result of the command is unknown/)
  shop.w.connect(lost.task.nodeId)
  await expectOnce(lost, /is down/)
  await t.rejects(shop.control.runJob({ id: lost.id }, LOCAL), /cannot be changed or repeated/)
  await t.rejects(shop.create({ id: lost.id }), /run: skein run shop_db COMMAND/)
})

t.test('it outlives a deploy and a stop, but not its stack', async t => {
  const shop = await aShop(t, db(1))
  const { id, name } = await shop.run()
  await shop.deploy(db(2))
  const { warnings } = await shop.control.stopStack({ name: 'shop' }, LOCAL)
  t.match(warnings, [`${name} keeps running`])
  await shop.w.run(20 * SECOND)
  for (const each of [id, (await shop.run()).id])
    t.match(await shop.status(each), { stage: ONE_OFF_RUNNING })
  await shop.control.removeStack(make(v1.RemoveStackRequest, { name: 'shop' }), LOCAL)
  await shop.w.run(20 * SECOND)
  t.strictSame(
    shop.w.store.view(tx => tx.list('task')),
    [],
  )
})

t.test(
  'a job is removed a minute after its client, which a new leader waits for again',
  async t => {
    const shop = await aShop(t, db(0))
    const [attached, detached] = [await shop.run({ detach: false }), await shop.run()]
    for (let call = 0; call < 3; call++) {
      await shop.w.run(50 * SECOND)
      await shop.status(attached.id)
    }
    await shop.w.run(50 * SECOND)
    await shop.w.parts.oneOffs.stop()
    const { oneOffs } = leaderLoops(shop.w.deps)
    oneOffs.start()
    t.teardown(() => oneOffs.stop())
    await shop.w.run(55 * SECOND)
    t.ok(shop.exists(attached.id))
    await shop.w.run(10 * SECOND)
    t.strictSame([shop.exists(attached.id), shop.w.tasks(attached.id)], [false, []])
    await shop.end(detached.task, 3)
    await shop.w.run(2 * MINUTE)
    t.match(await shop.status(detached.id), { exitCode: 3 })
    shop.w.clock.wrongMs = 24 * 60 * MINUTE
    await shop.w.run(2 * MINUTE)
    t.notOk(shop.exists(detached.id))
  },
)

t.test('a stack has a limited number of commands', async t => {
  const shop = await aShop(t, db(0))
  for (let count = 0; count < 20; count++) await shop.create()
  await t.rejects(shop.create(), /shop already has 20 one-off commands running/)
})
