// Goal: what a plan says about a service's order, interruption, failure and data comes true.
// Method: deploy on a leader with in-memory agents, and compare the plan with what happens.
import t from 'tap'
import { make } from '../../../../proto/codec.ts'
import {
  type DeployStackResponseInit,
  MountType,
  PublishMode,
  type ServiceSpecInit,
  UpdateFailureAction,
  UpdateOrder,
  v1,
} from '../../../../proto/index.ts'
import { runningTasks } from '../../../../manager/workloads/stack/effects/order.ts'
import { STACK_LABEL } from '../../../../services/compose/stack.ts'
import { SECOND } from '../../world.ts'
import { ATOMIC, aStack, HOOK, spec, withClients } from './fixture.ts'

const { Order, OnFailure } = v1.ServiceEffects
const { INTERRUPTION, DATA_LEFT_BEHIND } = v1.StepMark.Kind

const stepOf = (response: DeployStackResponseInit) =>
  make(v1.DeployStackResponse, response).steps.find(({ name }) => name === 'web')
const replicas = (count: number): ServiceSpecInit => ({ replicated: { replicas: count } })
const volume = (source: string): ServiceSpecInit => ({
  task: {
    container: {
      mounts: [
        {
          type: MountType.VOLUME,
          source,
          target: '/data',
          volumeLabels: { [STACK_LABEL]: 'shop' },
        },
      ],
    },
  },
})
const START_FIRST = { update: { order: UpdateOrder.START_FIRST, parallelism: 1 } }
const HOST_PORT = { endpoint: { ports: [{ target: 80, published: 80, mode: PublishMode.HOST }] } }

const ORDERS: readonly (readonly [string, ServiceSpecInit, number, boolean])[] = [
  ['one replica', replicas(1), Order.STOP_FIRST, true],
  ['two replicas', replicas(2), Order.STOP_FIRST, false],
  ['all at once', { ...replicas(2), update: { parallelism: 0 } }, Order.STOP_FIRST, true],
  ['start-first', { ...replicas(1), ...START_FIRST }, Order.START_FIRST, false],
  ['start-first on data', { ...START_FIRST, ...volume('v') }, Order.STOP_FIRST, true],
  ['start-first without room', { ...START_FIRST, ...HOST_PORT }, Order.STOP_FIRST, true],
]

for (const [name, more, order, interrupts] of ORDERS)
  t.test(`the order and the interruption of an update: ${name}`, async t => {
    const { w, deploy, start, settle } = withClients(await aStack(t))
    await deploy([spec('web', 'v1', more)])
    const step = stepOf(await start([spec('web', 'v2', more)]))
    t.match(step?.effects, { order, interrupts })
    t.same(
      step?.marks.map(({ kind }) => kind),
      interrupts ? [INTERRUPTION] : [],
    )
    let least = Infinity
    const count = (): number =>
      w.store.view(tx => tx.list('service').flatMap(each => runningTasks(tx, each))).length
    const usual = w.clock.advance.bind(w.clock)
    w.clock.advance = ms => {
      least = Math.min(least, count())
      return usual(ms)
    }
    await settle()
    t.equal(least === 0, interrupts, 'the service was without a running task')
  })

t.test('a group is updated member by member, without an interruption', async t => {
  const { w, deploy, start, run } = await aStack(t, ['n1', 'n2', 'n3'])
  const group = { replicated: { replicas: 3 }, task: volume('v{{.Task.Slot}}').task ?? null }
  await deploy([spec('web', 'v1', group)])
  const step = stepOf(await start([spec('web', 'v2', group)]))
  t.match(step?.effects, { order: Order.BY_MEMBER, interrupts: false })
  const tasks = () => w.store.view(tx => tx.list('service').flatMap(it => runningTasks(tx, it)))
  let least = Infinity
  for (let count = 0; count < 200; count++) {
    await run(200)
    least = Math.min(least, tasks().length)
  }
  t.same([least, tasks().map(task => task.spec?.container?.image)], [2, ['v2', 'v2', 'v2']])
})

t.test('a hook with a new image may migrate data, so a failure is not undone', async t => {
  const { deploy, start, run, running, failing } = await aStack(t)
  await deploy([spec('web', 'v1', HOOK)])
  failing.add('web v3')
  const step = stepOf(await start([spec('web', 'v3', HOOK)]))
  t.equal(step?.effects?.onFailure, OnFailure.MIGRATION_RUNS)
  await run(40 * SECOND)
  t.equal(running()['web'], '')
})

