// Goal: a client that is waiting for a service is notified once the service can no longer converge,
// and never earlier.
// Method: use tasks in the states that the orchestrator produces, and evaluate them just before and
// after each time limit.
import t from 'tap'
import { make } from '../../../proto/codec.ts'
import {
  type Node,
  NodeAvailability,
  NodeState,
  RestartCondition,
  type Service,
  type ServiceSpecInit,
  type Task,
  TaskState,
  UpdateState,
  v1,
} from '../../../proto/index.ts'
import { byId } from '../../../runtime/collections.ts'
import { releaseCauseDetail } from '../../../services/release/cause.ts'
import { convergenceFailure } from '../../../services/release/convergence.ts'
import { withDefaults } from '../../../services/spec/defaults.ts'
import type { InitOf } from '../../../proto/codec.ts'
import { withStage } from '../../../manager/upgrade/rollouts.ts'

const service = (spec: ServiceSpecInit = {}, rest: InitOf<(typeof v1)['Service']> = {}) => ({
  ...withStage(
    make(v1.Service, { id: 's', meta: { updatedAtMs: 1_000, specVersion: 7 }, ...rest }),
  ),
  spec: withDefaults({ annotations: { name: 'web' }, ...spec }),
})
let order = 0
const task = (state: TaskState, init: InitOf<(typeof v1)['Task']> = {}): Task =>
  make(v1.Task, {
    id: `t${++order}`,
    serviceId: 's',
    serviceName: 'web',
    slot: 1,
    specVersion: 7,
    createdOrder: order,
    desiredState: state > TaskState.RUNNING ? TaskState.SHUTDOWN : TaskState.RUNNING,
    meta: { createdAtMs: 1_000 },
    status: {
      state,
      appliedAtMs: 1_000,
      container: { exitCode: state === TaskState.FAILED ? 3 : 0 },
    },
    ...init,
  })
const failed = () => task(TaskState.FAILED)
const NO_RESTART = { restart: { condition: RestartCondition.NONE } }
const failedForGood = () => task(TaskState.FAILED, { spec: NO_RESTART })
const node = (id: string, availability: NodeAvailability = NodeAvailability.ACTIVE): Node =>
  make(v1.Node, { id, spec: { availability }, status: { state: NodeState.NODE_READY } })
const hopelessReason = (of: Service, tasks: Task[], nowMs: number, nodes: Node[] = []) => {
  const cause = convergenceFailure({ service: of, tasks, nodes: byId(nodes), nowMs })
  return cause && releaseCauseDetail(cause)
}

t.test('three failures in a row end the wait, but not when the task runs again', async t => {
  const crashes = (count: number) => Array.from({ length: count }, failed)
  const next = (crashCount: number, state: TaskState = TaskState.READY) =>
    task(state, { crashCount })
  t.equal(hopelessReason(service(), [...crashes(2), next(2)], 5_000), undefined)
  t.equal(
    hopelessReason(service(), [...crashes(3), next(3)], 5_000),
    'web.1 failed 3 times in a row: exit 3',
  )
  t.equal(hopelessReason(service(), [...crashes(3), next(3, TaskState.RUNNING)], 5_000), undefined)
  t.equal(
    hopelessReason(service(), [...crashes(3), next(0)], 5_000),
    undefined,
    'old failures are ignored',
  )
})

t.test('one crash after excused ones does not fail an update', async t => {
  const updated = service({}, { updateStatus: { state: UpdateState.UPDATE_COMPLETED } })
  const failure = (of: Service, excused: number, unexcused: number) => {
    const crashes = Array.from({ length: excused + unexcused }, failed)
    const tasks = [...crashes, task(TaskState.READY, { crashCount: crashes.length })]
    const isExcused = (each: Task): boolean => crashes.indexOf(each) < excused
    const excuses = { isExcused, awaitsNode: () => false }
    return convergenceFailure({ service: of, tasks, nodes: new Map(), nowMs: 5_000, excuses })?.kind
  }
  t.equal(failure(updated, 2, 1), undefined)
  t.equal(failure(updated, 2, 2), 'crashLoop')
  t.equal(failure(updated, 3, 0), undefined)
  t.equal(failure(service(), 2, 1), 'crashLoop', 'a new service has never worked')
})

