// Applies the managers' changes to a task that the node already has.
import type { Task } from '../../proto/index.ts'
import { equal } from '../../runtime/equal.ts'
import type { Controller } from '../executor/types.ts'

export type AssignedTaskUpdate = Pick<Task, 'desiredState' | 'leaving'> & Partial<Task>

/** Returns the same task if nothing changes. The controller is told about what concerns it. */
export function applyUpdate(
  before: Task,
  update: AssignedTaskUpdate,
  controller: Controller,
): Task {
  const {
    desiredState,
    leaving,
    networks,
    spared = before.spared,
    priority = before.priority,
  } = update
  let task = before
  const { refreshedAtMs = 0, specVersion = 0, spec = null } = update
  if (refreshedAtMs > 0 && specVersion !== before.specVersion && controller.amend) {
    task = { ...task, spec, specVersion, refreshedAtMs }
    controller.amend(task)
  }
  if (networks && controller.rewire && !equal(networks, before.networks)) {
    task = { ...task, networks }
    controller.rewire(networks)
  }
  if (update.storage?.keepsVolumes && !before.storage?.keepsVolumes) {
    task = { ...task, storage: update.storage }
    controller.keepVolumes?.()
  }
  if (spared !== before.spared) task = { ...task, spared }
  if (priority !== before.priority) task = { ...task, priority }
  if (desiredState > before.desiredState) task = { ...task, desiredState }
  if (leaving?.withdrawnAtMs !== before.leaving?.withdrawnAtMs) task = { ...task, leaving }
  return task
}
