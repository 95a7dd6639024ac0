// Runs many agents in one process, each with a separate identity, connection and fake engine.
import { Registry } from 'prom-client'
import { Agent } from '../../../agent/agent.ts'
import { joinCluster } from '../../../agent/identity/join.ts'
import { trustOf } from '../../../agent/identity/identity.ts'
import { AgentMetrics } from '../../../agent/metrics.ts'
import { Dialer } from '../../../daemon/member/dialer.ts'
import { serveEngineCall } from '../../../daemon/engine/serve.ts'
import { NodeAvailability } from '../../../proto/index.ts'
import { LOG_FORMAT } from '../../../proto/log-format.ts'
import { clientCredentials } from '../../../proto/tls.ts'
import { type Clock, systemClock } from '../../../runtime/clock.ts'
import { MemoryFs } from '../../../runtime/fs.ts'
import type { KernelFiles } from '../../../runtime/kernel-files.ts'
import { type Log, silentLog } from '../../../runtime/log.ts'
import { systemHostPaths } from '../../../runtime/host-paths.ts'
import { systemRandom } from '../../../runtime/random.ts'
import { serveParent } from '../child.ts'
import { serveEmptyEngine } from './engine-socket.ts'
import { InstantEngine, InstantNetworks } from './engine.ts'
import { Link } from './link.ts'

/** Number of nodes per process that join concurrently. */
const JOINING = 8
const JOIN_LIMIT_MS = 60_000
/** Session close reasons that mean an established session was lost. */
const LOSSES = new Set(['heartbeat', 'closed', 'gap'])

/** A node in the simulated fleet. */
export interface NodePlan {
  readonly hostname: string
  readonly team: string
  /** Whether the node's agent stores the endpoints of its network (see link.ts). */
  readonly keepsEndpoints: boolean
}

export type Question =
  /** Joins the nodes to the cluster and starts their agents. */
  | {
      readonly ask: 'join'
      readonly managers: readonly string[]
      readonly token: string
      readonly nodes: readonly NodePlan[]
      /** Whether the agents measure the resource usage of their tasks. */
      readonly isMeasured: boolean
    }
  /** Makes the hosts unresponsive, as in a power failure. */
  | { readonly ask: 'lose'; readonly hostnames: readonly string[] }
  /** Marks the current sessions as stale, so that they no longer count as connected. */
  | { readonly ask: 'doubt' }
  | { readonly ask: 'count' }
  /** Returns the number of status reports that no manager has acknowledged. */
  | { readonly ask: 'unreported' }
  /**
   * For each agent that stores endpoints, returns the number of ready endpoints that it knows of.
   */
  | { readonly ask: 'endpoints' }

/** Totals across all agents, excluding those on failed hosts. */
export interface Count {
  /** Number of agents that have a session. */
  readonly connected: number
  /** Number of running containers, keyed by service version. */
  readonly running: Readonly<Record<string, number>>
  /** Counts the established sessions that have closed, grouped by the error that closed them. */
  readonly ends: Readonly<Record<string, number>>
}

/**
 * Fake kernel statistics files. There are no containers to measure, so resource usage samples have
 * their usual size but contain no values.
 */
const NO_FILES: KernelFiles = { read: () => undefined, link: path => path }

interface Member {
  readonly agent: Agent
  readonly engine: InstantEngine
  readonly networks: InstantNetworks
  readonly link: Link
}

type Joining = Extract<Question, { ask: 'join' }>

const metrics = new AgentMetrics(new Registry())
/** The agents by hostname, excluding those on failed hosts. */
const members = new Map<string, Member>()
/** Number of established sessions that have closed, keyed by the error that the agent logged. */
const ends: Record<string, number> = {}
const log: Log = {
  ...silentLog,
  warn(message, { reason, error } = {}) {
    if (message !== 'session ended' || !LOSSES.has(String(reason))) return
    const text = String(error).replaceAll(/\d+/g, 'N') || String(reason)
    ends[text] = (ends[text] ?? 0) + 1
  },
}
const engineSocket = serveEmptyEngine()

serveParent<Question>(async question => {
  const all = [...members.values()]
  switch (question.ask) {
    case 'join':
      return join(question)
    case 'lose':
      for (const name of question.hostnames) {
        const member = members.get(name)
        if (member) member.link.isLost = true
        members.delete(name)
      }
      return undefined
    case 'doubt':
      for (const { link } of all) link.isOpen = false
      return undefined
    case 'count':
      return count(all)
    case 'unreported':
      return all.reduce((sum, { agent }) => sum + agent.status().unreported, 0)
    case 'endpoints':
      return all.filter(({ link }) => link.passesEndpoints).map(({ networks }) => networks.ready())
  }
})

async function join(question: Joining): Promise<undefined> {
  const waiting = [...question.nodes]
  const joinNext = async (): Promise<void> => {
    for (let next = waiting.shift(); next; next = waiting.shift())
      members.set(next.hostname, await start(question, next))
  }
  await Promise.all(Array.from({ length: JOINING }, joinNext))
  return undefined
}

async function start(
  { managers, token, isMeasured }: Joining,
  { hostname, team, keepsEndpoints }: NodePlan,
): Promise<Member> {
  const { identity, leader } = await joinCluster({
    addresses: managers.toSorted(() => systemRandom.next() - 0.5),
    token,
    availability: NodeAvailability.ACTIVE,
    log: silentLog,
    timeoutMs: JOIN_LIMIT_MS,
  })
  const dialer = new Dialer(clientCredentials(() => trustOf(identity)))
  const engine = new InstantEngine(hostname, team)
  const networks = new InstantNetworks()
  const link = new Link(keepsEndpoints)
  const agent = new Agent({
    clock: outOfStep(link),
    random: systemRandom,
    fs: new MemoryFs(),
    log,
    registry: new Registry(),
    metrics,
    executor: engine,
    networks,
    nodeId: identity.nodeId,
    stateDir: 'agent',
    managers,
    connect: address => link.carry(dialer.session(address)),
    // The end of a probe must not count as the end of the node's session.
    connectProbe: address => dialer.probe(address),
    keepConnected: addresses => dialer.keepConnected(addresses),
    openStream: address => dialer.stream(address),
    engineCall: async (call, stream) =>
      serveEngineCall(call, stream, {
        socketPath: await engineSocket,
        clock: systemClock,
        hostPaths: systemHostPaths(),
      }),
    host: async () => ({ hostname, logFormat: LOG_FORMAT }),
    ...(isMeasured && { measure: { files: NO_FILES, device: () => '', disks: () => [] } }),
  })
  agent.preferManager(leader)
  await agent.start()
  return { agent, engine, networks, link }
}

/**
 * Timer delays of at least this length are used only for infrequent agent work, such as saving
 * endpoint tables.
 */
const RARE_MS = 10_000

/**
 * Returns a clock that extends long delays by a random per-agent fraction. Otherwise all agents in
 * a process would run their infrequent periodic work at the same time and miss heartbeats. No
 * timers fire on a failed host.
 */
function outOfStep(link: Link): Clock {
  const share = systemRandom.next()
  return {
    ...systemClock,
    after: (delayMs, fn) =>
      systemClock.after(delayMs < RARE_MS ? delayMs : delayMs * (1 + share), () => {
        if (!link.isLost) fn()
      }),
  }
}

function count(all: readonly Member[]): Count {
  const running: Record<string, number> = {}
  for (const { engine } of all)
    for (const [version, number] of engine.running)
      running[version] = (running[version] ?? 0) + number
  return { connected: all.filter(({ link }) => link.isOpen).length, running, ends }
}
