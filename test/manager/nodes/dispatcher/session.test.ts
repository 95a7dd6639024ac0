// Goal: a task counts as removed from a node's load balancing only when no endpoint table version
// that the node has applied, or will apply, lists the task as ready.
// Method: send table versions on a session and acknowledge some of them.
import t from 'tap'
import { TableAckTracker } from '../../../../manager/nodes/dispatcher/table-acks.ts'
import { EMPTY_SET } from '../../../../manager/nodes/dispatcher/assignments.ts'
import { DispatcherSession } from '../../../../manager/nodes/dispatcher/session.ts'
import { TableChanges } from '../../../../manager/nodes/dispatcher/table-changes.ts'
import { make } from '../../../../proto/codec.ts'
import {
  type AgentMessage,
  EndpointState,
  type ManagerMessage,
  TaskState,
  v1,
} from '../../../../proto/index.ts'
import { duplexPair } from '../../../../runtime/duplex.ts'
import { aService, aTask } from '../../world.ts'

t.test(
  'a table version between the applied one and the newest one may still route to a task',
  async t => {
    const [stream] = duplexPair<AgentMessage, ManagerMessage>()
    const peer = { nodeId: 'n1', address: '10.0.0.1:1' }
    const session = new DispatcherSession('s', peer, stream, new TableAckTracker())
    const networks = [{ networkId: 'back', address: '10.0.0.2' }]
    const task = aTask(aService('web'), { networks, status: { state: TaskState.RUNNING } })
    const send = (state: EndpointState): void => {
      const endpoints = [{ taskId: task.id, address: '10.0.0.2', state }]
      const table = make(v1.NetworkTable, { networkId: 'back', ingress: true, endpoints })
      session.assign(
        { ...EMPTY_SET, networks: new Map([['back', table]]) },
        { shared: new TableChanges(), kept: undefined, reportWithinMs: 0, tablesVersion: 1 },
      )
    }
    send(EndpointState.ENDPOINT_STARTING)
    session.setApplied(1)
    t.same([session.serves(task), session.hasWithdrawn(task)], [false, true])
    send(EndpointState.ENDPOINT_READY)
    send(EndpointState.ENDPOINT_DRAINING)
    t.notOk(session.hasWithdrawn(task), 'the kernel has yet to apply the second version')
    session.setApplied(2)
    t.notOk(session.hasWithdrawn(task))
    session.setApplied(3)
    t.ok(session.hasWithdrawn(task))
    const held = { ...task, routeHold: { sinceMs: 1, pid: 1 } }
    send(EndpointState.ENDPOINT_READY)
    session.setApplied(4)
    send(EndpointState.ENDPOINT_UNREPLACED)
    t.notOk(session.serves(held), 'the node does not hold requests yet')
    session.setApplied(5)
    t.ok(session.serves(held))
  },
)

t.test(
  'the leader does not retain every table version for a node that applies none for days',
  async t => {
    const [stream] = duplexPair<AgentMessage, ManagerMessage>()
    const arrivals = new TableAckTracker()
    let settled = 0
    arrivals.listen(() => (settled += 1))
    const session = new DispatcherSession(
      's',
      { nodeId: 'n1', address: '10.0.0.1:1' },
      stream,
      arrivals,
    )
    const networks = [{ networkId: 'back', address: '10.0.0.2' }]
    const task = aTask(aService('web'), { networks, status: { state: TaskState.RUNNING } })
    const send = (taskId: string): void => {
      const endpoints = [{ taskId, address: '10.0.0.2', state: EndpointState.ENDPOINT_READY }]
      const table = make(v1.NetworkTable, { networkId: 'back', endpoints })
      session.assign(
        { ...EMPTY_SET, networks: new Map([['back', table]]) },
        { shared: new TableChanges(), kept: undefined, reportWithinMs: 0, tablesVersion: 1 },
      )
    }
    send(task.id)
    session.setApplied(1)
    for (let change = 0; change < 1_000; change++) send(`other${change}`)
    t.ok(settled > 700, `${settled} versions were discarded`)
    t.notOk(session.hasWithdrawn(task), 'the kernel still has the first version')
    session.setApplied(1_001)
    t.ok(session.hasWithdrawn(task))
    t.equal(settled, 1_001)
  },
)
