import type { VoteRequest, VoteResponse } from '../types.ts'
import { countJointVotes } from './quorum.ts'
import { appendAsLeader, becomeLeader } from './replication.ts'
import type { RaftState } from './state.ts'

/**
 * A candidate retries its election sooner than a follower would time out, but waits at least half
 * an election timeout.
 */
const RETRY_SPREAD = 0.5

/**
 * Starts an election (raft.pdf §5.2).
 * `preVote` first checks whether the election could be won without incrementing the term (raft
 * thesis §9.6), so that a rejoining member does not disrupt a healthy leader. `transfer` is an
 * election requested by the leader: it skips the pre-vote, and members vote even though they have a
 * leader.
 */
export function campaign(s: RaftState, kind: 'preVote' | 'vote' | 'transfer'): void {
  if (!s.promotable || s.role === 'leader') return
  if (s.promised && kind !== 'transfer') return
  const pre = kind === 'preVote'
  const openVotes = s.role === 'candidate' ? s.votes : s.openVotes
  s.reset(pre ? s.term : s.term + 1)
  s.role = pre ? 'precandidate' : 'candidate'
  s.timeoutMs = s.config.electionTimeoutMs * (RETRY_SPREAD + s.config.random())
  if (pre) {
    s.openVotes = openVotes
    s.votes.set(s.id, true)
    retrySoon(s)
  }
  // In a real election, the candidate's vote for itself is counted only once it is durable. See
  // Raft.written.
  else s.vote = s.id
  for (const to of s.voters) {
    if (to === s.id) continue
    s.send({
      type: pre ? 'preVote' : 'vote',
      to,
      term: pre ? s.term + 1 : s.term,
      lastIndex: s.log.lastIndex,
      lastTerm: s.log.lastTerm,
      transfer: kind === 'transfer',
      ...commitFact(s),
    })
  }
  tally(s)
}

/** Counts the member's vote for itself, which is now durable. */
export function ownVoteDurable(s: RaftState): void {
  if (s.role !== 'candidate') return
  if (!s.votes.has(s.id)) s.votesRequestedMs = s.clockMs
  s.votes.set(s.id, true)
  tally(s)
}

/**
 * Grants at most one vote per term, and only to a candidate whose log is at least as up to date as
 * the local log (raft.pdf §5.2, §5.4.1). Granting a pre-vote does not affect later votes.
 */
export function onVoteRequest(s: RaftState, m: VoteRequest): void {
  learnCommit(s, m)
  const pre = m.type === 'preVote'
  const free = s.vote === m.from || (s.vote === 0 && s.leader === 0) || (pre && m.term > s.term)
  const granted = free && s.log.isUpToDate(m.lastIndex, m.lastTerm)
  if (granted && !pre) {
    s.vote = m.from
    s.electionElapsedMs = 0
  }
  // Two simultaneous pre-candidates would split the vote, so the one with the lower ID abandons its
  // pre-vote.
  if (granted && pre && s.role === 'precandidate' && m.from > s.id) yieldPreVote(s)
  s.send({
    type: pre ? 'preVoteResponse' : 'voteResponse',
    to: m.from,
    term: granted ? m.term : s.term,
    reject: !granted,
    ...commitFact(s),
  })
}

/**
 * Withdraws this member's pre-vote and gives the rival an election timeout to win, because a split
 * vote is expensive on slow hosts. The waits per term are limited, so that a rival that cannot win
 * does not block the election.
 */
function yieldPreVote(s: RaftState): void {
  s.votes.set(s.id, false)
  if (s.isYielding || s.yields >= s.voters.length) return
  s.yields++
  s.isYielding = true
  s.timeoutMs = s.electionElapsedMs + s.config.electionTimeoutMs
}

/** Rejects a vote request from an older term. The response includes the current term. */
export function rejectVote(s: RaftState, m: VoteRequest): void {
  learnCommit(s, m)
  const type = m.type === 'preVote' ? 'preVoteResponse' : 'voteResponse'
  s.send({ type, to: m.from, reject: true, ...commitFact(s) })
}

/**
 * Counts only the first response from each voter. A granted pre-vote counts only for the election
 * attempt that requested it.
 */
export function onVoteResponse(s: RaftState, m: VoteResponse): void {
  learnCommit(s, m)
  // A vote is valid for its whole term, so slow voters can still decide an election that timed out.
  if (m.type === 'voteResponse' && s.openVotes !== undefined) {
    if (!s.openVotes.has(m.from)) s.openVotes.set(m.from, !m.reject)
    if (countJointVotes(s.electorate, s.openVotes) === 'won') lead(s)
    return
  }
  const expected = s.role === 'precandidate' ? 'preVoteResponse' : 'voteResponse'
  if (m.type !== expected || (s.role !== 'precandidate' && s.role !== 'candidate')) return
  // Ignore a pre-vote that was granted for an earlier election attempt.
  if (m.type === 'preVoteResponse' && !m.reject && m.term !== s.term + 1) return
  if (!s.votes.has(m.from)) s.votes.set(m.from, !m.reject)
  // The vote in this term may be split, so do not wait for the remaining responses.
  if (m.reject && s.role === 'candidate') retrySoon(s)
  tally(s)
}

/**
 * Schedules the next election attempt in one to three heartbeat intervals. This requires pre-vote,
 * which does not increment the term. Without pre-vote, a member that cannot win would repeatedly
 * disrupt the cluster.
 */
function retrySoon(s: RaftState): void {
  const { preVote, heartbeatMs, random } = s.config
  if (!preVote) return
  const retryMs = heartbeatMs * (1 + 2 * random())
  s.timeoutMs = Math.min(s.timeoutMs, s.electionElapsedMs + retryMs)
}

function commitFact(s: RaftState): { commit: number; commitTerm: number } {
  return { commit: s.log.committed, commitTerm: s.log.termAt(s.log.committed) ?? 0 }
}

/**
 * Advances the commit index to the sender's commit index if the local log contains that entry. This
 * is safe because an index and a term uniquely identify an entry, and commits are final.
 */
export function learnCommit(s: RaftState, m: VoteRequest | VoteResponse): void {
  if (m.commitTerm > 0 && s.log.termAt(m.commit) === m.commitTerm) s.log.commitTo(m.commit)
}

function tally(s: RaftState): void {
  const outcome = countJointVotes(s.electorate, s.votes)
  if (outcome === 'lost') concede(s)
  if (outcome !== 'won' || s.isYielding) return
  if (s.role === 'precandidate') campaign(s, 'vote')
  else lead(s)
}

/**
 * Reverts to follower after a lost election. A lost pre-vote means that the local log is behind, so
 * another member should campaign. A lost real vote means that the vote was split, so this member
 * retries soon.
 */
function concede(s: RaftState): void {
  const isSplit = s.role === 'candidate'
  s.becomeFollower(s.term, 0)
  if (isSplit) retrySoon(s)
}

function lead(s: RaftState): void {
  // The first responses to heartbeats may take as long as the votes did.
  s.patience.expect(s.clockMs - s.votesRequestedMs)
  becomeLeader(s)
  // Entries from earlier terms are committed only when a later entry from the leader's own term is
  // committed (raft.pdf §8).
  appendAsLeader(s, 'empty', new Uint8Array(0))
  s.pendingConfigIndex = s.log.lastIndex
}
