// Goal: a stopping task is first removed from the endpoint tables, its wait is bounded by the time
// limits, and a reason is recorded if it stops early.
// Method: call the pure functions with hand-built tasks and services.
import t from 'tap'
import {
  completeWithdrawal,
  SLOW_TABLE_LIMIT_MS,
  stopDeadlineMs,
  TABLE_LIMIT_MS,
} from '../../../../services/task/withdrawal.ts'
import { stopUngrouped } from '../../gate/stop-fixture.ts'
import { reap } from '../../../../manager/workloads/orchestrator/reaper.ts'
import { MountType, NodeAvailability, NodeState, TaskState } from '../../../../proto/index.ts'
import {
  DRAIN_WAIT_MS,
  drainWaitMs,
  shutdownDelayText,
} from '../../../../services/task/shutdown.ts'
import { aNode, aService, aTask, aTaskSpec } from '../../world.ts'
import { decide, NOW, decideWhenPrepared } from './deciding.ts'

const SHUTDOWN = TaskState.SHUTDOWN
const ON_BACK = { networks: [{ networkId: 'back', address: '10.0.0.2' }] }
const UPDATE = { cause: 'update' } as const
const waiting = (drainWaitMs: number) => ({
  nowMs: NOW,
  spec: aService('web', { drainWaitMs }).spec,
})
const HOW = waiting(2_000)

t.test(
  'a reachable task waits for the endpoint tables before it stops, others do not wait',
  async t => {
    const service = aService('web')
    const named = aTask(service, ON_BACK)
    t.match(stopUngrouped(named, UPDATE, HOW), {
      desiredState: SHUTDOWN,
      leaving: { sinceMs: NOW, waitMs: 2_000, withdrawnAtMs: 0 },
    })
    const published = aTask(service)
    t.match(stopUngrouped(published, UPDATE, HOW).leaving, {
      waitMs: 2_000,
      withdrawnAtMs: NOW,
    })
    t.equal(stopUngrouped(published, UPDATE, waiting(0)).leaving, null)
    const starting = aTask(service, { ...ON_BACK, status: { state: TaskState.STARTING } })
    t.equal(
      stopUngrouped(starting, UPDATE, HOW).leaving,
      null,
      'no DNS name resolves to a task that is still starting',
    )
    t.equal(stopUngrouped(named, UPDATE, { ...HOW, isLost: true }).leaving, null)
  },
)

t.test('a task that is already leaving keeps its progress', async t => {
  const leaving = stopUngrouped(aTask(aService('web'), ON_BACK), UPDATE, HOW)
  const later = stopUngrouped(
    leaving,
    { cause: 'scale', removes: true },
    { ...waiting(9), nowMs: NOW + 999 },
  )
  t.same(later, { ...leaving, desiredState: TaskState.REMOVE })
})

const away = (name: string) => ({ name, isConnected: false })
const busy = (name: string) => ({ name, isConnected: true })

t.test(
  'a task stops when all nodes have acknowledged, when the timeout expires, or when its node is lost',
  async t => {
    const task = stopUngrouped(aTask(aService('web'), ON_BACK), UPDATE, HOW)
    t.equal(completeWithdrawal(task, [away('n2')], false, NOW + 10), undefined)
    t.match(completeWithdrawal(task, [], false, NOW + 10)?.leaving, {
      withdrawnAtMs: NOW + 10,
      waitMs: 2_000,
      unacknowledged: '',
    })
    const late = NOW + TABLE_LIMIT_MS
    t.match(completeWithdrawal(task, [away('n2'), away('n3')], false, late)?.leaving, {
      withdrawnAtMs: late,
      waitMs: 2_000,
      unacknowledged: 'n2, n3',
    })
    t.equal(completeWithdrawal(task, [], true, NOW + 10), undefined, 'other nodes may reach it')
    t.match(completeWithdrawal(task, [], true, NOW + 2_000)?.leaving, {
      withdrawnAtMs: NOW + 2_000,
      waitMs: 0,
    })
    t.equal(
      completeWithdrawal(aTask(aService('web')), [], false, NOW),
      undefined,
      'the task is not leaving',
    )
    const gone = completeWithdrawal(task, [], false, NOW + 10) ?? task
    t.equal(completeWithdrawal(gone, [], true, late), undefined, 'a task is released only once')
  },
)

t.test('waits longer for a slow connected node than for a disconnected node', async t => {
  const task = stopUngrouped(aTask(aService('web'), ON_BACK), UPDATE, HOW)
  const senders = [away('n2'), busy('n3')]
  t.equal(completeWithdrawal(task, senders, false, NOW + TABLE_LIMIT_MS), undefined)
  t.equal(completeWithdrawal(task, senders, false, NOW + SLOW_TABLE_LIMIT_MS - 1), undefined)
  const withdrawnAtMs = NOW + SLOW_TABLE_LIMIT_MS
  t.match(completeWithdrawal(task, senders, false, withdrawnAtMs)?.leaving, {
    withdrawnAtMs,
    unacknowledged: 'n2, n3',
  })
  const late = completeWithdrawal(task, senders.slice(0, 1), false, NOW + TABLE_LIMIT_MS)
  t.match(late?.leaving, { unacknowledged: 'n2' }, 'after the slow node has acknowledged')
})

