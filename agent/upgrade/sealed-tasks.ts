// An agent of release 0.6 does not know the seal, and nothing can prevent its installation. The
// file of a sealed copy's task therefore tells such an agent to stop the task, and has the real
// task in a field that it ignores.
// @see docs/design/clones.md#downgrades
import { codec } from '../../proto/codec.ts'
import { type Task, TaskState, v1 } from '../../proto/index.ts'
import { isSealedTask } from '../../services/seal/constraint.ts'

const tasks = codec(v1.Task)
const savedTasks = codec(v1.SavedTask)

export function encodeSavedTask(task: Task): Uint8Array {
  if (!isSealedTask(task) || task.desiredState >= TaskState.SHUTDOWN) return tasks.encode(task)
  const stopping = { ...task, desiredState: TaskState.SHUTDOWN }
  return Buffer.concat([tasks.encode(stopping), savedTasks.encode({ sealed: task })])
}

export function decodeSavedTask(bytes: Uint8Array): Task {
  return savedTasks.decode(bytes).sealed ?? tasks.decode(bytes)
}
