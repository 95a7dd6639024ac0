import type { AppendResponse, Entry, EntryKind, HeartbeatResponse } from '../types.ts'
import { entryBytes } from '../types.ts'
import type { Progress } from './progress.ts'
import { hasJointQuorum, jointIndex } from './quorum.ts'
import type { Read } from './read-only.ts'
import type { RaftState } from './state.ts'

/**
 * Initialises the progress of all members: each log is assumed to be as long as the leader's
 * (raft.pdf §5.3).
 */
export function becomeLeader(s: RaftState): void {
  s.reset(s.term)
  s.role = 'leader'
  s.leader = s.id
  s.voteWait.end()
  for (const { id } of s.membership.members) s.progress.set(id, s.newProgress())
  const own = s.progress.get(s.id) as Progress
  own.active = true
  own.match = s.log.stable
  own.becomeReplicate()
}

/**
 * Appends an entry to the leader's log. `replicate` sends it, and the disk and the followers
 * acknowledge it later.
 */
export function appendAsLeader(s: RaftState, kind: EntryKind, data: Uint8Array): void {
  // Use the same field order as the codec, so that all entries share one V8 hidden class.
  const entry = { index: s.log.lastIndex + 1, term: s.term, kind, data }
  s.uncommittedBytes += entryBytes(entry)
  s.log.push(entry)
  s.commitLatency.appended(entry.index, s.clockMs)
}

/**
 * Sends each member its missing entries, as far as its in-flight window allows. Called once per
 * iteration of the driver loop, so that proposals from the same iteration share an append.
 */
export function replicate(s: RaftState): void {
  for (const [id, progress] of s.progress) if (id !== s.id) replicateTo(s, id, progress)
}

function replicateTo(s: RaftState, to: number, p: Progress): void {
  while (p.canSend() && p.next <= s.log.lastIndex) if (!sendAppend(s, to, p, true)) return
  const news = s.config.lazyCommit === true ? Math.max(s.tellUpTo, p.tellUpTo) : s.log.committed
  const commitNews =
    p.state === 'replicate' && p.sentCommit < Math.min(news, s.log.committed, p.next - 1)
  if ((p.nudged && p.state !== 'snapshot') || commitNews) sendAppend(s, to, p, p.canSend())
}

function sendAppend(s: RaftState, to: number, p: Progress, withEntries: boolean): boolean {
  const prevIndex = p.next - 1
  const prevTerm = s.log.termAt(prevIndex)
  if (prevTerm === undefined) return sendSnapshot(s, to, p)
  const entries = withEntries ? s.log.slice(p.next, s.log.lastIndex, s.config.maxBatchBytes) : []
  s.send({ type: 'append', to, prevIndex, prevTerm, commit: s.log.committed, entries })
  p.sent(entries, s.log.committed)
  return true
}

/**
 * Sends a snapshot to a member that needs entries that log compaction has removed. Inactive members
 * are skipped, because sending to them would only add load.
 */
function sendSnapshot(s: RaftState, to: number, p: Progress): false {
  p.nudged = false
  if (!p.active || s.snapshot === undefined) return false
  p.becomeSnapshot(s.snapshot.index)
  s.send({ type: 'snapshot', to, snapshot: { meta: s.snapshot, data: new Uint8Array(0) } })
  return false
}

/**
 * Sends heartbeats to all members (raft.pdf §5.2). Their responses also confirm waiting reads and
 * the lease.
 */
export function heartbeat(s: RaftState): void {
  const round = s.leaseMs > 0 ? s.reads.open() : s.reads.newest
  if (s.leaseMs > 0) s.lease.sent(round, s.clockMs)
  for (const [to, p] of s.progress) {
    if (to === s.id) continue
    // Cap the commit index at the member's match index. Otherwise the member could commit a
    // conflicting entry in its log.
    s.send({
      type: 'heartbeat',
      to,
      commit: Math.min(p.match, s.log.committed),
      round,
    })
  }
}

/**
 * Records the time since the member's last message. If responses are often late, the leader waits
 * longer for a quorum.
 */
function heardFrom(s: RaftState, p: Progress): void {
  s.patience.heardAfter(s.clockMs - p.heardMs)
  p.heardMs = s.clockMs
  p.active = true
}

/**
 * Processes an append response (raft.pdf §5.3). An acknowledgement may commit entries. A rejection
 * includes the next position to try.
 */
