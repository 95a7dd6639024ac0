const LENGTH_MIN = 4

/**
 * The total and unreserved resources of each node, in nanoCPUs and bytes, stored by node index.
 * Every placement updates a few entries and every ranking reads all of them, so they are stored in
 * typed arrays, which are cache-friendly and create no garbage.
 */
export class Capacities {
  cpus = new Float64Array(LENGTH_MIN)
  memory = new Float64Array(LENGTH_MIN)
  freeCpus = new Float64Array(LENGTH_MIN)
  freeMemory = new Float64Array(LENGTH_MIN)

  /** Sets a node's capacity and marks all of it as free. */
  open(number: number, cpus: number, memory: number): void {
    if (number >= this.cpus.length) this.#grow(2 * number)
    this.cpus[number] = cpus
    this.memory[number] = memory
    this.freeCpus[number] = cpus
    this.freeMemory[number] = memory
  }

  /** Reserves resources. Negative amounts release them. */
  take(number: number, cpus: number, memory: number): void {
    this.freeCpus[number] = (this.freeCpus[number] ?? 0) - cpus
    this.freeMemory[number] = (this.freeMemory[number] ?? 0) - memory
  }

  #grow(length: number): void {
    this.cpus = longer(this.cpus, new Float64Array(length))
    this.memory = longer(this.memory, new Float64Array(length))
    this.freeCpus = longer(this.freeCpus, new Float64Array(length))
    this.freeMemory = longer(this.freeMemory, new Float64Array(length))
  }
}

/** Copies a typed array into the start of a longer array. */
export function longer<C extends Float64Array | Int32Array | Uint8Array>(column: C, made: C): C {
  made.set(column)
  return made
}
