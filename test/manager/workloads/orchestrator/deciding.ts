// Test helpers that run one orchestrator decision for a service.
import {
  type Node,
  NodeAvailability,
  NodeState,
  type Service,
  type Task,
  TaskState,
  v1,
} from '../../../../proto/index.ts'
import type {
  ReconcilePlan,
  ReconcileInput,
} from '../../../../manager/workloads/orchestrator/plan.ts'
import { NO_FACTS } from '../../../../manager/workloads/orchestrator/facts.ts'
import { reconcile } from '../../../../manager/workloads/orchestrator/reconcile.ts'
import { make } from '../../../../proto/codec.ts'
import { aNode } from '../../world.ts'

export const NOW = 10_000_000
let made = 0

/** The input for a service that has no data, group, dependencies or sidecars. */
export const UNDISTURBED = {
  ...NO_FACTS,
  ledForMs: Infinity,
  defaultLogDriver: null,
  sidecars: [],
  unfitIds: new Set<string>(),
  isServed: () => true,
  roomFor: () => 'none',
  portConflict: () => undefined,
  groupObstacle: () => undefined,
} satisfies Partial<ReconcileInput>

/**
 * Returns the orchestrator's plan for a service.
 * @param isServed whether every node lists the task as ready
 */
export function decide(
  service: Service,
  tasks: readonly Task[],
  nodes: readonly Node[],
  nowMs = NOW,
  isServed: (task: Task) => boolean = () => true,
): ReconcilePlan {
  return reconcile({ ...situationOf(service, tasks, nodes), nowMs, isServed })
}

/**
 * Builds the orchestrator's input for a cluster in which every node has all tasks in its endpoint
 * tables.
 */
export function situationOf(
  service: Service,
  tasks: readonly Task[],
  nodes: readonly Node[],
): ReconcileInput {
  return {
    ...UNDISTURBED,
    service,
    tasks,
    nodes: new Map(nodes.map(node => [node.id, node])),
    dataHomeIds: new Set(tasks.map(({ id }) => id)),
    nowMs: NOW,
    newId: () => `new-${made++}`,
    nextOrder: () => 1_000_000 + made++,
  }
}

/** Returns the tasks after the plan is applied. */
export function apply(tasks: readonly Task[], plan: ReconcilePlan): Task[] {
  const updated = new Map(plan.updated.map(task => [task.id, task]))
  return [...tasks.map(task => updated.get(task.id) ?? task), ...plan.created]
}

/** Returns the decision that follows once the tasks of the first one are prepared on a node. */
export function decideWhenPrepared(
  service: Service,
  tasks: readonly Task[],
  nodes: readonly Node[],
  nodeId = 'n1',
): ReconcilePlan {
  const plan = decide(service, tasks, nodes)
  const status = make(v1.TaskStatus, { state: TaskState.READY })
  const created = plan.created.map(task => ({ ...task, nodeId, status }))
  return decide(plan.service ?? service, apply(tasks, { ...plan, created }), nodes)
}

/** Two healthy nodes, one lost node and one drained node. */
export const NODES = [
  aNode('n1'),
  aNode('n2'),
  aNode('n3', { status: { state: NodeState.DOWN } }),
  aNode('n4', { spec: { annotations: { name: 'n4' }, availability: NodeAvailability.DRAIN } }),
]
