// Decides the next step of a data operation, from its stored state and this leader's progress.
//
//   stage --> stop --> finish and swap --> commit --> clean up (../volumes/move/leftovers.ts)
//     +---------+-------------+--> abort --> undo
import type { Task } from '../../../proto/index.ts'
import { isDesired } from '../../../services/task/task.ts'
import type {
  DataOperation,
  MemberFailure,
  MemberProgress,
  OperationMember,
  OperationWait,
} from './operation.ts'

/** How long transient failures are retried. The timeout is shorter while tasks are stopped. */
const STAGING_RETRY_TIMEOUT_MS = 300_000
export const STOPPED_RETRY_TIMEOUT_MS = 30_000

export interface ObservedMember extends MemberProgress {
  readonly member: OperationMember
  /** Whether a request for the member is under way. */
  readonly isRunning: boolean
}

export type OperationWrite =
  | { readonly do: 'stop' | 'begin swap' | 'commit' | 'end undo' }
  | { readonly do: 'report'; readonly wait: OperationWait }
  | { readonly do: 'prepare'; readonly tasks: readonly Task[] }
  | { readonly do: 'abort'; readonly error: string }

export interface MemberRequest {
  readonly member: OperationMember
  readonly do: 'stage' | 'stop containers' | 'swap' | 'undo'
}

/** An operation that has neither a write nor a request is waiting. */
export interface OperationStep {
  readonly write?: OperationWrite | undefined
  /** A member's request is sent once its previous one has ended. */
  readonly requests?: readonly MemberRequest[]
}

/** @param nowMs the time on the monotonic clock */
export function nextStep(
  operation: DataOperation,
  states: readonly ObservedMember[],
  nowMs: number,
): OperationStep {
  const { phase } = operation
  if (phase === 'undoing') return onAllNodes(operation, states, 'undo', { do: 'end undo' })
  const error = abortReason(operation, states, nowMs)
  if (error !== '') return { write: { do: 'abort', error } }
  if (phase === 'staging') return nextStagingStep(operation, states, nowMs)
  if (phase === 'stopping') return nextStoppingStep(operation, states)
  return onAllNodes(operation, states, 'swap', { do: 'commit' })
}

function abortReason(
  { obstacle, successors, policy, phase }: DataOperation,
  states: readonly ObservedMember[],
  nowMs: number,
): string {
  if (obstacle !== '') return obstacle
  // A request that is under way may take hours, and makes earlier problems obsolete if it succeeds.
  const idle = states.filter(({ isRunning }) => !isRunning)
  if (idle.length > 0 && successors?.refusal) return successors.refusal
  if (policy.onFailure !== 'abort') return ''
  const timeoutMs = phase === 'staging' ? STAGING_RETRY_TIMEOUT_MS : STOPPED_RETRY_TIMEOUT_MS
  const isFinal = ({ isTransient, sinceMs }: MemberFailure): boolean =>
    !isTransient || nowMs >= sinceMs + timeoutMs
  return failuresOf(idle).find(isFinal)?.message ?? ''
}

/** The tasks keep running until nothing but a short final pass would add to their downtime. */
function nextStagingStep(
  operation: DataOperation,
  states: readonly ObservedMember[],
  nowMs: number,
): OperationStep {
  const { policy, successors, wait } = operation
  const unstaged = states.filter(({ isStaged, member }) => !isStaged || member.awaitsCleanup)
  const stageable = unstaged.filter(({ member }) => !member.awaitsCleanup)
  if (unstaged.length > 0) return { requests: requestsFor(stageable, 'stage') }
  if (successors && successors.missing.length > 0 && states.every(each => each.isReserved))
    return { write: { do: 'prepare', tasks: successors.missing } }
  if (wait?.text && policy.onLastingWait === 'abort')
    return { write: { do: 'abort', error: wait.text } }
  const report = reportOf(operation, wait ?? { text: '' })
  if (report || wait || successors?.areReady === false) return { write: report }
  const stale = states.filter(({ isRunning, staleAtMs }) => isRunning || nowMs > staleAtMs)
  if (stale.length > 0) return { requests: requestsFor(stale, 'stage') }
  return { write: { do: 'stop' } }
}

function nextStoppingStep(
  operation: DataOperation,
  states: readonly ObservedMember[],
): OperationStep {
  const { isHeld, policy, wait } = operation
  if (!isHeld) return { write: { do: 'stop' } }
  if (policy.storesSwap) return { write: wait ? reportOf(operation, wait) : { do: 'begin swap' } }
  const inUse = states.filter(({ member }) => isInUse(member))
  if (inUse.length === 0) return onAllNodes(operation, states, 'swap', { do: 'commit' })
  const withContainers = inUse.filter(({ member }) => member.stopContainers)
  const swappable = states.filter(
    each => policy.swapsSeparately && !each.isDone && !inUse.includes(each),
  )
  const isStopDue = inUse.some(({ member }) => member.users.some(isDesired))
  return {
    write: isStopDue ? { do: 'stop' } : undefined,
    requests: [
      ...requestsFor(withContainers, 'stop containers'),
      ...requestsFor(swappable, 'swap'),
    ],
  }
}

function isInUse({ users, areUsersLost }: OperationMember): boolean {
  return areUsersLost ? users.some(isDesired) : users.length > 0
}

/** Repeats the request until every member's node has confirmed it, and then makes the write. */
function onAllNodes(
  operation: DataOperation,
  states: readonly ObservedMember[],
  request: 'swap' | 'undo',
  write: OperationWrite,
): OperationStep {
  const pending = states.filter(({ isDone }) => !isDone)
  if (pending.length === 0) return { write }
  const requests = requestsFor(pending, request)
  if (operation.policy.onFailure !== 'report') return { requests }
  const [oldest] = failuresOf(pending).toSorted((a, b) => a.sinceMs - b.sinceMs)
  return { write: reportOf(operation, { text: oldest?.message ?? '' }), requests }
}

function reportOf(operation: DataOperation, wait: OperationWait): OperationWrite | undefined {
  return wait.text === operation.reportedWait ? undefined : { do: 'report', wait }
}

function requestsFor(
  states: readonly ObservedMember[],
  request: MemberRequest['do'],
): readonly MemberRequest[] {
  return states.map(({ member }) => ({ member, do: request }))
}

function failuresOf(states: readonly ObservedMember[]): readonly MemberFailure[] {
  return states.flatMap(({ failure }) => failure ?? [])
}
