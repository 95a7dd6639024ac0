// The ways in which the kinds of data operation differ, apart from their sources and records.
// @see docs/design/data-operations.md#policies

export interface OperationPolicy {
  /** Whether a member is swapped once its own users have stopped, instead of everybody's. */
  readonly swapsSeparately: boolean
  /** Whether the beginning of the swap is stored, because only an abort after it needs an undo. */
  readonly storesSwap: boolean
  /** What happens if the tasks cannot be stopped for a long time. */
  readonly onLastingWait: 'report' | 'abort'
  /** What happens if a request fails permanently, or fails for too long. */
  readonly onFailure: 'report' | 'abort'
  /** What happens if the commit is rejected. */
  readonly onRejection: 'retry' | 'abort'
  readonly retryMs: number
  /** The log messages for each member. */
  readonly messages?: { readonly attempt: string; readonly done: string; readonly failed: string }
  /** Counts the members that have ended, with the result `done` or "failed". */
  readonly counter?: {
    readonly name: 'skein_volume_moves_total' | 'skein_volume_restores_total'
    readonly done: string
  }
}

const RESTORE: OperationPolicy = {
  swapsSeparately: false,
  storesSwap: false,
  onLastingWait: 'abort',
  onFailure: 'abort',
  onRejection: 'retry',
  retryMs: 1_000,
  messages: {
    attempt: 'volume restore attempt failed',
    done: 'volume restored',
    failed: 'failed to restore volume',
  },
}

export const POLICIES = {
  move: {
    // The final pass of one volume overlaps with the shutdown of another volume's tasks.
    swapsSeparately: true,
    storesSwap: false,
    onLastingWait: 'report',
    onFailure: 'abort',
    onRejection: 'retry',
    retryMs: 1_000,
    messages: {
      attempt: 'failed to copy volume',
      done: 'volume moved',
      failed: 'failed to move volume',
    },
    counter: { name: 'skein_volume_moves_total', done: 'moved' },
  },
  restore: { ...RESTORE, counter: { name: 'skein_volume_restores_total', done: 'restored' } },
  newVolume: RESTORE,
  rollback: {
    swapsSeparately: false,
    storesSwap: true,
    onLastingWait: 'report',
    // The stack must not start with data from two instants, so it waits for a node that is down.
    onFailure: 'report',
    // If the code cannot be restored, the data is not either.
    onRejection: 'abort',
    retryMs: 2_000,
  },
  clone: {
    swapsSeparately: false,
    storesSwap: false,
    onLastingWait: 'report',
    onFailure: 'abort',
    onRejection: 'abort',
    retryMs: 1_000,
  },
} as const satisfies Record<string, OperationPolicy>