export function onAppendResponse(s: RaftState, m: AppendResponse): void {
  const p = s.progress.get(m.from)
  if (p === undefined) return
  heardFrom(s, p)
  if (m.reject) {
    const hint = m.hintTerm > 0 ? s.log.conflictBefore(m.hintIndex, m.hintTerm).index : m.hintIndex
    if (p.reject(m.index, hint)) p.nudged = true
    return
  }
  const news = p.acknowledge(m.index)
  if (news || (p.state === 'probe' && p.match === m.index)) {
    if (p.state === 'probe') p.becomeReplicate()
    else if (p.state === 'snapshot' && p.match + 1 >= s.log.firstIndex) p.becomeReplicate()
  }
  if (news) advanceCommit(s)
  maybeHandOver(s)
}

/**
 * Processes a heartbeat response: confirms leadership for that heartbeat round and all earlier
 * rounds, and sends any missing entries.
 */
export function onHeartbeatResponse(s: RaftState, m: HeartbeatResponse): void {
  const p = s.progress.get(m.from)
  if (p === undefined) return
  heardFrom(s, p)
  p.paused = false
  if (p.match < s.log.lastIndex || p.state === 'probe') p.nudged = true
  if (m.round > 0) answerReads(s, s.reads.confirm(m.from, m.round, s.id, s.electorate))
  if (m.round > 0 && s.leaseMs > 0) s.lease.confirm(m.from, m.round, s.id, s.electorate)
}

/** Advances the leader's own match index to its last durable entry. */
export function ownEntriesDurable(s: RaftState): void {
  if (s.progress.get(s.id)?.acknowledge(s.log.stable) === true) advanceCommit(s)
}

/**
 * Commits the entries that are replicated on a quorum. Only entries from the current term are
 * committed by counting replicas (raft.pdf §5.4.2).
 */
export function advanceCommit(s: RaftState): void {
  const index = jointIndex(s.electorate, id => s.progress.get(id)?.match ?? 0)
  if (s.log.termAt(index) !== s.term) return
  const from = s.log.committed + 1
  if (!s.log.commitTo(index)) return
  s.commitLatency.committed(index, s.clockMs)
  for (let i = from; i <= index; i++) {
    const entry = s.log.entryAt(i) as Entry
    s.uncommittedBytes -= Math.min(s.uncommittedBytes, entryBytes(entry))
    // Send the commit index immediately. Otherwise, if this leader fails, a member that has not
    // seen the commit would need a quorum of the outdated configuration.
    if (entry.kind === 'config') s.tellUpTo = i
  }
  const early = s.earlyReads.splice(0)
  for (const read of early) startRead(s, read.from, read.context)
}

/**
 * Steps down unless a quorum has responded since the last check, which was one adaptive election
 * timeout ago (see AdaptiveTimeout).
 */
export function checkQuorum(s: RaftState): void {
  s.quorumElapsedMs = 0
  if (
    s.config.checkQuorum &&
    !hasJointQuorum(s.electorate, id => id === s.id || s.progress.get(id)?.active === true)
  ) {
    s.becomeFollower(s.term, 0)
    return
  }
  for (const [id, p] of s.progress) p.active = id === s.id
}

/** @returns false if the read was dropped and must be retried */
export function startRead(s: RaftState, from: number, context: number): boolean {
  if (s.log.termAt(s.log.committed) !== s.term) {
    if (s.earlyReads.length >= 4096) return false
    s.earlyReads.push({ from, context })
    return true
  }
  if (s.leaseMs > 0 && s.lease.holds(s.clockMs, s.leaseMs)) {
    // Send the commit index to the follower immediately, because it must apply the entries before
    // it can serve the read.
    const p = s.progress.get(from)
    if (p !== undefined) p.tellUpTo = s.log.committed
    answerReads(s, [{ from, context, index: s.log.committed }])
    return true
  }
  if (!s.reads.add(from, context, s.log.committed)) return false
  answerReads(s, s.reads.take(s.id, s.electorate))
  if (s.reads.waiting > 0) heartbeat(s)
  return true
}

/** Queues local reads for the next `Ready`, and sends responses for reads from other members. */
export function answerReads(s: RaftState, reads: readonly Read[]): void {
  for (const read of reads) {
    if (read.from === s.id) s.readsDone.push(read)
    else
      s.send({ type: 'readIndexResponse', to: read.from, context: read.context, index: read.index })
  }
}

/** Tells the transfer target to campaign once its log is up to date (raft thesis §3.10). */
export function maybeHandOver(s: RaftState): void {
  if (s.transferTo === 0) return
  if (s.progress.get(s.transferTo)?.match !== s.log.lastIndex) return
  s.lease.forfeit()
  s.send({ type: 'timeoutNow', to: s.transferTo })
}
