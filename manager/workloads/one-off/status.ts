import { make } from '../../../proto/codec.ts'
import {
  OneOffStage,
  type OneOffStatus,
  type Service,
  type Task,
  TaskState,
  v1,
} from '../../../proto/index.ts'
import { observedState } from '../../../services/task/task.ts'

/** The exit codes of `docker run` for a command that has no exit code of its own. */
const [FAILED, NOT_EXECUTABLE, NOT_FOUND] = [125, 126, 127]

/** Returns the status of a one-off command for its client. */
export function oneOffStatus({ runs }: Service, task: Task | undefined): OneOffStatus {
  const { container, error = '', reason = '' } = task?.status ?? {}
  const status = (stage: OneOffStage, message = '', exitCode = 0): OneOffStatus =>
    make(v1.OneOffStatus, { stage, message, exitCode, containerId: container?.containerId ?? '' })
  const state = task ? observedState(task) : TaskState.NEW
  const run = runs?.ended.at(-1)
  if (!run) {
    // A task can have ended, even without a container, before its run's result is recorded.
    if (task?.status?.runningAtMs) return status(OneOffStage.ONE_OFF_RUNNING)
    if (state === TaskState.READY || state === TaskState.STARTING)
      return status(OneOffStage.ONE_OFF_READY)
    const activity =
      state === TaskState.PREPARING ? 'pulling the image and preparing the container' : ''
    return status(OneOffStage.ONE_OFF_PREPARING, task?.explanation?.summary || error || activity)
  }
  if (run.completed > 0) return status(OneOffStage.ONE_OFF_EXITED)
  // The run's record has no exit code if the managers ended the run, and its error is shortened.
  const isOwnError = error !== '' && error.startsWith(run.error)
  const isOom = reason === 'oom' || reason === 'node-memory'
  const wasKilled = isOom || container?.signal === 'SIGKILL'
  if (isOwnError && run.exitCode !== 0 && (reason === 'exit' || isOom))
    return status(OneOffStage.ONE_OFF_EXITED, wasKilled ? error : '', run.exitCode)
  if (!isOwnError) return status(OneOffStage.ONE_OFF_FAILED, run.error, FAILED)
  const exitCode = [NOT_EXECUTABLE, NOT_FOUND].includes(run.exitCode) ? run.exitCode : FAILED
  return status(OneOffStage.ONE_OFF_FAILED, error, exitCode)
}
