import type { Task } from '../../proto/index.ts'
import type { LoopContext } from '../../runtime/loop.ts'
import type { Controller } from '../executor/types.ts'
import type { TaskAction } from './step.ts'

export interface TaskManagerDeps extends LoopContext {
  readonly controller: Controller
  /**
   * Returns a user-facing description of what the task is waiting for, or an empty string if it can
   * start now.
   */
  waitsFor?(): string
  /** Called with the updated task whenever its status changes. */
  onStatus(task: Task): void
  /** Called after a successful action, with its duration. */
  onPhase(action: TaskAction, seconds: number): void
}
