import type { Gauge, Registry } from 'prom-client'
import { SIZE } from '../../metrics/instruments.ts'
import { FAST, IO, LONG, instruments } from '../../../runtime/instruments.ts'
import type { ManagerGroupMember, MemberStatus } from '../group.ts'
import { electionBetween, PHASES, RESULTS } from './elections.ts'
import type { MemberObserver } from './member.ts'

const STATES = ['leader', 'candidate', 'follower', 'learner'] as const

/**
 * A peer is considered reachable if it responded within this time, which is the default election
 * timeout.
 */
const REACHABLE_MS = 1_000

/** The member from which the gauges read their values. */
export interface MetricsSource {
  member: ManagerGroupMember | undefined
}

/** Declares the gauges for the member's own state. */
export function raftGauges(registry: Registry, shown: MetricsSource): void {
  const { gauge } = instruments(registry)
  const one = (
    name: string,
    help: string,
    read: (status: MemberStatus) => number | undefined,
  ): Gauge =>
    gauge(name, help, [], (self: Gauge) => {
      const status = shown.member?.status()
      const value = status && read(status)
      if (value !== undefined) self.set(value)
    })
  one('skein_raft_is_leader', 'Whether this member is the leader (1 or 0)', status =>
    Number(status.role === 'leader'),
  )
  one('skein_raft_has_leader', 'Whether this member has a known leader (1 or 0)', status =>
    Number(status.leader !== undefined),
  )
  one(
    'skein_raft_leader_last_contact_seconds',
    'Time since this follower last received a message from the leader',
    ({ leaderContactMs }) => (leaderContactMs === undefined ? undefined : leaderContactMs / 1000),
  )
  one('skein_raft_term', 'Current term', status => status.term)
  one('skein_raft_last_index', 'Last log index', status => status.lastIndex)
  one('skein_raft_commit_index', 'Commit index', status => status.commitIndex)
  one('skein_raft_applied_index', 'Applied index', status => status.appliedIndex)
  one(
    'skein_raft_log_entries',
    'Entries kept in the log',
    status => status.lastIndex - status.firstIndex + 1,
  )
  one(
    'skein_raft_log_size_bytes',
    'Size of the log on disk, excluding preallocated files',
    status => status.logBytes,
  )
  one(
    'skein_raft_proposals_pending',
    'Proposals waiting for commit',
    status => status.pendingProposals,
  )
  one('skein_raft_snapshot_index', 'Index of the newest snapshot', status => status.snapshotIndex)
  gauge(
    'skein_raft_state',
    '1 for the current state: leader, candidate, follower, learner',
    ['state'],
    self => {
      const role = shown.member?.status().role
      const current = role === 'precandidate' ? 'candidate' : role
      if (current !== undefined)
        for (const state of STATES) self.set({ state }, Number(state === current))
    },
  )
  gauge('skein_raft_members', 'Members by suffrage (voter, learner)', ['suffrage'], self => {
    const members = shown.member?.status().members
    if (members === undefined) return
    const learners = members.filter(member => member.learner).length
    self.set({ suffrage: 'voter' }, members.length - learners)
    self.set({ suffrage: 'learner' }, learners)
  })
}

/** Declares the gauges for a leader's view of its peers. */
export function peerGauges(registry: Registry, shown: MetricsSource): void {
  const { gauge } = instruments(registry)
  const each = (
    name: string,
    help: string,
    read: (peer: MemberStatus['peers'][number], status: MemberStatus) => number,
  ): Gauge<'peer'> =>
    gauge(name, help, ['peer'], self => {
      const status = shown.member?.status()
      if (status?.role !== 'leader') return
      for (const peer of status.peers) self.set({ peer: String(peer.id) }, read(peer, status))
    })
  each(
    'skein_raft_peer_reachable',
    'Whether the peer responded within an election timeout (reported by the leader only)',
    peer => Number((peer.lastContactMs ?? Infinity) <= REACHABLE_MS),
  )
  each(
    'skein_raft_peer_lag_entries',
    "Leader only: last index minus the peer's match index",
    (peer, status) => status.lastIndex - peer.matchIndex,
  )
}

