// Keeps listing the tasks of services that were removed through this listener. `docker stack rm
// --detach=false` polls in a tight loop and counts the responses that contain a task in a terminal
// state. It stops when that count equals the number of tasks in the latest response (docker/cli
// stack/swarm/remove.go). If a task disappeared in the meantime, the client would poll forever, so
// removed tasks stay in the list for KEEP_MS.
import { type Task, TaskState } from '../../../../proto/index.ts'
import { sleep, type Clock } from '../../../../runtime/clock.ts'
import { isTerminal, observedState } from '../../../../services/task/task.ts'

const KEEP_MS = 60_000
const MAX_KEPT = 2_000
/** Delay added to a response that reports no change, to throttle polling clients. */
const HOLD_MS = 150

export class RemovedTaskCache {
  readonly #clock: Clock
  readonly #kept = new Map<string, { readonly task: Task; readonly untilMs: number }>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Caches the tasks of a service that is being removed, so that they can still be listed. */
  retain(tasks: readonly Task[]): void {
    this.#evictExpired()
    const untilMs = this.#clock.monotonic() + KEEP_MS
    for (const task of tasks.slice(0, MAX_KEPT - this.#kept.size))
      this.#kept.set(task.id, { task, untilMs })
  }

  /**
   * Returns the existing tasks. If the client filters by label, as stack commands do, recently
   * removed tasks are included.
   */
  with(tasks: readonly Task[], byLabel: boolean): readonly Task[] {
    this.#evictExpired()
    if (!byLabel || this.#kept.size === 0) return tasks
    const present = new Set(tasks.map(({ id }) => id))
    const gone = [...this.#kept.values()].filter(({ task }) => !present.has(task.id))
    return [...tasks, ...gone.map(({ task }) => asShutDown(task))]
  }

  /**
   * Returns a recently removed task, because log lines may still refer to it.
   * @throws `error` if no retained task has this ID
   */
  getOrRethrow(id: string, error: unknown): { readonly task: Task } {
    const kept = this.#kept.get(id)
    if (kept === undefined) throw error
    return { task: asShutDown(kept.task) }
  }

  /**
   * Delays a task list response while all tasks of a removed service are still running. This
   * throttles clients that poll in a tight loop.
   */
  async hold(tasks: readonly Task[], signal: AbortSignal): Promise<void> {
    const leaves = tasks.some(({ id }) => this.#kept.has(id))
    if (!leaves || tasks.some(task => isTerminal(observedState(task)))) return
    await sleep(this.#clock, HOLD_MS, signal).catch(() => undefined)
  }

  #evictExpired(): void {
    const nowMs = this.#clock.monotonic()
    for (const [id, { untilMs }] of this.#kept) if (untilMs <= nowMs) this.#kept.delete(id)
  }
}

/** Returns the task's last known state, marked as shut down. */
function asShutDown(task: Task): Task {
  if (!task.status || isTerminal(task.status.state))
    return { ...task, desiredState: TaskState.REMOVE }
  const status = { ...task.status, state: TaskState.SHUTDOWN, message: 'shutdown' }
  return { ...task, desiredState: TaskState.REMOVE, status }
}
