// Runs on every manager. Records the attempts that pass through the store, and copies their output,
// and any attempts that this manager has missed, from the other managers.
import type { GitRecord, GitRecordStamp } from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { Loop, type LoopContext } from '../../../runtime/loop.ts'
import type { Store } from '../../state/store/types.ts'
import { isPreparing } from '../attempt.ts'
import type { AttemptHistory } from './history.ts'

const DEBOUNCE_MS = 1_000
const BUSY_MS = 5_000
const RETRY_MS = 30_000

export interface HistoryFollowerDeps extends LoopContext {
  readonly store: Pick<Store, 'view' | 'watch'>
  /** This manager's host:port. */
  readonly address: string
  /** Calls CopyGitRecords on another manager. */
  readonly fetchRecords: (
    address: string,
    known: readonly GitRecordStamp[],
  ) => Promise<readonly GitRecord[]>
}

/** @returns the function that stops following, and closes the history */
export function followAttempts(
  deps: HistoryFollowerDeps,
  history: AttemptHistory,
): () => Promise<void> {
  const { store } = deps
  const copyFrom = async (address: string): Promise<void> => {
    try {
      const records = await deps.fetchRecords(address, history.stamps())
      store.view(tx => history.accept(tx, records))
      if (records.length > 0) loop.triggerIn(BUSY_MS)
    } catch {
      loop.triggerIn(RETRY_MS)
    }
  }
  const pass = async (): Promise<void> => {
    store.view(tx => history.prune(tx))
    const links = store.view(tx => tx.list('link'))
    if (!links.some(({ attempt }) => attempt)) return
    const managers = store.view(tx => tx.list('node')).flatMap(node => node.manager?.address || [])
    await Promise.all(managers.filter(address => address !== deps.address).map(copyFrom))
    if (links.some(({ attempt }) => isPreparing(attempt))) loop.triggerIn(BUSY_MS)
  }
  const loop = new Loop({ ...deps, name: 'git-history-copies', debounceMs: DEBOUNCE_MS, pass })
  const recordAll = (): void => {
    for (const link of store.view(tx => tx.list('link'))) history.record(link)
    loop.trigger()
  }
  const unwatch = store.watch(({ reset, changes }) => {
    if (reset) recordAll()
    for (const { kind, before, after } of changes) {
      if (kind !== 'link' || equal(before?.attempt, after?.attempt)) continue
      if (after) history.record(after)
      loop.trigger()
    }
  })
  recordAll()
  return async () => {
    unwatch()
    await loop.stop()
    await history.close()
  }
}
