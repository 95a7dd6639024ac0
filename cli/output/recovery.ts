import type { RecoverResponse, RestoreResponse } from '../../proto/index.ts'
import { ago } from './ago.ts'
import { pluralize } from '../../services/format/counted.ts'
import { RESTORE_HOLD_LABEL } from '../../services/wait/reasons.ts'

/**
 * Describes what is preserved and what may be lost when the cluster is recovered from a single
 * manager.
 */
export function lossText({
  raftId,
  lastIndex,
  lastTerm,
  commitIndex,
  managers,
}: RecoverResponse): string {
  const others = managers.filter(manager => manager.raftId !== raftId)
  const open = lastIndex - commitIndex
  const tail =
    open > 0
      ? `The last ${open === 1 ? 'entry is' : `${open} entries are`} not known to be committed, but will be kept in case a client has already received an acknowledgement.`
      : 'All entries are committed.'
  const left = others.map(manager => {
    const name = manager.hostname || manager.nodeId || String(manager.raftId)
    return `  ${name} (${manager.address})  ${manager.facts ? 'reachable' : 'unreachable'}\n`
  })
  return [
    'The managers have no leader and cannot elect one.\n\n',
    `This manager's log ends at entry ${lastIndex} (term ${lastTerm}) and is committed up to entry ${commitIndex}. ${tail}\n`,
    'Any changes that the other managers committed after the end of this log will be lost.\n\n',
    'The following managers will be removed from the cluster:\n',
    ...left,
    'Continue only if they are permanently lost or unreachable for all clients. Until they contact this manager, they act as a\n',
    'second cluster. A removed manager that reconnects deletes its state and joins the cluster again.\n\n',
  ].join('')
}

const DRILL_TEXT = `This is a drill: backups, alerts, certificate orders, Git links and job schedules are disabled.
All services are stopped, because they have production's credentials and Skein does not filter their traffic.

To restore a volume, run: skein volume restore VOLUME --force
To start a stack, or a service that is in no stack, run: skein stack start NAME
To end the drill, run: skein swarm leave --force
`

export function restoredText(
  restored: RestoreResponse,
  nowMs: number,
  { drill = false } = {},
): string {
  const { objects, clusterName, clusterId, index, createdAtMs, nodeId, address } = restored
  const kept = ['service', 'network', 'secret', 'config', 'volume', 'task', 'node']
    .map(kind => ({ kind, count: objects[kind] ?? 0 }))
    .filter(({ count }) => count > 0)
    .map(({ kind, count }) => pluralize(count, kind))
  const summary = [
    `Restored cluster ${clusterName} (${clusterId}) at index ${index} from a backup created ${ago(createdAtMs, nowMs).toLowerCase()}.\n`,
    `  ${kept.join(', ')}\n`,
  ].join('')
  if (drill) return summary + DRILL_TEXT
  return [
    summary,
    `This node (${nodeId}, ${address}) is the only manager. The other nodes are shown as down until they reconnect.\n\n`,
    'A node that runs or uses containers newer than the backup is held, and the nodes on its networks wait for it. All keep serving. To find them, run: skein status\n',
    `Redeploy what has changed. Then, to let a held node connect and stop those containers, run: skein node update --label-rm ${RESTORE_HOLD_LABEL} NODE\n`,
    'To add managers, run: skein swarm join-token manager\nTo reconnect a node that only has the old manager addresses, and keep its data, run on that node:\n',
    `  skein swarm join --rejoin --token TOKEN ${address}\nTo remove a node that is permanently lost, run: skein node rm NODE\n`,
    objects['volume']
      ? 'Services cannot start while their volumes are on a lost node. Make sure that host is powered off, then run: skein volume restore VOLUME --force\nServices whose volumes have moved since the backup stop until you run: skein volume settle VOLUME --node NODE\n'
      : '',
    objects['link']
      ? 'Git links are paused. When the nodes and volumes are back, run: skein git resume STACK\n'
      : '',
  ].join('')
}
