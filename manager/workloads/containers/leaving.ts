// As with Docker, a host that leaves the cluster keeps running its standalone containers.
// @see docs/operations/backup-and-restore.md#rejoin-a-host
import type { Node, Task } from '../../../proto/index.ts'
import { hasExclusiveVolume } from '../../../services/data/fencing.ts'
import { isDesired } from '../../../services/task/task.ts'
import { isOutdated } from '../../state/peer-release.ts'
import type { Tx } from '../../state/store/types.ts'

/** Marks the containers that can run without the cluster, and returns the IDs of their tasks. */
export function leaveContainersOn(tx: Tx, node: Node): string[] {
  // Such a node removes its containers whatever the response says.
  if (isOutdated(node)) return []
  return tx.tasksOnNode(node.id).flatMap(task => {
    const container = tx.get('container', task.containerWorkloadId)
    if (container?.taskId !== task.id || !isDesired(task) || needsCluster(task)) return []
    tx.update('container', { ...container, staysOnHost: true })
    return task.id
  })
}

/** The host loses its overlay addresses, its leases and the files that the agent has stored. */
function needsCluster(task: Task): boolean {
  return (
    task.networks.length > 0 || hasExclusiveVolume(task) || (task.engine?.files.length ?? 0) > 0
  )
}
