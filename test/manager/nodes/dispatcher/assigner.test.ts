// Goal: commits during a round of assignments cause no additional table versions in that round, no
// task is sent before its endpoint, and no change is lost.
// Method: make every message use up a time slice, and create a task on each node during each pause.
import { Registry } from 'prom-client'
import t from 'tap'
import { loopDeps } from '../../../../manager/controller/loop.ts'
import { Assigner } from '../../../../manager/nodes/dispatcher/assigner.ts'
import { SessionRegistry } from '../../../../manager/nodes/dispatcher/session-registry.ts'
import { DispatcherSession } from '../../../../manager/nodes/dispatcher/session.ts'
import { createMemoryStore } from '../../../../manager/state/store/memory-proposer.ts'
import type { AgentMessage, ManagerMessage } from '../../../../proto/index.ts'
import { SimClock } from '../../../../runtime/clock.ts'
import { duplexPair } from '../../../../runtime/duplex.ts'
import { silentLog } from '../../../../runtime/log.ts'
import { seededRandom } from '../../../../runtime/random.ts'
import { aNetwork, aNode, aService, aTask, settle } from '../../world.ts'

const NODES = ['n1', 'n2', 'n3', 'n4']
/** Two nodes are on each network. */
const networkOf = (nodeId: string): string => (nodeId < 'n3' ? 'network-a' : 'network-b')

t.test('the nodes of a network share a table version while tasks keep arriving', async t => {
  const clock = new SimClock()
  const context = { clock, random: seededRandom(1), log: silentLog }
  const store = createMemoryStore(context)
  await store.update(tx => {
    for (const id of NODES) tx.create('node', aNode(id))
    for (const name of ['a', 'b']) {
      const members = NODES.filter(id => networkOf(id) === `network-${name}`)
      tx.create('network', aNetwork(name, { gateways: members.map(nodeId => ({ nodeId })) }))
    }
  })
  const deps = loopDeps({
    ...context,
    store,
    registry: new Registry(),
    isReachable: async () => true,
  })
  const roster = new SessionRegistry(deps)
  const assigner = new Assigner(deps, roster)
  store.watch(({ changes }) => {
    for (const change of changes) store.view(tx => assigner.notice(tx, change))
  })
  const sessions = NODES.map(nodeId => {
    const [stream] = duplexPair<AgentMessage, ManagerMessage>()
    stream.send = () => clock.advance(10)
    const session = new DispatcherSession(nodeId, { nodeId, address: '' }, stream, roster.tableAcks)
    session.open = true
    roster.enter(session)
    return session
  })
  const sent = (): string[] =>
    sessions.map(({ nodeId, assigned }) => {
      const endpoints = assigned?.networks.get(networkOf(nodeId))?.endpoints.length
      return `${assigned?.tasks.size} of ${endpoints}`
    })

  for (let wave = 0; wave < NODES.length; wave++) {
    await store.update(tx => {
      for (const [at, nodeId] of NODES.entries()) {
        const networks = [{ networkId: networkOf(nodeId), address: `10.0.${wave}.${at + 2}` }]
        tx.create('task', aTask(aService('web'), { nodeId, networks }))
      }
    })
    clock.step(Infinity)
    await settle()
  }
  t.same(sent(), ['1 of 2', '1 of 2', '3 of 6', '3 of 6'])
  t.same(
    sessions.map(session => assigner.versionOf(session)),
    [0, 0, 0, 0],
  )

  while (clock.step(60_000)) await settle()
  t.same(sent(), ['4 of 8', '4 of 8', '4 of 8', '4 of 8'])
})
