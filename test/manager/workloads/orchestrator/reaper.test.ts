// Goal: task history stays within its limit, tasks that are still needed for a count are retained,
// and removed tasks are deleted.
// Method: pass hand-built tasks to the pure functions of the reaper and the node enforcer.
import t from 'tap'
import { NodeAvailability, NodeState, TaskState, UpdateState } from '../../../../proto/index.ts'
import { orphans, ORPHAN_AFTER_MS } from '../../../../manager/workloads/orchestrator/enforcer.ts'
import { violators } from '../../../../manager/workloads/orchestrator/unfit.ts'
import { reap } from '../../../../manager/workloads/orchestrator/reaper.ts'
import { aNode, aService, aTask, aTaskSpec } from '../../world.ts'

const world = { nodes: new Map([['n1', aNode('n1')]]), nowMs: 1_000 }
const ended = { desiredState: TaskState.SHUTDOWN, status: { state: TaskState.FAILED } }

t.test('deletes the oldest terminated tasks of a slot and never an active task', async t => {
  const service = aService('web')
  const tasks = [...Array.from({ length: 7 }, () => aTask(service, ended)), aTask(service)]
  const ids = (historyLimit: number) =>
    reap({ service, tasks, ...world, historyLimit }).delete.map(x => x.id)
  t.same(
    ids(5),
    tasks.slice(0, 2).map(x => x.id),
  )
  t.same(ids(0).length, 7)
  t.same(ids(-1), [])
})

t.test(
  'retains the tasks that restart attempts, finished slots and updates are computed from',
  async t => {
    const attempts = aService('web', { task: aTaskSpec({ restart: { maxAttempts: 8 } }) })
    const many = Array.from({ length: 12 }, () => aTask(attempts, ended))
    t.equal(reap({ service: attempts, tasks: many, ...world, historyLimit: 5 }).delete.length, 3)
    const done = aService('job')
    t.equal(
      reap({
        service: done,
        tasks: [aTask(done, ended), aTask(done, ended)],
        ...world,
        historyLimit: 0,
      }).delete.length,
      1,
    )
    const busy = aService('web', {}, { updateStatus: { state: UpdateState.UPDATING } })
    const tasks = [
      aTask(busy, { ...ended, specVersion: 0 }),
      aTask(busy, ended),
      aTask(busy, ended),
      aTask(busy),
    ]
    t.same(
      reap({ service: busy, tasks, ...world, historyLimit: 0 }).delete.map(x => x.id),
      [tasks[0]?.id, tasks[2]?.id],
    )
  },
)

t.test('retains the task that last ran in a slot until another has run', async t => {
  const service = aService('db')
  const ran = () => aTask(service, { ...ended, status: { ...ended.status, runningAtMs: 1 } })
  const history = [ran(), ran(), aTask(service, ended), aTask(service, ended)]
  const deleted = (state: TaskState, runningAtMs: number) => {
    const tasks = [...history, aTask(service, { status: { state, runningAtMs } })]
    return reap({ service, tasks, ...world, historyLimit: 1 }).delete.map(x => tasks.indexOf(x))
  }
  t.same(deleted(TaskState.STARTING, 0), [0, 2])
  t.same(deleted(TaskState.RUNNING, 2), [0, 1, 2])
})

t.test('a removed service: running tasks get the state REMOVE, the others are deleted', async t => {
  const service = aService('web')
  const tasks = [
    aTask(service),
    aTask(service, { status: { state: TaskState.PENDING }, nodeId: '' }),
    aTask(service, ended),
    aTask(service, { nodeId: 'gone' }),
  ]
  const { remove, delete: gone } = reap({ service: undefined, tasks, ...world, historyLimit: 5 })
  t.same(
    remove.map(x => x.id),
    [tasks[0]?.id],
  )
  t.same(
    gone.map(x => x.id),
    tasks.slice(1).map(x => x.id),
  )
})

t.test(
  'the enforcer rejects tasks that a node can no longer run, newest first when resources are insufficient',
  async t => {
    const big = aService('big', {
      task: aTaskSpec({ resources: { reservations: { memoryBytes: 5 * 2 ** 30 } } }),
    })
    const picky = aService('picky', {
      task: aTaskSpec({ placement: { constraints: ['node.labels.disk == ssd'] } }),
    })
    const services = new Map([big, picky].map(s => [s.id, s]))
    const tasks = [aTask(big), aTask(big), aTask(picky), aTask(picky, ended)]
    const node = aNode('n1')
    t.same(
      violators(node, tasks, id => services.get(id)).map(x => x.id),
      [tasks[1]?.id, tasks[2]?.id],
    )
    const drained = aNode('n1', { spec: { annotations: {}, availability: NodeAvailability.DRAIN } })
    t.same(
      violators(drained, tasks, id => services.get(id)),
      [],
    )
  },
)

t.test('tasks are orphaned when their node is removed or has been down for a day', async t => {
  const service = aService('web')
  const tasks = [
    aTask(service),
    aTask(service, ended),
    aTask(service, { status: { state: TaskState.PENDING } }),
  ]
  t.same(
    orphans(undefined, tasks, 0).map(x => x.id),
    [tasks[0]?.id],
  )
  const down = aNode('n1', { status: { state: NodeState.DOWN, sinceMs: 1_000 } })
  const givenUp = [TaskState.COMPLETE, TaskState.SHUTDOWN].map(desiredState =>
    aTask(service, { desiredState }),
  )
  t.same(orphans(down, givenUp, 2_000), [])
  t.same(orphans(down, [...tasks, ...givenUp], 1_000 + ORPHAN_AFTER_MS), givenUp)
})
