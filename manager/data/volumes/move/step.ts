import {
  type Node,
  NodeAvailability,
  NodeState,
  type Task,
  v1,
  type VolumeMove,
  type Wait,
} from '../../../../proto/index.ts'
import { nodeName } from '../../../../services/model/object-names.ts'
import { isDesired } from '../../../../services/model/task.ts'
import type { Successors } from './successors.ts'
import type { CompanionVolumes } from '../together.ts'
import { storedWaitText } from '../../../../services/model/wait.ts'

// A move copies data while the volume's tasks are running, until little is left to copy.
// Replacement tasks are then prepared on the destination, the old tasks stop, the remaining data is
// copied, and the replacements start. Each step depends on the store and on this leader's in-memory
// progress. A new leader can resume a move; at worst, it has to compare the copied data again.

/**
 * If a copy pass finishes within this time, little data is assumed to remain for the final pass.
 */
const SHORT_PASS_MS = 2_000
/**
 * Maximum number of copy passes. This limit is reached if tasks write to the volume faster than the
 * data can be copied.
 */
const PASSES_MAX = 6
/**
 * Maximum number of copy passes once replacement tasks have been prepared. Preparing them can be
 * slow, and changes accumulate in the meantime.
 */
const PREPARED_PASSES_MAX = 12
/**
 * If the last copy pass is older than this, another pass runs before the tasks stop, because
 * changes will have accumulated.
 */
const FRESH_MS = 2_000
/**
 * How long to retry unreachable nodes while copying. The timeout is shorter while tasks are
 * stopped.
 */
export const COPYING_RETRY_TIMEOUT_MS = 300_000
export const SETTLING_RETRY_TIMEOUT_MS = 30_000

/** The progress of a move as observed by this leader. */
export interface VolumeMoveProgress {
  /** Number of copy passes completed while the tasks were running. */
  readonly passes: number
  readonly lastPassMs: number
  /** When the last copy pass completed, on the leader's monotonic clock. */
  readonly copiedAtMs: number
  /**
   * Whether the volume is reserved on the destination node, so that containers that mount it can be
   * created there.
   */
  readonly isReserved: boolean
  /**
   * Whether the volume has no sparse files, as reported by its node before the last completed copy
   * pass.
   */
  readonly isSolid: boolean
  /** Whether the final copy pass is complete and the data is in place on the destination. */
  readonly isSettled: boolean
  readonly failure: VolumeMoveFailure | undefined
}

export interface VolumeMoveFailure {
  readonly message: string
  /**
   * Whether the failure is transient (such as a lost connection) rather than permanent (such as a
   * full disk).
   */
  readonly isTransient: boolean
  /** When the current series of failures began, on the leader's monotonic clock. */
  readonly sinceMs: number
}

export const INITIAL_PROGRESS: VolumeMoveProgress = {
  passes: 0,
  lastPassMs: 0,
  copiedAtMs: 0,
  isReserved: false,
  isSolid: false,
  isSettled: false,
  failure: undefined,
}

export interface VolumeMoveState {
  readonly move: VolumeMove
  readonly from: Node | undefined
  readonly to: Node | undefined
  /** Non-terminated tasks on the source node that mount the volume. */
  readonly users: readonly Task[]
  readonly successors: Successors
  readonly companions: CompanionVolumes
  /** Why the volume's tasks must not stop now. */
  readonly groupWait?: Wait | undefined
  /** That wait as it should be stored, once it is lasting. */
  readonly lastingWait?: Wait | null
  /** Whether data left behind by an earlier move is still on the destination node. */
  readonly isLittered: boolean
  readonly progress: VolumeMoveProgress
  /** The current time on the leader's monotonic clock. */
  readonly nowMs: number
}

