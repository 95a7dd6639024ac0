// Goal: the simulation's checkers accept what is allowed and still reject the similar fault.
// Method: hand-written changes, without a cluster.
import t from 'tap'
import { make } from '../../proto/codec.ts'
import { type Task, TaskState, v1 } from '../../proto/index.ts'
import { aNode, aService } from '../manager/world.ts'
import { brokenPromise, type TaskChange } from './availability.ts'

t.test('two slots may be replaced at once only when their joined containers end', async t => {
  const base = aService('web', { replicated: { replicas: 2 }, update: { parallelism: 1 } })
  const service = { ...base, meta: make(v1.Meta, { specVersion: 2 }) }
  const running = (id: string, more: Partial<Task>): Task => ({
    ...make(v1.Task, { id, nodeId: 'n1', status: { state: TaskState.RUNNING } }),
    desiredState: TaskState.RUNNING,
    ...more,
  })
  const changes = [1, 2].flatMap((slot): TaskChange[] => {
    const own = { serviceId: service.id, slot }
    const old = running(`old${slot}`, { ...own, specVersion: 1, joinedTaskId: 'joined' })
    const next = make(v1.Task, { ...own, id: `new${slot}`, specVersion: 2 })
    return [
      { kind: 'task', before: old, after: { ...old, desiredState: TaskState.SHUTDOWN } },
      { kind: 'task', before: undefined, after: next },
    ]
  })
  const judge = (desiredState: TaskState): string | undefined => {
    const tasks = [running('joined', { desiredState }), ...changes.flatMap(c => c.after ?? [])]
    return brokenPromise(changes, {
      services: new Map([[service.id, service]]),
      nodes: new Map([['n1', aNode('n1')]]),
      tasks: new Map(tasks.map(task => [task.id, task])),
      works: () => true,
      leastReplicas: () => 2,
    })
  }
  t.equal(judge(TaskState.SHUTDOWN), undefined)
  t.equal(judge(TaskState.RUNNING), 'service web: 2 slots are updated at once, not 1')
})
