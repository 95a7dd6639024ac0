// Goal: status names each broken path once, and only while the report can be trusted.
// Method: combine the descriptions of nodes in different states.
import t from 'tap'
import { make } from '../../../proto/codec.ts'
import { type Node, NodeState, TaskState, v1 } from '../../../proto/index.ts'
import { brokenPaths, brokenPathText, pathsToTasks } from '../../../services/net/broken-paths.ts'

function node(id: string, peers: string[], state: NodeState = NodeState.NODE_READY): Node {
  const unreachablePeers = peers.map(nodeId => ({ nodeId, encrypted: nodeId === 'h2' }))
  return make(v1.Node, { id, status: { state }, description: { hostname: id, unreachablePeers } })
}

const NODES = [
  node('h1', ['h3', 'h4', 'removed']),
  node('h2', ['h3']),
  node('h3', ['h2']),
  node('h4', ['h1'], NodeState.DOWN),
]

t.test('groups the reports, and ignores nodes that are DOWN or removed', async t => {
  t.strictSame(brokenPaths(NODES).map(brokenPathText), [
    'h1, h2 cannot reach h3 over the overlay network (4790/udp)',
    'h3 cannot reach h2 over the overlay network (51840/udp)',
  ])
})

t.test('a service is affected by the paths to its running tasks', async t => {
  const tasks = Object.entries({ h2: TaskState.FAILED, h3: TaskState.RUNNING }).map(
    ([nodeId, state]) =>
      make(v1.Task, { nodeId, desiredState: TaskState.RUNNING, status: { state }, networks: [{}] }),
  )
  t.strictSame(
    pathsToTasks(brokenPaths(NODES), tasks).map(({ to }) => to.id),
    ['h3'],
  )
})
