import { memberOf } from '../core/membership.ts'
import type { RaftState } from '../core/state.ts'
import type { AppendRequest, Message } from '../types.ts'

/**
 * The reason why a message was rejected. A rejected message has no other effect.
 * - `cluster`: the message belongs to another cluster, or has no cluster ID
 * - `malformed`: its bytes or numbers are invalid
 * - `term`: its term is higher than elections could have raised it
 * - `impostor`: a non-member claims to be leader in a term in which this member is the leader
 * - `entry`: an entry or proposal is larger than `maxEntryBytes`
 * - `snapshot`: a fully received snapshot has the wrong hash or is invalid
 * - `stranger`: a non-member sent a proposal, a read, or a notice that this member was removed
 * - `version`: the log on disk was written by a later version of this library
 */
export type RefusalReason =
  'cluster' | 'malformed' | 'term' | 'impostor' | 'entry' | 'snapshot' | 'stranger' | 'version'

/**
 * Describes why a message was rejected. `detail` identifies the message, its sender and the
 * expected value.
 */
export interface Refusal {
  readonly reason: RefusalReason
  readonly detail: string
}

/**
 * Maximum amount by which a message's term may exceed the current term. Each election increments
 * the term by one, so at one election per 100 ms, 2^32 terms take 13 years. Without this limit, a
 * forged term near 2^53 would prevent all future elections.
 */
export const MAX_TERM_JUMP = 2 ** 32
/**
 * Maximum term increase accepted from an unknown sender. The sender may be a new member whose
 * addition has not been applied locally yet, but even then the local member cannot have missed a
 * million elections.
 */
export const MAX_STRANGER_TERM_JUMP = 2 ** 20

/**
 * Returns the reason to reject a message before it reaches the core, or undefined if the message is
 * acceptable. Only messages that no correct member could send are rejected. A message is not
 * rejected just because its sender is unknown, since a lagging member's configuration may not
 * include the new leader yet.
 */
export function refusalOf(
  s: RaftState,
  m: Message,
  limits: { readonly maxEntryBytes: number },
): Refusal | undefined {
  if (!isId(m.from) || !Number.isSafeInteger(m.term) || m.term < 0)
    return {
      reason: 'malformed',
      detail: `${m.type} message has an invalid sender or term (sender ${m.from}, term ${m.term})`,
    }
  if (m.from === s.id)
    return {
      reason: 'malformed',
      detail: `${m.type} message has this member's own ID (${m.from}) as its sender`,
    }
  const known = memberOf(s.membership, m.from) !== undefined
  // A member that has not joined a cluster yet accepts the term of the cluster that contacts it.
  const stranger = !known && s.membership.members.length > 0
  const jump = m.term - s.term
  const maxJump = stranger ? MAX_STRANGER_TERM_JUMP : MAX_TERM_JUMP
  if (jump > maxJump)
    return {
      reason: 'term',
      detail: `${m.type} message from ${stranger ? 'non-member' : 'member'} ${m.from} has term ${m.term}, which is more than ${maxJump} ahead of the local term ${s.term}`,
    }
  const leads = m.type === 'append' || m.type === 'heartbeat' || m.type === 'snapshot'
  // The core would treat this message as a second leader in the same term, which is a fatal error.
  if (leads && stranger && s.role === 'leader' && jump === 0)
    return {
      reason: 'impostor',
      detail: `non-member ${m.from} claims to be the leader in term ${m.term}`,
    }
  if (m.type === 'readIndex' && stranger)
    return { reason: 'stranger', detail: `read request from non-member ${m.from}` }
  // A removal notice permanently stops this member from campaigning, so ignore notices sent by
  // non-members. If the removal is real, known members also send the notice in response to a vote
  // request.
  if (m.type === 'removed' && stranger)
    return {
      reason: 'stranger',
      detail: `removal notice from non-member ${m.from}`,
    }
  return m.type === 'append' ? badEntries(m, limits.maxEntryBytes) : undefined
}

/**
 * Validates the entries in an append (raft.pdf §5.3): indexes must be consecutive, and terms must
 * neither decrease nor exceed the message's term.
 */
function badEntries(m: AppendRequest, maxEntryBytes: number): Refusal | undefined {
  let { prevIndex: index, prevTerm: term } = m
  for (const entry of m.entries) {
    if (entry.index !== index + 1 || entry.term < term || entry.term > m.term)
      return {
        reason: 'malformed',
        detail: `entry ${entry.index} (term ${entry.term}) cannot follow entry ${index} (term ${term}) in an append message with term ${m.term}`,
      }
    if (entry.data.length > maxEntryBytes)
      return {
        reason: 'entry',
        detail: `entry ${entry.index} of ${entry.data.length} bytes exceeds the local limit of ${maxEntryBytes} bytes; set the same maxEntryBytes on every member`,
      }
    ;({ index, term } = entry)
  }
  return undefined
}

function isId(id: number): boolean {
  return Number.isSafeInteger(id) && id > 0
}