t.test('a removal interrupts the ports and routes that no other service takes over', async t => {
  const { deploy, start } = await aStack(t)
  const port = (published: number) => ({ endpoint: { ports: [{ target: 80, published }] } })
  const routes = [{ host: 'shop.example.com', port: 80 }]
  await deploy([spec('web', 'v1', { ...port(8080), routes })])
  const marks = async (more: ServiceSpecInit) =>
    stepOf(await start([spec('api', 'v1', more)], { dryRun: true, prune: true }))?.marks
  t.match(await marks(port(8080)), [{ kind: INTERRUPTION, text: /over route shop\S+$/ }])
  t.match(await marks({ routes }), [{ kind: INTERRUPTION, text: /takes over port 8080$/ }])
  t.same(await marks({ ...port(8080), routes }), [])
})

const failureAction = (action: UpdateFailureAction): ServiceSpecInit => ({
  update: { failureAction: action },
})
const FAILURES: readonly (readonly [ServiceSpecInit, object, number, string])[] = [
  [{}, {}, OnFailure.FALLS_BACK, 'v1'],
  [volume('v'), {}, OnFailure.DATA_MAY_BE_MIGRATED, ''],
  [failureAction(UpdateFailureAction.FAILURE_ROLLBACK), {}, OnFailure.ROLLS_BACK, 'v1'],
  [failureAction(UpdateFailureAction.FAILURE_CONTINUE), {}, OnFailure.CONTINUES, ''],
  [volume('v'), ATOMIC, OnFailure.STACK_ROLLS_BACK, 'v1'],
]

for (const [more, options, onFailure, image] of FAILURES)
  t.test(`the outcome of a failure: ${onFailure}`, async t => {
    const { deploy, start, run, running } = await aStack(t)
    const first = await deploy([spec('web', 'v1', more)], options)
    t.match(stepOf(first)?.effects, { order: Order.START, onFailure: OnFailure.NEW_SERVICE })
    const second = await start([spec('web', 'bad', more)], options)
    t.equal(stepOf(second)?.effects?.onFailure, onFailure)
    await run(40 * SECOND)
    t.equal(running()['web'], image)
  })

t.test('scaling restarts nothing, and an unbuilt image may', async t => {
  const { deploy, start } = withClients(await aStack(t))
  await deploy([spec('web', 'v1', replicas(1))])
  const scaled = await start([spec('web', 'v1', replicas(2))], { dryRun: true })
  t.match(stepOf(scaled)?.effects, { order: Order.NO_RESTART, interrupts: false })
  const options = { dryRun: true, pendingBuilds: ['web'] }
  const unbuilt = stepOf(await start([spec('web', 'v1', replicas(1))], options))
  t.match(unbuilt?.marks, [{ kind: INTERRUPTION, text: /^if the build changes the image/ }])
})

t.test('data is located, and marked when it is left behind', async t => {
  const { deploy, start, running } = await aStack(t)
  await deploy([spec('web', 'v1', volume('v'))])
  const plan = (services: ServiceSpecInit[]) => start(services, { dryRun: true, prune: true })
  const leaves = (response: DeployStackResponseInit): boolean | undefined =>
    stepOf(response)?.marks.some(({ kind }) => kind === DATA_LEFT_BEHIND)
  const updated = await plan([spec('web', 'v2', volume('v'))])
  t.match(stepOf(updated)?.effects?.data, [{ kind: 'volume', name: 'v', nodes: [/n1/] }])
  t.equal(leaves(updated), false)
  t.equal(leaves(await plan([spec('web', 'v1', volume('other'))])), true, 'another volume')
  t.equal(leaves(await plan([spec('api', 'v1')])), true, 'removed')
  t.equal(leaves(await plan([spec('api', 'v1', volume('v'))])), false, 'renamed')
  const passed = await plan([spec('web', 'v1'), spec('api', 'v1', volume('v'))])
  t.equal(leaves(passed), false, 'given to another service')
  t.notMatch(passed.warnings?.join(), 'left behind')
  await t.rejects(start([spec('api', 'v1')], { prune: true, failOnDataLeftBehind: true }), {
    code: 'FailedPrecondition',
  })
  t.same(running(), { web: 'v1' }, 'the leader enforces the option too')
})
