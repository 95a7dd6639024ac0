import type { Task } from '../proto/index.ts'
import type { Clock } from '../runtime/clock.ts'
import { detach } from '../runtime/detach.ts'
import { messageOf } from '../runtime/errors.ts'
import type { Log } from '../runtime/log.ts'
import type { Storage } from './storage.ts'

/** Delay of saveSoon(). Longer than the default monitoring period, whose end is a change too. */
const SOON_MS = 2_000

/**
 * Writes tasks to disk in the background: one write at a time for each task, always of its latest
 * state.
 */
export class TaskJournal {
  readonly #storage: Storage
  readonly #log: Log
  readonly #wanted = new Map<string, Task | 'removed'>()
  readonly #writing = new Map<string, Promise<void>>()
  readonly #delayed = new Map<string, { readonly task: Task; readonly cancel: () => void }>()
  readonly #clock: Clock

  constructor(storage: Storage, log: Log, clock: Clock) {
    this.#storage = storage
    this.#log = log
    this.#clock = clock
  }

  /**
   * Resolves when the task or a newer state of it is on disk. Write errors are only logged: the
   * container of an unwritten task is adopted by its labels once a manager has sent the task again.
   */
  save(task: Task): Promise<void> {
    return this.#want(task.id, task)
  }

  /** Saves the task within two seconds, together with its changes until then. */
  saveSoon(task: Task): void {
    const { id } = task
    const known = this.#delayed.get(id)
    const cancel =
      known?.cancel ??
      this.#clock.after(SOON_MS, () => this.#saveDetached(this.#delayed.get(id)?.task ?? task))
    this.#delayed.set(id, { task, cancel })
  }

  remove(taskId: string): Promise<void> {
    return this.#want(taskId, 'removed')
  }

  /** Resolves when all writes have ended, those of saveSoon() included. */
  async settled(): Promise<void> {
    for (const { task } of this.#delayed.values()) this.#saveDetached(task)
    await Promise.all(this.#writing.values())
  }

  #saveDetached(task: Task): void {
    detach(this.#log, 'task journal', this.save(task))
  }

  #want(id: string, wanted: Task | 'removed'): Promise<void> {
    this.#delayed.get(id)?.cancel()
    this.#delayed.delete(id)
    this.#wanted.set(id, wanted)
    const running = this.#writing.get(id)
    if (running) return running
    const writing = this.#write(id)
    this.#writing.set(id, writing)
    return writing
  }

  async #write(id: string): Promise<void> {
    for (;;) {
      const wanted = this.#wanted.get(id)
      if (wanted === undefined) {
        this.#writing.delete(id)
        return
      }
      this.#wanted.delete(id)
      try {
        if (wanted === 'removed') await this.#storage.removeTask(id)
        else await this.#storage.saveTask(wanted)
      } catch (error) {
        this.#log.error('task cannot be written to disk', { task_id: id, error: messageOf(error) })
      }
    }
  }
}
