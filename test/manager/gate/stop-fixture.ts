import { type StopContext, stopIfSpared, type TaskStop } from '../../../manager/gate/stop.ts'
import type { Task } from '../../../proto/index.ts'

/** Stops a task that is in no group, for any cause. */
export function stopUngrouped(task: Task, stop: TaskStop, context: StopContext): Task {
  const check = { obstacle: () => undefined, servesErrors: false }
  return stopIfSpared(task, stop, context, check) as Task
}
