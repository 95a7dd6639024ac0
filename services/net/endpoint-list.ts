// The endpoints of a table, as an immutable list in order of task ids. A network may have thousands
// of them, and one changes every few milliseconds while services are updated. Unchanged endpoints
// stay the same objects, so that these functions copy and compare references, and read only the
// endpoints near a change.
import type { EndpointEntry } from '../../proto/index.ts'
import { equal } from '../../runtime/equal.ts'

export type Endpoints = readonly EndpointEntry[]

/** The change of one task's endpoint. */
export interface Edit {
  readonly taskId: string
  /** The new endpoint, which replaces a former one. Default: the endpoint is removed. */
  readonly entry?: EndpointEntry | undefined
}

export function byTaskId(a: { readonly taskId: string }, b: { readonly taskId: string }): number {
  return a.taskId < b.taskId ? -1 : a.taskId > b.taskId ? 1 : 0
}

export function endpointOf(list: Endpoints, taskId: string): EndpointEntry | undefined {
  const entry = list[placeOf(list, taskId)]
  return entry?.taskId === taskId ? entry : undefined
}

/**
 * The list after edits; of several for one task the last one counts. An equal endpoint does not
 * replace the known one, and without any change the list is returned itself.
 */
export function edited(before: Endpoints, edits: readonly Edit[]): Endpoints {
  const sorted = edits.toSorted(byTaskId)
  const after = new ListBuilder(before, sorted.length)
  let isSame = true
  for (const [at, { taskId, entry }] of sorted.entries()) {
    if (sorted[at + 1]?.taskId === taskId) continue
    after.keep(placeOf(before, taskId, after.passed) - after.passed)
    const known = before[after.passed]?.taskId === taskId ? after.pass() : undefined
    const now = known && equal(known, entry) ? known : entry
    if (now) after.add(now)
    isSame &&= known === now
  }
  return isSame ? before : after.finish()
}

/**
 * Calls `visit` with each endpoint that only one of the lists has, in order, and with its index
 * in `before`: where it was, or before which it belongs. A changed endpoint is removed, then added.
 */
export function forEachChange(
  before: Endpoints,
  after: Endpoints,
  visit: (entry: EndpointEntry, isAdded: boolean, index: number) => void,
): void {
  if (before === after) return
  let [old, now] = [0, 0]
  while (old < before.length && now < after.length) {
    const a = before[old] as EndpointEntry
    const b = after[now] as EndpointEntry
    // V8 reads both objects for `===`, which takes ten times as long in a large table.
    if (Object.is(a, b)) {
      old += 1
      now += 1
    } else if (Object.is(after[now + 1], a) || b.taskId < a.taskId) {
      visit(b, true, old)
      now += 1
    } else visit(a, false, old++)
  }
  for (; old < before.length; old++) visit(before[old] as EndpointEntry, false, old)
  for (; now < after.length; now++) visit(after[now] as EndpointEntry, true, old)
}

/** Makes a list from an earlier one, front to back. */
export class ListBuilder {
  readonly #before: Endpoints
  readonly #after: EndpointEntry[]
  #length = 0
  /** Number of endpoints of the earlier list that were kept or left out. */
  passed = 0

  /** @param mostAdded number of endpoints by which the list may grow */
  constructor(before: Endpoints, mostAdded: number) {
    this.#before = before
    // oxlint-disable-next-line no-new-array -- growing by push() would copy the list several times
    this.#after = new Array<EndpointEntry>(before.length + mostAdded)
  }

  /** Takes over the next endpoints. @throws RangeError when fewer are left */
  keep(count: number): void {
    const [before, after, from, to] = [this.#before, this.#after, this.passed, this.#length]
    if (from + count > before.length) throw new RangeError('the list has no further endpoints')
    for (let n = 0; n < count; n++) after[to + n] = before[from + n] as EndpointEntry
    this.passed += count
    this.#length += count
  }

  /** Leaves the next endpoint out, and returns it. @throws RangeError when none is left */
  pass(): EndpointEntry {
    const entry = this.#before[this.passed++]
    if (entry === undefined) throw new RangeError('the list has no further endpoints')
    return entry
  }

  add(entry: EndpointEntry): void {
    this.#after[this.#length++] = entry
  }

  /** Takes over the remaining endpoints, and returns the new list. */
  finish(): Endpoints {
    this.keep(this.#before.length - this.passed)
    this.#after.length = this.#length
    return this.#after
  }
}

/** Index of the task's endpoint, or of the first one after its place. */
function placeOf(list: Endpoints, taskId: string, from = 0): number {
  let [low, high] = [from, list.length]
  while (low < high) {
    const middle = (low + high) >> 1
    if ((list[middle] as EndpointEntry).taskId < taskId) low = middle + 1
    else high = middle
  }
  return low
}
