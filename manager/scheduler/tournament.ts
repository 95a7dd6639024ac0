import { longer } from './capacities.ts'

/** Sentinel value that means "no entry" in the tournament tree. */
export const NO_SEAT = -1

const SEATS_MIN = 4

/**
 * A tournament tree. In this file, a leaf is called a seat and an inner node is called a match.
 * Each match stores its winning seat and the maximum free CPU and memory in its subtree, so the
 * best seat overall is at the root. The best seat with enough free resources is found by skipping
 * subtrees that have too little. Updating a seat recomputes only the matches above it, which takes
 * logarithmic time.
 *
 * Seats are compared by `first`, then `second`, then name; lower is better. An empty seat never
 * wins.
 */
export class Tournament {
  readonly #names: string[] = []
  readonly #free: number[] = []
  /**
   * The number of leaf slots allocated, always a power of two. Inner node m holds the winner of
   * entries 2m and 2m+1, and leaf s is stored at index capacity + s.
   */
  #capacity = SEATS_MIN
  #first = new Float64Array(SEATS_MIN)
  #second = new Float64Array(SEATS_MIN)
  #winner = new Int32Array(2 * SEATS_MIN).fill(NO_SEAT)
  #cpus = new Float64Array(2 * SEATS_MIN).fill(-Infinity)
  #memory = new Float64Array(2 * SEATS_MIN).fill(-Infinity)
  /**
   * Whether the tournament tree still has to be built. Building is deferred until the first query,
   * so that adding many entries computes each comparison only once.
   */
  #open = true

  get isEmpty(): boolean {
    this.#play()
    return this.#winner[1] === NO_SEAT
  }

  /**
   * The largest amount of free CPU among the tournament tree's entries, in nano-CPUs, or -Infinity
   * if all entries are empty.
   */
  get cpus(): number {
    this.#play()
    return this.#cpus[1] ?? -Infinity
  }

  /**
   * The largest amount of free memory among the tournament tree's entries, in bytes, or -Infinity
   * if all entries are empty.
   */
  get memory(): number {
    this.#play()
    return this.#memory[1] ?? -Infinity
  }

  /**
   * Adds an entry to the tournament tree. The entry is empty until `set` is called, which also
   * allocates its memory.
   */
  join(name: string): number {
    const seat = this.#free.pop() ?? this.#names.length
    this.#names[seat] = name
    return seat
  }

  /** Removes an entry from the tournament tree. Its index can then be reused. */
  leave(seat: number): void {
    this.clear(seat)
    this.#free.push(seat)
  }

  set(seat: number, first: number, second: number, cpus: number, memory: number): void {
    if (seat >= this.#capacity) this.#grow()
    const at = this.#capacity + seat
    this.#first[seat] = first
    this.#second[seat] = second
    this.#winner[at] = seat
    this.#cpus[at] = cpus
    this.#memory[at] = memory
    this.#replay(at)
  }

  clear(seat: number): void {
    const at = this.#capacity + seat
    if ((this.#winner[at] ?? NO_SEAT) === NO_SEAT) return
    this.#winner[at] = NO_SEAT
    this.#cpus[at] = -Infinity
    this.#memory[at] = -Infinity
    this.#replay(at)
  }

  /**
   * Returns the best-ranked entry with at least the given free CPU and memory. Pass -Infinity to
   * accept any entry, even an overcommitted one.
   */
  best(cpus: number, memory: number): number {
    this.#play()
    return this.#search(1, cpus, memory, NO_SEAT)
  }

  #search(at: number, cpus: number, memory: number, found: number): number {
    const seat = this.#winner[at] ?? NO_SEAT
    if (seat === NO_SEAT || (this.#cpus[at] ?? 0) < cpus || (this.#memory[at] ?? 0) < memory)
      return found
    if (found !== NO_SEAT && !this.#beats(seat, found)) return found
    const own = this.#capacity + seat
    if ((this.#cpus[own] ?? 0) >= cpus && (this.#memory[own] ?? 0) >= memory) return seat
    return this.#search(2 * at + 1, cpus, memory, this.#search(2 * at, cpus, memory, found))
  }

  #beats(a: number, b: number): boolean {
    const first = (this.#first[a] ?? 0) - (this.#first[b] ?? 0)
    if (first !== 0) return first < 0
    const second = (this.#second[a] ?? 0) - (this.#second[b] ?? 0)
    if (second !== 0) return second < 0
    return (this.#names[a] ?? '') < (this.#names[b] ?? '')
  }

  #match(at: number): void {
    const left = 2 * at
    const right = left + 1
    const a = this.#winner[left] ?? NO_SEAT
    const b = this.#winner[right] ?? NO_SEAT
    this.#winner[at] = b === NO_SEAT || (a !== NO_SEAT && this.#beats(a, b)) ? a : b
    const [cpus, memory] = [this.#cpus, this.#memory]
    cpus[at] = greater(cpus[left] ?? 0, cpus[right] ?? 0)
    memory[at] = greater(memory[left] ?? 0, memory[right] ?? 0)
  }

  #replay(seatAt: number): void {
    if (this.#open) return
    for (let at = seatAt >> 1; at >= 1; at >>= 1) this.#match(at)
  }

  #play(): void {
    if (!this.#open) return
    this.#open = false
    for (let at = this.#capacity - 1; at >= 1; at--) this.#match(at)
  }

  #grow(): void {
    const before = this.#capacity
    while (this.#capacity < this.#names.length) this.#capacity *= 2
    this.#first = longer(this.#first, new Float64Array(this.#capacity))
    this.#second = longer(this.#second, new Float64Array(this.#capacity))
    const leaves = <A extends Float64Array | Int32Array>(old: A, grown: A): A => {
      grown.set(old.subarray(before), this.#capacity)
      return grown
    }
    const size = 2 * this.#capacity
    this.#winner = leaves(this.#winner, new Int32Array(size).fill(NO_SEAT))
    this.#cpus = leaves(this.#cpus, new Float64Array(size).fill(-Infinity))
    this.#memory = leaves(this.#memory, new Float64Array(size).fill(-Infinity))
    this.#open = true
  }
}

function greater(a: number, b: number): number {
  return a > b ? a : b
}
