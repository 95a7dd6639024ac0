/** Invariants that must always hold. A failing seed reports the name of the violated invariant. */
export type Invariant =
  | 'a full disk takes nothing'
  | 'acknowledged is held'
  | 'acknowledged is kept'
  | 'applied once'
  | 'clean end'
  | 'commit by counting'
  | 'committed is durable'
  | 'committed is matched'
  | 'commits never fall'
  | 'election by majority'
  | 'election safety'
  | 'healing helps'
  | 'healthy leaders stay'
  | 'leader completeness'
  | 'log matching'
  | 'lost leaders are replaced soon'
  | 'one change at a time'
  | 'one vote a term'
  | 'pre-vote comes first'
  | 'reads are linearizable'
  | 'refused is not applied'
  | 'removed members are quiet'
  | 'slow hosts make progress'
  | 'state machine safety'
  | 'terms never fall'

export class Broken extends Error {
  readonly invariant: Invariant

  constructor(invariant: Invariant, text: string, options: ErrorOptions = {}) {
    super(`${invariant}: ${text}`, options)
    this.name = 'Broken'
    this.invariant = invariant
  }
}
