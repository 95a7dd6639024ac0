import { yieldToEventLoop } from '../../../runtime/clock.ts'
import { StatusError } from '../../../runtime/errors.ts'
import type { MemoryStore, TransactionOutcome } from '../store/memory-store.ts'
import { decodeSnapshotInSlices } from '../store/snapshot.ts'
import type { EtcdEntry, EtcdEvent } from './client.ts'
import type { EtcdFeedReader } from './feed.ts'
import { type SnapshotPointer, parsed } from './group-view.ts'
import { EntryJoiner, unpackBatch } from './records.ts'
import type { EtcdDeps } from './parts.ts'

export interface ReplicaOptions extends EtcdDeps {
  readonly prefix: string
  readonly store: MemoryStore
  /** Called after an entry was applied; `position` is the key of its last record. */
  readonly applied: (position: string, outcomes: readonly TransactionOutcome[]) => void
  /** Called after the manager group has changed or a snapshot has been restored. */
  readonly changed: () => void
}

/**
 * Applies the etcd feed to the store. Store versions count transactions and are distinct from
 * etcd's revisions.
 */
export class EtcdReplica implements EtcdFeedReader {
  position = ''
  /** The epoch of the last snapshot that was restored. */
  epoch = 0
  /** When the last entry or snapshot was applied, in Unix milliseconds. */
  updatedAtMs = 0
  readonly #options: ReplicaOptions
  readonly #joiner = new EntryJoiner()

  constructor(options: ReplicaOptions) {
    this.#options = options
  }

  check(cluster: EtcdEntry | undefined): void {
    const { clusterId, prefix } = this.#options
    const found = cluster && Buffer.from(this.#open(cluster.value)).toString()
    if (found === clusterId) return
    throw new StatusError(
      'FailedPrecondition',
      `this manager belongs to cluster ${clusterId}, but etcd has ${found === undefined ? 'no cluster' : `cluster ${found}`} under ${prefix}; check that --etcd-endpoints and --etcd-prefix match the other managers`,
    )
  }

  needs(snapshot: EtcdEntry): boolean {
    const { position, trimmed, epoch = 0 } = parsed(snapshot) as SnapshotPointer
    if (epoch > this.epoch) return true
    // An empty replica always starts from the snapshot, because that is faster than replaying the
    // log.
    return this.position === '' ? position !== '' : this.position < trimmed
  }

  async restore(snapshot: EtcdEntry, sealed: Uint8Array): Promise<void> {
    const { position, index, epoch = 0 } = parsed(snapshot) as SnapshotPointer
    const { store, clock } = this.#options
    const state = await decodeSnapshotInSlices(this.#open(sealed), () => yieldToEventLoop(clock))
    store.restore(state, index)
    this.position = position
    this.epoch = epoch
    this.updatedAtMs = clock.now()
    this.#options.changed()
  }

  take(record: EtcdEntry): void {
    const entry = this.#joiner.add(record.value)
    if (entry === undefined) return
    const { store, clock, applied } = this.#options
    const outcomes = unpackBatch(this.#open(entry)).map(bytes =>
      store.applyTransaction(store.version + 1, bytes),
    )
    this.position = record.key
    this.updatedAtMs = clock.now()
    applied(record.key, outcomes)
  }

  list(group: readonly EtcdEntry[]): void {
    this.#options.view.list(group)
    this.#options.changed()
  }

  change(event: EtcdEvent): void {
    this.#options.view.change(event)
    this.#options.changed()
  }

  /** @throws StatusError DataLoss */
  #open(sealed: Uint8Array): Uint8Array {
    try {
      return this.#options.sealer.open(sealed)
    } catch (cause) {
      throw new StatusError(
        'DataLoss',
        `cannot decrypt the etcd data under ${this.#options.prefix} with the key in --etcd-data-key-file; all managers must use the same key file`,
        { cause },
      )
    }
  }
}
