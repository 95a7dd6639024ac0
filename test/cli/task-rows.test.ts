// Goal: listings show the state of standalone containers as docker ps does.
// Method: render rows from task fixtures.
import t from 'tap'
import { taskRows } from '../../cli/model/task-rows.ts'
import { TaskState } from '../../proto/index.ts'
import { DockerFilters } from '../../services/docker/filters.ts'
import { aNode, aService, aTask } from './builders.ts'

t.test('a container that never started is not shown as running', async t => {
  const task = aTask(aService({ name: 'box' }), { slot: 0, state: TaskState.RUNNING, id: 't1' })
  const status = task.status && { ...task.status, container: { state: 'created' } }
  const [row] = taskRows(
    [{ ...task, containerWorkloadId: 'c1', serviceId: '', status } as typeof task],
    [aNode('n1')],
    new DockerFilters(),
    0,
  )
  t.match(row?.currentState, /^Created/)
})
