// A job does its work once: a slot of a run gets a second container only after the first has
// failed, or when its node was DOWN and the result is unknown.
import { type Node, NodeState, type Task } from '../../proto/index.ts'
import { isJobTask, taskName } from '../../services/model/task.ts'
import type { FakeContainer } from '../support/fake-executor.ts'
import type { Host } from './host.ts'
import type { Invariants } from './invariants.ts'

interface Begun {
  readonly host: Host
  readonly life: unknown
  readonly task: Task
  readonly container: FakeContainer
}

export class SecondRuns {
  readonly #invariants: Invariants
  readonly #fail: (what: string) => void
  /** Containers that have started, by run and slot. */
  readonly #begun = new Map<string, Begun[]>()
  /** The latest moment at which the node was DOWN, monotonic ms. */
  readonly #downMs = new Map<string, number>()
  /** When containers were told to stop, monotonic ms. */
  readonly #stoppedMs = new Map<string, number>()
  /** Ids of the tasks of jobs. */
  readonly #jobTasks = new Set<string>()
  /** Number of second containers. */
  count = 0

  constructor(invariants: Invariants, fail: (what: string) => void) {
    this.#invariants = invariants
    this.#fail = fail
  }

  /** @param nowMs monotonic, as the times of containers */
  node(before: Node | undefined, after: Node | undefined, nowMs: number): void {
    if (!before) return
    // A removed node never reports again, even about a container that its engine starts later.
    if (!after) this.#downMs.set(before.id, Infinity)
    else if (before.status?.state === NodeState.DOWN || after.status?.state === NodeState.DOWN)
      this.#downMs.set(before.id, nowMs)
  }

  task(task: Task | undefined): void {
    if (task && isJobTask(task)) this.#jobTasks.add(task.id)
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
    const first = begun.find(other => !this.#mayHaveFailed(other))
    if (first)
      this.#fail(
        `${taskName(task)} (${task.id}) does the work of ${first.task.id} on ${first.task.nodeId}, which ${first.container.phase === 'running' ? 'is at it' : 'has done it'}`,
      )
  }

  /**
   * A container that ends after its stop signal may have been interrupted. An agent that restarts
   * meanwhile has no record of the signal.
   */
  #mayHaveFailed({ host, life, task, container }: Begun): boolean {
    if (container.phase === 'exited' && container.exitCode !== 0) return true
    if ((this.#downMs.get(task.nodeId) ?? -Infinity) >= container.startedMs) return true
    // Somebody else removed it while it ran.
    const isThere = host.engine.containers.get(task.id) === container
    if (container.phase === 'running' && !isThere) return true
    const isOver = container.phase === 'exited'
    return (
      isOver &&
      (container.endedMs >= (this.#stoppedMs.get(task.id) ?? Infinity) || host.life !== life)
    )
  }
}
