// Checks the end of a run: every service has converged, or the user can see why it has not.
import { type Service, TaskState, UpdateState } from '../../../proto/index.ts'
import { serviceFinding } from '../../../services/status/services.ts'
import type { CaseStage } from '../causes.ts'
import type { SmallCluster } from '../cluster.ts'
import { checkFallback } from './fallback.ts'
import {
  type ReportViolation,
  isApp,
  isCurrent,
  isDrained,
  isUp,
  isWanted,
  labelOf,
  qualifies,
  slotOf,
} from './facts.ts'

export interface EndExpectation {
  /** Nothing is in the way of "app", so no reason excuses it. */
  readonly converges: boolean
  /** The update of "app" is broken, and there is room for the revision before it. */
  readonly fallsBack: boolean
  readonly keepsSpread: boolean
  /** A service whose revision never works, and which must leave the others their room. */
  readonly broken: string | undefined
}

/** Returns a line about each service. */
export function checkEnd(
  stage: CaseStage,
  expected: EndExpectation,
  report: ReportViolation,
): readonly string[] {
  const { cluster } = stage
  checkSlots(stage, expected, report)
  if (expected.fallsBack) checkFallback(stage, report)
  for (const { level, message, fields } of cluster.log.lines)
    if (level === 'error') report('logged-error', `${message} ${JSON.stringify(fields)}`)
  return cluster.store
    .view(tx => tx.list('service'))
    .map(service => {
      const name = service.spec?.annotations?.name ?? ''
      const difference = differenceOf(cluster, service, name)
      if (!difference) return `${name} has converged`
      const reason = visibleReason(cluster, service, name)
      const text = `${name}: ${difference} (${reason || 'no reason'})`
      if (isApp(name) && expected.converges) report('stalled', text)
      else if (expected.broken && !name.startsWith(expected.broken))
        report('room-not-returned', text)
      else if (!reason) report('unexplained', text)
      return text
    })
}

function checkSlots(
  { cluster, shape }: CaseStage,
  expected: EndExpectation,
  report: ReportViolation,
): void {
  const tasks = cluster.tasks('app')
  const failures =
    cluster.containers().filter(({ state }) => state >= TaskState.FAILED).length +
    Number(cluster.hasLostNode)
  if (shape.maxAttempts && failures < shape.maxAttempts && !tasks.some(isWanted))
    report('attempts', `app is given up after ${failures} failures`)
  if (
    shape.hasLocalData &&
    !tasks.some(task => task.slot === 1 && task.desiredState < TaskState.REMOVE)
  )
    report('data-slot-removed', 'the first slot, which has the data, is gone')
  const counts = cluster.nodeIds.map(
    id => tasks.filter(task => isUp(task) && task.nodeId === id).length,
  )
  // Start-first outranks the spread if only one node has room for a second task.
  const evictsForRoom = shape.startsFirst && shape.priority
  if (expected.keepsSpread && !evictsForRoom && Math.max(...counts) > 1)
    report('spread', `the replicas end as ${counts.join('/')}`)
}

/** How the containers differ from the spec, or '' if they do not. */
function differenceOf(cluster: SmallCluster, service: Service, name: string): string {
  const { spec, jobStatus, updateStatus } = service
  const eligible = cluster.nodeIds.filter(id => {
    const node = cluster.node(id)
    return !cluster.agent(id)?.isLost && !isDrained(node) && qualifies(node, spec?.task)
  })
  if (eligible.length === 0) return 'no node is eligible'
  if (spec?.mode === 'replicatedJob' || spec?.mode === 'globalJob') {
    const wanted = spec.mode === 'globalJob' ? eligible.length : spec.replicatedJob.totalCompletions
    const { length } = cluster
      .containers()
      .filter(
        ({ state, task }) =>
          state === TaskState.COMPLETE && task.jobIteration === (jobStatus?.iteration ?? 0),
      )
    return length < wanted ? `${length} of ${wanted} tasks have completed` : ''
  }
  const running = cluster
    .processes()
    .filter(({ task, state }) => task.serviceName === name && state === TaskState.RUNNING)
    .map(({ task }) => task)
  const stray = running.find(task => !isCurrent(task, service) || !eligible.includes(task.nodeId))
  if (stray) return `${labelOf(stray)} has not been replaced`
  const replicas = spec?.mode === 'replicated' ? spec.replicated.replicas : eligible.length
  const perNode = spec?.task?.placement?.maxReplicasPerNode || Infinity
  const wanted = Math.min(replicas, perNode * eligible.length)
  if (running.length !== wanted || new Set(running.map(slotOf)).size !== wanted)
    return `${running.length} of ${wanted} tasks are running`
  const isUpdating =
    updateStatus?.state === UpdateState.UPDATING ||
    updateStatus?.state === UpdateState.ROLLBACK_STARTED
  return isUpdating && wanted === replicas ? 'the update does not end' : ''
}

/** What `skein status`, the update message or `service ps` gives as the reason. */
function visibleReason(cluster: SmallCluster, service: Service, name: string): string {
  const nodes = new Map(cluster.nodeIds.map(id => [id, cluster.node(id)]))
  const finding = cluster.store.view(tx => serviceFinding(tx, service, nodes, cluster.clock.now()))
  if (finding) return finding.message
  const message = service.updateStatus?.message ?? ''
  if (/wait|paused/.test(message)) return message
  // The error of a task that has since been replaced successfully explains nothing.
  const tasks = cluster.tasks(name)
  const failed = tasks.findLast(
    task =>
      task.status?.error &&
      !tasks.some(
        other =>
          slotOf(other) === slotOf(task) && other.createdOrder > task.createdOrder && isUp(other),
      ),
  )
  return failed?.status?.error ?? ''
}
