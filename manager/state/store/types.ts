import type { Cluster, Event, StoreAction, Task } from '../../../proto/index.ts'
import type { ObjectKind, StoreObject, StoreTables } from '../../../services/kinds/tables.ts'
import type { LoadReports } from './load-reports.ts'

export type { ObjectKind as Kind, StoreObject, StoreTables as Tables }

/**
 * A consistent view of the store at one version. Objects are immutable, so callers may keep them
 * indefinitely.
 */
export interface ReadTx {
  /** Index of the last transaction included in the view. */
  readonly version: number
  /** Number of uncommitted writes that the view includes. Caches use it to detect changes. */
  readonly writeCount?: number
  /** The usage that the nodes have reported. It is not replicated, so only the leader has any. */
  readonly loads?: LoadReports | undefined
  get<K extends ObjectKind>(kind: K, id: string): StoreTables[K] | undefined
  /** Lists all objects of a kind, in order of creation. */
  list<K extends ObjectKind>(kind: K): readonly StoreTables[K][]
  /** Finds objects by spec name, ignoring case as Swarm does. Nodes are found by hostname. */
  byName<K extends ObjectKind>(kind: K, name: string): readonly StoreTables[K][]
  /**
   * Finds an object by ID, exact name or unambiguous ID prefix, in that order.
   * @throws StatusError NotFound ("service web not found"), or InvalidArgument with a list of
   * candidates if the reference is ambiguous
   */
  resolve<K extends ObjectKind>(kind: K, reference: string): StoreTables[K]
  tasksOfService(serviceId: string): readonly Task[]
  tasksOnNode(nodeId: string): readonly Task[]
  tasksOfSlot(serviceId: string, slot: number): readonly Task[]
  /**
   * Returns the cluster object.
   * @throws StatusError FailedPrecondition if the cluster has not been initialized
   */
  cluster(): Cluster
}

/** A view of the store that also accepts writes. Reads see the transaction's own writes. */
export interface Tx extends ReadTx {
  /**
   * Creates an object. The store fills in `meta`.
   * @throws StatusError AlreadyExists if the ID or a unique name is already in use, or
   * FailedPrecondition if the cluster's log format does not support this kind of object
   */
  create<K extends ObjectKind>(kind: K, object: StoreTables[K]): void
  /**
   * Replaces an object. Pass `spec: true` if a user changed the spec, which sets spec_version to
   * this transaction's version.
   * @throws StatusError NotFound if the object was deleted, or AlreadyExists if a unique name is
   * already in use
   */
  update<K extends ObjectKind>(
    kind: K,
    object: StoreTables[K],
    options?: { readonly spec?: boolean },
  ): void
  /** Deletes an object. Has no effect if the object was already deleted. */
  delete(kind: ObjectKind, id: string): void
  /**
   * Retries the transaction if this object changes before the commit. The store only checks written
   * objects for conflicts, so call this for any other object that a decision depends on. Has no
   * effect if the object does not exist or the transaction writes nothing.
   */
  require(kind: ObjectKind, id: string): void
}

/** A change to one object, as delivered to watchers. */
export type StoreChange = {
  readonly [K in ObjectKind]: {
    readonly kind: K
    readonly before: StoreTables[K] | undefined
    readonly after: StoreTables[K] | undefined
  }
}[ObjectKind]

/**
 * All changes of one committed transaction. If `reset` is set, a snapshot replaced the state and
 * watchers must list all objects again.
 */
export interface ChangeBatch {
  readonly version: number
  readonly changes: readonly StoreChange[]
  readonly reset?: boolean
}

export interface UpdateOptions {
  /** Author for the audit log: a node id or "loop:<name>". */
  readonly author?: string
  /** Commit timeout in milliseconds. Defaults to COMMIT_TIMEOUT_MS. */
  readonly timeoutMs?: number
  /**
   * Skips the quorum check for a transaction that writes nothing. Control loops set this, because
   * they act only through their writes and will run again later.
   */
  readonly ownUse?: boolean
}

/** A return type that excludes promises, so that a transaction cannot contain an await. */
export type Synchronous<T> = T extends PromiseLike<unknown> ? never : T

export interface Store {
  view<T>(read: (tx: ReadTx) => Synchronous<T>): T
  /** Returns a transaction on the current state that cannot be committed. */
  draft(): Tx
  /**
   * Runs `change` on the current state and commits its writes through the Proposer. Resolves with
   * the return value of `change` once the writes have been replicated to a quorum and applied
   * locally. On a conflict, `change` runs again on the new state (at most 20 times), so it must be
   * safe to repeat. A transaction that throws or writes nothing is treated as a read, and runs
   * again after the state is confirmed to include every acknowledged write.
   * @throws StatusError Unavailable (not the leader), Aborted (too many conflicts, or leadership
   * was lost and the outcome is unknown), ResourceExhausted (over 1.5 MiB), DeadlineExceeded, or
   * the error that `change` threw
   */
  update<T>(change: (tx: Tx) => Synchronous<T>, options?: UpdateOptions): Promise<T>
  /**
   * Commits many independent changes in as few transactions as possible. Each transaction is
   * committed when it reaches 200 changes or three quarters of the 1.5 MiB limit. The batch is not
   * atomic: if a later transaction fails, the earlier ones remain committed. `change` writes the
   * changes for one item, which are never split across transactions. It must be repeatable, as in
   * update().
   * @returns the number of transactions, including those without writes
   * @throws StatusError in the same cases as update(); ResourceExhausted if a single item exceeds
   * 1.5 MiB
   */
  batch<T>(
    items: readonly T[],
    change: (tx: Tx, item: T) => void,
    options?: UpdateOptions,
  ): Promise<number>
  /**
   * Calls `listener` synchronously after each commit is applied, in commit order. Returns a
   * function that cancels the watch.
   */
  watch(listener: (batch: ChangeBatch) => void): () => void
  /**
   * Returns the changes after `version` from a bounded history.
   * @throws StatusError OutOfRange if they are no longer available, in which case the caller should
   * list all objects and start a new watch
   */
  since(version: number): readonly ChangeBatch[]
  /** The newest few thousand cluster events, oldest first. */
  readonly events: readonly Event[]
  readonly version: number
}

/** Makes the store's changes durable. */
export interface Proposer {
  /**
   * Resolves once the transaction is committed and applied to the local store. `conflict` is false
   * if the transaction succeeded. Otherwise, it identifies the conflicting object, and nothing was
   * written.
   * @throws StatusError in the same cases as Store.update()
   */
  propose(
    actions: readonly StoreAction[],
    options: { readonly author: string; readonly timeoutMs: number },
  ): Promise<{ readonly version: number; readonly conflict: string | false }>
  /**
   * Resolves when the local store includes every write that any member acknowledged before the
   * call. Undefined if the store is not replicated.
   * @throws StatusError Unavailable if a quorum does not confirm in time
   */
  confirm?(timeoutMs: number): Promise<void>
}
