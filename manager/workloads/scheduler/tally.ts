const LENGTH_MIN = 1_024

/** Counters indexed by small integers, which can all be reset in constant time. */
export class CounterArray {
  #round = 0
  #rounds = new Uint32Array(LENGTH_MIN)
  #counts = new Uint32Array(LENGTH_MIN)

  /**
   * Resets all counts to 0.
   * @param round a number that must be greater than the one passed to any previous call
   */
  begin(round: number): void {
    this.#round = round
  }

  add(number: number, amount: number): void {
    if (number >= this.#counts.length) this.#grow(2 * number)
    this.#counts[number] = this.of(number) + amount
    this.#rounds[number] = this.#round
  }

  of(number: number): number {
    return this.#rounds[number] === this.#round ? (this.#counts[number] ?? 0) : 0
  }

  #grow(length: number): void {
    const [rounds, counts] = [this.#rounds, this.#counts]
    this.#rounds = new Uint32Array(length)
    this.#counts = new Uint32Array(length)
    this.#rounds.set(rounds)
    this.#counts.set(counts)
  }
}