export type MoveStep =
  | { readonly do: 'wait' }
  | { readonly do: 'copy'; readonly last: boolean }
  /** Create replacements for these tasks, which keep running in the meantime. */
  | { readonly do: 'prepare'; readonly tasks: readonly Task[] }
  | { readonly do: 'report'; readonly wait: Wait | null }
  /** Begin the final phase: the volume's tasks must stop. */
  | { readonly do: 'settle' }
  | { readonly do: 'stop'; readonly tasks: readonly Task[] }
  /** Record that the volume is now on the destination node. */
  | { readonly do: 'commit' }
  /** Abort the move and leave the data on the source node. */
  | { readonly do: 'give up'; readonly error: string }

/** Decides the next step of a move. */
export function nextMoveStep(state: VolumeMoveState): MoveStep {
  const { move, users, isLittered, progress } = state
  // A failed restore left the volume without data, so the user must decide how to proceed.
  if (move.error !== '') return { do: 'wait' }
  const isSettling = move.phase === v1.VolumeMove.Phase.SETTLING
  const error = abortReason(state, isSettling)
  if (error !== '') return { do: 'give up', error }
  if (!isSettling) {
    return isLittered ? { do: 'wait' } : nextLiveStep(state)
  }
  const running = users.filter(isDesired)
  if (running.length > 0) return { do: 'stop', tasks: running }
  if (users.length > 0) return { do: 'wait' }
  if (!progress.isSettled) return { do: 'copy', last: true }
  return { do: state.companions.all.isSettled ? 'commit' : 'wait' }
}

/** Whether the copy is nearly complete, so that the volume's tasks may be stopped soon. */
export function isCopied({ passes, lastPassMs }: VolumeMoveProgress): boolean {
  return passes > 0 && (lastPassMs <= SHORT_PASS_MS || passes >= PASSES_MAX)
}

/** Whether the last copy pass is recent enough that few changes have accumulated since. */
export function isFresh({ passes, copiedAtMs }: VolumeMoveProgress, nowMs: number): boolean {
  return nowMs <= copiedAtMs + FRESH_MS || passes >= PREPARED_PASSES_MAX
}

/** Decides the next step while the volume's tasks are still running. */
function nextLiveStep(state: VolumeMoveState): MoveStep {
  const { move, successors, companions, groupWait, lastingWait = null, progress, nowMs } = state
  const copy = { do: 'copy', last: false } as const
  const { isSettling, all } = companions
  if (!isCopied(progress)) return copy
  if (isSettling) return { do: 'settle' }
  if (!all.isCopied) return { do: 'wait' }
  if (progress.isReserved && all.isReserved && successors.missing.length > 0)
    return { do: 'prepare', tasks: successors.missing }
  if ((move.groupWait ?? '') !== storedWaitText(lastingWait))
    return { do: 'report', wait: lastingWait }
  if (!successors.areReady || groupWait !== undefined) return { do: 'wait' }
  if (!isFresh(progress, nowMs)) return copy
  return { do: all.isFresh ? 'settle' : 'wait' }
}

function abortReason(state: VolumeMoveState, isSettling: boolean): string {
  const { move, from, to, progress, nowMs } = state
  const { failure } = progress
  const lost = (move.restore ? '' : lossOf(from)) || lossOf(to)
  if (lost !== '') return lost
  if (to?.spec?.availability === NodeAvailability.DRAIN) return `${nodeName(to)} is drained`
  const { staying } = state.companions
  if (staying !== '') return `volume ${staying} is mounted by the same tasks but is not moving`
  if (!isSettling && state.successors.refusal !== '') return state.successors.refusal
  if (!failure) return ''
  const timeoutMs = isSettling ? SETTLING_RETRY_TIMEOUT_MS : COPYING_RETRY_TIMEOUT_MS
  return failure.isTransient && nowMs < failure.sinceMs + timeoutMs ? '' : failure.message
}

function lossOf(node: Node | undefined): string {
  if (!node) return 'the source or destination node was removed'
  return node.status?.state === NodeState.DOWN ? `${nodeName(node)} is down` : ''
}
