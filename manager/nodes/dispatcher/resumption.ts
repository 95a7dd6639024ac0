// Computes the changes needed by an agent that still has endpoint tables from its previous session.
// All managers apply the same transactions, so a new leader can determine what has changed since
// any recent store version.
import { BoundedMap, SetMap } from '../../../runtime/collections.ts'
import { make } from '../../../proto/codec.ts'
import { type EndpointChange, type NetworkTable, v1 } from '../../../proto/index.ts'
import { hasCode } from '../../../runtime/errors.ts'
import { tableSum } from '../../../services/net/table-sum.ts'
import type { ChangeBatch, ReadTx, Store } from '../../state/store/types.ts'
import { type TableChangeMessage, changeOf } from './table-changes.ts'
import { NetworkTables } from './tables.ts'

const NO_ENTRY = make(v1.EndpointEntry, {})

/** The endpoint tables that an agent has retained from its previous session. */
export interface KnownTables {
  readonly version: number
  readonly networks: readonly string[]
}

/**
 * Store versions are rounded down to a multiple of this number, so that reconnecting agents at
 * nearby versions can share one computed set of changes. A single version may contain hundreds of
 * changes.
 */
const SHARED_VERSIONS = 16
/** Number of store versions for which computed changes are cached. */
const CACHED_VERSIONS = 8

/**
 * Provides the endpoint table changes since a given store version. Each instance lasts for one
 * leadership term.
 */
export class TableResumption {
  readonly #store: Pick<Store, 'since' | 'version'>
  readonly #tables: NetworkTables
  readonly #known = new BoundedMap<number, TablesSince>(CACHED_VERSIONS)

  /** @param tables used to look up the tasks that hold an address */
  constructor(store: Pick<Store, 'since' | 'version'>, tables: NetworkTables) {
    this.#store = store
    this.#tables = tables
  }

  /**
   * Returns the changes between `version` and `tx`, or undefined if the store no longer has that
   * history or never had that version.
   */
  since(tx: ReadTx, version: number): TablesSince | undefined {
    if (version <= 0 || version > this.#store.version) return undefined
    const shared = version - (version % SHARED_VERSIONS)
    return this.#from(tx, shared) ?? this.#from(tx, version)
  }

  #from(tx: ReadTx, version: number): TablesSince | undefined {
    const changes = this.#known.get(version) ?? new TablesSince(version, this.#tables)
    try {
      changes.notice(tx, this.#store.since(changes.version))
    } catch (error) {
      if (!hasCode(error, 'OutOfRange')) throw error
      this.#known.delete(version)
      return undefined
    }
    this.#known.set(version, changes)
    return changes
  }
}

/** Tracks the endpoints that may have changed since a given store version. */
export class TablesSince {
  readonly #tables: NetworkTables
  /** Collects the addresses that the store changes affect. */
  readonly #touched = new NetworkTables()
  /** IDs of the tasks that hold or previously held an affected address, by network ID. */
  readonly #taskIds = new SetMap<string>()
  /**
   * The most recently computed diff for each network, together with the endpoint table that results
   * from it.
   */
  readonly #changes = new Map<
    string,
    { readonly table: NetworkTable; readonly change: TableChangeMessage }
  >()
  #version: number

  constructor(version: number, tables: NetworkTables) {
    this.#version = version
    this.#tables = tables
  }

  /** The store version up to which changes have been processed. */
  get version(): number {
    return this.#version
  }

  /** @param tx the state after the changes */
  notice(tx: ReadTx, batches: readonly ChangeBatch[]): void {
    for (const { version, changes } of batches) {
      this.#version = version
      for (const change of changes) {
        this.#touched.notice(tx, change)
        if (change.kind !== 'task') continue
        for (const task of [change.before, change.after])
          for (const { networkId, address } of task?.networks ?? [])
            if (task && this.#touched.stale.get(networkId)?.has(address))
              this.#taskIds.add(networkId, task.id)
      }
    }
  }

  /**
   * Returns the current state of every endpoint in the table that may have changed. Changes are
   * idempotent, so the agent's table may be newer than the base version.
   *
   * @param table must not be newer than the last call to notice()
   */
  change(table: NetworkTable): TableChangeMessage {
    const { networkId, endpoints } = table
    const known = this.#changes.get(networkId)
    if (known?.table === table) return known.change
    const ids = new Set(this.#taskIds.get(networkId))
    for (const address of this.#touched.stale.get(networkId) ?? [])
      for (const id of this.#tables.holders(networkId, address)) ids.add(id)
    const removals: EndpointChange[] = []
    const changes: EndpointChange[] = []
    for (const entry of endpoints)
      if (ids.delete(entry.taskId)) changes.push({ networkId, removed: false, entry })
    for (const id of ids)
      removals.push({ networkId, removed: true, entry: { ...NO_ENTRY, taskId: id } })
    const change = changeOf(
      table,
      {
        frames: [{ ...table, endpoints: [] }],
        endpoints: [...removals, ...changes],
        sums: [make(v1.TableSum, { networkId, sum: tableSum(endpoints) })],
      },
      changes.length,
      removals.length,
    )
    this.#changes.set(networkId, { table, change })
    return change
  }
}
