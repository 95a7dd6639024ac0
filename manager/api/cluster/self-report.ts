// Pure functions that build a manager's status and its view of the group from its Raft member
// status and disk usage.
import type { ManagerFacts } from '../../../proto/index.ts'
import type { RaftStatus } from '../deps.ts'
import type { MemberStatus } from '../../state/group.ts'
import { LOG_FORMAT } from '../../../proto/log-format.ts'

/** Disk usage of a manager's state in bytes; -1 when unknown. */
export interface ManagerDisk {
  readonly logBytes: number
  readonly snapshotBytes: number
  /** Time of the last snapshot in Unix milliseconds, or 0 if there is no snapshot. */
  readonly snapshotAtMs: number
  readonly freeBytes: number
  readonly totalBytes: number
}

/** Disk health as observed while writing the Raft log. */
export interface DiskHealth {
  /**
   * Changes are rejected when free space drops below this number of bytes. If 0, there is no limit.
   */
  readonly markBytes: number
  readonly isLow: boolean
  readonly fsyncP99Seconds: number
  readonly writeMs: number
}

export function managerFacts(
  status: MemberStatus,
  disk: ManagerDisk,
  health: DiskHealth,
): ManagerFacts {
  const { role, term, lastIndex, lastTerm, commitIndex, appliedIndex, snapshotIndex } = status
  return {
    raftId: status.id,
    logFormat: LOG_FORMAT,
    role,
    term,
    leader: status.leader ?? 0,
    lastIndex,
    lastTerm,
    commitIndex,
    appliedIndex,
    snapshotIndex,
    logEntries: lastIndex - status.firstIndex + 1,
    logBytes: disk.logBytes,
    snapshotBytes: disk.snapshotBytes,
    snapshotAtMs: disk.snapshotAtMs,
    diskFreeBytes: disk.freeBytes,
    diskTotalBytes: disk.totalBytes,
    diskMarkBytes: health.markBytes,
    etcdError: status.trouble ?? '',
    diskLow: health.isLow,
    fsyncP99Us: Math.round(health.fsyncP99Seconds * 1e6),
    diskWriteMs: Math.round(health.writeMs),
  }
}

/**
 * Returns this member's view of the Raft group. Only the leader tracks the replication progress of
 * other members.
 */
export function raftStatusOf(status: MemberStatus): RaftStatus {
  const contact = new Map(status.peers.map(peer => [peer.id, peer]))
  return {
    ...status,
    raftId: status.id,
    leader: status.leader ?? 0,
    peers: status.members.map(({ id, address, learner }) => {
      const isSelf = id === status.id
      const { matchIndex, lastContactMs } = contact.get(id) ?? {}
      return {
        raftId: id,
        address,
        learner,
        matchIndex: matchIndex ?? (isSelf ? status.lastIndex : 0),
        lastContactMs: lastContactMs ?? (isSelf ? 0 : -1),
      }
    }),
  }
}
