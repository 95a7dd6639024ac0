// List and map helpers that the console can use too.

export function byId<T extends { readonly id: string }>(items: readonly T[]): Map<string, T> {
  return new Map(items.map(item => [item.id, item]))
}

/** Like Map.groupBy(), for items that have any number of keys. */
export function groupByEach<K, T>(
  items: Iterable<T>,
  keysOf: (item: T) => Iterable<K>,
): Map<K, T[]> {
  const groups = new Map<K, T[]>()
  for (const item of items)
    for (const key of keysOf(item)) if (groups.get(key)?.at(-1) !== item) addTo(groups, key, item)
  return groups
}

/** Appends an item to the list that is stored under a key. */
export function addTo<K, T>(lists: Map<K, T[]>, key: K, item: T): void {
  const list = lists.get(key)
  if (list) list.push(item)
  else lists.set(key, [item])
}

/** Divides a list into parts of `size` items; the last one may be shorter. */
export function* chunks<T>(list: readonly T[], size: number): Generator<readonly T[]> {
  for (let at = 0; at < list.length; at += size) yield list.slice(at, at + size)
}

/** A map from keys to sets. A key is removed when its set becomes empty. */
export class SetMap<T> extends Map<string, Set<T>> {
  add(key: string, member: T): void {
    const set = this.get(key)
    if (set) set.add(member)
    else this.set(key, new Set([member]))
  }

  remove(key: string, member: T): void {
    const set = this.get(key)
    if (set?.delete(member) && set.size === 0) this.delete(key)
  }
}

/** A cache of at most `limit` entries. Evicts the least recently written entry. */
export class BoundedMap<K, V> extends Map<K, V> {
  readonly #limit: number

  constructor(limit: number) {
    super()
    this.#limit = limit
  }

  override set(key: K, value: V): this {
    this.delete(key)
    if (this.size >= this.#limit) this.delete(this.keys().next().value as K)
    return super.set(key, value)
  }
}

/** Caches a pure function's result for as long as its immutable argument exists. */
export function memoized<K extends object, V>(compute: (key: K) => V): (key: K) => V {
  const cache = new WeakMap<K, V>()
  return key => {
    const known = cache.get(key)
    if (known !== undefined) return known
    const value = compute(key)
    cache.set(key, value)
    return value
  }
}
