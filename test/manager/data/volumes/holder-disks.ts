// Models the repositories on holder nodes as lists of snapshots, which expire by the agent's own
// retention code. As the worst case, a node finds damage only when the managers request a check.
import { DATA_TAG, expiredSnapshots } from '../../../../agent/volumes/restic/history.ts'
import type {
  CopyRepository,
  RepositoryDamage,
  SweepRepositories,
  VolumeReport,
} from '../../../../proto/index.ts'
import type { Clock } from '../../../../runtime/clock.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import type { RetentionScope } from '../../../../services/backup/retention.ts'

const WEEK_MS = 7 * 24 * 3_600_000

/** Repositories are identified by the key "node/volume id". */
export class HolderDisks {
  /** The snapshot IDs in each repository. */
  readonly repositories = new Map<string, readonly string[]>()
  /** Every snapshot that was ever made. */
  readonly made = new Map<
    string,
    { readonly atMs: number; readonly setId: string; readonly dataId: string }
  >()
  readonly repairs: (RepositoryDamage & { readonly key: string })[] = []
  /** Entries have the form "key/snapshot". */
  readonly #damaged = new Set<string>()
  readonly #unusedSinceMs = new Map<string, number>()
  readonly #clock: Clock

  constructor(clock: Clock) {
    this.#clock = clock
  }

  damage(key: string, snapshot: string): void {
    this.#damaged.add(`${key}/${snapshot}`)
  }

  intact(key: string): readonly string[] {
    return this.#all(key).filter(id => !this.#damaged.has(`${key}/${id}`))
  }

  requireIntact(key: string, snapshot: string): void {
    if (!this.intact(key).includes(snapshot))
      throw new StatusError('Internal', `cannot read ${snapshot}`)
  }

  openForWriting(key: string, checkAll: boolean): readonly RepositoryDamage[] {
    this.#unusedSinceMs.delete(key)
    if (checkAll) this.#repair(key)
    return this.#reports(key)
  }

  add(key: string, ids: readonly string[], scope: RetentionScope, pinned: readonly string[]): void {
    const added = ids.filter(id => !this.#all(key).includes(id))
    for (const id of added) this.#damaged.delete(`${key}/${id}`)
    this.repositories.set(key, this.#retained([...this.#all(key), ...added], scope, pinned))
  }

  /** Like restic, skips the snapshots that the destination has, without reading them. */
  copy(from: string, to: string, order: CopyRepository): void {
    const { snapshot, recordedSnapshot } = order
    if (!this.#all(from).includes(snapshot)) throw new StatusError('NotFound', 'no such backup')
    const older = this.#all(from).filter(id => this.#timeOf(id) <= this.#timeOf(snapshot))
    const ids = this.#retained(older, order, [snapshot]).filter(id => !this.#all(to).includes(id))
    for (const id of ids) this.requireIntact(from, id)
    this.add(to, ids, order, [snapshot, recordedSnapshot])
  }

  sweep(nodeId: string, { needed, replaced, suspected }: SweepRepositories): Partial<VolumeReport> {
    const nowMs = this.#clock.now()
    const volumeIds: string[] = []
    for (const key of this.repositories.keys()) {
      const [owner, id = ''] = key.split('/')
      if (owner !== nodeId) continue
      if (needed.includes(id)) this.openForWriting(key, suspected.includes(id))
      else if (!this.#unusedSinceMs.has(key)) this.#unusedSinceMs.set(key, nowMs)
      const unusedMs = nowMs - (this.#unusedSinceMs.get(key) ?? Infinity)
      if (unusedMs >= (replaced.includes(id) ? 0 : WEEK_MS)) this.repositories.delete(key)
      else volumeIds.push(id)
    }
    return { held: { volumeIds, expired: [] }, repairs: this.#reports(`${nodeId}/`) }
  }

  #repair(key: string): void {
    const intact = this.intact(key)
    const lost = this.#all(key).filter(id => !intact.includes(id))
    if (lost.length === 0) return
    this.repositories.set(key, intact)
    const [id = ''] = intact.toSorted((a, b) => this.#timeOf(b) - this.#timeOf(a))
    const made = this.made.get(id)
    const [, volumeId = ''] = key.split('/')
    const newest = made ? { id, ...made } : null
    this.repairs.push({ key, volumeId, atMs: this.#clock.now(), path: '/aside', lost, newest })
  }

  #reports(prefix: string): readonly RepositoryDamage[] {
    const sinceMs = this.#clock.now() - WEEK_MS
    return this.repairs.filter(({ key, atMs }) => key.startsWith(prefix) && atMs > sinceMs)
  }

  #retained(
    ids: readonly string[],
    scope: RetentionScope,
    pinned: readonly string[],
  ): readonly string[] {
    const snapshots = ids
      .toSorted((a, b) => this.#timeOf(a) - this.#timeOf(b))
      .map(id => ({
        id,
        time: new Date(this.#timeOf(id)).toISOString(),
        tags: [`${DATA_TAG}${this.made.get(id)?.dataId}`],
      }))
    const expired = new Set(expiredSnapshots(snapshots, scope, pinned).map(({ id }) => id))
    return ids.filter(id => !expired.has(id))
  }

  #all(key: string): readonly string[] {
    return this.repositories.get(key) ?? []
  }

  #timeOf(id: string): number {
    return this.made.get(id)?.atMs ?? 0
  }
}
