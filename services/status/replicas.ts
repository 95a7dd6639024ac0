// The replica counts that the CLI, the console, the Docker API and the metrics report.
import type { ConsoleTaskRow } from '../../proto/console.ts'
import { type Node, NodeState, type Service, type Task, TaskState } from '../../proto/index.ts'
import { isUnresponsiveNode } from '../node/node.ts'
import { desiredReplicas, isJob } from '../service/service.ts'
import { observedState } from '../task/task.ts'

export interface ReplicaCount {
  /** Tasks that should be running and are, excluding unhealthy and unknown ones. */
  readonly running: number
  /** As in Docker, a replicated job reports its concurrency, even after it has finished. */
  readonly desired: number
  /** Tasks that should be running and have not terminated. */
  readonly active: number
  /** Active tasks on unreachable nodes. Swarm counts them as running, so it can show 8/6. */
  readonly unknown: number
  readonly starting: number
  readonly pending: number
  /** The completed tasks of a job's current run. */
  readonly completed: number
  /** The number of tasks that a job's run must complete. */
  readonly completions: number
}

type CountedService = Pick<Service, 'spec' | 'jobStatus' | 'stopped' | 'scaling'>
type CountedTask = Pick<ConsoleTaskRow, 'nodeId' | 'state' | 'desired' | 'iteration' | 'health'>
export type NodesById = ReadonlyMap<string, Node>

/** Whether the last reported states of the node's tasks may be outdated. */
export function isUnreachable(node: Node | undefined): boolean {
  return isUnresponsiveNode(node) || node?.status?.state === NodeState.DISCONNECTED
}

/** @param tasks the service's own tasks */
export function countReplicas(
  service: CountedService,
  tasks: readonly Task[],
  nodes: NodesById,
): ReplicaCount {
  const rows = tasks.map(task => ({
    nodeId: task.nodeId,
    state: observedState(task),
    desired: task.desiredState,
    iteration: task.jobIteration,
    health: task.status?.container?.health ?? '',
  }))
  return countReplicaRows(service, rows, nodes)
}

/** Like countReplicas(), for the rows that the console has instead of tasks. */
export function countReplicaRows(
  { spec, jobStatus, stopped, scaling }: CountedService,
  all: readonly CountedTask[],
  nodes: NodesById,
): ReplicaCount {
  const job = spec !== null && isJob(spec)
  const tasks = job ? all.filter(task => task.iteration === (jobStatus?.iteration ?? 0)) : all
  const wanted = tasks.filter(task => task.desired <= TaskState.COMPLETE)
  const active = wanted.filter(({ state }) => state <= TaskState.RUNNING)
  const assigned = active.filter(({ state }) => state >= TaskState.ASSIGNED)
  const known = assigned.filter(({ nodeId }) => !isUnreachable(nodes.get(nodeId)))
  const started = known.filter(({ state }) => state === TaskState.RUNNING)
  const completed = job ? tasks.filter(({ state }) => state === TaskState.COMPLETE).length : 0
  // During an update, a global service may have two tasks on a node.
  const nodeCount = new Set((job ? active : wanted).map(({ nodeId }) => nodeId)).size
  const requested = spec ? desiredReplicas(spec, scaling) : 1
  const concurrent = spec?.mode === 'replicatedJob' ? spec.replicatedJob.maxConcurrent : requested
  return {
    running: started.filter(({ health }) => health !== 'unhealthy').length,
    desired: stopped ? 0 : (concurrent ?? nodeCount),
    active: active.length,
    unknown: assigned.length - known.length,
    starting: known.length - started.length,
    pending: active.length - assigned.length,
    completed,
    completions: job ? (requested ?? completed + nodeCount) : 0,
  }
}
