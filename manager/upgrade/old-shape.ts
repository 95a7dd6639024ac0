import type { Kind, ReadTx, Tables } from '../state/store/types.ts'

/** A form in which an earlier release stored objects, and which no other code handles. */
export interface OldShape<K extends Kind = Kind> {
  readonly kind: K
  /** Must be false for a converted object. Otherwise, the leader never starts its loops. */
  matches(object: Tables[K], tx: ReadTx): boolean
  /** Changes no spec, and nothing else that would replace a task. */
  convert(object: Tables[K], tx: ReadTx, nowMs: number): Tables[K]
}
