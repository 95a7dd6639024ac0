// Goal: every manager chooses the same build node, and falls back to another when that node is
// down.
// Method: use nodes as the managers store them, in any order.
import t from 'tap'
import { make } from '../../../proto/codec.ts'
import { type Node, NodeAvailability, NodeState, v1 } from '../../../proto/index.ts'
import {
  BUILDER_LABEL,
  builderNode,
  isBuilderInDoubt,
} from '../../../services/docker/images/builder.ts'

function aNode(
  id: string,
  age: number,
  more: {
    readonly state?: NodeState
    readonly engine?: string
    readonly availability?: NodeAvailability
    readonly labels?: Readonly<Record<string, string>>
  } = {},
): Node {
  const { state = NodeState.NODE_READY, engine: version = '28.5.2', availability } = more
  return make(v1.Node, {
    id,
    meta: { createdAtMs: 1_000 - age },
    spec: { annotations: { labels: more.labels ?? {} }, ...(availability && { availability }) },
    description: { engine: { version } },
    status: { state },
  })
}

const chosen = (nodes: readonly Node[], busyId?: string): string | undefined => {
  const id = builderNode(nodes, busyId)?.id
  t.equal(
    builderNode(nodes.toReversed(), busyId)?.id,
    id,
    'the choice does not depend on the order',
  )
  return id
}

t.test('the oldest node builds while it is up, then the next', async t => {
  const [old, middle, young] = [aNode('a', 9), aNode('b', 5), aNode('c', 1)]
  t.equal(chosen([middle, old, young]), 'a')
  t.equal(chosen([middle, aNode('a', 9, { state: NodeState.DOWN }), young]), 'b')
  t.equal(chosen([middle, aNode('a', 9, { state: NodeState.SUSPECT })]), 'b')
  t.equal(
    chosen([aNode('a', 9, { state: NodeState.SUSPECT })]),
    'a',
    'a suspect node is kept because its daemon may be restarting',
  )
  t.equal(chosen([aNode('a', 9, { state: NodeState.DOWN })]), undefined)
})

t.test('a label has priority; drained nodes and engines without BuildKit come last', async t => {
  const label = { [BUILDER_LABEL]: 'true' }
  t.equal(chosen([aNode('a', 9), aNode('b', 5, { labels: label })]), 'b')
  const drained = aNode('a', 9, { availability: NodeAvailability.DRAIN })
  t.equal(chosen([drained, aNode('b', 5)]), 'b')
  t.equal(chosen([aNode('a', 9, { engine: '20.10.24' }), aNode('b', 5)]), 'b')
  t.equal(chosen([aNode('a', 9, { engine: '20.10.24' })]), 'a')
})

t.test('running builds keep their node, as long as it is up', async t => {
  const label = { [BUILDER_LABEL]: 'true' }
  const labelled = aNode('b', 5, { labels: label })
  t.equal(chosen([aNode('a', 9), labelled], 'a'), 'a')
  t.equal(chosen([aNode('a', 9, { state: NodeState.DOWN }), labelled], 'a'), 'b')
})

t.test('a late heartbeat or an election puts the choice in doubt', async t => {
  for (const state of [NodeState.SUSPECT, NodeState.UNKNOWN]) {
    t.ok(isBuilderInDoubt([aNode('a', 9, { state }), aNode('b', 5)]))
    t.notOk(isBuilderInDoubt([aNode('a', 9), aNode('b', 5, { state })]), 'another node is late')
  }
  t.notOk(isBuilderInDoubt([aNode('a', 9, { state: NodeState.DOWN }), aNode('b', 5)]))
})
