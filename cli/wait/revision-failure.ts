import { Exit, Failure, type FailureDetails } from '../failure.ts'

/** A revision was paused, rolled back or superseded, so it cannot recover like a failing task. */
export class RevisionWaitFailure extends Failure {
  readonly #causes: readonly string[]

  /** @param serving which revision serves, or '' */
  constructor(message: string, details: FailureDetails, serving: string) {
    const { why = [] } = details
    super(message, { ...details, why: serving === '' ? why : [...why, serving] })
    this.#causes = why
  }

  /** Keeps only the diagnosis, because an update that was rolled back cannot be resumed. */
  afterRollback(): Failure {
    const { message, exit, next } = this
    if (exit !== Exit.PAUSED) return this
    return new Failure(message, { exit, why: this.#causes, next: next.slice(0, 1) })
  }
}
