import { SetMap } from '../../runtime/collections.ts'
import { foldName, nameOf } from '../state/store/kinds.ts'
import { ALL } from '../state/store/tx.ts'
import type { Kind, StoreChange } from '../state/store/types.ts'

/**
 * Records what the latest decision about each object has read, and finds the decisions that a
 * change affects. A reader is the ID of that object. The keys are those of `Transaction.onRead`.
 * IDs and names share one key space, because a collision only causes a superfluous decision.
 */
export class ReadIndex {
  readonly #readers = new Map<Kind, SetMap<string>>()
  readonly #reads = new Map<string, (readonly [SetMap<string>, string])[]>()

  add(reader: string, kind: Kind, key: string): void {
    const byKey = this.#readers.getOrInsertComputed(kind, () => new SetMap())
    if (byKey.get(key)?.has(reader)) return
    byKey.add(key, reader)
    this.#reads.getOrInsertComputed(reader, () => []).push([byKey, key])
  }

  forget(reader: string): void {
    for (const [byKey, key] of this.#reads.get(reader) ?? []) byKey.remove(key, reader)
    this.#reads.delete(reader)
  }

  /**
   * Calls `visit` for each reader that the change affects. A read is reported only once, so that a
   * burst of changes does not visit the same readers repeatedly.
   */
  take(change: StoreChange, visit: (reader: string, isListed: boolean) => void): void {
    const byKey = this.#readers.get(change.kind)
    if (!byKey?.size) return
    for (const key of keysOf(change)) {
      for (const reader of byKey.get(key) ?? []) visit(reader, key === ALL)
      byKey.delete(key)
    }
  }
}

function keysOf({ kind, before, after }: StoreChange): readonly string[] {
  const keys = [ALL]
  if (kind === 'task') {
    for (const task of [before, after]) if (task) keys.push(task.id, task.serviceId, task.nodeId)
  } else {
    for (const one of [before, after]) if (one) keys.push(one.id, foldName(nameOf(kind, one)))
  }
  return keys
}
