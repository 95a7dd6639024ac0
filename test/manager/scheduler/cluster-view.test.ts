// Goal: the scheduler's cluster view is the same whether it received every change to a task or only
// the last change.
// Method: generate tasks for two services on two nodes, with random states, desired states, nodes
// and reservations.
import assert from 'node:assert/strict'
import t from 'tap'
import * as fc from 'fast-check'
import { ClusterView } from '../../../manager/scheduler/cluster-view.ts'
import { type Task, TaskState } from '../../../proto/index.ts'
import { aNode, aService, aTask, aTaskSpec } from '../world.ts'

const services = ['web', 'db'].map((name, i) => {
  const reservations = { nanoCpus: (i + 1) * 1e8, memoryBytes: (i + 1) * 2 ** 20 }
  return aService(name, { task: aTaskSpec({ resources: { reservations } }) })
})
const known = ['a', 'b', 'c'].map((id, i) => {
  const service = services[i % 2]
  if (service === undefined) throw new Error('no service')
  return aTask(service, { id, nodeId: 'n1' })
})

const { PENDING, ASSIGNED, RUNNING, FAILED, SHUTDOWN } = TaskState
const events = fc.array(
  fc.record({
    at: fc.nat(known.length - 1),
    nodeId: fc.constantFrom('n1', 'n1', 'n2', ''),
    state: fc.constantFrom(PENDING, ASSIGNED, RUNNING, RUNNING, FAILED),
    desiredState: fc.constantFrom(RUNNING, RUNNING, SHUTDOWN),
  }),
  { minLength: 1, maxLength: 12 },
)

function viewOf(tasks: readonly Task[]): ClusterView {
  const view = new ClusterView()
  for (const id of ['n1', 'n2']) view.apply({ kind: 'node', before: undefined, after: aNode(id) })
  for (const task of tasks) view.putTask(task)
  return view
}

function seen(view: ClusterView): unknown {
  const nodes = [...view.nodes.values()].map(info => {
    const { freeCpus, freeMemory, activeTotal, load } = info
    const ofServices = services.map(({ id }) => info.activeOf(id))
    return { freeCpus, freeMemory, activeTotal, load, ofServices }
  })
  return [nodes, services.map(({ id }) => view.nodesOf(id).toSorted((a, b) => a - b))]
}

t.test('single changes and the final state give the same view', async () => {
  await fc.assert(
    fc.property(events, steps => {
      const tasks = steps.map(({ at, nodeId, state, desiredState }): Task => {
        const task = known[at] as Task
        return { ...task, nodeId, desiredState, status: task.status && { ...task.status, state } }
      })
      const last = new Map(tasks.map(task => [task.id, task]))
      assert.deepEqual(seen(viewOf(tasks)), seen(viewOf([...last.values()])))
    }),
    { numRuns: 300 },
  )
})
