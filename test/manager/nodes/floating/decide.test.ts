// Goal: the floating address moves when its holder can no longer serve, and at no other time.
// Method: call the pure function with a holder in each condition and a healthy second node.
import t from 'tap'
import { assignFloating } from '../../../../manager/nodes/floating/decide.ts'
import { make } from '../../../../proto/codec.ts'
import {
  type Node,
  NodeAvailability,
  NodeState,
  type ProxyCondition,
  v1,
} from '../../../../proto/index.ts'

const address = '192.0.2.100'
const current = { address, nodeId: 'b', epoch: 4 }

interface Condition {
  readonly state?: NodeState
  readonly availability?: NodeAvailability
  readonly proxy?: Partial<ProxyCondition> | null
}

const node = (id: string, condition: Condition = {}): Node => {
  const { state = NodeState.NODE_READY, availability = NodeAvailability.ACTIVE } = condition
  const proxy = condition.proxy === null ? null : { running: true, ...condition.proxy }
  return make(v1.Node, { id, spec: { availability }, status: { state }, description: { proxy } })
}

const holderAmong = (nodes: readonly Node[], serving = nodes): string | undefined =>
  assignFloating({ address, current, nodes, serving })?.nodeId

const UNFIT: Readonly<Record<string, Condition>> = {
  down: { state: NodeState.DOWN },
  drained: { availability: NodeAvailability.DRAIN },
  'proxy failed': { proxy: { running: false, problem: 'port 80 is in use' } },
  'link down': { proxy: { floatingProblem: 'link eth0 is down' } },
}
const UNCERTAIN: Readonly<Record<string, Condition>> = {
  'daemon killed': { state: NodeState.SUSPECT },
  'daemon stopped': { state: NodeState.DISCONNECTED },
  'new leader': { state: NodeState.UNKNOWN },
  'daemon has no route table yet': { proxy: null },
  'daemon has not inspected the proxy yet': { proxy: { running: false } },
}

t.test('moves away from a holder that cannot serve', async t => {
  for (const [name, condition] of Object.entries(UNFIT))
    t.equal(holderAmong([node('a'), node('b', condition)]), 'a', name)
  t.equal(holderAmong([node('a'), node('b')], [node('a')]), 'a', 'no longer serving')
  const nodes = [node('a')]
  t.same(assignFloating({ address, current, nodes, serving: nodes }), {
    address,
    nodeId: 'a',
    epoch: 5,
  })
})

t.test('stays with a holder that may still be serving', async t => {
  const conditions = {
    ...UNCERTAIN,
    healthy: {},
    paused: { availability: NodeAvailability.PAUSE },
    'engine down': { state: NodeState.UNABLE },
    'a change is not in force': { proxy: { problem: 'reload failed' } },
  }
  for (const [name, condition] of Object.entries(conditions)) {
    const nodes = [node('a'), node('b', condition)]
    t.equal(assignFloating({ address, current, nodes, serving: nodes }), current, name)
  }
})

t.test('moves only to a node that is known to serve', async t => {
  const drained = node('b', { availability: NodeAvailability.DRAIN })
  for (const [name, condition] of Object.entries({ ...UNFIT, ...UNCERTAIN }))
    t.equal(holderAmong([node('a', condition), drained]), 'b', name)
  t.equal(holderAmong([node('b', { proxy: { floatingProblem: 'no arping' } })]), '')
})

t.test("never assigns a node's own address, and forgets a cleared address", async t => {
  const nodes = [node('a', { proxy: { addresses: [address] } }), node('b')]
  t.equal(holderAmong(nodes), '')
  t.equal(assignFloating({ address: '', current, nodes, serving: nodes }), null)
})

t.test('lists the previous holder while it may have connections', async t => {
  const proxy = { floatingVia: '192.0.2.2' }
  const drained = { availability: NodeAvailability.DRAIN, proxy }
  const next = (from: typeof current | null, condition: Condition) => {
    const nodes = [node('a'), node('b', condition)]
    return assignFloating({ address, current: from, nodes, serving: nodes })
  }
  const done = { address, nodeId: 'a', epoch: 5 }
  const moved = next(current, drained)
  t.strictSame(moved, { ...done, previousNodeId: 'b', previousAddress: '192.0.2.2' })
  t.equal(next(moved, { proxy: null }), moved, 'its daemon restarts')
  t.strictSame(next(moved, { proxy: { floatingVia: '' } }), done)
  for (const from of [current, moved])
    t.strictSame(next(from, { state: NodeState.DOWN, proxy }), done)
})