t.test(
  'the drain wait is that of the service, or depends on the nodes that can reach the task',
  async t => {
    const service = aService('web')
    const ports = { endpoint: { ports: [{ target: 80, published: 80 }] } }
    t.equal(drainWaitMs(aTask(service, ON_BACK), service.spec), DRAIN_WAIT_MS)
    t.equal(drainWaitMs(aTask(service, ports), service.spec), DRAIN_WAIT_MS)
    t.equal(drainWaitMs(aTask(service), service.spec), 0)
    t.equal(drainWaitMs(aTask(service, ON_BACK), null), DRAIN_WAIT_MS, 'the service was removed')
    const asked = aService('web', { drainWaitMs: 0 })
    t.equal(drainWaitMs(aTask(asked, ON_BACK), asked.spec), 0)
  },
)

t.test('a task that stops before its replacement starts records the reason', async t => {
  const drained = aNode('n1', { spec: { annotations: {}, availability: NodeAvailability.DRAIN } })
  const mounts = [{ target: '/data', source: 'data', type: MountType.VOLUME }]
  const db = aService('db', { task: aTaskSpec({ container: { image: 'db:1', mounts } }) })
  t.match(decideWhenPrepared(db, [aTask(db)], [drained, aNode('n2')], 'n2').updated, [
    { leaving: { stopFirst: 'only one task at a time may write to data' } },
  ])
  const web = aService(
    'web',
    {},
    { meta: { version: 2, specVersion: 2 }, updateStatus: { state: 1 } },
  )
  const old = aTask(web, { specVersion: 1, spec: { container: { image: 'web:0' } } })
  t.match(decideWhenPrepared(web, [old], [aNode('n1')]).updated, [
    { leaving: { stopFirst: 'the update order is stop-first' } },
  ])
})

t.test(
  'the one-minute wait for a predecessor begins when the predecessor is allowed to stop',
  async t => {
    const service = aService('web')
    const told = stopUngrouped(aTask(service, ON_BACK), UPDATE, waiting(90_000))
    const old = completeWithdrawal(told, [], false, NOW) ?? told
    t.equal(stopDeadlineMs(old), NOW + 90_000)
    t.equal(stopDeadlineMs(told), NOW + SLOW_TABLE_LIMIT_MS + 90_000)
    const next = aTask(service, {
      desiredState: TaskState.READY,
      status: { state: TaskState.READY },
      meta: { createdAtMs: NOW },
    })
    const at = (nowMs: number) => decide(service, [old, next], [aNode('n1')], nowMs).updated
    t.same(at(NOW + 149_000), [])
    t.match(at(NOW + 150_000), [{ id: next.id, desiredState: TaskState.RUNNING }])
  },
)

t.test('tasks of a removed service leave in the same order', async t => {
  const service = aService('web', { drainWaitMs: 700 })
  const tasks = [aTask(service, ON_BACK), aTask(service, { ...ON_BACK, nodeId: 'n2' })]
  const nodes = new Map([
    ['n1', aNode('n1')],
    ['n2', aNode('n2', { status: { state: NodeState.DOWN } })],
  ])
  const input = { service: undefined, tasks, nodes, nowMs: NOW, historyLimit: 5 }
  t.match(reap({ ...input, lastSpec: service.spec }).remove, [
    { desiredState: TaskState.REMOVE, leaving: { waitMs: 700, withdrawnAtMs: 0 } },
    { desiredState: TaskState.REMOVE, leaving: null },
  ])
  t.match(reap(input).remove, [{ leaving: { waitMs: DRAIN_WAIT_MS } }, { leaving: null }])
})

t.test(
  'the status of a leaving task shows what it is waiting for, and later anything unusual',
  async t => {
    const task = stopUngrouped(
      aTask(aService('web'), ON_BACK),
      { ...UPDATE, stopFirst: 'v is one' },
      HOW,
    )
    const first = 'stops before its replacement starts: v is one'
    t.equal(
      shutdownDelayText(task),
      `leaving: waiting for every node to remove its endpoint; ${first}`,
    )
    const late = completeWithdrawal(task, [away('n2')], false, NOW + TABLE_LIMIT_MS) ?? task
    const silent = 'n2 did not acknowledge the removal of its endpoint'
    t.equal(shutdownDelayText(late), `leaving: draining connections for 2s; ${first}; ${silent}`)
    const stopped = {
      ...late,
      status: aTask(aService('web'), { status: { state: SHUTDOWN } }).status,
    }
    t.equal(shutdownDelayText(stopped), `${first}; ${silent}`)
    t.equal(shutdownDelayText(aTask(aService('web'))), '')
  },
)

t.test('a task that stops first may finish slow requests if other replicas serve', async t => {
  const hasPeers = (replicas: number, parts: Parameters<typeof aTask>[1] = {}) => {
    const service = aService('web', { replicated: { replicas } })
    const task = aTask(service, { ...ON_BACK, status: { state: TaskState.RUNNING }, ...parts })
    const context = { nowMs: NOW, spec: service.spec }
    return stopUngrouped(task, { ...UPDATE, stopFirst: 'x' }, context).leaving?.hasPeers
  }
  const spec = { container: { mounts: [{ type: MountType.VOLUME, source: 'data' }] } }
  t.ok(hasPeers(2), 'behind a virtual IP')
  t.ok(hasPeers(2, { spec, endpoint: { ports: [{ target: 80 }] } }), 'behind a published port')
  t.notOk(hasPeers(2, { spec }), 'a member of a database')
  t.notOk(hasPeers(1))
})

t.test("a task on the host's network may finish its requests", async t => {
  const task = { container: { networkMode: 'host' } }
  const service = aService('web', { replicated: { replicas: 2 }, task })
  const running = aTask(service, { status: { state: TaskState.RUNNING } })
  const context = { nowMs: NOW, spec: service.spec }
  const { leaving } = stopUngrouped(running, { ...UPDATE, stopFirst: 'x' }, context)
  t.match(leaving, { waitMs: DRAIN_WAIT_MS, hasPeers: true })
})
