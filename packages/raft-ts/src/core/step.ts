import type { Message } from '../types.ts'
import { campaign, learnCommit, onVoteRequest, onVoteResponse, rejectVote } from './election.ts'
import { refuseRemoved } from './fence.ts'
import { onAppend, onHeartbeat, onSnapshot } from './follower.ts'
import { memberOf } from './membership.ts'
import { onAppendResponse, onHeartbeatResponse, startRead } from './replication.ts'
import type { RaftState } from './state.ts'

/**
 * Processes a message. The message's term is checked first (raft.pdf §5.1), and the message is then
 * dispatched by its type and the member's role.
 */
export function step(s: RaftState, m: Message): void {
  if (m.to !== s.id || m.from === s.id) return
  if (m.type === 'removed') {
    onRemoved(s)
    return
  }
  if (refuseRemoved(s, m)) return
  if (m.term > s.term) {
    if (!meetHigherTerm(s, m)) return
  } else if (m.term < s.term) {
    answerLowerTerm(s, m)
    return
  }
  dispatch(s, m)
}

/** @returns false when the message must be ignored */
function meetHigherTerm(s: RaftState, m: Message): boolean {
  const request = m.type === 'vote' || m.type === 'preVote'
  if (request && s.inLease && !m.transfer) return false
  // Do not help to start another election while this term's election is waiting for disks.
  if (m.type === 'preVote' && s.clockMs < s.voteWait.untilMs) return false
  // A pre-vote request and a response that grants it both carry a future term, which no member has
  // reached yet.
  if (m.type === 'preVote' || (m.type === 'preVoteResponse' && !m.reject)) return true
  const fromLeader = m.type === 'append' || m.type === 'heartbeat' || m.type === 'snapshot'
  s.becomeFollower(m.term, fromLeader ? m.from : 0)
  return true
}

/**
 * Sends the current term to a leader from an older term. Otherwise a member that campaigned while
 * disconnected could never rejoin: it would ignore the leader, and the other members would deny it
 * their votes because they have a leader.
 */
function answerLowerTerm(s: RaftState, m: Message): void {
  if (m.type === 'append' || m.type === 'heartbeat' || m.type === 'snapshot')
    s.send({
      type: 'appendResponse',
      to: m.from,
      index: 0,
      reject: false,
      hintIndex: 0,
      hintTerm: 0,
    })
  else if (m.type === 'preVote') rejectVote(s, m)
  // Use the response's commit index even though its term is older. It may commit a membership
  // change that this member needs in order to win.
  else if (m.type === 'preVoteResponse' || m.type === 'voteResponse') learnCommit(s, m)
}

function dispatch(s: RaftState, m: Message): void {
  switch (m.type) {
    case 'vote':
    case 'preVote':
      onVoteRequest(s, m)
      return
    case 'voteResponse':
    case 'preVoteResponse':
      onVoteResponse(s, m)
      return
    case 'append':
      followLeader(s, m.from)
      onAppend(s, m)
      return
    case 'heartbeat':
      followLeader(s, m.from)
      onHeartbeat(s, m)
      return
    case 'snapshot':
      followLeader(s, m.from)
      onSnapshot(s, m)
      return
    case 'appendResponse':
      if (s.role === 'leader') onAppendResponse(s, m)
      return
    case 'heartbeatResponse':
      if (s.role === 'leader') onHeartbeatResponse(s, m)
      return
    case 'timeoutNow':
      s.campaignWhenApplied = s.log.hasUnappliedConfig()
      if (s.role === 'follower') campaign(s, 'transfer')
      return
    case 'readIndex':
      if (s.role === 'leader' && memberOf(s.membership, m.from) !== undefined)
        startRead(s, m.from, m.context)
      return
    case 'readIndexResponse':
      s.readsDone.push({ from: s.id, context: m.context, index: m.index })
      return
    // The driver handles snapshot chunks and forwarded proposals. `removed` is handled before the
    // term check.
    case 'snapshotChunk':
    case 'snapshotChunkResponse':
    case 'forward':
    case 'forwardResponse':
    case 'removed':
      return
  }
}

/**
 * Processes a message from the leader of this term: candidates become followers, and the election
 * timer restarts.
 */
function followLeader(s: RaftState, from: number): void {
  s.sinceLeaderMs = 0
  s.isLeaderLost = false
  s.voteWait.end()
  if (s.role === 'follower') {
    if (s.leader === from) s.patience.heardAfter(s.electionElapsedMs)
    s.leader = from
    s.electionElapsedMs = 0
  } else if (s.role !== 'leader') s.becomeFollower(s.term, from)
  else throw new Error(`raft invariant violated: two leaders in term ${s.term}`)
}

function onRemoved(s: RaftState): void {
  s.removed = true
  if (s.role !== 'follower') s.becomeFollower(s.term, 0)
}