t.test('the restart policy decides whether a stopped task ends the wait', async t => {
  t.equal(
    hopelessReason(service(), [failed()], 600_000),
    undefined,
    'a slow manager may still restart the task',
  )
  t.equal(
    hopelessReason(service(), [failedForGood()], 1_000),
    'web.1 stopped and will not be restarted: exit 3',
  )
  t.equal(hopelessReason(service(), [failed(), task(TaskState.READY)], 9_000), undefined)
  const removed = task(TaskState.SHUTDOWN, { desiredState: TaskState.REMOVE })
  t.equal(
    hopelessReason(service(), [removed], 9_000),
    undefined,
    'a task that is being removed is ignored',
  )
})

t.test('a job’s slot is done when it has completed', async t => {
  const job = service({ replicatedJob: { maxConcurrent: 1, totalCompletions: 1 } })
  t.equal(hopelessReason(job, [failed(), task(TaskState.COMPLETE)], 9_000), undefined)
  t.match(hopelessReason(job, [failedForGood()], 9_000), /will not be restarted/)
})

t.test('a task may wait a minute for a node', async t => {
  const waiting = task(TaskState.PENDING, { explanation: { summary: 'no suitable node' } })
  t.equal(hopelessReason(service(), [waiting], 60_999), undefined)
  t.equal(
    hopelessReason(service(), [waiting], 61_000),
    'web.1 cannot be scheduled: no suitable node',
  )
  const global = service({ global: {} })
  t.equal(hopelessReason(global, [], 60_999), undefined)
  t.equal(hopelessReason(global, [], 61_000), 'no node satisfies its placement constraints')
  t.equal(hopelessReason(service(), [], 61_000), undefined, 'the tasks have not been created yet')
})

t.test('waits for an update to finish, unless the update ignores failures', async t => {
  const updateStatus = { state: UpdateState.UPDATING }
  t.equal(hopelessReason(service({}, { updateStatus }), [failedForGood()], 9_000), undefined)
  const goesOn = service({ update: { failureAction: 1 } }, { updateStatus })
  t.match(hopelessReason(goesOn, [failedForGood()], 9_000), /will not be restarted/)
})

t.test('stopped tasks of an earlier use of the spec do not end the wait', async t => {
  const back = service({ task: { ...NO_RESTART, container: { image: 'web:1' } } })
  const spec = back.spec.task
  const first = task(TaskState.SHUTDOWN, { spec, specVersion: 1 })
  const other = { ...NO_RESTART, container: { image: 'web:2' } }
  const second = task(TaskState.RUNNING, { spec: other, specVersion: 2 })
  t.equal(hopelessReason(back, [first, second], 600_000), undefined)
})

t.test('a drained node does not end the wait for a global service', async t => {
  const tasks = [task(TaskState.SHUTDOWN, { slot: 0, nodeId: 'n2', spec: NO_RESTART })]
  const reason = (availability: NodeAvailability) =>
    hopelessReason(service({ global: {} }), tasks, 9_000, [node('n1'), node('n2', availability)])
  t.equal(reason(NodeAvailability.DRAIN), undefined)
  t.match(reason(NodeAvailability.ACTIVE), /web\.n2 stopped and will not be restarted/)
})

t.test('a task may wait for as long as its predecessor takes to stop', async t => {
  const stopping = task(TaskState.RUNNING, { desiredState: TaskState.SHUTDOWN, nodeId: 'n1' })
  const waiting = task(TaskState.PENDING, { explanation: { summary: 'port 80 is in use' } })
  t.equal(hopelessReason(service(), [stopping, waiting], 600_000, [node('n1')]), undefined)
})
