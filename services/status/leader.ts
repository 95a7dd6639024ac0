// The problems that keep the cluster from storing anything.
import type { ManagerFacts, ManagerReport } from '../../proto/index.ts'
import { quorumOf } from '../node/quorum.ts'
import { type Finding, type Problem, problemOf } from './problem.ts'
import { CLUSTER_NAME } from './problems.ts'

export const NO_LEADER_EFFECT =
  'nothing can be changed or rescheduled; containers with exclusive or failover volumes are fenced (stopped), and the others keep running'

const DISK_FULL: Finding = {
  code: 'leader-disk-full',
  message: "rejects changes, because the leader's disk is nearly full",
  remedy: 'free up disk space on the leader, which skein manager status shows',
}

/** Returns the reason why the leader rejects changes, if it does. */
export function writeFinding({
  diskLow,
  etcdError,
}: Pick<ManagerFacts, 'diskLow' | 'etcdError'>): Finding | undefined {
  if (!etcdError) return diskLow ? DISK_FULL : undefined
  return {
    code: 'etcd-failing',
    message: `rejects changes, and its task states may be outdated: ${etcdError}`,
    remedy: 'repair etcd; the managers then recover automatically',
  }
}

export function noLeaderFinding(isEtcd = false, managers: readonly ManagerReport[] = []): Finding {
  return {
    code: 'no-leader',
    message: `has no leader that this manager can reach, so other problems are unknown; ${NO_LEADER_EFFECT}`,
    remedy: isEtcd ? "restore the managers' access to etcd" : electionRemedy(managers),
  }
}

/** Recovery discards the other managers, so it is never suggested while a quorum responds. */
function electionRemedy(managers: readonly ManagerReport[]): string {
  const voters = managers.filter(({ learner }) => !learner)
  return voters.filter(({ facts }) => facts).length >= quorumOf(voters.length)
    ? 'a majority of the managers is reachable, so wait for the election; if it does not finish, check their disks and the network between them: skein manager status'
    : 'start the managers that skein manager status lists as unreachable; if a majority is lost for good, see: skein cluster recover --help; if the cluster was restored on another host, rejoin it: skein swarm join --rejoin --token TOKEN ADDRESS'
}

export function clusterProblem(id: string, finding: Finding): Problem {
  return problemOf({ kind: 'cluster', id, name: CLUSTER_NAME, stack: '' }, finding)
}
