import { overriding } from '../../access/caller-store.ts'
import type { Store, Tx } from '../../state/store/types.ts'

/** Aborts the transaction of a dry run, and carries its result to the caller. */
class DryRunAbort extends Error {
  readonly result: unknown

  constructor(result: unknown) {
    super('a dry run is never committed')
    this.result = result
  }
}

/** Runs `change` in a transaction that is always rolled back, and returns its result. */
export async function inDryRun<T>(store: Store, change: (tx: Tx) => T): Promise<T> {
  try {
    return await store.update((tx): never => {
      throw new DryRunAbort(change(tx))
    })
  } catch (thrown) {
    if (thrown instanceof DryRunAbort) return thrown.result as T
    throw thrown
  }
}

/**
 * Returns a store for one call that commits nothing. What the call finds on the nodes and records
 * with batch() is visible to its own reads and transactions, so it decides as a real call would.
 */
export function dryRunStore(store: Store): Store {
  const draft = store.draft()
  const findings: ((tx: Tx) => void)[] = []
  return overriding(store, {
    view: read => read(draft),
    async batch(items, change) {
      const record = (tx: Tx): void => items.forEach(item => change(tx, item))
      record(draft)
      findings.push(record)
      return 0
    },
    update: change =>
      inDryRun(store, tx => {
        for (const record of findings) record(tx)
        return change(tx)
      }),
  })
}
