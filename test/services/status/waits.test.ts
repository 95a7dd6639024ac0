// Goal: each wait that follows from the state has its own reason, subject and deadline.
// Method: call the pure functions with built objects.
import t from 'tap'
import { make } from '../../../proto/codec.ts'
import {
  NodeState,
  type Service,
  type Task,
  TaskState,
  UpdateState,
  v1,
  type Wait,
  WaitReason,
} from '../../../proto/index.ts'
import { byId } from '../../../runtime/collections.ts'
import { retirementFields } from '../../../services/wait/stored.ts'
import { waitOf, waitText } from '../../../services/wait/wait.ts'
import { backgroundWaits, serviceWaits } from '../../../services/status/waits.ts'
import { aNode, aService, aTask } from '../../cli/builders.ts'

const web = aService()
const nodes = byId([aNode('n1'), aNode('lost', NodeState.DOWN)])
const waits = (service: Service, tasks: readonly Task[], nowMs = 2_000): readonly Wait[] =>
  serviceWaits(service, tasks, nodes, nowMs)
const changed = (task: Task, fields: object): Task => make(v1.Task, { ...task, ...fields })

t.test("an agent's wait has the reason that the agent has reported", async t => {
  for (const [reason, state, expected] of [
    ['awaiting-port', TaskState.STARTING, WaitReason.WAIT_PORTS],
    ['awaiting-secrets', TaskState.PREPARING, WaitReason.WAIT_SECRETS],
    ['awaiting-writer', TaskState.READY, WaitReason.WAIT_WRITER],
    ['rate-limited', TaskState.PREPARING, WaitReason.WAIT_AGENT],
  ] as const) {
    const task = changed(aTask(web), { status: { state, reason, error: 'cause' } })
    t.match(waits(web, [task]), [{ reason: expected, detail: /cause$/ }], reason)
  }
})

t.test("an old task's deadline includes the withdrawal until that is complete", async t => {
  const next = aTask(web, { order: 2, state: TaskState.READY, desired: TaskState.READY })
  const slot = (withdrawnAtMs: number): readonly Task[] => {
    const leaving = { sinceMs: 1_000, waitMs: 2_000, withdrawnAtMs }
    return [changed(aTask(web, { desired: TaskState.SHUTDOWN }), { leaving }), next]
  }
  t.match(waits(web, slot(0)), [{ reason: WaitReason.WAIT_WITHDRAWAL, deadlineMs: 43_000 }])
  t.match(waits(web, slot(1_500)), [{ reason: WaitReason.WAIT_OLD_TASK, deadlineMs: 13_500 }])
})

t.test('the wait for a verdict ends 30 seconds after the first new task began to run', async t => {
  const update = { state: UpdateState.UPDATING }
  const updated = aService({ image: 'web:2', specVersion: 6, update })
  const service = { ...updated, watch: make(v1.RevisionWatch, { doubtful: true }) }
  const running = (task: Task, runningAtMs: number): Task =>
    changed(task, { status: { state: TaskState.RUNNING, runningAtMs } })
  const tasks = [running(aTask(web), 100), running(aTask(service, { slot: 2 }), 1_500)]
  t.match(waits(service, tasks), [{ reason: WaitReason.WAIT_VERDICT, deadlineMs: 31_500 }])
})

t.test('a started stack waits for dependencies until the limit', async t => {
  const service = aService({ spec: { rollout: { dependsOn: [{ service: 'db' }] } } })
  const last = aTask(service, { state: TaskState.SHUTDOWN, desired: TaskState.SHUTDOWN })
  const tasks = [changed(last, { leaving: { suspended: true } })]
  const wait = { reason: WaitReason.WAIT_START_ORDER, subject: 'db', deadlineMs: 121_000 }
  t.match(waits(service, tasks), [wait])
  t.same(waits(service, tasks, 121_000), [])
  t.same(waits({ ...service, stopped: true }, tasks), [])
  t.match(waits({ ...web, stopped: true }, [aTask(web)]), [{ reason: WaitReason.WAIT_STOP_ORDER }])
})

const pending = (service: Service, fields: object): Task =>
  changed(aTask(service, { order: 2, state: TaskState.PENDING, nodeId: '' }), {
    explanation: { summary: 'no suitable node' },
    ...fields,
  })

t.test('a task waits for the fencing of the node that has its exclusive volume', async t => {
  const mounts = [{ source: 'data', target: '/data', volumeExclusive: true }]
  const db = aService({ spec: { task: { container: { image: 'db', mounts } } } })
  const slot = (service: Service): readonly Task[] => [
    aTask(service, { nodeId: 'lost', desired: TaskState.SHUTDOWN }),
    pending(service, {}),
  ]
  t.match(waits(db, slot(db)), [{ reason: WaitReason.WAIT_FENCE, subject: 'host-lost' }])
  t.match(waits(web, slot(web)), [{ reason: WaitReason.WAIT_PLACEMENT }])
  const deadline = (unattended: boolean): number | undefined => {
    const status = { state: NodeState.DOWN, sinceMs: 5_000, unattended }
    const lost = make(v1.Node, { id: 'lost', status })
    return serviceWaits(db, slot(db), byId([lost]), 6_000)[0]?.deadlineMs
  }
  t.equal(deadline(false), 65_000)
  t.equal(deadline(true), 0, 'a host that runs without its daemon is never fenced')
})

t.test('the stored waits of a move and of a pruned service are reported', async t => {
  const moveWait = waitOf(WaitReason.WAIT_GROUP, { subject: 'db.2', detail: 'of group db' })
  const moving = (obstacle: object): readonly Wait[] =>
    waits(web, [pending(web, { storage: { awaitsDataFrom: 'n1', ...obstacle } })])
  t.same(moving({ moveObstacle: waitText(moveWait), moveWait }), [moveWait])
  t.match(moving({ moveObstacle: 'n1 is down' }), [{ reason: WaitReason.WAIT_PLACEMENT }])

  const wait = waitOf(WaitReason.WAIT_RETIREMENT, { subject: 'api', service: 'web' })
  const pruned = (fields: object): readonly Wait[] =>
    waits({ ...web, retirement: make(v1.Retirement, { ...retirementFields(wait), ...fields }) }, [])
  t.equal(retirementFields(wait).waitsFor, 'api can take over')
  t.same(pruned({}), [wait])
  t.same(
    pruned({ waitsFor: '', wait: null }).map(each => waitText(each)),
    [
      'keeps serving until its successor can take over; to remove it sooner, run: skein service rm web',
    ],
  )
})

t.test('a queued run and blocked autoscaling do not hold up a change', async t => {
  const service = make(v1.Service, {
    ...web,
    spec: { ...web.spec, autoscale: { min: 1, max: 2 } },
    scaling: { blockedBy: 'cannot scale up' },
    runs: { queued: [{}] },
  })
  t.same(waits(service, []), [])
  t.same(
    backgroundWaits(service, 0).map(({ reason }) => reason),
    [WaitReason.WAIT_EARLIER_RUN, WaitReason.WAIT_AUTOSCALING],
  )
})
