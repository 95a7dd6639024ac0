import {
  type Assignments,
  EndpointState,
  type KnownTables,
  type NodeWork,
  type Port,
  PublishMode,
  type Task,
  TaskState,
  type UnreachablePeer,
} from '../../proto/index.ts'
import { equal } from '../../runtime/equal.ts'
import type { AgentMetrics } from '../metrics.ts'
import type { NetworkState, NodeNetworks } from '../network/types.ts'
import { ProxyFeed } from '../proxy/feed.ts'
import type { NodeProxy } from '../proxy/types.ts'
import { EffectiveTables } from '../reachability/effective.ts'
import { LOCAL_FALLBACK_DELAY_MS, withLocalFallbacks } from '../reachability/local-fallbacks.ts'
import { ALL_REACHABLE, ReachabilityMonitor } from '../reachability/monitor.ts'
import type { PathProber, ReachSnapshot } from '../reachability/types.ts'
import { TableJournal, type TableJournalDeps } from './journal.ts'
import { LocalMacs } from './local-macs.ts'
import { type RevisionProgress, RevisionMarks, slowerOf } from './revision-marks.ts'
import { type AgentEndpointTables, NO_TABLES, applyNetworks, hasSums } from './tables.ts'

export interface TableKeeperDeps extends TableJournalDeps {
  readonly metrics: AgentMetrics
  readonly networks: NodeNetworks
  readonly proxy?: NodeProxy | undefined
  /** If undefined, every endpoint is assumed to be reachable. */
  readonly prober?: PathProber | undefined
  /** Called when the paths that this node reports as broken have changed. */
  reportUnreachable?(peers: readonly UnreachablePeer[]): void
  readonly nodeId: string
  /** This node's data-path address. */
  address(): string
  /** The address on this host to which a NAT translates the data-path address, if any. */
  localAddress?(): string | undefined
}

/**
 * Holds the node's endpoint tables, passes them to the kernel, the disk and the proxy, and tracks
 * which assignment revision has reached all three. The disk gets the managers' tables. The kernel
 * and the proxy get them without the endpoints that this node cannot reach.
 */
export class TableKeeper {
  readonly #deps: TableKeeperDeps
  readonly #journal: TableJournal
  readonly #feed: ProxyFeed | undefined
  readonly #monitor: ReachabilityMonitor | undefined
  readonly #effective = new EffectiveTables()
  readonly #marks = new RevisionMarks()
  readonly #macs = new LocalMacs()
  #tables: AgentEndpointTables = NO_TABLES
  /** Replaces `#tables` for traffic from the loss of a session until the next assignments. */
  #fallbackTables: AgentEndpointTables | undefined
  #cancelFallback: (() => void) | undefined
  #openToHost: ReadonlySet<string> = new Set()
  readonly #hostPorts = new Map<string, readonly Port[]>()
  #stopped = false
  /** The store version that the endpoint tables reflect, or 0 if it is unknown. */
  #version = 0
  /** The addresses that were last passed to the network layer. */
  #addresses: Pick<NetworkState, 'address' | 'natAddress'> | undefined

