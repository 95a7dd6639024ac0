// Checks a service that has no process except those that are stopping.
import { TaskState } from '../../../proto/index.ts'
import { serviceFinding } from '../../../services/status/services.ts'
import type { SmallCluster } from '../cluster.ts'
import { type ReportViolation, isWanted, labelOf, slotOf, stateOf } from './facts.ts'

const REPORT_MS = 30_000
const START_MS = 10_000

/** Returns a check to call every few seconds. */
export function slowStopCheck(cluster: SmallCluster, report: ReportViolation): () => void {
  const overlapped = new Set<string>()
  let servedAtMs = cluster.clock.now()
  return () => {
    const nowMs = cluster.clock.now()
    const own = cluster.processes().filter(({ task }) => task.serviceName === 'app')
    const live = own.filter(({ isStopping }) => !isStopping).map(({ task }) => slotOf(task))
    for (const { task, isStopping } of own)
      if (isStopping && live.includes(slotOf(task))) overlapped.add(task.id)
    if (live.length > 0 || own.length === 0) servedAtMs = nowMs
    // A task may have served between two calls.
    for (const { status } of cluster.tasks('app'))
      servedAtMs = Math.max(servedAtMs, status?.runningAtMs ?? 0)
    if (nowMs - servedAtMs <= REPORT_MS || cluster.hasLostNode) return
    const next = cluster
      .tasks('app')
      .find(task => isWanted(task) && stateOf(task) === TaskState.READY)
    if (!next) return
    if (own.every(({ task }) => overlapped.has(task.id)) && nowMs > next.startAfterMs + START_MS)
      report('waits-again', `${labelOf(next)} waits for a task that its slot has run beside`)
    const nodes = new Map(cluster.nodeIds.map(id => [id, cluster.node(id)]))
    if (!cluster.store.view(tx => serviceFinding(tx, cluster.service('app'), nodes, nowMs)))
      report('silent-wait', `status does not report that ${labelOf(next)} is waiting`)
  }
}
