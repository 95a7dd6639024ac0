import type { ManagerReport } from '../../proto/index.ts'
import { pluralize } from '../format/counted.ts'

/**
 * The managers' fault tolerance: the number of voters, the number of reachable voters, the quorum
 * size, and how many more voters can fail.
 */
export interface FaultTolerance {
  readonly voters: number
  readonly healthy: number
  readonly quorum: number
  /**
   * How many more voters can fail before the cluster stops accepting writes. If negative, its
   * absolute value is the number of additional voters needed to reach a quorum.
   */
  readonly spare: number
}

export const NO_ETCD_ACCESS = 'No manager can use etcd. The cluster cannot accept changes.'

/** Whether the manager responds and has access to the cluster state. */
export function isHealthyManager({ facts }: ManagerReport): boolean {
  return facts !== null && !facts.etcdError
}

/** Returns the number of voters that form a majority. */
export function quorumOf(voters: number): number {
  return Math.floor(voters / 2) + 1
}

/**
 * Computes the managers' fault tolerance.
 * @param healthy number of reachable voters
 * @param oneSuffices true if the state is in an external database with a separate quorum, so that
 * any single manager can lead
 */
export function tolerance(voters: number, healthy: number, oneSuffices = false): FaultTolerance {
  const quorum = oneSuffices ? 1 : quorumOf(voters)
  return { voters, healthy, quorum, spare: healthy - quorum }
}

/**
 * Describes the cluster's fault tolerance: how many managers can fail, why, and how to improve it.
 */
export function toleranceText({
  voters,
  healthy,
  quorum,
  spare,
}: FaultTolerance): readonly string[] {
  const reach = `${healthy} of ${voters} voting ${voters === 1 ? 'manager is' : 'managers are'} reachable and the quorum is ${quorum}`
  if (spare < 0) {
    return [
      `There is no quorum: ${reach}. The cluster cannot accept changes.`,
      'Bring the managers back online. If they are permanently lost, run this on a surviving manager: skein cluster recover',
    ]
  }
  const lines = [`${spareText(spare)}: ${reach}.`]
  if (healthy < voters)
    lines.push(
      `${pluralize(voters - healthy, 'manager')} ${voters - healthy === 1 ? 'is' : 'are'} unreachable. Bring unreachable managers back online or demote them.`,
    )
  const isMajority = quorum === quorumOf(voters)
  if (voters === 1)
    lines.push(
      'A single manager is a single point of failure. Three managers tolerate the loss of one.',
    )
  else if (voters % 2 === 0 && isMajority) {
    lines.push(
      `${voters} voting managers tolerate no more failures than ${voters - 1}. Add or demote one manager.`,
    )
  }
  return lines
}

/** Replaces toleranceText() while a reachable manager cannot use etcd. */
export function etcdToleranceText({ voters, healthy, spare }: FaultTolerance): string {
  if (spare < 0) return NO_ETCD_ACCESS
  return `${spareText(spare)}: ${healthy} of ${voters} managers can use etcd.`
}

function spareText(spare: number): string {
  return `The cluster ${spare === 0 ? 'cannot tolerate the loss of a manager' : `tolerates the loss of ${pluralize(spare, 'manager')}`}`
}
