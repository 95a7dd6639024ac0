import { type Node, NodeState, type Task, TaskState } from '../../../proto/index.ts'
import { isDesired, observedState } from '../../../services/task/task.ts'
import { isUpdating } from '../../../services/release/update.ts'
import type { ReconcilePlan, ReconcileInput } from './plan.ts'
import { isStopped } from './slots.ts'
import { desiredReplicas } from '../../../services/service/service.ts'
import { isDrainedFor } from '../../../services/node/node.ts'
import { hasMovedPort } from '../../../services/routes/moving.ts'

/** The empty plan, used for a service that needs no changes. */
export const NO_CHANGES: ReconcilePlan = {
  created: [],
  updated: [],
  replacedBy: new Map(),
  service: undefined,
  rolledBack: false,
  dueAtMs: undefined,
  awaitsTables: false,
  causes: [],
}

/**
 * Whether a replicated service has exactly one up-to-date task in each slot and none of them needs
 * attention, so that `reconcile` would return an empty plan. Most reconciliations are triggered by
 * a task starting and can return after this check, which is much cheaper than planning.
 */
export function isSettled(
  input: Pick<ReconcileInput, 'service' | 'tasks' | 'nodes' | 'unfitIds'>,
): boolean {
  const { service, tasks, nodes } = input
  const { spec, meta } = service
  if (service.stopped || service.watch) return false
  if (spec?.mode !== 'replicated' || service.rollout?.number || isUpdating(service)) return false
  const [slots, filled] = [new Set<number>(), new Set<number>()]
  for (const task of tasks) {
    if (task.desiredState < TaskState.REMOVE) slots.add(task.slot)
    if (!isDesired(task)) {
      if (!isStopped(task)) return false
      continue
    }
    if (filled.has(task.slot) || task.specVersion !== meta?.specVersion) return false
    if (!isUndisturbed(task, nodes.get(task.nodeId)) || input.unfitIds.has(task.id)) return false
    if (service.keptVolumes && !task.storage?.keepsVolumes) return false
    if (hasMovedPort(task, service)) return false
    filled.add(task.slot)
  }
  const replicas = desiredReplicas(spec, service.scaling)
  return filled.size === replicas && slots.size === replicas
}

/** Whether the task is running or starting, and has no reason to leave its node. */
function isUndisturbed(task: Task, node: Node | undefined): boolean {
  if (task.desiredState !== TaskState.RUNNING || observedState(task) > TaskState.RUNNING)
    return false
  if (task.move !== null || task.joinedTaskId !== '' || task.refreshedAtMs !== 0) return false
  if (task.groupWait || task.displaced) return false
  if (task.nodeId === '') return true
  const state = node?.status?.state ?? NodeState.DOWN
  if (state === NodeState.DOWN || state === NodeState.UNABLE) return false
  return !isDrainedFor(node, task.serviceId)
}
