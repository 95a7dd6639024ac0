import { RaftError, type RaftErrorCode, WalCorruptError } from 'raft-ts'
import { type Code, StatusError, toStatusError } from '../../../runtime/errors.ts'

const CODES: Record<RaftErrorCode, Code> = {
  NotLeader: 'Unavailable',
  ProposalDropped: 'Unavailable',
  OutcomeUnknown: 'Aborted',
  TooLarge: 'ResourceExhausted',
  Stopped: 'Unavailable',
  Timeout: 'DeadlineExceeded',
  Refused: 'FailedPrecondition',
  Corrupt: 'DataLoss',
  DiskLow: 'ResourceExhausted',
  DiskFailed: 'DataLoss',
}

/**
 * Translates a Raft error for callers of the store and membership APIs. If the leader is known, the
 * message includes its address so that the caller can retry there.
 */
export function fromRaftError(
  error: unknown,
  addressOf: (id: number) => string | undefined,
): StatusError {
  if (!(error instanceof RaftError)) return toStatusError(error)
  if (isPassedOn(error)) return toStatusError(error.cause)
  const code = CODES[error.code]
  const reason = code === 'Unavailable' ? 'no-leader' : undefined
  return new StatusError(code, explain(error, addressOf), { cause: error, reason })
}

/**
 * Whether to report the error's underlying cause instead of the error itself. This applies to disk
 * errors and unreadable snapshots.
 */
function isPassedOn(error: RaftError): boolean {
  const { code, cause } = error
  return cause instanceof StatusError || (code === 'DiskFailed' && cause !== undefined)
}

function explain(error: RaftError, addressOf: (id: number) => string | undefined): string {
  if (error instanceof WalCorruptError)
    return `raft: ${error.file} is damaged at byte ${error.offset}: ${error.detail}. If there are other managers, use one of them to demote and remove this node, then run skein swarm leave --force on this node and join again. To recover the entries before the damage, stop the daemon and run: skein manager repair`
  if (error.code !== 'NotLeader') return `raft: ${error.message}`
  const address = error.leader === undefined ? undefined : addressOf(error.leader)
  if (address !== undefined) return `this manager is not the leader; the leader is at ${address}`
  // This error message is the same as Docker Swarm's.
  return "The swarm does not have a leader. It's possible that too few managers are online. Make sure more than half of the managers are online."
}
