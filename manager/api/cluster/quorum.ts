import { NodeRole, Reachability, type Node } from '../../../proto/index.ts'
import { failedPrecondition } from '../../../runtime/errors.ts'
import { quorumOf } from '../../../services/node/quorum.ts'
import { describe } from '../../state/store/kinds.ts'

/** Returns the other nodes whose desired role is manager. */
export function otherManagers(node: Node, nodes: readonly Node[]): readonly Node[] {
  return nodes.filter(other => other.id !== node.id && other.spec?.role === NodeRole.MANAGER)
}

/**
 * Rejects the demotion of `node` if that would leave the cluster without managers or without
 * quorum. Managers that are already being demoted are not counted.
 *
 * @param oneSuffices whether a single manager is enough to elect a leader (see MemberStatus)
 * @throws StatusError FailedPrecondition
 */
export function checkQuorumWithout(node: Node, nodes: readonly Node[], oneSuffices = false): void {
  const others = otherManagers(node, nodes)
  const name = describe('node', node)
  if (others.length === 0) {
    throw failedPrecondition(
      `${name} is the last manager and cannot be demoted; promote another node first: skein node promote NODE`,
    )
  }
  if (!node.manager) return
  const voters = others.filter(other => other.manager && !other.manager.learner)
  const reachable = voters.filter(
    other => other.manager?.reachability === Reachability.REACHABLE,
  ).length
  const quorum = oneSuffices ? 1 : quorumOf(voters.length)
  if (reachable >= quorum) return
  throw failedPrecondition(
    `the cluster would lose quorum without ${name}: only ${reachable} of ${voters.length} managers would be reachable (quorum is ${quorum}); ` +
      'restore or demote the unreachable managers first; to list them, run: skein node ls',
  )
}
