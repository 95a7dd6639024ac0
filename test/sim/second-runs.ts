// Checks that a job does its work only once. Within one job run, a slot may start a second
// container only if the first container failed, or if the result of either task is unknown because
// its node was lost.
import { type Node, NodeState, type Task } from '../../proto/index.ts'
import { isJobTask, isTerminal, observedState, taskName } from '../../services/task/task.ts'
import type { FakeContainer } from '../support/fake-executor.ts'
import type { Host } from './host.ts'
import type { Invariants } from './invariants.ts'

type Stored = Pick<Invariants, 'tasks' | 'nodes'>

interface Begun {
  readonly host: Host
  readonly life: unknown
  readonly task: Task
  readonly container: FakeContainer
}

export class SecondRuns {
  readonly #invariants: Stored
  readonly #fail: (what: string) => void
  /** Containers that have started, keyed by job run and slot. */
  readonly #begun = new Map<string, Begun[]>()
  /** Tasks that had not finished when their node was marked DOWN or removed. */
  readonly #lost = new Set<string>()
  /** The time at which each container was asked to stop, in monotonic milliseconds. */
  readonly #stoppedMs = new Map<string, number>()
  /** IDs of all job tasks. */
  readonly #jobTasks = new Set<string>()
  /** Number of containers that were not the first to start in their slot during a job run. */
  count = 0

  constructor(invariants: Stored, fail: (what: string) => void) {
    this.#invariants = invariants
    this.#fail = fail
  }

  node(before: Node | undefined, after: Node | undefined): void {
    if (!before || !isLost(after)) return
    for (const task of this.#invariants.tasks.values())
      if (task.nodeId === before.id) this.task(task)
  }

  task(task: Task | undefined): void {
    if (!task) return
    if (isJobTask(task)) this.#jobTasks.add(task.id)
    const isOpen = task.nodeId !== '' && !isTerminal(observedState(task))
    if (isOpen && isLost(this.#invariants.nodes.get(task.nodeId))) this.#lost.add(task.id)
  }

  stops(taskId: string, nowMs: number): void {
    if (!this.#stoppedMs.has(taskId)) this.#stoppedMs.set(taskId, nowMs)
  }

  runs(host: Host, taskId: string): void {
    const container = host.engine.containers.get(taskId)
    const task = this.#invariants.tasks.get(taskId)
    if (container?.phase !== 'running' || !task || !this.#jobTasks.has(taskId) || task.slot === 0)
      return
    const key = `${task.serviceId}/${task.jobIteration}/${task.slot}`
    const begun = this.#begun.get(key) ?? []
    if (begun.some(other => other.container === container)) return
    this.#begun.set(key, [...begun, { host, life: host.life, task, container }])
    if (begun.length > 0) this.count += 1
    // A node that was considered lost may start its container late, even after the replacement task
    // has finished.
    if (this.#lost.has(taskId)) return
    const first = begun.find(other => !this.#mayHaveFailed(other))
    if (first)
      this.#fail(
        `${taskName(task)} (${task.id}) does the work of ${first.task.id} on ${first.task.nodeId}, which ${first.container.phase === 'running' ? 'is at it' : 'has done it'}`,
      )
  }

  /**
   * A container that exits after its stop signal may have been interrupted. An agent that restarts
   * between the signal and the exit has no record of the signal.
   */
  #mayHaveFailed({ host, life, task, container }: Begun): boolean {
    if (container.phase === 'exited' && container.exitCode !== 0) return true
    if (this.#lost.has(task.id)) return true
    // Check whether the container was removed externally while it was running.
    const isThere = host.engine.containers.get(task.id) === container
    if (container.phase === 'running' && !isThere) return true
    const isOver = container.phase === 'exited'
    return (
      isOver &&
      (container.endedMs >= (this.#stoppedMs.get(task.id) ?? Infinity) || host.life !== life)
    )
  }
}

function isLost(node: Node | undefined): boolean {
  return node === undefined || node.status?.state === NodeState.DOWN
}
