import { type EndpointChange, EndpointState, type NetworkTable } from '../../proto/index.ts'
import { messageOf } from '../../runtime/errors.ts'
import { Loop, type LoopContext } from '../../runtime/loop.ts'
import { applyEndpointEdits, endpointOf, forEachChange } from '../../services/net/endpoint-list.ts'
import { isOffered } from '../reachability/effective.ts'
import { withSortedRows } from '../upgrade/saved-networks.ts'
import { type AgentEndpointTables, NO_TABLES, storedOf, tablesOf } from './tables.ts'
import type { Storage, StoredTableChanges } from '../storage.ts'

/**
 * The shortest delay before the tables are saved in full. It always applies after a network change,
 * because a restarted agent needs to find its networks on disk.
 */
const SAVE_MS = 250
/**
 * The save delay grows by this amount per endpoint, so that the share of CPU time spent on saving
 * does not grow with the size of the tables.
 */
const SAVE_ROW_MS = 10
/**
 * The number of new endpoints that are saved between full saves. In a larger burst, only the newest
 * of each service is added, which is enough to serve it until the managers are reached again.
 */
const OFFERED_MAX = 64

export interface TableJournalDeps extends LoopContext {
  readonly storage: Storage
}

/**
 * Persists the endpoint tables. The full tables are saved periodically, but an endpoint that joins
 * or leaves load balancing is saved immediately. Once this node has acknowledged a removal, it
 * never sends new connections to that task, even after an agent restart.
 */
export class TableJournal {
  readonly #deps: TableJournalDeps
  readonly #wholeLoop: Loop
  readonly #leftLoop: Loop
  #tables = NO_TABLES
  /** Endpoints withdrawn since the last full save, as networkId/taskId (see `endpointKey`). */
  #withdrawn = new Set<string>()
  /** Endpoints that have joined load balancing since then, by the same keys. */
  #offered = new Map<string, EndpointChange>()
  /** The key of each service's newest endpoint beyond OFFERED_MAX. */
  readonly #overflow = new Map<string, string>()
  /** Incremented whenever `#withdrawn` changes. */
  #withdrawals = 0
  #state = 0
  #durableState = 0
  #areWithdrawnSaved = true
  /**
   * Time of the first change since the last full save, or -Infinity if a network was added or
   * removed.
   */
  #changedMs = Infinity

