import type { EndpointEntry, NetworkTable } from '../../proto/index.ts'
import { forEachChange } from '../../services/net/endpoint-list.ts'

interface Rows {
  readonly removed: readonly EndpointEntry[]
  readonly added: readonly EndpointEntry[]
}

export interface EndpointTableDiff extends Rows {
  /** The previous table, or undefined if the table is new. */
  readonly before: NetworkTable | undefined
  /** The new table, or undefined if the table was removed. */
  readonly after: NetworkTable | undefined
}

/**
 * Returns the tables that differ, each with its removed and added rows. Unchanged tables and rows
 * are identical objects (see `applyNetworks`), so the cost is proportional to the size of the
 * change.
 */
export function tableChanges(
  before: ReadonlyMap<string, NetworkTable>,
  after: ReadonlyMap<string, NetworkTable>,
): readonly EndpointTableDiff[] {
  const changes: EndpointTableDiff[] = []
  for (const [id, table] of after) {
    const old = before.get(id)
    if (old !== table) changes.push(changeOf(old, table))
  }
  for (const [id, table] of before) if (!after.has(id)) changes.push(changeOf(table, undefined))
  return changes
}

function changeOf(
  before: NetworkTable | undefined,
  after: NetworkTable | undefined,
): EndpointTableDiff {
  return { before, after, ...rowChanges(before?.endpoints ?? [], after?.endpoints ?? []) }
}

/** Returns the rows that were added or removed between `before` and `after`. */
export function rowChanges(
  before: readonly EndpointEntry[],
  after: readonly EndpointEntry[],
): Rows {
  const removed: EndpointEntry[] = []
  const added: EndpointEntry[] = []
  forEachChange(before, after, (row, isAdded) => (isAdded ? added : removed).push(row))
  return withoutMoved(removed, added)
}

/** Omits rows that only changed position, which can happen in unsorted tables. */
function withoutMoved(removed: EndpointEntry[], added: EndpointEntry[]): Rows {
  const gone = new Set(removed)
  const moved = new Set(added.filter(row => gone.has(row)))
  if (moved.size === 0) return { removed, added }
  const isChange = (row: EndpointEntry): boolean => !moved.has(row)
  return { removed: removed.filter(isChange), added: added.filter(isChange) }
}

/** Whether two tables are equal apart from their endpoints. */
export function hasSameFrame(a: NetworkTable, b: NetworkTable): boolean {
  const keys = Object.keys(b) as (keyof NetworkTable)[]
  return keys.every(key => key === 'endpoints' || a[key] === b[key])
}

/**
 * Returns the addresses that no longer belong to any endpoint, and the addresses of added
 * endpoints.
 */
export function movedAddresses(
  before: ReadonlyMap<string, NetworkTable>,
  after: ReadonlyMap<string, NetworkTable>,
): { readonly removed: ReadonlySet<string>; readonly added: ReadonlySet<string> } {
  const [removed, added] = [new Set<string>(), new Set<string>()]
  for (const rows of tableChanges(before, after)) {
    for (const { address } of rows.removed) removed.add(address)
    for (const { address } of rows.added) added.add(address)
  }
  if (removed.size > 0)
    for (const { endpoints } of after.values())
      for (const { address } of endpoints) removed.delete(address)
  return { removed, added }
}
