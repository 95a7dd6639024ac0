// Selects the task whose container a service name (`web`) or slot name (`db.1`) refers to.
import { type Task, TaskState } from '../../proto/index.ts'
import { isObjectName } from '../kinds/names.ts'
import { byAge, isDesired, isTerminal, observedState } from './task.ts'

/**
 * Returns the service in a slot name, or undefined if the name has a different form. A slot is
 * named `SERVICE.NUMBER`, or `SERVICE.NODE_ID` in a global service.
 */
export function serviceOfSlot(name: string): string | undefined {
  const [, service = ''] = /^([^.]+)\.[0-9a-z]+$/.exec(name) ?? []
  return isObjectName(service) ? service : undefined
}

export function containerIdOf(task: Task): string {
  return task.status?.container?.containerId ?? ''
}

/** Whether the task's container has been started and has not exited. It may not be healthy yet. */
export function hasStartedContainer(task: Task): boolean {
  const state = observedState(task)
  return containerIdOf(task) !== '' && state >= TaskState.STARTING && !isTerminal(state)
}

/**
 * Selects one of the tasks that have a container. Running tasks are preferred, then the lowest
 * slot, then the newest task. If no task is running, the one that ran last is selected, so that its
 * logs and files remain accessible.
 */
export function preferredTask(tasks: readonly Task[]): Task | undefined {
  return tasks
    .filter(task => containerIdOf(task) !== '')
    .toSorted((a, b) => rank(a) - rank(b) || a.slot - b.slot || byAge(b, a))[0]
}

function rank(task: Task): number {
  const state = observedState(task)
  if (!hasStartedContainer(task)) return isTerminal(state) ? 3 : 4
  if (!isDesired(task)) return 2
  return state === TaskState.RUNNING ? 0 : 1
}
