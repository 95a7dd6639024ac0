/**
 * A binary heap with the best item first. `better` must be a total order, so that heaps with the
 * same items give the same results.
 */
export class Heap<T> {
  readonly #items: T[] = []
  readonly #better: (a: T, b: T) => boolean

  constructor(better: (a: T, b: T) => boolean) {
    this.#better = better
  }

  get best(): T | undefined {
    return this.#items[0]
  }

  push(item: T): void {
    const items = this.#items
    let at = items.length
    items.push(item)
    while (at > 0) {
      const up = (at - 1) >> 1
      const parent = items[up]
      if (parent === undefined || !this.#better(item, parent)) break
      items[at] = parent
      at = up
    }
    items[at] = item
  }

  pop(): T | undefined {
    const items = this.#items
    const first = items[0]
    const last = items.pop()
    if (first === undefined || last === undefined || items.length === 0) return first
    let at = 0
    for (;;) {
      const left = 2 * at + 1
      const [a, b] = [items[left], items[left + 1]]
      if (a === undefined) break
      const right = b !== undefined && this.#better(b, a)
      const child = right ? b : a
      if (!this.#better(child, last)) break
      items[at] = child
      at = right ? left + 1 : left
    }
    items[at] = last
    return first
  }
}
