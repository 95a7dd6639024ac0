import { type DataMark, type HostPath, type PathCopy, type Task, v1 } from '../../../proto/index.ts'
import { claimedPaths } from '../../../services/data/selections.ts'
import { isSystemPath, pathsOverlap } from '../../../services/data/host-path.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { isPortable } from './home.ts'
import { withUser } from './record.ts'
import { userOf } from './users.ts'

const { CONTENT } = v1.PathCopy.State

/**
 * A placement that the store has not confirmed yet. The next task that uses the path is placed on
 * the same node.
 */
interface Planned {
  readonly user: string
  readonly nodeId: string
}

/** An index of host path records that is kept up to date from store changes. */
export class PathIndex {
  readonly #records = new Map<string, HostPath>()
  /** Unconfirmed placements by path and then by task ID. */
  readonly #planned = new Map<string, Map<string, Planned>>()

  static of(tx: ReadTx): PathIndex {
    const index = new PathIndex()
    index.reset(tx)
    return index
  }

  reset(tx: ReadTx): void {
    this.#records.clear()
    this.#planned.clear()
    for (const record of tx.list('path')) this.#records.set(record.id, record)
  }

  put(path: string, record: HostPath | undefined): void {
    if (record) this.#records.set(path, record)
    else this.#records.delete(path)
  }

  marks(path: string): readonly DataMark[] {
    return this.#records.get(path)?.marks ?? []
  }

  uncheckedNodeIds(path: string): readonly string[] {
    return this.#records.get(path)?.uncheckedNodeIds ?? []
  }

  surveyedAtMs(path: string): number {
    return this.#records.get(path)?.surveyedAtMs ?? 0
  }

  /**
   * Returns the path's copies, including copies for placements that the store has not confirmed
   * yet.
   */
  copies(path: string): readonly PathCopy[] {
    let copies = this.#records.get(path)?.copies ?? []
    for (const { user, nodeId } of this.#planned.get(path)?.values() ?? [])
      copies = withUser(copies, user, nodeId)
    return copies
  }

  /** Whether tasks that use the path must run on the same node to see the same files. */
  connects(path: string): boolean {
    return !isSystemPath(path) && !this.copies(path).some(isPortable)
  }

  /**
   * Returns the nodes on which a parent or child of the path is in use.
   * @param clientNodeId the client's node. If the outer of two nested paths has content on this
   * node, the client is referring to those files, so other nodes that use the path are ignored.
   */
  usedAround(path: string, clientNodeId = ''): readonly string[] {
    const isOfClient = (outer: string): boolean =>
      this.copies(outer).some(({ nodeId, state }) => nodeId === clientNodeId && state === CONTENT)
    const nodeIds = new Set<string>()
    for (const other of this.#records.keys()) {
      if (other === path || !pathsOverlap(other, path)) continue
      if (isOfClient(other.length < path.length ? other : path)) continue
      for (const copy of this.copies(other))
        if (copy.users.length > 0 && !isPortable(copy)) nodeIds.add(copy.nodeId)
    }
    return [...nodeIds]
  }

  /** Tracks a placement until the store confirms or rejects it. */
  plan(task: Task, nodeId: string): void {
    for (const { path } of claimedPaths(task)) {
      this.#planned
        .getOrInsertComputed(path, () => new Map())
        .set(task.id, { user: userOf(task), nodeId })
    }
  }

  /** Discards a task's tracked placement once the store has written or rejected it. */
  settled(task: Task): void {
    if (this.#planned.size === 0) return
    for (const { path } of claimedPaths(task)) {
      const planned = this.#planned.get(path)
      planned?.delete(task.id)
      if (planned?.size === 0) this.#planned.delete(path)
    }
  }
}
