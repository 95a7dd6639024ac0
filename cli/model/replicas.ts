import type { Service, Task } from '../../proto/index.ts'
import { nodeName } from '../../services/kinds/object-names.ts'
import { holdsResources, isDesired } from '../../services/task/task.ts'
import { isUnreachable, type NodesById, type ReplicaCount } from '../../services/status/replicas.ts'
import { elapsedText } from '../output/ago.ts'
import { shortId } from './lookup.ts'

/** Formats a replica count as Docker does: `3/3`, `3/6 (max 2 per node)`, `0/1 (3/5 completed)`. */
export function replicasText(service: Service, count: ReplicaCount): string {
  const base = `${count.running}/${count.desired}`
  const spec = service.spec
  if (service.stopped) return `${base} (stopped)`
  if (spec?.mode === 'replicatedJob') {
    return `${base} (${count.completed}/${count.completions} completed)`
  }
  if (spec?.mode === 'globalJob') return `${base} (${count.completed} completed)`
  const perNode = spec?.task?.placement?.maxReplicasPerNode ?? 0
  return perNode > 0 ? `${base} (max ${perNode} per node)` : base
}

/** For display after `3/3`: ` (auto 2-10)`. Empty if the service is not autoscaled. */
export function autoscaleDetail({ spec }: Service): string {
  if (!spec?.autoscale) return ''
  const { min, max, suspended } = spec.autoscale
  return ` (auto ${min}-${max}${suspended ? ', suspended' : ''})`
}

/**
 * Describes the tasks that are not known to be running, for display after `1/3`: ` running · 1
 * unknown (n2 unresponsive for 40 s) · 1 pending`. Empty if all tasks are running.
 */
export function replicaDetail(
  { unknown, starting, pending }: ReplicaCount,
  tasks: readonly Task[],
  nodes: NodesById,
  nowMs: number,
): string {
  const parts = [
    ...(unknown > 0 ? [`${unknown} unknown (${unresponsiveNodes(tasks, nodes, nowMs)})`] : []),
    ...(starting > 0 ? [`${starting} starting`] : []),
    ...(pending > 0 ? [`${pending} pending`] : []),
  ]
  return parts.length === 0 ? '' : [' running', ...parts].join(' · ')
}

function unresponsiveNodes(tasks: readonly Task[], nodes: NodesById, nowMs: number): string {
  const assigned = tasks.filter(task => isDesired(task) && holdsResources(task))
  return [...new Set(assigned.map(task => task.nodeId))]
    .filter(id => isUnreachable(nodes.get(id)))
    .map(id => {
      const node = nodes.get(id)
      const sinceMs = node?.status?.sinceMs ?? 0
      const elapsed = sinceMs === 0 ? '' : ` for ${elapsedText(nowMs - sinceMs)}`
      return `${node ? nodeName(node) : shortId(id)} unresponsive${elapsed}`
    })
    .join(', ')
}
