// What the checkers know about slots. They do not use the product's rules, which they check.
import { type ServiceSpec, type Task, TaskState, UpdateOrder } from '../../proto/index.ts'
import { observedState } from '../../services/task/task.ts'

export function slotOf({ id, serviceId, slot, nodeId }: Task): string {
  return serviceId === '' ? id : `${serviceId}/${slot === 0 ? nodeId : slot}`
}

export function bySlot(tasks: Iterable<Task>): ReadonlyMap<string, readonly Task[]> {
  const slots = new Map<string, Task[]>()
  for (const task of tasks) {
    const slot = slotOf(task)
    slots.set(slot, [...(slots.get(slot) ?? []), task])
  }
  return slots
}

export function serves(task: Task): boolean {
  return task.desiredState <= TaskState.RUNNING && observedState(task) === TaskState.RUNNING
}

/** Whether the task's own spec forbids running it together with another task of its slot. */
export function runsAlone({ spec }: Task, shared: readonly string[] = []): boolean {
  return (
    (spec?.container?.mounts ?? []).some(it => !it.readOnly && !shared.includes(it.source)) ||
    (spec?.networks ?? []).some(({ addresses }) => addresses.length > 0) ||
    (spec?.container?.networkMode ?? '').startsWith('service:')
  )
}

/** Returns the sources on which the spec lets two versions run at once. */
export function sharedSources(spec: ServiceSpec | null | undefined): readonly string[] {
  const written = spec?.task?.container?.mounts.filter(({ readOnly }) => !readOnly) ?? []
  const { order, defaultOrder } = spec?.update ?? {}
  const isDeclared =
    order === UpdateOrder.START_FIRST &&
    defaultOrder !== order &&
    written.every(({ volumeShared }) => volumeShared)
  return isDeclared ? written.map(({ source }) => source) : []
}

export function sharesAddress(a: Task, b: Task): boolean {
  return a.networks.some(({ networkId, address }) =>
    b.networks.some(other => other.networkId === networkId && other.address === address),
  )
}
