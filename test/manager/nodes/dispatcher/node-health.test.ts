// Goal: node states are derived from the received messages.
// Method: test the pure decision functions.
import t from 'tap'
import { Fences, isUnattended } from '../../../../manager/nodes/dispatcher/fencing.ts'
import {
  evictionPausedUntil,
  heartbeatPeriod,
  evaluateHealth,
  type NodeContact,
  type HealthConfig,
} from '../../../../manager/nodes/dispatcher/node-health.ts'
import { NodeState } from '../../../../proto/index.ts'
import { FENCED_AFTER_MS } from '../../../../services/data/fencing.ts'
import { aNode } from '../../world.ts'

const config: HealthConfig = {
  heartbeatMs: 1_000,
  graceMs: 10_000,
  registrationMs: 6_000,
  returnMs: 0,
}
const contact = (init: Partial<NodeContact>): NodeContact => ({
  connected: false,
  heardMs: 0,
  periodMs: 1_000,
  lostMs: undefined,
  goodBye: false,
  ...init,
})
const inState = (state: NodeState) => aNode('n1', { status: { state } })

t.test('judgements', async t => {
  const at = (state: NodeState, c: NodeContact | undefined, nowMs: number) =>
    evaluateHealth(inState(state), c, nowMs, 0, config)
  t.same(at(NodeState.NODE_READY, contact({ connected: true }), 2_999), {
    verdict: undefined,
    dueMs: 3_000,
  })
  t.match(at(NodeState.NODE_READY, contact({ connected: true }), 3_000).verdict, {
    state: NodeState.DOWN,
    message: 'heartbeat failure',
  })
  const rarely = contact({ connected: true, periodMs: 3_000 })
  t.same(at(NodeState.NODE_READY, rarely, 8_999), { verdict: undefined, dueMs: 9_000 })
  t.match(at(NodeState.NODE_READY, contact({ lostMs: 100 }), 100), {
    verdict: { state: NodeState.SUSPECT },
    dueMs: 10_100,
  })
  t.match(at(NodeState.SUSPECT, contact({ lostMs: 1_999 }), 2_000), { dueMs: 11_999 })
  t.match(
    at(NodeState.SUSPECT, contact({ lostMs: 2_000 }), 2_000),
    { dueMs: 3_000 },
    'the node was already unresponsive',
  )
  t.match(at(NodeState.SUSPECT, contact({ lostMs: 100 }), 10_100).verdict, {
    state: NodeState.DOWN,
    reason: 'disconnected',
  })
  t.match(at(NodeState.NODE_READY, contact({ lostMs: 100, goodBye: true }), 200).verdict, {
    state: NodeState.DISCONNECTED,
  })
  t.match(at(NodeState.NODE_READY, undefined, 0), {
    verdict: { state: NodeState.UNKNOWN },
    dueMs: 6_000,
  })
  const large = { ...config, returnMs: 500 }
  t.same(
    evaluateHealth(inState(NodeState.NODE_READY), undefined, 999, 0, large),
    { verdict: undefined, dueMs: 1_000 },
    'in a large cluster, nodes get time to register before they are stored as unknown',
  )
  t.match(
    evaluateHealth(inState(NodeState.SUSPECT), contact({ lostMs: 100 }), 200, 0, large),
    { dueMs: 10_600 },
    'agents in a large cluster get more time to reconnect',
  )
  t.match(at(NodeState.UNKNOWN, undefined, 6_000).verdict, {
    state: NodeState.DOWN,
    reason: 'not_registered',
  })
  const there = (nowMs: number) =>
    evaluateHealth(inState(NodeState.UNKNOWN), undefined, nowMs, 0, config, true)
  t.same(there(6_000), { verdict: undefined, dueMs: 10_000 }, "the node's host is reachable")
  t.match(there(10_000).verdict, { state: NodeState.DOWN, reason: 'not_registered' })
  t.match(at(NodeState.SUSPECT, contact({ connected: true }), 500).verdict, {
    state: NodeState.NODE_READY,
  })
  t.same(at(NodeState.DOWN, undefined, 9_000), { verdict: undefined, dueMs: undefined })
})

t.test('a lost node is fenced after its leases expire, unless its daemon exited first', async t => {
  const left = (init: Partial<NodeContact> | undefined, hostAnswers = false, status = {}) =>
    isUnattended(
      aNode('n1', { status: { state: NodeState.SUSPECT, ...status } }),
      init && contact(init),
      config,
      hostAnswers,
    )
  t.notOk(left({ connected: true }), 'silent')
  t.notOk(left({ lostMs: 2_000 }), 'the node was unresponsive before the connection broke')
  t.ok(left({ lostMs: 100 }), 'the host closed the connection because the daemon exited')
  t.ok(left({ lostMs: 5_000, goodBye: true }))
  t.notOk(left(undefined), 'the node never contacted the new leader')
  t.ok(left(undefined, true), 'the host responds to the new leader, but the daemon does not')
  t.ok(
    left(undefined, false, { unattended: true }),
    'the previous leader recorded that the daemon had stopped',
  )
  const fences = new Fences()
  const down = (status = {}) => aNode('n1', { status: { state: NodeState.DOWN, ...status } })
  t.equal(fences.dueMs(down(), 1_000), 1_000 + FENCED_AFTER_MS)
  t.equal(
    fences.dueMs(down(), 9_000),
    1_000 + FENCED_AFTER_MS,
    'measured from when the node was lost',
  )
  t.equal(fences.dueMs(down({ unattended: true }), 9_000), undefined)
  t.equal(fences.dueMs(down({ fenced: true }), 9_000), undefined)
  t.equal(fences.dueMs(aNode('n1'), 9_000), undefined)
  t.equal(fences.dueMs(down(), 10_000), 10_000 + FENCED_AFTER_MS, 'lost again')
})

t.test('eviction pauses only for a mass node loss, and only temporarily', async t => {
  const gone = (...times: number[]) => times.map((atMs, n) => ({ nodeId: `n${n}`, atMs }))
  t.equal(evictionPausedUntil(gone(1_000), 3, 2_000), undefined, 'one of three')
  t.equal(evictionPausedUntil(gone(1_000, 1_200), 3, 2_000), 31_000, 'two of three')
  t.equal(
    evictionPausedUntil(gone(1_000, 1_200), 6, 2_000),
    undefined,
    'a third is not more than a third',
  )
  t.equal(evictionPausedUntil(gone(1_000, 20_000), 5, 21_000), undefined, 'one after the other')
  t.equal(evictionPausedUntil(gone(1_000, 1_200), 3, 31_000), undefined, 'the pause has expired')
  t.same([heartbeatPeriod(1_000, 5), heartbeatPeriod(1_000, 1_000)], [1_000, 4_000])
})