  constructor(deps: TableJournalDeps) {
    this.#deps = deps
    this.#wholeLoop = new Loop({ ...deps, name: 'save networks', pass: () => this.#saveIfDue() })
    this.#leftLoop = new Loop({
      ...deps,
      name: 'save withdrawn endpoints',
      pass: () => this.#saveLeft(),
    })
  }

  /**
   * Loads the endpoint tables from the last full save, with the endpoints that have since joined or
   * left load balancing. Any other changes since that save are lost.
   */
  async load(): Promise<AgentEndpointTables> {
    const { storage } = this.#deps
    const { withdrawn, offered } = await storage.loadTableChanges()
    this.#withdrawn = new Set(withdrawn)
    this.#offered = new Map(offered.map(change => [keyOf(change), change]))
    const { networks, peers } = withSortedRows(await storage.loadNetworks())
    this.#tables = tablesOf({
      networks: networks.map(table => withOffered(without(table, this.#withdrawn), offered)),
      peers,
    })
    return this.#tables
  }

  /**
   * Records the current endpoint tables.
   * @param state the sequence number with which the tables were passed to the kernel
   */
  note(tables: AgentEndpointTables, state: number): void {
    const { withdrawn, offered } = changesBetween(this.#tables, tables)
    for (const key of withdrawn) this.#offered.delete(key)
    for (const change of offered) this.#offer(change)
    const hasNewNetworks = !hasSameKeys(this.#tables.networks, tables.networks)
    this.#tables = tables
    this.#state = state
    const changedMs = hasNewNetworks ? -Infinity : this.#deps.clock.monotonic()
    this.#changedMs = Math.min(this.#changedMs, changedMs)
    this.#wholeLoop.triggerIn(hasNewNetworks ? SAVE_MS : endpointsDelayMs(tables))
    if (withdrawn.length > 0) {
      for (const id of withdrawn) this.#withdrawn.add(id)
      this.#withdrawals += 1
      this.#areWithdrawnSaved = false
      this.#leftLoop.trigger()
    } else if (this.#areWithdrawnSaved) this.#durableState = state
  }

  #offer(change: EndpointChange): void {
    if (this.#offered.size < OFFERED_MAX) this.#leftLoop.trigger()
    else {
      // It is saved with the next withdrawal, before which the service has its earlier endpoints.
      const service = endpointKey(change.networkId, change.entry?.serviceId ?? '')
      this.#offered.delete(this.#overflow.get(service) ?? '')
      this.#overflow.set(service, keyOf(change))
    }
    this.#offered.set(keyOf(change), change)
  }

  /**
   * The latest state sequence number for which all endpoint removals from load balancing have been
   * saved to disk. Those endpoints stay out of load balancing after a restart.
   */
  get durableState(): number {
    return this.#durableState
  }

  async stop(): Promise<void> {
    await Promise.all([this.#wholeLoop.stop(), this.#leftLoop.stop()])
    await this.#saveWhole()
    await this.#saveLeft()
  }

  /**
   * Saves the tables if the save delay has elapsed. The delay is recomputed from the tables'
   * current size, because they may have grown since the first change.
   */
  async #saveIfDue(): Promise<void> {
    const changedMs = this.#changedMs
    if (changedMs === Infinity) return
    const leftMs = changedMs + endpointsDelayMs(this.#tables) - this.#deps.clock.monotonic()
    if (leftMs > 0) return this.#wholeLoop.triggerIn(Math.ceil(leftMs))
    this.#changedMs = Infinity
    try {
      await this.#saveWhole()
    } catch (error) {
      this.#changedMs = -Infinity
      throw error
    }
  }

  async #saveWhole(): Promise<void> {
    const { storage } = this.#deps
    const [covered, offered] = [[...this.#withdrawn], [...this.#offered]]
    this.#overflow.clear()
    await storage.saveNetworks(storedOf(this.#tables))
    if (covered.length + offered.length === 0) return
    for (const [key, change] of offered)
      if (this.#offered.get(key) === change) this.#offered.delete(key)
    for (const id of covered) this.#withdrawn.delete(id)
    this.#withdrawals += 1
    this.#leftLoop.trigger()
  }

  async #saveLeft(): Promise<void> {
    const { storage, log } = this.#deps
    const state = this.#state
    const withdrawals = this.#withdrawals
    try {
      await storage.saveTableChanges({
        withdrawn: [...this.#withdrawn],
        offered: [...this.#offered.values()],
      })
    } catch (error) {
      // Continue despite the error. Otherwise, a disk failure on this node would block the whole
      // cluster.
      log.warn('failed to save withdrawn endpoints', { error: messageOf(error) })
    }
    this.#areWithdrawnSaved = this.#withdrawals === withdrawals
    this.#durableState = this.#areWithdrawnSaved ? this.#state : state
  }
}

function endpointsDelayMs({ networks, peers }: AgentEndpointTables): number {
  let rows = peers.size
  for (const table of networks.values()) rows += table.endpoints.length
  return Math.max(SAVE_MS, rows * SAVE_ROW_MS)
}

function hasSameKeys(a: ReadonlyMap<string, unknown>, b: ReadonlyMap<string, unknown>): boolean {
  return a.size === b.size && [...a.keys()].every(key => b.has(key))
}

/** Identifies a task in one network, since a container may leave one network and stay in others. */
const endpointKey = (networkId: string, taskId: string): string => `${networkId}/${taskId}`

const keyOf = ({ networkId, entry }: EndpointChange): string =>
  endpointKey(networkId, entry?.taskId ?? '')

/** Considers only the networks that exist in both `before` and `after`. */
function changesBetween(
  before: AgentEndpointTables,
  after: AgentEndpointTables,
): StoredTableChanges {
  const withdrawn: string[] = []
  const offered: EndpointChange[] = []
  for (const [id, table] of after.networks) {
    const old = before.networks.get(id)
    if (old === undefined || old === table) continue
    forEachChange(old.endpoints, table.endpoints, (row, isAdded) => {
      if (!isOffered(row)) return
      if (isOffered(endpointOf((isAdded ? old : table).endpoints, row.taskId))) return
      if (isAdded) offered.push({ networkId: id, entry: row, removed: false })
      else withdrawn.push(endpointKey(id, row.taskId))
    })
  }
  return { withdrawn, offered }
}

/** A saved endpoint whose address a newer one has taken over is gone. */
function withOffered(table: NetworkTable, offered: readonly EndpointChange[]): NetworkTable {
  const rows = offered.flatMap(each => (each.networkId === table.networkId && each.entry) || [])
  const addresses = new Set(rows.map(({ address }) => address).filter(Boolean))
  const others = table.endpoints.filter(({ address }) => !addresses.has(address))
  const edits = rows.map(entry => ({ taskId: entry.taskId, entry }))
  return { ...table, endpoints: applyEndpointEdits(others, edits) }
}

function without(table: NetworkTable, withdrawn: ReadonlySet<string>): NetworkTable {
  const endpoints = table.endpoints.map(row =>
    withdrawn.has(endpointKey(table.networkId, row.taskId))
      ? { ...row, state: EndpointState.ENDPOINT_DRAINING }
      : row,
  )
  return { ...table, endpoints }
}
