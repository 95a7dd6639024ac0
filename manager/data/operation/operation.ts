// A data operation replaces the data of some volumes, for all of them or for none. Moves, restores,
// failovers and rollbacks with data are all data operations. They are stored in different fields,
// from which an adapter derives these types in every pass.
// @see docs/design/data-operations.md
import type { Task, Wait } from '../../../proto/index.ts'
import type { OperationContext } from '../../controller/operations.ts'
import type { WriteSubject } from '../../controller/rejection.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import type { Successors } from '../volumes/move/successors.ts'
import type { OperationPolicy } from './policy.ts'

export type OperationPhase =
  /** The new data is copied next to the old data, which tasks are still using. */
  | 'staging'
  /** The tasks are stopping. Unless the policy has `storesSwap`, the swap is part of this phase. */
  | 'stopping'
  | 'swapping'
  | 'undoing'

export interface DataOperation {
  readonly id: string
  readonly subject: WriteSubject
  readonly policy: OperationPolicy
  readonly phase: OperationPhase
  readonly members: readonly OperationMember[]
  /** Whether the store keeps new tasks away from the data of all members. */
  readonly isHeld: boolean
  /** Whether staging ignores the limit on concurrent copies, because the tasks are not running. */
  readonly isUrgent?: boolean
  /** Why the operation has to be aborted, or ''. */
  readonly obstacle: string
  /** Why the operation cannot enter its next phase yet. */
  readonly wait?: OperationWait | undefined
  /** The text of the wait that users see, or undefined if it differs between the members. */
  readonly reportedWait: string | undefined
  /** The replacement tasks that have to be ready before the old ones stop. */
  readonly successors?: Successors | undefined
  readonly record: OperationRecord
}

/** The data that one request to a node deals with: a volume, or a node's part of a checkpoint. */
export interface OperationMember {
  readonly id: string
  readonly subject: WriteSubject
  readonly logFields: Readonly<Record<string, string>>
  readonly source: DataSource
  /** The tasks that the operation has to stop, and that have not terminated. */
  readonly users: readonly Task[]
  /** Whether the node of those tasks is lost, so that it cannot confirm that they have stopped. */
  readonly areUsersLost?: boolean
  /** Whether a node has yet to clean up after an earlier operation on the same data. */
  readonly awaitsCleanup?: boolean
  /** Stops the users that a write to the store does not stop (see containers.ts). */
  readonly stopContainers?: NodeWork | undefined
}

/** Where a member's new data comes from. Nodes skip the work that they have already done. */
export interface DataSource {
  /** Runs until it sets `isStaged`. Undefined if the operation has no staging phase. */
  readonly stage?: NodeWork
  /** Finishes the copy and puts it in place, in one request, because the tasks are stopped. */
  readonly swap: NodeWork
  /** Undefined if an abort records a leftover instead, which the node cleans up later. */
  readonly undo?: NodeWork
}

/** Resolves to the changes of the member's progress. @throws StatusError see orderNode() */
export type NodeWork = (
  context: OperationContext,
  before: MemberProgress,
) => Promise<Partial<MemberProgress>>

export interface OperationWait {
  /** Empty until the wait has lasted long enough to be reported. */
  readonly text: string
  readonly details?: Wait | null
}

/** Writes the steps to the stored fields. Write only in the transaction that has read it. */
export interface OperationRecord {
  /** Returns the operation as another transaction sees it, unless it has ended. */
  reread(tx: ReadTx): DataOperation | undefined
  report(tx: Tx, wait: OperationWait): void
  /** Requests the successors of these tasks. */
  prepare?(tx: Tx, tasks: readonly Task[]): void
  /** Holds the members, and tells their users to stop. */
  stop(tx: Tx): void
  beginSwap?(tx: Tx): void
  /** @param setAside the IDs of the members whose node has set the replaced data aside */
  commit(tx: Tx, setAside: ReadonlySet<string>): void
  /** Ends the operation, or begins to undo it. A user's cancellation makes the same write. */
  abort(tx: Tx, error: string): void
  endUndo?(tx: Tx): void
}

/** What this leader has observed. A new leader repeats the requests of the stored phase. */
export interface MemberProgress {
  /** Whether so little is left to copy that the tasks may stop soon. */
  readonly isStaged: boolean
  /** When too many changes will have accumulated since staging, on the monotonic clock. */
  readonly staleAtMs: number
  /** Number of staging passes that have completed. */
  readonly passes: number
  /** Whether the volume is reserved on the destination, so that containers can be created there. */
  readonly isReserved: boolean
  /** Whether the volume had no sparse files before the last completed pass. */
  readonly isSolid: boolean
  /** Whether the node has confirmed the swap or, in the phase `undoing`, its reversal. */
  readonly isDone: boolean
  readonly hasSetAside: boolean
  readonly failure: MemberFailure | undefined
}

export interface MemberFailure {
  readonly message: string
  /** True for a lost connection, for example, and false for a full disk. */
  readonly isTransient: boolean
  /** When the current series of failures began, on the monotonic clock. */
  readonly sinceMs: number
}

export const NO_PROGRESS: MemberProgress = {
  isStaged: false,
  staleAtMs: Infinity,
  passes: 0,
  isReserved: false,
  isSolid: false,
  isDone: false,
  hasSetAside: false,
  failure: undefined,
}
