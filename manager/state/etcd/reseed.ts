// Handles an etcd that has lost log entries, usually because it was restored from a snapshot. A
// running manager has the newer state in memory, and the nodes have acted on it. It writes that
// state back as the snapshot of a new epoch, which every manager then loads.
import { sleep } from '../../../runtime/clock.ts'
import { decodeUtf8 } from '../../../runtime/decode.ts'
import { StatusError } from '../../../runtime/errors.ts'
import type { MemoryStore } from '../store/memory-store.ts'
import { encodeSnapshot } from '../store/snapshot.ts'
import type { EtcdEntry, EtcdWrite } from './client.ts'
import { parsed, type SnapshotPointer } from './group-view.ts'
import { after, endOf } from './keys.ts'
import type { EtcdDeps } from './parts.ts'
import type { EtcdReplica } from './replica.ts'
import { putSnapshot } from './snapshots.ts'

/** The last leader has every acknowledged write, so the other managers let it go first. */
const FOLLOWER_DELAY_MS = 3_000
const CLOCK_SKEW_MS = 60_000

export interface ReseedDeps extends EtcdDeps {
  readonly id: number
  readonly store: MemoryStore
  readonly replica: EtcdReplica
}

/**
 * Checks that etcd's log at revision `at` contains everything that the replica has applied.
 * @throws StatusError Unavailable if the state had to be written back, so etcd must be read again;
 * DataLoss if other managers have continued from the older state
 */
export async function ensureHistory(
  deps: ReseedDeps,
  snapshot: EtcdEntry | undefined,
  at: number,
): Promise<void> {
  const { id, client, keys, store, replica, view, clock } = deps
  const {
    index = 0,
    epoch = 0,
    position = '',
  } = snapshot ? (parsed(snapshot) as SnapshotPointer) : {}
  if (replica.position === '') return
  if (epoch > replica.epoch || index > store.version || position === replica.position) return
  if ((await client.list(replica.position, undefined, { at })).entries.length > 0) return

  const [head] = (await client.list(keys.head, undefined, { at })).entries
  const writtenAtMs = Number(decodeUtf8(head?.value))
  if (writtenAtMs > replica.updatedAtMs + CLOCK_SKEW_MS)
    throw new StatusError(
      'DataLoss',
      'etcd was restored to an older state, from which another manager has continued; restart this daemon to load that state',
    )
  if (view.leader?.id !== id) await sleep(clock, FOLLOWER_DELAY_MS)
  await reseed(deps, snapshot?.revision ?? 0, at)
  throw new StatusError('Unavailable', 'etcd had lost recent changes; reloading the state')
}

/** Of several managers that try, only the first to replace the snapshot pointer succeeds. */
async function reseed(deps: ReseedDeps, snapshotRevision: number, at: number): Promise<void> {
  const { id, client, keys, store, replica, view, clock, log } = deps
  const captured = store.captureSnapshot()
  // Terms are revisions, so the keys of every later leader sort after these.
  const [chunks, position] = [keys.snapshotChunks(at, id), keys.record(at, 0)]
  const index = captured.version
  const epoch = replica.epoch + 1
  const members = view.members.map(({ id, address }) => ({
    put: keys.members + id,
    value: JSON.stringify({ id, address }),
  }))
  const restored = await client.list(keys.members, endOf(keys.members), { at })
  const removals = restored.entries
    .map(entry => parsed(entry) as { id: number; address?: string })
    .filter(({ id, address }) => address !== undefined && view.isRemoved(id))
    .map(({ id }) => ({ put: keys.members + id, value: JSON.stringify({ id }) }))
  const reset: readonly EtcdWrite[] = [
    { deleteFrom: keys.log, to: endOf(keys.log) },
    { deleteFrom: keys.leader, to: after(keys.leader) },
    ...members,
    ...removals,
  ]
  const isWritten = await putSnapshot(
    { ...deps, fence: { key: keys.snapshot, revision: snapshotRevision } },
    { chunks, index, position, trimmed: '', epoch, atMs: clock.now() },
    await encodeSnapshot(captured, () => sleep(clock, 0)),
    reset,
  )
  if (isWritten) log.warn('etcd had lost recent changes; wrote the current state back', { index })
}
