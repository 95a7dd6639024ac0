// Pure functions that decide, from the status of the reachable managers, whether a manager may
// become the sole member of its Raft group.
import type { ManagerReport } from '../../../proto/index.ts'
import { tolerance } from '../../../services/node/quorum.ts'

export interface RecoveryView {
  /** This manager's Raft id. */
  readonly raftId: number
  /** All members of the group, including the status of each one that responded. */
  readonly managers: readonly ManagerReport[]
}

/**
 * Returns a message that explains why the group must not be recovered on this manager and what to
 * do instead, or undefined if recovery is allowed. Recovery is only meant for a lost quorum: it
 * would lose writes if a quorum is still possible or another surviving manager has a newer log.
 * @param force recover even if a reachable manager has a newer log
 */
export function recoveryRejection(view: RecoveryView, force: boolean): string | undefined {
  const { raftId, managers } = view
  const self = managers.find(manager => manager.raftId === raftId)
  if (!self?.facts)
    return 'this manager is not a member of the Raft group; run the command on a manager that is a member'
  if (self.learner)
    return 'this manager is a non-voting learner and may be missing writes; run the command on a voting manager'
  const leader = managers.find(({ facts }) => facts && facts.leader !== 0)
  if (leader) {
    const followed = managers.find(manager => manager.raftId === leader.facts?.leader)
    return `recovery is not needed because the cluster has a leader (${nameOf(leader)} follows ${followed ? nameOf(followed) : 'a manager'}); see: skein manager status`
  }
  const voters = managers.filter(manager => !manager.learner)
  const reachable = voters.filter(manager => manager.facts)
  const { quorum, spare } = tolerance(voters.length, reachable.length)
  if (spare >= 0) {
    return `${reachable.length} of ${voters.length} voting managers are reachable and quorum is ${quorum}, so they can still elect a leader; wait for the election, then check: skein manager status`
  }
  const newer = reachable.find(manager => isNewer(manager, self))
  if (!newer || force) return undefined
  return `${nameOf(newer)} has a newer log (index ${newer.facts?.lastIndex}, term ${newer.facts?.lastTerm}) than this manager (index ${self.facts.lastIndex}, term ${self.facts.lastTerm}); run the command on that manager, or use --force here to discard its newer entries`
}

/**
 * Compares logs as a Raft election does (raft.pdf §5.4.1): the higher last term wins, then the
 * longer log.
 */
function isNewer({ facts: a }: ManagerReport, { facts: b }: ManagerReport): boolean {
  if (!a || !b) return false
  return a.lastTerm > b.lastTerm || (a.lastTerm === b.lastTerm && a.lastIndex > b.lastIndex)
}

function nameOf({ hostname, address }: ManagerReport): string {
  return hostname || address
}
