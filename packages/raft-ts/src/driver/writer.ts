import type { Ready } from '../core/raft.ts'
import type { StateMachine } from '../options.ts'
import type { Entry } from '../types.ts'
import type { SnapshotStore } from '../wal/snapshot-store.ts'
import type { Wal } from '../wal/wal.ts'

/** Maximum size of one write, so that a long queue does not become one huge record. */
const MAX_GROUP_BYTES = 8 * 1024 * 1024

interface Storage {
  readonly wal: Wal
  readonly store: SnapshotStore
}

export interface WriterCalls {
  nowMs(): number
  /** Calls `fn` after the messages from this loop iteration have been sent. */
  afterSending(fn: () => void): void
  /**
   * Called when the write is durable and, if it includes a snapshot, the state machine has prepared
   * that snapshot.
   */
  done(ready: Ready): void
  failed(error: unknown): void
}

/**
 * Persists each `Ready` in order. `Ready` batches that arrive during a write are grouped into the
 * next record and share one sync.
 */
export class Writer {
  readonly #storage: Storage
  readonly #stateMachine: StateMachine
  readonly #calls: WriterCalls
  #queue: Ready[] = []
  #running: Promise<void> | undefined
  #dead = false
  #appendingSinceMs: number | undefined

  constructor(storage: Storage, stateMachine: StateMachine, calls: WriterCalls) {
    this.#storage = storage
    this.#stateMachine = stateMachine
    this.#calls = calls
  }

  /**
   * Queues a `Ready`. If it needs no write and no earlier write is pending, it completes
   * synchronously.
   */
  push(ready: Ready): void {
    if (this.#dead) return
    if (!ready.mustSync && this.#running === undefined && this.#queue.length === 0) {
      this.#calls.done(ready)
      return
    }
    this.#queue.push(ready)
    // Send the entries to followers before encrypting them for the local disk, because replication
    // is the slower path.
    if (ready.messages.length > 0) this.#calls.afterSending(this.#begin)
    else this.#begin()
  }

  /** How long the current write to the log has been in progress, or 0 if there is none. */
  get pendingMs(): number {
    return this.#appendingSinceMs === undefined ? 0 : this.#calls.nowMs() - this.#appendingSinceMs
  }

  /** Resolves when all writes are durable, or the disk has failed. */
  async idle(): Promise<void> {
    this.#begin()
    while (this.#running !== undefined) await this.#running
  }

  /** Stops all callbacks. A write in progress may still reach the disk. */
  abandon(): void {
    this.#dead = true
    this.#queue = []
    this.#storage.wal.abandon()
  }

  readonly #begin = (): void => {
    if (this.#queue.length > 0) this.#running ??= this.#run()
  }

  async #run(): Promise<void> {
    try {
      while (this.#queue.length > 0 && !this.#dead) await this.#group()
    } catch (error) {
      if (!this.#dead) {
        this.abandon()
        this.#calls.failed(error)
      }
    } finally {
      this.#running = undefined
    }
  }

  async #group(): Promise<void> {
    const group = takeGroup(this.#queue)
    const last = group.at(-1) as Ready
    const { wal, store } = this.#storage
    const snapshot = group[0]?.snapshot
    if (snapshot !== undefined) {
      // Check that the state machine can read the new snapshot before replacing the stored
      // snapshot.
      await this.#stateMachine.prepare?.(snapshot.data, snapshot.meta.index)
      if (this.#dead) return
      await store.save(snapshot)
    }
    this.#appendingSinceMs = this.#calls.nowMs()
    if (group.some(r => r.mustSync))
      await wal.append({
        hardState: last.hardState,
        restart: snapshot && { index: snapshot.meta.index, term: snapshot.meta.term },
        entries: mergeEntries(group),
      })
    this.#appendingSinceMs = undefined
    for (const ready of group) if (!this.#dead) this.#calls.done(ready)
  }
}

/**
 * Removes the next group of writes from the queue. A snapshot starts a new group, because it
 * replaces the log entries from earlier writes.
 */
function takeGroup(queue: Ready[]): Ready[] {
  let bytes = 0
  let count = 0
  for (const ready of queue) {
    if (count > 0 && ready.snapshot !== undefined) break
    for (const entry of ready.entries) bytes += entry.data.length
    if (count > 0 && bytes > MAX_GROUP_BYTES) break
    count++
  }
  return queue.splice(0, count)
}

/**
 * Merges the entries from several writes. Each write replaces any earlier entries at or after its
 * first index.
 */
function mergeEntries(group: readonly Ready[]): readonly Entry[] {
  if (group.length === 1) return (group[0] as Ready).entries
  const merged: Entry[] = []
  for (const { entries } of group) {
    const first = entries[0]
    const start = merged[0]
    if (first === undefined) continue
    if (start !== undefined) merged.length = Math.max(0, first.index - start.index)
    for (const entry of entries) merged.push(entry)
  }
  return merged
}