/** Declares the Raft node metrics. */
export function raftObserver(
  registry: Registry,
): Pick<MemberObserver, 'raft' | 'changed' | 'refused'> {
  const { counter, gauge, histogram } = instruments(registry)
  const fsync = histogram(
    'skein_raft_wal_fsync_duration_seconds',
    'Duration of fsync calls on the log',
    IO,
  )
  const written = counter('skein_raft_wal_written_bytes_total', 'Bytes written to the log')
  const messages = counter('skein_raft_messages_total', 'Raft messages', ['direction', 'type'])
  const lag = histogram('skein_raft_tick_lag_seconds', 'How late the raft tick fired', FAST)
  const apply = histogram(
    'skein_raft_apply_duration_seconds',
    'Time taken to apply one committed batch to the store',
    FAST,
  )
  const batch = histogram('skein_raft_apply_batch_entries', 'Entries per applied batch', SIZE)
  const snapshots = counter(
    'skein_raft_snapshots_total',
    'Snapshots by op (save, restore, send, receive) and result',
    ['op', 'result'],
  )
  const snapshotSeconds = histogram(
    'skein_raft_snapshot_duration_seconds',
    'Time taken by a snapshot, by op (save, restore)',
    LONG,
    ['op'],
  )
  const snapshotBytes = gauge('skein_raft_snapshot_size_bytes', 'Size of the newest snapshot')
  const diskFree = gauge(
    'skein_raft_disk_free_bytes',
    'Free space on the disk that stores the Raft log',
  )
  const diskLow = gauge(
    'skein_raft_disk_low',
    "Whether this manager is rejecting writes because the Raft log's disk is nearly full (1 or 0)",
  )
  const rejected = counter(
    'skein_raft_refused_total',
    'Rejected messages, proposals and logs by reason (cluster, malformed, term, impostor, entry, snapshot, stranger, version)',
    ['reason'],
  )
  const stalls = counter(
    'skein_raft_disk_stalls_total',
    'Times this leader transferred leadership because its disk stalled or stayed slow',
  )
  const silence = histogram(
    'skein_raft_leader_silence_seconds',
    'Duration of gaps in contact with the leader that lasted at least two heartbeat intervals',
    LONG,
  )
  const campaigns = counter(
    'skein_raft_campaigns_total',
    'Times this member campaigned for leadership, by cause (silence, connection, asked)',
    ['cause'],
  )
  const quorumLosses = counter(
    'skein_raft_quorum_losses_total',
    'Times this leader stepped down because a quorum did not respond within an election timeout',
  )
  const leaderChanges = counter('skein_raft_leader_changes_total', 'Leader changes seen')
  const elections = counter(
    'skein_raft_elections_total',
    "This member's campaigns by phase (prevote, vote) and result (won, lost, aborted)",
    ['phase', 'result'],
  )
  for (const phase of PHASES) for (const result of RESULTS) elections.inc({ phase, result }, 0)
  let before: MemberStatus | undefined
  let leader: number | undefined
  return {
    raft: {
      fsync: seconds => fsync.observe(seconds),
      written: bytes => written.inc(bytes),
      message: (direction, type) => messages.inc({ direction, type }),
      tickLag: seconds => lag.observe(seconds),
      silence: seconds => silence.observe(seconds),
      campaign: cause => campaigns.inc({ cause }),
      quorumLost: () => quorumLosses.inc(),
      applied(entries, seconds) {
        apply.observe(seconds)
        batch.observe(entries)
      },
      snapshot(direction, bytes, seconds) {
        const op = direction === 'taken' ? 'save' : 'restore'
        snapshots.inc({ op, result: 'ok' })
        snapshotSeconds.observe({ op }, seconds)
        snapshotBytes.set(bytes)
      },
      disk(bytes, isLow) {
        diskFree.set(bytes)
        diskLow.set(Number(isLow))
      },
      refused: reason => rejected.inc({ reason }),
      diskStalled: () => stalls.inc(),
    },
    refused: reason => rejected.inc({ reason }),
    changed(status) {
      const election = before && electionBetween(before, status)
      if (election) elections.inc({ ...election })
      before = status
      if (status.leader === undefined || status.leader === leader) return
      leader = status.leader
      leaderChanges.inc()
    },
  }
}

/** Declares the proposal metrics. */
export function proposalObserver(registry: Registry): Pick<MemberObserver, 'proposed'> {
  const { counter, histogram } = instruments(registry)
  const proposals = counter(
    'skein_raft_proposals_total',
    'Proposals by result (committed, failed, dropped, timeout)',
    ['result'],
  )
  const duration = histogram(
    'skein_raft_propose_duration_seconds',
    'Time from proposing a transaction until it is applied locally',
    IO,
  )
  return {
    proposed(result, seconds) {
      proposals.inc({ result })
      if (result === 'committed') duration.observe(seconds)
    },
  }
}

/** Returns a function that records the round-trip time of a ping to a peer, in seconds. */
export function roundTrips(
  registry: Registry,
  shown: MetricsSource,
): (address: string, seconds: number) => void {
  const { histogram } = instruments(registry)
  const seen = histogram(
    'skein_raft_peer_rtt_seconds',
    'Round-trip time of a ping to a peer over the Raft connection',
    IO,
    ['peer'],
  )
  return (address, seconds) => {
    const peer = shown.member?.status().members.find(member => member.address === address)
    if (peer) seen.observe({ peer: String(peer.id) }, seconds)
  }
}

/** Declares the metrics for messages between managers. */
export function transportObserver(
  registry: Registry,
): Pick<MemberObserver, 'bytes' | 'sendFailed'> {
  const { counter } = instruments(registry)
  const bytes = counter('skein_raft_message_bytes_total', 'Raft message bytes', ['direction'])
  const failures = counter('skein_raft_send_failures_total', 'Failed sends to a peer', ['peer'])
  return {
    bytes: (direction, count) => bytes.inc({ direction }, count),
    sendFailed: peer => failures.inc({ peer: String(peer) }),
  }
}

const DISK_GAUGES = [
  'skein_raft_disk_free_bytes',
  'skein_raft_disk_low',
  'skein_raft_snapshot_size_bytes',
]
const PEER_METRICS = ['skein_raft_peer_rtt_seconds', 'skein_raft_send_failures_total']

/** Resets the Raft member's gauges when this node stops being a manager. */
export function resetDiskGauges(registry: Registry): void {
  for (const name of DISK_GAUGES) registry.getSingleMetric(name)?.reset()
}

/**
 * Returns a function that receives the current members and removes the metric series of former
 * members.
 */
export function peerPruner(registry: Registry): (members: MemberStatus['members']) => void {
  let known: readonly number[] = []
  return members => {
    const current = members.map(({ id }) => id)
    for (const id of known.filter(id => !current.includes(id)))
      for (const name of PEER_METRICS) registry.getSingleMetric(name)?.remove(String(id))
    known = current
  }
}
