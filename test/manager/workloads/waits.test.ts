// Goal: whatever holds up a service is reported with its real reason, and costs no writes.
// Method: deploy to the leader's loops with in-memory agents, and read what a client would.
import t, { type Test } from 'tap'
import { explain } from '../../../manager/scheduler/explain.ts'
import { type Task, type Wait, WaitReason } from '../../../proto/index.ts'
import { byId } from '../../../runtime/collections.ts'
import { waitText } from '../../../services/wait/wait.ts'
import { serviceWaits } from '../../../services/status/waits.ts'
import { aLeader, type Any, MINUTE, ROOT } from '../isolation/fixture.ts'
import type { ReadTx } from '../../../manager/state/store/types.ts'
import { SECOND } from '../world.ts'
import { explainTask } from '../../../manager/api/service/task.ts'

async function aCluster(t: Test) {
  const s = await aLeader(t, ['n1', 'n2', 'n3'])
  const { store, clock, deps } = s.w
  const tasks = (name: string): readonly Task[] =>
    store.view(tx => tx.tasksOfService(s.service(name).id))
  const waits = (name: string): readonly Wait[] =>
    serviceWaits(s.service(name), tasks(name), byId(store.view(tx => tx.list('node'))), clock.now())
  const deploy = async (text: string, ms = 30 * SECOND): Promise<void> => {
    await s.deploy(ROOT, 'shop', text)
    await s.run(ms)
  }
  const summaries = async (
    name: string,
    seen = (task: Task): Task => task,
  ): Promise<readonly string[]> => {
    const leader: Any = {
      ...deps,
      explain: (tx: ReadTx, task: Task) => explain(seen(task), tx, clock.now()),
    }
    const unplaced = tasks(name).filter(({ nodeId }) => nodeId === '')
    const responses = await Promise.all(unplaced.map(({ id }) => explainTask(leader, { id })))
    return responses.map(({ explanation }) => explanation.summary)
  }
  return { ...s, clock, tasks, waits, deploy, summaries }
}

const FULL_SUBNET = `
services:
  web: { image: web, deploy: { replicas: 9 } }
networks:
  default: { ipam: { config: [{ subnet: 10.77.0.0/29 }] } }`

t.test('a full subnet is the reason, although every node has room', async t => {
  const s = await aCluster(t)
  await s.deploy(FULL_SUBNET)
  const summaries = await s.summaries('shop_web')
  t.not(summaries.length, 0)
  for (const summary of summaries) t.match(summary, /no free address/)
  t.match(s.waits('shop_web')[0]?.detail, /address/)
})

t.test('a task without a node waits for the scheduler', async t => {
  const s = await aCluster(t)
  await s.deploy(
    'services: { web: { image: web, deploy: { placement: { constraints: [node.labels.a == b] } } } }',
  )
  const wait = { reason: WaitReason.WAIT_PLACEMENT, subject: 'shop_web.1', detail: /constraints/ }
  t.match(s.waits('shop_web'), [wait])
  t.match(await s.summaries('shop_web'), [/^no suitable node/])
  const passesFilters = (task: Task): Task => ({
    ...task,
    spec: task.spec && { ...task.spec, placement: null },
  })
  t.match(await s.summaries('shop_web', passesFilters), [/^no suitable node/], 'the stored reason')
})

t.test('only an update has a deadline for its dependencies', async t => {
  const file = (db: string, web: string): string => `
services:
  db: { image: ${db}, healthcheck: { test: [CMD, check] } }
  web: { image: ${web}, depends_on: { db: { condition: service_healthy } } }`
  const s = await aCluster(t)
  const wait = {
    reason: WaitReason.WAIT_DEPENDENCY,
    subject: 'shop_db',
    override: /promote shop_web/,
  }
  await s.deploy(file('slow', 'web:1'))
  t.match(s.waits('shop_web'), [{ ...wait, deadlineMs: 0 }])
  await s.deploy(file('db', 'web:1'), 2 * MINUTE)
  t.same(s.waits('shop_web'), [])
  await s.deploy(file('slow:2', 'web:2'))
  const { sinceMs = 0 } = s.service('shop_web').rollout ?? {}
  t.match(s.waits('shop_web'), [{ ...wait, deadlineMs: sinceMs + 10 * MINUTE }])
  t.match(
    s.waits('shop_web').map(each => waitText(each, sinceMs + MINUTE)),
    [/at most 9m0s more/],
  )
})

t.test('a slow update lists the starting task and the slots that await their turn', async t => {
  const file = (image: string): string =>
    `services: { web: { image: ${image}, deploy: { replicas: 2, update_config: { order: start-first } } } }`
  const s = await aCluster(t)
  await s.deploy(file('web'), 2 * MINUTE)
  await s.deploy(file('slow'))
  const reasons = s.waits('shop_web').map(({ reason }) => reason)
  t.same(new Set(reasons), new Set([WaitReason.WAIT_START, WaitReason.WAIT_TURN]))
})

t.test("a group's wait is stored once, with its text for earlier releases", async t => {
  const file = (image: string): string => `
services:
  db:
    image: ${image}
    healthcheck: { test: [CMD, check] }
    x-skein: { group: db }
    deploy: { replicas: 3, update_config: { parallelism: 1, order: stop-first } }
  peer:
    image: slow
    healthcheck: { test: [CMD, check] }
    x-skein: { group: db }`
  const s = await aCluster(t)
  await s.deploy(file('db:1'), 2 * MINUTE)
  await s.deploy(file('db:2'), MINUTE)
  const [wait] = s.waits('shop_db')
  t.match(wait, { reason: WaitReason.WAIT_GROUP, subject: 'shop_peer.1', override: /label-add/ })
  t.match(s.service('shop_db').updateStatus, { message: wait && waitText(wait) })
  t.same(
    s.tasks('shop_db').flatMap(task => task.groupWait || []),
    [wait && waitText(wait)],
  )
  const versions = (): readonly unknown[] =>
    [s.service('shop_db'), ...s.tasks('shop_db')].map(({ meta }) => meta?.version)
  const before = versions()
  await s.run(MINUTE)
  t.same(versions(), before)
})

t.test("a stopped service waits until its dependents' time is up", async t => {
  const s = await aCluster(t)
  await s.deploy(`services:
  db: { image: db }
  worker: { image: worker, depends_on: [db], stop_grace_period: 10m }`)
  for (const agent of s.w.agents.values()) agent.report = () => undefined
  await s.call(ROOT, 'stopStack', { name: 'shop' })
  await s.run(5 * SECOND)
  const [wait] = s.waits('shop_db')
  t.equal(wait?.reason, WaitReason.WAIT_STOP_ORDER)
  const leftMs = (wait?.deadlineMs ?? 0) - s.clock.now()
  t.ok(leftMs > 700 * SECOND, `${leftMs} ms are left`)
  await s.run(leftMs - SECOND, leftMs - SECOND)
  t.match(s.waits('shop_db'), [wait])
  await s.run(2 * SECOND)
  t.notMatch(s.waits('shop_db'), [{ reason: WaitReason.WAIT_STOP_ORDER }])
})
