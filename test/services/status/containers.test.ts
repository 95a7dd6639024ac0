// Goal: status reports a standalone container that a drain leaves behind, or that lacks its disk.
// Method: list the problems of hand-built objects.
import t from 'tap'
import { make } from '../../../proto/codec.ts'
import { NodeAvailability, NodeState, TaskState, v1 } from '../../../proto/index.ts'
import { sentences } from './support.ts'

function problems(availability: NodeAvailability, state: string, more: object = {}) {
  const node = { id: 'n1', spec: { availability }, status: { state: NodeState.NODE_READY } }
  const task = make(v1.Task, {
    id: 't1',
    nodeId: 'n1',
    serviceName: 'box',
    containerWorkloadId: 'c1',
    engine: {},
    desiredState: TaskState.RUNNING,
    status: { state: TaskState.RUNNING, container: { state }, ...more },
  })
  const container = { id: 'c1', taskId: 't1', spec: { annotations: { name: 'box' } } }
  return sentences({
    node: [make(v1.Node, node)],
    task: [task],
    container: [make(v1.StandaloneContainer, container)],
  })
}

t.test('a drained node is reported while it runs standalone containers', async t => {
  t.same(await problems(NodeAvailability.DRAIN, 'running'), [
    'warning: n1 is drained, but still runs 1 standalone container',
  ])
  t.same(await problems(NodeAvailability.DRAIN, 'exited'), [])
  t.same(await problems(NodeAvailability.ACTIVE, 'running'), [])
})

t.test('a container without its disk is reported', async t => {
  t.same(await problems(NodeAvailability.ACTIVE, 'exited', { reason: 'data-missing' }), [
    'critical: box is missing its data',
  ])
})
