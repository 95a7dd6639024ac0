// Goal: a replica is not counted as running while its node is unresponsive.
// Method: count one running task on nodes in different states.
import t from 'tap'
import { countReplicas } from '../../../cli/model/replicas.ts'
import { make } from '../../../proto/codec.ts'
import { NodeState, TaskState, v1 } from '../../../proto/index.ts'
import { countTasks } from '../../../services/docker/swarm/service-status.ts'

/** @returns the counts of the Docker API and the CLI */
function runningOn(state: NodeState, unattended = false): readonly (number | undefined)[] {
  const task = make(v1.Task, {
    serviceId: 's',
    nodeId: 'n',
    desiredState: TaskState.RUNNING,
    status: { state: TaskState.RUNNING },
  })
  const node = make(v1.Node, { id: 'n', status: { state, unattended } })
  const service = make(v1.Service, { id: 's' })
  return [
    countTasks([service], [task], [node]).get('s')?.running,
    countReplicas(service, [task], [node]).running,
  ]
}

t.test('counts the tasks of responsive hosts', async t => {
  t.same(runningOn(NodeState.UNKNOWN), [1, 1], 'the leader has changed')
  t.same(runningOn(NodeState.SUSPECT, true), [1, 1], 'the daemon is restarting')
  t.same(runningOn(NodeState.SUSPECT), [0, 0], 'eviction is paused')
  t.same(runningOn(NodeState.DOWN), [0, 0])
})
