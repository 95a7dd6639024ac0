// Checks that no planned change stops a healthy member of a group while another member is down.
import { Monitoring, NodeState, type Task, TaskState } from '../../../proto/index.ts'
import type { SmallCluster } from '../cluster.ts'
import { type ReportViolation, isApp, isUp, labelOf, slotOf } from './facts.ts'

/** The other members are judged by their stored state, because the managers cannot know more. */
export function checkGroup(cluster: SmallCluster, stopped: Task, report: ReportViolation): void {
  const others = cluster.store
    .view(tx => tx.list('task'))
    .filter(task => isApp(task.serviceName) && task.desiredState < TaskState.REMOVE)
    .filter(task => slotOf(task) !== slotOf(stopped))
  const isHealthy = (task: Task): boolean =>
    isUp(task) &&
    task.status?.monitoring !== Monitoring.MONITORED &&
    cluster.node(task.nodeId).status?.state === NodeState.NODE_READY
  const healthy = new Set(others.filter(isHealthy).map(slotOf))
  const members = new Set(cluster.containers().map(({ task }) => slotOf(task)))
  const down = others.map(slotOf).find(slot => members.has(slot) && !healthy.has(slot))
  if (down) report('group', `${labelOf(stopped)} stops while ${down} is down`)
}
