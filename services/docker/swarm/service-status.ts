import { type Node, type Service, type Task, TaskState } from '../../../proto/index.ts'
import { isUnresponsiveNode } from '../../model/node.ts'
import { isJob } from '../../model/service.ts'
import { isDesired, observedState } from '../../model/task.ts'

/** Task counts of a service, as `docker service ls` shows them (swarmkit ListServiceStatuses). */
export interface ServiceCounts {
  readonly running: number
  readonly desired: number
  /** Completed tasks of a job's current run. */
  readonly completed: number
}

/** Returns the task counts by service ID. Tasks on unresponsive nodes do not count as running. */
export function countTasks(
  services: readonly Service[],
  tasks: readonly Task[],
  nodes: readonly Node[],
): ReadonlyMap<string, ServiceCounts> {
  const lost = new Set(nodes.filter(isUnresponsiveNode).map(({ id }) => id))
  const byService = new Map<string, Task[]>(services.map(({ id }) => [id, []]))
  for (const task of tasks) byService.get(task.serviceId)?.push(task)
  return new Map(
    services.map(service => [service.id, count(service, byService.get(service.id) ?? [], lost)]),
  )
}

function count(service: Service, all: readonly Task[], lost: ReadonlySet<string>): ServiceCounts {
  const { spec, jobStatus } = service
  const job = spec !== null && isJob(spec)
  const tasks = job ? all.filter(task => task.jobIteration === (jobStatus?.iteration ?? 0)) : all
  const of = (test: (task: Task) => boolean): number => tasks.filter(test).length
  const isComplete = (task: Task): boolean => observedState(task) === TaskState.COMPLETE
  return {
    running: of(
      task =>
        observedState(task) === TaskState.RUNNING && isDesired(task) && !lost.has(task.nodeId),
    ),
    desired: desiredOf(
      service,
      of(task => isDesired(task) && !isComplete(task)),
    ),
    completed: job ? of(isComplete) : 0,
  }
}

/**
 * Returns the desired task count. For a replicated job this is its concurrency, and for a global
 * service it depends on the eligible nodes.
 */
function desiredOf({ spec }: Service, wanted: number): number {
  if (spec?.mode === 'replicated') return spec.replicated.replicas
  if (spec?.mode === 'replicatedJob') return spec.replicatedJob.maxConcurrent
  return wanted
}
