import type { Task } from '../proto/index.ts'
import type { Clock } from '../runtime/clock.ts'
import { detach } from '../runtime/detach.ts'
import { messageOf } from '../runtime/errors.ts'
import type { Log } from '../runtime/log.ts'
import type { Storage } from './storage.ts'

/**
 * How long saveSoon() waits. The delay is longer than the default monitoring period, so that the
 * status change at the end of that period is included in the same write.
 */
const SOON_MS = 2_000

/**
 * Writes tasks to disk in the background. Each task has at most one write in progress, and only its
 * latest state is written.
 */
export class TaskJournal {
  readonly #storage: Storage
  readonly #log: Log
  readonly #pending = new Map<string, Task | 'removed'>()
  readonly #writing = new Map<string, Promise<void>>()
  readonly #delayed = new Map<string, { readonly task: Task; readonly cancel: () => void }>()
  readonly #clock: Clock

  constructor(storage: Storage, log: Log, clock: Clock) {
    this.#storage = storage
    this.#log = log
    this.#clock = clock
  }

  /**
   * Resolves when this state of the task, or a newer one, is on disk. Write errors are only logged,
   * because the agent can still adopt an unsaved task's container by its labels when a manager
   * sends the task again.
   */
  save(task: Task): Promise<void> {
    return this.#enqueue(task.id, task)
  }

  /** Saves the task within two seconds, including any changes made in the meantime. */
  saveSoon(task: Task): void {
    const { id } = task
    const known = this.#delayed.get(id)
    const cancel =
      known?.cancel ??
      this.#clock.after(SOON_MS, () => this.#saveDetached(this.#delayed.get(id)?.task ?? task))
    this.#delayed.set(id, { task, cancel })
  }

  remove(taskId: string): Promise<void> {
    return this.#enqueue(taskId, 'removed')
  }

  /** Resolves when all writes have finished, including those scheduled by saveSoon(). */
  async settled(): Promise<void> {
    for (const { task } of this.#delayed.values()) this.#saveDetached(task)
    await Promise.all(this.#writing.values())
  }

  #saveDetached(task: Task): void {
    detach(this.#log, 'task journal', this.save(task))
  }

  #enqueue(id: string, pending: Task | 'removed'): Promise<void> {
    this.#delayed.get(id)?.cancel()
    this.#delayed.delete(id)
    this.#pending.set(id, pending)
    return this.#writing.getOrInsertComputed(id, () => this.#write(id))
  }

  async #write(id: string): Promise<void> {
    for (;;) {
      const pending = this.#pending.get(id)
      if (pending === undefined) {
        this.#writing.delete(id)
        return
      }
      this.#pending.delete(id)
      try {
        if (pending === 'removed') await this.#storage.removeTask(id)
        else await this.#storage.saveTask(pending)
      } catch (error) {
        this.#log.error('failed to save task to disk', { task_id: id, error: messageOf(error) })
      }
    }
  }
}
