/** Limit for a kernel that applies no tables for a long time. */
const MARKS_MAX = 1_000

/**
 * Translates between revisions of the assignments, which start over with each session, and numbers
 * of the states given to the kernel, which count for the life of the process. So what an earlier
 * session applied is never acknowledged in a later one.
 */
export class RevisionMarks {
  #local = 0
  #marks: { readonly local: number; readonly revision: number }[] = []

  /** Number for the next state given to the kernel. */
  advance(): number {
    this.#local += 1
    return this.#local
  }

  /**
   * Records that the kernel needs no state after the last one to have the assignments at
   * `revision`.
   */
  mark(revision: number): void {
    const last = this.#marks.at(-1)
    if (last?.local === this.#local) this.#marks.pop()
    this.#marks.push({ local: this.#local, revision })
    // The first mark is the one reached. Without the next, its state reports an earlier revision.
    if (this.#marks.length > MARKS_MAX) this.#marks.splice(1, 1)
  }

  /** Forgets the records of the last session. */
  reset(): void {
    this.#marks = []
  }

  /**
   * The latest revision of this session that the kernel has at state `local`; undefined when it has
   * none.
   */
  reached(local: number): number | undefined {
    const passed = this.#marks.findLast(mark => mark.local <= local)
    if (passed) this.#marks = this.#marks.filter(mark => mark.local >= passed.local)
    return passed?.revision
  }

  /** Whether the kernel lacks newer states when it has state `local`. */
  behind(local: number): boolean {
    return local < this.#local
  }
}
