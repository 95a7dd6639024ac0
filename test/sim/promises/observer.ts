// What the promise checkers observe: running containers, working links and lasting conditions.
import type { Task } from '../../../proto/index.ts'
import { taskName } from '../../../services/task/task.ts'
import type { World } from '../cluster.ts'
import type { Host } from '../host.ts'

/** Reports a broken promise. */
export type ReportViolation = (evidence: string) => void

/** A running container, with the task from which its agent created it. */
export interface Replica {
  readonly host: Host
  readonly task: Task
}

export function replicaOf(host: Host, taskId: string): Replica | undefined {
  if (host.engine.containers.get(taskId)?.phase !== 'running') return undefined
  const task = host.engine.preparedTasks.get(taskId)
  return task && { host, task }
}

export function runningReplicas({ hosts }: World): readonly Replica[] {
  return hosts.flatMap(host =>
    [...host.engine.containers.keys()].flatMap(id => replicaOf(host, id) ?? []),
  )
}

export function describeReplica({ host, task }: Replica): string {
  return `task ${taskName(task)} (${task.id}) on ${host.id}`
}

export function reaches({ network }: World, from: Host, to: Host): boolean {
  return network.passes(from.id, to.id) && network.passes(to.id, from.id)
}

/**
 * Measures how long conditions last. It counts samples instead of reading the clock, so that time
 * during which the whole cluster is suspended is not included.
 */
export class Durations {
  #previous = new Map<string, number>()
  #current = new Map<string, number>()

  /** Begins the next second. Conditions that were not observed in the last one have ended. */
  advance(): void {
    this.#previous = this.#current
    this.#current = new Map()
  }

  /** Records that the condition holds. @returns for how many seconds it has held */
  observe(condition: string): number {
    const seconds = (this.#previous.get(condition) ?? -1) + 1
    this.#current.set(condition, seconds)
    return seconds
  }
}
