// Goal: events do not describe a standalone container as the replacement of another one.
// Method: ask for the cause of a task's creation while another container's task exists.
import t from 'tap'
import { whyCreated } from '../../../manager/state/store/events/causes.ts'
import { make } from '../../../proto/codec.ts'
import { type Task, v1 } from '../../../proto/index.ts'

const taskOf = (id: string, containerWorkloadId: string): Task =>
  make(v1.Task, { id, containerWorkloadId })

t.test('a container’s task can replace only a task of the same container', async t => {
  const causeWith = (other: Task) =>
    whyCreated(taskOf('new', 'web'), {
      get: () => undefined,
      tasksOfSlot: () => [],
      byName: () => [],
      tasksOnNode: () => [other],
    })
  t.not(causeWith(taskOf('old', 'db')).id, 'old')
  t.equal(causeWith(taskOf('old', 'web')).id, 'old')
})
