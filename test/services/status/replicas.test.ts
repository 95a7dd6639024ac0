// Goal: the CLI, the console, the Docker API and the metrics report the same, true replica counts.
// Method: count tasks in different states, from tasks and from the console's rows.
import t from 'tap'
import { rowOf } from '../../../daemon/api/console/rows.ts'
import { NodeState, type Service, type Task, TaskState } from '../../../proto/index.ts'
import { byId } from '../../../runtime/collections.ts'
import { countReplicaRows, countReplicas } from '../../../services/status/replicas.ts'
import { aNode, aService, aTask } from '../../manager/world.ts'

const web = aService('web', { replicated: { replicas: 2 } })

function count(service: Service, tasks: readonly Task[], nodes = [aNode('n1'), aNode('n2')]) {
  const counted = countReplicas(service, tasks, byId(nodes))
  const rows = tasks.map(task => rowOf('task', task))
  t.same(countReplicaRows(rowOf('service', service), rows, byId(nodes)), counted)
  return counted
}

t.test('counts the tasks of responsive hosts', async t => {
  const runningOn = (state: NodeState, unattended = false): number =>
    count(web, [aTask(web)], [aNode('n1', { status: { state, unattended } })]).running
  t.equal(runningOn(NodeState.UNKNOWN), 1, 'the leader has changed')
  t.equal(runningOn(NodeState.SUSPECT, true), 1, 'the daemon is restarting')
  t.equal(runningOn(NodeState.SUSPECT), 0, 'eviction is paused')
  t.equal(runningOn(NodeState.DISCONNECTED), 0)
  t.equal(runningOn(NodeState.DOWN), 0)
  t.match(count(web, [aTask(web)], []), { running: 0, unknown: 1 }, 'the node was removed')
})

t.test('a task that is stopping or unhealthy is not a running replica', async t => {
  const tasks = [
    aTask(web, { desiredState: TaskState.SHUTDOWN }),
    aTask(web, { status: { state: TaskState.RUNNING, container: { health: 'unhealthy' } } }),
    aTask(web, { status: { state: TaskState.STARTING } }),
    aTask(web, { nodeId: '', status: { state: TaskState.PENDING } }),
  ]
  t.match(count(web, tasks), { running: 0, desired: 2, starting: 1, pending: 1, unknown: 0 })
})

t.test('a global service wants one task on each of its nodes', async t => {
  const agent = aService('agent', { global: {} })
  const restarting = { desiredState: TaskState.READY, status: { state: TaskState.READY } }
  const tasks = [
    aTask(agent),
    aTask(agent, { status: { state: TaskState.STARTING } }),
    aTask(agent, { nodeId: 'n2', ...restarting }),
  ]
  t.match(count(agent, tasks), { running: 1, desired: 2 })
})

t.test('a job counts only its current run', async t => {
  const job = aService('sweep', { global: {} }, { jobStatus: { iteration: 2 } })
  const service = { ...job, spec: { ...job.spec, mode: 'globalJob', globalJob: {} } } as Service
  const part = (nodeId: string, jobIteration: number, state: TaskState): Task =>
    aTask(job, { nodeId, jobIteration, desiredState: TaskState.COMPLETE, status: { state } })
  const { COMPLETE, RUNNING } = TaskState
  const tasks = [part('n1', 1, COMPLETE), part('n1', 2, COMPLETE), part('n2', 2, RUNNING)]
  t.match(count(service, tasks), { running: 1, desired: 1, completed: 1, completions: 2 })
})
