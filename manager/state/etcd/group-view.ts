// The group's members, their liveness and the current leader, as read from the keys in etcd.
import type { GroupPeer } from '../group.ts'
import type { EtcdEntry, EtcdEvent } from './client.ts'
import type { EtcdKeys } from './keys.ts'

/** Value of the key that points to the newest snapshot. */
export interface SnapshotPointer {
  /** Common key prefix for the snapshot's chunks. */
  readonly chunks: string
  /** Index of the last transaction included in the snapshot. */
  readonly index: number
  /** Key of the last log record covered by the snapshot. */
  readonly position: string
  /** Key of the last removed log record, or '' if none has been removed. */
  readonly trimmed: string
  /** Increases whenever a snapshot replaces the whole log (see reseed.ts). */
  readonly epoch?: number
  readonly bytes: number
  /** Time of the snapshot, in Unix milliseconds. */
  readonly atMs: number
}

export interface Leader {
  readonly id: number
  readonly address: string
  readonly lease: string
  /**
   * Revision of the last write to the leader key. Revisions only increase, so this value serves as
   * the term.
   */
  readonly term: number
}

/** Lease and revision of the etcd key that marks a member as alive. */
export interface PresenceKey {
  readonly lease: string
  readonly revision: number
}

export class GroupView {
  readonly #keys: EtcdKeys
  readonly #entries = new Map<string, EtcdEntry>()

  constructor(keys: EtcdKeys) {
    this.#keys = keys
  }

  list(entries: readonly EtcdEntry[]): void {
    this.#entries.clear()
    for (const entry of entries) this.#entries.set(entry.key, entry)
  }

  change(event: EtcdEvent): void {
    const { value } = event
    if (value === undefined) this.#entries.delete(event.key)
    else this.#entries.set(event.key, { ...event, value })
  }

  get leader(): Leader | undefined {
    const entry = this.#entries.get(this.#keys.leader)
    if (entry === undefined) return undefined
    const { id, address } = parsed(entry) as Omit<Leader, 'term' | 'lease'>
    return { id, address, lease: entry.lease, term: entry.revision }
  }

  get snapshot(): SnapshotPointer | undefined {
    const entry = this.#entries.get(this.#keys.snapshot)
    return entry && (parsed(entry) as SnapshotPointer)
  }

  /** The group's current members. */
  get members(): readonly GroupPeer[] {
    return [...this.#entries.values()].flatMap(entry => {
      if (!entry.key.startsWith(this.#keys.members)) return []
      const { id, address } = parsed(entry) as { id: number; address?: string }
      return address === undefined ? [] : [{ id, address, learner: false }]
    })
  }

  /**
   * Whether a member was removed permanently. A removed member's key remains, but has no address.
   */
  isRemoved(id: number): boolean {
    const entry = this.#entries.get(this.#keys.members + id)
    return entry !== undefined && !('address' in (parsed(entry) as object))
  }

  presence(id: number): PresenceKey | undefined {
    return this.#entries.get(this.#keys.present + id)
  }
}

export function parsed({ value }: { readonly value: Uint8Array }): unknown {
  return JSON.parse(Buffer.from(value).toString())
}
