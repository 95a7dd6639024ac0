import type { RouteEntry, UnreachablePeer } from '../../proto/index.ts'
import { detach } from '../../runtime/detach.ts'
import { equal } from '../../runtime/equal.ts'
import { messageOf } from '../../runtime/errors.ts'
import { Loop, type LoopContext } from '../../runtime/loop.ts'
import { type AgentEndpointTables, NO_TABLES } from '../tables/tables.ts'
import {
  afterProbe,
  byLongestWait,
  dueProbes,
  IDLE_ROUNDS,
  isGivenUp,
  type ProbeHistory,
  probeSeconds,
  ROUND_MS,
  UNPROBED,
} from './decide.ts'
import { hasStandIns } from './effective.ts'
import {
  endpointKey,
  endpointSubjects,
  hasStartedTasks,
  pathKey,
  pathSubjects,
  type ProbeSubject,
} from './subjects.ts'
import {
  type EndpointReach,
  NO_TRAFFIC,
  type PathProber,
  type ReachSnapshot,
  type RecentTraffic,
} from './types.ts'

/** Bounds the size of the node's description. */
const MAX_REPORTED_PEERS = 16

export const ALL_REACHABLE: ReachSnapshot = { isAllReachable: true, of: () => 'reachable' }

export interface ReachabilityMonitorDeps extends LoopContext {
  readonly nodeId: string
  readonly prober: PathProber
  /** The routes, whose containers may stand in for each other. See resume(). */
  routes(): Iterable<RouteEntry>
  /** Called when `snapshot` has changed. */
  changed(): void
  /** Called when the paths that this node reports as broken have changed. */
  report(peers: readonly UnreachablePeer[]): void
}

interface Watched {
  subject: ProbeSubject
  history: ProbeHistory
  isProbing: boolean
}

/** Tracks which nodes and endpoints this node can reach over the overlay networks. */
export class ReachabilityMonitor {
  readonly #deps: ReachabilityMonitorDeps
  readonly #loop: Loop
  #tables = NO_TABLES
  /** The tables from which `#watched` was derived. */
  #derivedFrom = NO_TABLES
  #watched = new Map<string, Watched>()
  #verdicts: ReadonlyMap<string, EndpointReach> = new Map()
  #snapshot = ALL_REACHABLE
  #reported: readonly UnreachablePeer[] = []
  #rounds = 0
  #probesAllPeers = false
  #trafficError = ''
  #stopped = false

  constructor(deps: ReachabilityMonitorDeps) {
    this.#deps = deps
    this.#loop = new Loop({ ...deps, name: 'probe paths', pass: () => this.#round() })
  }

  /** The same object is returned until a verdict changes. */
  get snapshot(): ReachSnapshot {
    return this.#snapshot
  }

