// Goal: one lost host is one problem, and the list mentions quorum only if the managers need one.
// Method: list the problems of three managers, some of which are lost.
import t from 'tap'
import { NodeState, Reachability } from '../../proto/index.ts'
import { problemsOf } from '../../web/model/problems.ts'
import type { ServiceView } from '../../web/model/service.ts'
import { aNode } from '../manager/world.ts'

function problems(states: readonly NodeState[], oneSuffices: boolean | undefined) {
  const nodes = states.map((state, at) => {
    const isReady = state === NodeState.NODE_READY
    const reachability = isReady ? Reachability.REACHABLE : Reachability.UNREACHABLE
    return aNode(`m${at + 1}`, { manager: { reachability }, status: { state } })
  })
  const rest = { services: [], tasks: [], networks: [], volumes: [], cluster: undefined }
  return problemsOf({ nowMs: 1, nodes, oneSuffices, ...rest }).map(
    ({ look, subject, text }) => `${look}: ${subject} ${text}`,
  )
}

const { NODE_READY: READY, DOWN, SUSPECT } = NodeState

t.test('a lost manager is listed once', async t => {
  t.same(problems([READY, READY, DOWN], false), [
    'failed: Manager m3 has been down; one more manager failure would cause a loss of quorum',
  ])
  t.equal(problems([READY, READY, SUSPECT], false).length, 1)
})

t.test('quorum is not mentioned if the state is in etcd, or may be', async t => {
  t.same(problems([READY, READY, DOWN], true), [
    'lost: Manager m3 has been down; the cluster tolerates 1 more manager failure',
  ])
  t.same(problems([READY, DOWN, DOWN], true), [
    'failed: Manager m2 has been down; only one manager is left',
    'failed: Manager m3 has been down; only one manager is left',
  ])
  t.same(problems([READY, READY, DOWN], undefined), ['lost: Manager m3 has been down'])
})

t.test('a running service with missing copies is a problem', async t => {
  const services = ['', 'disk full'].map(
    contentProblem =>
      ({ id: 's', name: 'web', look: 'running', service: { contentProblem } }) as ServiceView,
  )
  const rest = { nodes: [], tasks: [], networks: [], volumes: [], cluster: undefined }
  t.same(
    problemsOf({ nowMs: 1, services, ...rest }).map(({ text }) => text),
    ['is missing copies: disk full'],
  )
})

t.test('a node that others cannot reach is listed once', async t => {
  const description = { unreachablePeers: [{ nodeId: 'h3' }] }
  const nodes = [aNode('h1', { description }), aNode('h2', { description }), aNode('h3')]
  const rest = { services: [], tasks: [], networks: [], volumes: [], cluster: undefined }
  t.match(
    problemsOf({ nowMs: 1, nodes, ...rest })
      .map(({ subject, text }) => `${subject} ${text}`)
      .join('\n'),
    /^h3 cannot be reached from h1, h2 over the overlay network; allow 4790\/udp .*$/,
  )
})
