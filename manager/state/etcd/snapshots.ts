import { sleep } from '../../../runtime/clock.ts'
import { Loop } from '../../../runtime/loop.ts'
import type { MemoryStore } from '../store/memory-store.ts'
import { encodeSnapshot } from '../store/snapshot.ts'
import type { EtcdGuard, EtcdWrite } from './client.ts'
import type { SnapshotPointer } from './group-view.ts'
import { after } from './keys.ts'
import { RECORD_BYTES } from './records.ts'
import type { EtcdReplica } from './replica.ts'
import type { EtcdDeps } from './parts.ts'

export interface SnapshotsOptions extends EtcdDeps {
  readonly store: MemoryStore
  readonly replica: EtcdReplica
  /** Number of transactions between two snapshots. */
  readonly everyEntries: number
  /** The current term if this member is the leader, otherwise undefined. */
  readonly term: () => number | undefined
}

/**
 * Compacts the log while this member is the leader, by writing a snapshot every `everyEntries`
 * transactions. A single etcd transaction then publishes the new snapshot and deletes both the
 * previous snapshot and the log records that the previous snapshot covered. Newer records are kept,
 * so that a briefly disconnected manager can resume where it left off.
 */
export class Snapshots {
  readonly #options: SnapshotsOptions
  readonly #loop: Loop

  constructor(options: SnapshotsOptions) {
    this.#options = options
    this.#loop = new Loop({ ...options, name: 'etcd snapshot', pass: () => this.#take() })
  }

  /** Takes a snapshot if one is due. */
  consider(): void {
    if (this.#isDue()) this.#loop.trigger()
  }

  stop(): Promise<void> {
    return this.#loop.stop()
  }

  #isDue(): boolean {
    const { store, view, everyEntries, term } = this.#options
    return term() !== undefined && store.version - (view.snapshot?.index ?? 0) >= everyEntries
  }

  async #take(): Promise<void> {
    const { clusterId, client, keys, store, replica, view, sealer, clock, log } = this.#options
    const term = this.#options.term()
    if (term === undefined || !this.#isDue()) return
    const before = view.snapshot
    // Read synchronously, so that the state and its log position match.
    const [captured, position, atMs] = [store.captureSnapshot(), replica.position, clock.now()]
    const plain = await encodeSnapshot(captured, () => sleep(clock, 0))
    const isNewest = await putSnapshot(
      { clusterId, client, keys, sealer, fence: { key: keys.leader, revision: term } },
      {
        chunks: keys.snapshotChunks(term, captured.version),
        index: captured.version,
        position,
        trimmed: before?.position ?? '',
        epoch: replica.epoch,
        atMs,
      },
      plain,
    )
    if (isNewest) log.info('snapshot taken', { index: captured.version, bytes: plain.length })
  }
}

/**
 * Writes a snapshot and deletes the log up to the `trimmed` position in the snapshot pointer,
 * provided that the `fence` condition is still met.
 * @returns whether the `fence` condition was met throughout
 */
export async function putSnapshot(
  parts: Pick<EtcdDeps, 'clusterId' | 'client' | 'keys' | 'sealer'> & { readonly fence: EtcdGuard },
  place: Omit<SnapshotPointer, 'bytes'>,
  plain: Uint8Array,
  otherWrites: readonly EtcdWrite[] = [],
): Promise<boolean> {
  const { clusterId, client, keys, sealer, fence } = parts
  const { chunks, trimmed } = place
  const write = async (...writes: EtcdWrite[]): Promise<boolean> =>
    (await client.write([fence], writes)).done
  const sealed = sealer.seal(plain)
  for (let at = 0, count = 0; at < sealed.length; at += RECORD_BYTES, count++) {
    const value = sealed.subarray(at, at + RECORD_BYTES)
    if (!(await write({ put: keys.chunk(chunks, count), value }))) return false
  }
  const pointer: SnapshotPointer = { ...place, bytes: sealed.length }
  return write(
    { put: keys.snapshot, value: JSON.stringify(pointer) },
    // Re-encrypt the cluster ID with each snapshot, so that an old key can be retired as soon as
    // the log no longer needs it.
    { put: keys.cluster, value: sealer.seal(Buffer.from(clusterId)) },
    // Snapshot chunk keys sort by term and index, so this also deletes incomplete snapshots left by
    // earlier leaders.
    { deleteFrom: keys.chunks, to: chunks },
    ...(trimmed === '' ? [] : [{ deleteFrom: keys.log, to: after(trimmed) }]),
    ...otherWrites,
  )
}