  constructor(deps: TableKeeperDeps) {
    this.#deps = deps
    this.#journal = new TableJournal(deps)
    const { clock, metrics, proxy, prober } = deps
    this.#monitor =
      prober &&
      new ReachabilityMonitor({
        ...deps,
        prober,
        routes: () => this.#feed?.state?.table.routes.values() ?? [],
        changed: () => this.#reachChanged(),
        report: peers => deps.reportUnreachable?.(peers),
      })
    this.#feed = proxy && new ProxyFeed(proxy)
    if (proxy) metrics.proxy.watch({ clock, proxy, state: () => this.#feed?.state })
  }

  /** Restores the tables that the previous process saved. */
  async start(): Promise<void> {
    this.#tables = await this.#journal.load()
    if (this.#tables.networks.size > 0) this.#program()
  }

  async stop(): Promise<void> {
    this.#stopped = true
    this.#cancelFallback?.()
    await Promise.all([this.#monitor?.stop(), this.#journal.stop()])
  }

  get networks(): AgentEndpointTables['networks'] {
    return this.#tables.networks
  }

  sessionOpened(): void {
    this.#marks.reset()
    this.#monitor?.probeAllPeers(false)
    this.#feed?.sessionOpened()
  }

  sessionClosed(): void {
    if (this.#stopped) return
    this.#cancelFallback ??= this.#deps.clock.after(LOCAL_FALLBACK_DELAY_MS, () => {
      const tables = withLocalFallbacks(this.#tables)
      if (tables === this.#tables) return
      this.#fallbackTables = tables
      this.#reachChanged()
    })
  }

  /**
   * Identifies the cached endpoint tables, so that the manager does not need to resend them in the
   * next session. Returns undefined if all tables must be sent.
   */
  known(): KnownTables | undefined {
    if (this.#version === 0) return undefined
    return { version: this.#version, networks: [...this.#tables.networks.keys()] }
  }

  /** Also starts probing every peer until a session opens, so that later calls omit lost ones. */
  remoteWork(): Omit<NodeWork, 'taskIds'> {
    this.#monitor?.probeAllPeers(true)
    const peerIds =
      this.#monitor?.livePeerIds() ??
      [...this.#tables.peers.keys()].filter(id => id !== this.#deps.nodeId)
    return { endpoints: this.#remoteEndpoints(), peerIds }
  }

  #remoteEndpoints(): Record<string, string> {
    const { ENDPOINT_STARTING, ENDPOINT_DRAINING } = EndpointState
    return Object.fromEntries(
      [...this.#tables.networks.values()]
        .flatMap(({ endpoints }) => endpoints)
        .filter(({ state }) => state !== ENDPOINT_STARTING && state !== ENDPOINT_DRAINING)
        .filter(({ nodeId }) => nodeId !== this.#deps.nodeId)
        .map(({ taskId, nodeId }) => [taskId, nodeId]),
    )
  }

  /** Returns the digest of the route table, or undefined if the node has no proxy. */
  knownRoutes(): string | undefined {
    return this.#feed?.digest
  }

  /** Records the store version up to which the manager has sent changes. 0 means unknown. */
  setVersion(version: number): void {
    if (version > 0) this.#version = version
  }

  /** @returns false, and changes no table, if the result would differ from the managers' tables */
  apply(assignments: Assignments): boolean {
    const tables = applyNetworks(this.#tables, assignments)
    if (!hasSums(tables, assignments)) {
      this.#deps.log.warn('endpoint tables are out of sync with the managers, fetching them again')
      this.#version = 0
      return false
    }
    this.#cancelFallback?.()
    this.#cancelFallback = undefined
    if (tables !== this.#usedTables) {
      this.#fallbackTables = undefined
      this.#tables = tables
      this.#program()
    }
    const authPorts = this.#feed?.authPorts
    this.#feed?.apply(assignments, tables, this.#reach)
    this.#monitor?.resume()
    if (authPorts !== this.#feed?.authPorts && hasRoutedTasks(tables)) this.#program()
    this.#marks.mark(assignments.revision)
    return true
  }

  /**
   * Returns the latest revision of this session that is programmed in the kernel, saved to disk and
   * in force in the proxy, and any network problems.
   */
  applied(): RevisionProgress {
    const { revision } = this.#deps.networks.applied()
    const own = this.#marks.progress(Math.min(revision, this.#journal.durableState))
    return this.#feed ? slowerOf(own, this.#feed.progress()) : own
  }

  /** Reconfigures the networks if the node's data-path address has changed. */
  checkAddress(): void {
    if (this.#addresses && !equal(this.#addresses, this.#currentAddresses())) this.#program()
  }

  taskAdded(task: Task): void {
    this.#macs.note(task)
    this.#setHostPorts(task.id, hostPortsOf(task))
    if (!isOpenToHost(task)) return
    this.#openToHost = new Set([...this.#openToHost, task.id])
    if (this.#addresses) this.#program()
  }

  /** Reconfigures the networks if the task's container has new MAC addresses or host ports. */
  taskChanged(task: Task): void {
    this.#setHostPorts(task.id, hostPortsOf(task))
    if (this.#macs.note(task)) this.#program()
  }

  taskRemoved(id: string): void {
    this.#macs.forget(id)
    this.#setHostPorts(id, [])
    if (this.#openToHost.has(id))
      this.#openToHost = new Set([...this.#openToHost].filter(each => each !== id))
  }

  #setHostPorts(taskId: string, ports: readonly Port[]): void {
    if (equal(ports, this.#hostPorts.get(taskId) ?? [])) return
    if (ports.length > 0) this.#hostPorts.set(taskId, ports)
    else this.#hostPorts.delete(taskId)
    if (this.#addresses && !this.#stopped) this.#program()
  }

  #currentAddresses(): Pick<NetworkState, 'address' | 'natAddress'> {
    const [address, local] = [this.#deps.address(), this.#deps.localAddress?.()]
    return local === undefined ? { address } : { address: local, natAddress: address }
  }

  get #usedTables(): AgentEndpointTables {
    return this.#fallbackTables ?? this.#tables
  }

  get #reach(): ReachSnapshot {
    return this.#monitor?.snapshot ?? ALL_REACHABLE
  }

  #reachChanged(): void {
    this.#program()
    this.#feed?.refresh(this.#usedTables, this.#reach)
  }

  #program(): void {
    const { networks, nodeId } = this.#deps
    const revision = this.#marks.advance()
    this.#journal.note(this.#tables, revision)
    const { peers } = this.#tables
    this.#monitor?.setTables(this.#usedTables)
    const effective = this.#effective.of(this.#usedTables.networks, this.#reach)
    const tables = { ...effective, networks: this.#macs.applyTo(effective.networks), peers }
    this.#addresses = this.#currentAddresses()
    const hostPorts = [...this.#hostPorts.values()].flat()
    const access = { hostPorts, authPorts: this.#feed?.authPorts, openToHost: this.#openToHost }
    networks.update({ nodeId, ...this.#addresses, revision, ...tables, ...access })
  }
}

function hostPortsOf({ serviceId, endpoint, status }: Task): readonly Port[] {
  const isStarted = status?.state === TaskState.STARTING || status?.state === TaskState.RUNNING
  if (serviceId === '' || !isStarted) return []
  return endpoint?.ports.filter(({ mode }) => mode === PublishMode.HOST) ?? []
}

/** Only the engine knows all host ports of a standalone container. */
function isOpenToHost({ endpoint, routePorts, engine }: Task): boolean {
  const modes = (endpoint?.ports ?? []).map(({ mode }) => mode)
  const isOnIngress = routePorts.length > 0 || modes.some(mode => mode !== PublishMode.HOST)
  return isOnIngress && (Boolean(engine) || modes.includes(PublishMode.HOST))
}

function hasRoutedTasks({ networks }: AgentEndpointTables): boolean {
  return [...networks.values()].some(
    ({ ingress, endpoints }) =>
      ingress && endpoints.some(({ routePorts }) => routePorts.length > 0),
  )
}