  /** Takes the managers' tables. May replace `snapshot`, without calling `changed`. */
  setTables(tables: AgentEndpointTables): void {
    const isFirst = this.#tables.networks.size === 0
    const isFirstStart = !hasStartedTasks(this.#tables) && hasStartedTasks(tables)
    this.#tables = tables
    if (isFirstStart) this.#loop.trigger()
    if (!isFirst) return this.resume()
    // A restarted agent must not send traffic to a dead node until its first probe is lost.
    this.#derive(new Set())
    this.#judge()
    this.#loop.trigger()
  }

  /** Whether to also probe the nodes without endpoints, and an idle path in every round. */
  probeAllPeers(isEnabled: boolean): void {
    if (isEnabled === this.#probesAllPeers) return
    this.#probesAllPeers = isEnabled
    this.#derivedFrom = NO_TABLES
    this.#derive(new Set())
    this.#publish()
    this.resume()
  }

  /** Rounds pause while no probe could redirect traffic. Call this when the routes have changed. */
  resume(): void {
    this.#loop.triggerOnTick(ROUND_MS)
  }

  /** Returns the watched nodes to which a path has not been given up. */
  livePeerIds(): readonly string[] {
    const paths = [...this.#watched.values()].filter(
      ({ subject, history }) => subject.via === '' && !isGivenUp(history),
    )
    return [...new Set(paths.map(({ subject }) => subject.nodeId))]
  }

  async stop(): Promise<void> {
    this.#stopped = true
    await this.#loop.stop()
    await this.#deps.prober.release()
  }

  async #round(): Promise<void> {
    const { clock, prober } = this.#deps
    const hasNetworks = this.#tables.networks.size > 0
    const traffic = hasNetworks ? await this.#traffic() : undefined
    const retried = traffic?.retried ?? new Set()
    if (this.#derivedFrom !== this.#tables || retried.size > 0) {
      this.#derive(retried)
      this.#publish()
    }
    if (!hasNetworks) return prober.release()
    const includesIdle = ++this.#rounds % IDLE_ROUNDS === 0 || this.#probesAllPeers
    const round = { traffic, nowMs: clock.monotonic(), includesIdle }
    for (const watched of dueProbes(this.#candidates(), round)) this.#start(watched)
    if (this.#watched.size > 0 || hasStandIns(this.#tables.networks, this.#deps.routes()))
      this.resume()
  }

  async #traffic(): Promise<RecentTraffic | undefined> {
    // Observing traffic takes two processes, which would compete with the first containers.
    if (!hasStartedTasks(this.#tables)) return NO_TRAFFIC
    try {
      const traffic = await this.#deps.prober.traffic()
      this.#trafficError = ''
      return traffic
    } catch (thrown) {
      const error = messageOf(thrown)
      if (error !== this.#trafficError)
        this.#deps.log.warn('cannot observe overlay traffic, probing all nodes in turn', { error })
      this.#trafficError = error
      return undefined
    }
  }

  #derive(retried: ReadonlySet<string>): void {
    const { nodeId } = this.#deps
    const [tables, before] = [this.#tables, this.#watched]
    const doubted = [...before.values()]
      .filter(each => each.subject.via !== '' && (each.isProbing || each.history.losses > 0))
      .flatMap(({ subject }) => subject.addresses)
    const paths =
      tables === this.#derivedFrom
        ? [...before.values()].map(({ subject }) => subject).filter(({ via }) => via === '')
        : pathSubjects(tables, nodeId, this.#probesAllPeers)
    const endpoints = endpointSubjects(tables, nodeId, new Set([...retried, ...doubted]))
    this.#derivedFrom = tables
    this.#watched = new Map()
    for (const subject of [...paths, ...endpoints]) {
      const losses = subject.via === '' && subject.hasUnconfirmed ? 1 : 0
      const fresh = { subject, history: { ...UNPROBED, losses }, isProbing: false }
      this.#watched.set(subject.key, Object.assign(before.get(subject.key) ?? fresh, { subject }))
    }
  }

  #candidates(): readonly Watched[] {
    return [...this.#watched.values()].filter(each => !each.isProbing && !this.#isCutOff(each))
  }

  /** Whether the subject is an endpoint on an unreachable node. */
  #isCutOff({ subject }: Watched): boolean {
    return (this.#watched.get(subject.via)?.history.losses ?? 0) > 0
  }

  #start(watched: Watched): void {
    if (!this.#stopped) detach(this.#deps.log, 'probing a path', this.#probe(watched))
  }

  async #probe(watched: Watched): Promise<void> {
    const { clock, prober } = this.#deps
    const { subject, history } = watched
    const proven = subject.targets.filter(({ address }) => address === history.responder)
    const targets = proven.length > 0 ? proven.slice(0, 1) : subject.targets
    const probedMs = clock.monotonic()
    watched.isProbing = true
    const outcomes = await Promise.all(targets.map(it => prober.probe(it, probeSeconds(history))))
    watched.isProbing = false
    if (this.#stopped) return
    const responder = targets[outcomes.indexOf('answered')]?.address ?? ''
    const outcome = responder ? 'answered' : outcomes.includes('lost') ? 'lost' : 'unknown'
    watched.history = { ...afterProbe(watched, outcome, clock.monotonic()), probedMs, responder }
    if (watched.history.losses === history.losses) return
    // An endpoint's own losses mean nothing while its node is unreachable.
    for (const each of this.#watched.values()) if (this.#isCutOff(each)) each.history = UNPROBED
    this.#publish()
    if (outcome === 'answered' && watched.history.losses === 0) this.#recheckNext()
  }

  /** When a partition ends, all paths recover together, so they need not wait for their rounds. */
  #recheckNext(): void {
    const unreachable = this.#candidates().filter(({ history }) => history.losses > 0)
    const [next] = unreachable.sort(byLongestWait)
    if (next) this.#start(next)
  }

  #publish(): void {
    if (this.#stopped) return
    if (this.#judge()) this.#deps.changed()
    // The managers already know about a node whose endpoints are all UNCONFIRMED.
    const peers = [...this.#watched.values()]
      .filter(
        ({ subject, history }) => subject.via === '' && subject.hasReady && isGivenUp(history),
      )
      .slice(0, MAX_REPORTED_PEERS)
      .map(({ subject: { nodeId, encrypted } }) => ({ nodeId, encrypted }))
    if (equal(peers, this.#reported)) return
    this.#reported = peers
    this.#deps.report(peers)
  }

  /** Updates the snapshot. @returns whether it changed */
  #judge(): boolean {
    const before = this.#verdicts
    const verdicts = new Map<string, EndpointReach>()
    for (const [key, { subject, history }] of this.#watched) {
      if (history.losses === 0) continue
      if (subject.via !== '') verdicts.set(key, 'silent')
      else verdicts.set(key, isGivenUp(history) ? 'lost' : 'unreachable')
    }
    const changes = [...new Set([...before.keys(), ...verdicts.keys()])]
      .filter(key => before.get(key) !== verdicts.get(key))
      .map(key => `${key}: ${verdicts.get(key) ?? (this.#watched.has(key) ? 'reachable' : 'gone')}`)
    if (changes.length === 0) return false
    this.#deps.log.info('reachability over the overlay networks changed', { changes })
    this.#verdicts = verdicts
    this.#snapshot = {
      isAllReachable: verdicts.size === 0,
      of: (table, row) =>
        verdicts.get(pathKey(table, row)) ?? verdicts.get(endpointKey(table, row)) ?? 'reachable',
    }
    return true
  }
}
