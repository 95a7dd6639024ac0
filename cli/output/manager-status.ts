import type { GetManagerStatusResponse, ManagerFacts, ManagerReport } from '../../proto/index.ts'
import {
  etcdToleranceText,
  isHealthyManager,
  tolerance,
  toleranceText,
} from '../../services/node/quorum.ts'
import { humanDuration } from '../../services/format/duration.ts'
import { bytesText } from './pretty.ts'
import { table } from './table.ts'

/**
 * The status of one manager, for templates and JSON. Indexes and byte counts are numbers. `Facts`
 * and `Lag` are null if the manager did not respond.
 */
export interface ManagerRow {
  readonly Hostname: string
  readonly NodeID: string
  readonly RaftID: number
  readonly Address: string
  /** One of leader, follower, learner or candidate. */
  readonly Role: string
  readonly Reachable: boolean
  readonly Error: string
  readonly Self: boolean
  /** Number of entries by which this manager's log lags behind the longest known log. */
  readonly Lag: number | null
  readonly Facts: ManagerFacts | null
}

/** The status of all managers, as exposed to `--format` templates. */
export interface GroupObject {
  readonly Term: number
  readonly Leader: string
  readonly Voters: number
  readonly HealthyVoters: number
  readonly Quorum: number
  /**
   * How many more managers can fail without loss of quorum. A negative value gives the number of
   * managers needed to restore quorum.
   */
  readonly CanLose: number
  /** The state backend: raft or etcd. */
  readonly State: string
  /** The etcd problem that currently prevents changes, if there is one. */
  readonly Trouble: string
  /**
   * True if all managers run a newer release whose features stay disabled until `skein upgrade
   * --finish` is run.
   */
  readonly UpgradeToFinish: boolean
  readonly Managers: readonly ManagerRow[]
}

export function groupObject(status: GetManagerStatusResponse): GroupObject {
  const longest = Math.max(0, ...status.managers.map(({ facts }) => facts?.lastIndex ?? 0))
  const rows = status.managers.map(report => rowOf(report, status, longest))
  const voters = status.managers.filter(({ learner }) => !learner)
  const healthy = voters.filter(isHealthyManager).length
  const faultTolerance = tolerance(voters.length, healthy, status.oneSuffices)
  return {
    Term: status.term,
    Leader: rows.find(row => row.RaftID === status.leader)?.Address ?? '',
    Voters: faultTolerance.voters,
    HealthyVoters: faultTolerance.healthy,
    Quorum: faultTolerance.quorum,
    CanLose: faultTolerance.spare,
    State: status.oneSuffices ? 'etcd' : 'raft',
    Trouble: status.trouble,
    UpgradeToFinish: status.commonLogFormat > status.logFormat,
    Managers: rows,
  }
}

/**
 * Formats the managers' status as one line per manager, followed by the cluster's fault tolerance.
 */
export function groupText(group: GroupObject, nowMs: number): string {
  const header = ['MANAGER', 'ADDRESS', 'ROLE', 'REACHABLE', 'TERM', 'LAST', 'COMMITTED', 'APPLIED']
  header.push('LAG', 'FSYNC P99', 'SNAPSHOT', 'LOG', 'DISK FREE')
  const lines = group.Managers.map(row => [
    `${row.Hostname || row.NodeID || row.RaftID}${row.Self ? ' *' : ''}`,
    row.Address,
    row.Role,
    row.Reachable ? 'yes' : 'no',
    ...factCells(row, nowMs),
  ])
  const unreachable = group.Managers.filter(row => !row.Reachable)
  const isInEtcd = group.State === 'etcd'
  const faultTolerance = tolerance(group.Voters, group.HealthyVoters, isInEtcd)
  const leader = group.Leader === '' ? ['The cluster currently has no leader.'] : []
  const lockedOut = group.Managers.flatMap(({ Hostname, Address, Facts }) =>
    Facts?.etcdError ? `${Hostname || Address} cannot use etcd: ${Facts.etcdError}\n` : [],
  )
  const outlook =
    lockedOut.length > 0 ? [etcdToleranceText(faultTolerance)] : toleranceText(faultTolerance)
  const isTroubleListed = group.Managers.some(row => row.Self && row.Facts?.etcdError)
  const etcd =
    isInEtcd && !isTroubleListed
      ? [group.Trouble || 'The cluster state is stored in etcd, which has its own quorum.']
      : []
  const upgrade = group.UpgradeToFinish
    ? [
        'All managers are running a newer release. To enable its new features, run: skein upgrade --finish',
        'Until then, you can still downgrade.',
      ]
    : []
  return [
    table([header, ...lines]),
    ...group.Managers.flatMap(lowDisk),
    ...unreachable.map(row => `${row.Hostname || row.Address} is unreachable: ${row.Error}\n`),
    ...lockedOut,
    '\n',
    ...[...leader, ...outlook, ...etcd, ...upgrade].map(line => `${line}\n`),
  ].join('')
}

