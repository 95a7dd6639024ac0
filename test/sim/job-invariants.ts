// Job invariants that must hold at every version of the store.
import { type Service, type Task, TaskState } from '../../proto/index.ts'
import { isRunnable, isDesired, observedState } from '../../services/task/task.ts'

/**
 * Checks that a job runs no more tasks concurrently than allowed, that each task has a separate
 * slot, and that all tasks belong to one iteration.
 */
export function brokenJob(service: Service, tasks: Iterable<Task>): string | undefined {
  const { spec } = service
  if (spec?.mode !== 'replicatedJob') return undefined
  const { maxConcurrent, totalCompletions } = spec.replicatedJob
  const iteration = service.jobStatus?.iteration ?? 0
  const all = [...tasks].filter(task => task.serviceId === service.id)
  const own = all.filter(isDesired)
  const loose = own.filter(
    task =>
      task.desiredState === TaskState.COMPLETE &&
      task.jobIteration === iteration &&
      isRunnable(task),
  )
  if (loose.length > maxConcurrent)
    return `${loose.length} tasks may run at a time, not ${maxConcurrent}`
  const begun = new Set(own.filter(task => task.jobIteration === iteration).map(({ slot }) => slot))
  for (const task of all) if (observedState(task) === TaskState.COMPLETE) begun.delete(task.slot)
  if (begun.size > maxConcurrent) return `${begun.size} slots are under way, not ${maxConcurrent}`
  const outside = own.find(task => task.slot < 1 || task.slot > totalCompletions)
  if (outside && outside.jobIteration === iteration) return `a task in slot ${outside.slot}`
  // A slot may also have one standby, for a task whose node is down.
  const live = own.filter(isRunnable)
  const slots = new Set(live.map(task => `${task.jobIteration}/${task.slot}/${task.desiredState}`))
  if (slots.size < live.length) return 'two tasks of one slot are wanted'
  return undefined
}
