import { NodeRole, Reachability, type Node } from '../../proto/index.ts'
import { quorumOf } from '../../services/node/quorum.ts'

/**
 * Explains why a manager should not leave without --force, by describing the effect on the other
 * managers.
 */
export function leaveWarning(nodeId: string, nodes: readonly Node[], oneSuffices = false): string {
  const intro =
    'You are attempting to leave the swarm on a node that is participating as a manager. '
  const managers = nodes.filter(
    ({ spec, manager }) => spec?.role === NodeRole.MANAGER || manager !== null,
  )
  const others = managers.filter(({ id }) => id !== nodeId)
  if (others.length === 0 && oneSuffices) {
    return `${intro}This is the last manager. The cluster state will remain in etcd, but no manager will be left to run the cluster. Use \`--force\` to ignore this message.`
  }
  if (others.length === 0) {
    return `${intro}Removing the last manager erases all current state of the swarm. Use \`--force\` to ignore this message.`
  }
  const reachable = others.filter(
    ({ manager }) => manager?.reachability === Reachability.REACHABLE,
  ).length
  const remedy = `Demote this node first with: skein node demote ${nodeId}. Use \`--force\` to suppress this message.`
  if (oneSuffices) {
    return `${intro}Removing this node leaves ${reachable} reachable managers. One is enough, because the cluster state is stored in etcd. ${remedy}`
  }
  if (reachable < quorumOf(managers.length)) {
    return `${intro}Removing this node leaves ${reachable} managers out of ${managers.length}. Without a Raft quorum your swarm will be inaccessible. ${remedy}`
  }
  return `${intro}The only way to restore a swarm that has lost consensus is to run this on a surviving manager: skein cluster recover. ${remedy}`
}