function rowOf(
  report: ManagerReport,
  status: GetManagerStatusResponse,
  longest: number,
): ManagerRow {
  const { raftId, facts } = report
  // Use the leader that the queried manager reports, because a partitioned manager may still claim
  // to be the leader.
  const isLeader = raftId === status.leader
  const reportedRole = facts?.role === 'leader' && !isLeader ? 'follower' : facts?.role
  return {
    Hostname: report.hostname,
    NodeID: report.nodeId,
    RaftID: raftId,
    Address: report.address,
    Role: isLeader ? 'leader' : report.learner ? 'learner' : (reportedRole ?? 'follower'),
    Reachable: facts !== null,
    Error: report.error,
    Self: raftId === status.raftId,
    Lag: facts === null ? null : Math.max(0, longest - facts.lastIndex),
    Facts: facts,
  }
}

/** A warning is shown when free disk space falls below this multiple of the required minimum. */
const LOW_DISK_WARNING_FACTOR = 4
const FACT_CELLS = 9

function factCells({ Facts: facts, Lag: lag }: ManagerRow, nowMs: number): readonly string[] {
  if (facts === null) return Array.from({ length: FACT_CELLS }, () => '')
  return [
    String(facts.term),
    String(facts.lastIndex),
    String(facts.commitIndex),
    String(facts.appliedIndex),
    String(lag),
    facts.fsyncP99Us === 0 ? '' : `${(facts.fsyncP99Us / 1000).toFixed(1)} ms`,
    snapshotText(facts, nowMs),
    bytesText(facts.logBytes),
    diskText(facts),
  ]
}

function snapshotText({ snapshotIndex, snapshotAtMs }: ManagerFacts, nowMs: number): string {
  if (snapshotIndex === 0) return 'none yet'
  if (snapshotAtMs === 0) return String(snapshotIndex)
  return `${snapshotIndex}, ${humanDuration(nowMs - snapshotAtMs).toLowerCase()} old`
}

function diskText({ diskFreeBytes: free, diskTotalBytes: total }: ManagerFacts): string {
  if (free < 0) return ''
  return total > 0 ? `${bytesText(free)} (${Math.floor((free / total) * 100)}%)` : bytesText(free)
}

/**
 * Returns a warning if a manager's free disk space is below or close to the minimum that it needs
 * to accept changes.
 */
function lowDisk({ Hostname, Address, Facts }: ManagerRow): readonly string[] {
  if (Facts === null || Facts.diskFreeBytes < 0) return []
  const { diskFreeBytes: free, diskMarkBytes: mark, diskLow: isLow } = Facts
  const name = Hostname || Address
  if (isLow) {
    return [
      `${name} is rejecting changes because it has only ${bytesText(free)} of free disk space (minimum ${bytesText(mark)}); free up space, or lower --min-free-mib\n`,
    ]
  }
  if (free >= LOW_DISK_WARNING_FACTOR * mark) return []
  return [
    `${name} is low on disk space (${bytesText(free)} free) and will reject changes when less than ${bytesText(mark)} is free\n`,
  ]
}
