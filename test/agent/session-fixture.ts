// A test fixture that runs the agent's real session, status reporter and manager address list
// against simulated in-memory managers, in virtual time.
import { Registry } from 'prom-client'
import t from 'tap'
import { AgentMetrics } from '../../agent/metrics.ts'
import { Remotes } from '../../agent/remotes.ts'
import { Reporter } from '../../agent/reporter.ts'
import { SessionLoop } from '../../agent/session-loop.ts'
import { make } from '../../proto/codec.ts'
import { type AgentMessage, type Assignments, type ManagerMessage, v1 } from '../../proto/index.ts'
import { SimClock } from '../../runtime/clock.ts'
import { type Duplex, duplexPair } from '../../runtime/duplex.ts'
import { MemoryFs } from '../../runtime/fs.ts'
import { silentLog } from '../../runtime/log.ts'
import { seededRandom } from '../../runtime/random.ts'

interface Dialled {
  readonly address: string
  readonly atMs: number
  readonly manager: Duplex<AgentMessage, ManagerMessage>
  readonly received: AgentMessage[]
  /** Handles a message from the agent on the manager's side. */
  respond?: (message: AgentMessage) => void
}

export function setUp(addresses = ['m1:1', 'm2:1'], fs = new MemoryFs()) {
  const clock = new SimClock(5_000)
  const random = seededRandom(7)
  const dialled: Dialled[] = []
  const probes: Pick<Dialled, 'address' | 'manager'>[] = []
  const reporter = new Reporter(clock)
  const applied: Assignments[] = []
  const remotes = new Remotes({ fs, log: silentLog, random, path: '/managers', addresses })
  /** Controls how a manager handles a new connection. */
  const behaviour: { onDial(one: Dialled): void; takes: boolean; isUrgent: boolean } = {
    onDial() {},
    takes: true,
    isUrgent: false,
  }
  const session = new SessionLoop({
    clock,
    random,
    log: silentLog,
    metrics: new AgentMetrics(new Registry()),
    remotes,
    spares: { sized() {}, managersChanged() {} },
    connect: address => {
      const [agent, manager] = duplexPair<ManagerMessage, AgentMessage>()
      const one: Dialled = { address, atMs: clock.monotonic(), manager, received: [] }
      manager.onMessage(message => {
        one.received.push(message)
        one.respond?.(message)
      })
      dialled.push(one)
      behaviour.onDial(one)
      return agent
    },
    connectProbe: address => {
      const [agent, manager] = duplexPair<ManagerMessage, AgentMessage>()
      probes.push({ address, manager })
      return agent
    },
    description: () => make(v1.NodeDescription, { hostname: 'h1' }),
    opened: send => reporter.attach(send),
    closed: () => reporter.detach(),
    assignments: assignments => {
      applied.push(assignments)
      return behaviour.takes
    },
    isUrgent: () => behaviour.isUrgent,
    acknowledged: () => {},
    knownTables: () => undefined,
    reported: sequence => reporter.acknowledge(sequence),
    stream: () => {},
    node: () => {},
    roots: () => {},
  })
  t.teardown(() => session.stop('test ends'))
  return { clock, session, dialled, probes, reporter, remotes, applied, behaviour, fs }
}

export const welcome = (heartbeatMs = 1_000, returnWithinMs = 0): ManagerMessage => ({
  message: 'welcome',
  welcome: { sessionId: 's', heartbeatMs, clusterId: 'c', node: null, returnWithinMs },
})
