// A backup that stops a task is no reason to update it. The update may be paused, or waiting for a
// revision that cannot start, so the slot returns with the revision that was stopped.
import type { Service, Task } from '../../../proto/index.ts'
import { isDirty } from '../../../services/model/outdated.ts'
import { isFailure } from '../../../services/model/restart.ts'
import { stopFirstCause } from '../../../services/model/stop-cause.ts'
import { appliedAtMs, byAge } from '../../../services/model/task.ts'
import type { ReconcileInput } from './plan.ts'

/** Returns the service as it was for each outdated slot that has not run again since a backup. */
export function revisionsBeforeBackup(
  service: Service,
  { tasks, nodes }: ReconcileInput,
): ReadonlyMap<number, Service> {
  const stopped = tasks
    .filter(task => stopFirstCause(task) === 'backup' && task.slot > 0 && task.status?.runningAtMs)
    // A spec that the user has submitted since then takes precedence.
    .filter(task => (task.meta?.version ?? 0) > (service.meta?.specVersion ?? 0))
    .filter(task => isDirty(task, service, nodes.get(task.nodeId)))
    .filter(task => !tasks.some(next => hasFollowed(task, next)))
  return new Map(stopped.map(task => [task.slot, withRevisionOf(service, task)]))
}

function hasFollowed(task: Task, next: Task): boolean {
  if (next.slot !== task.slot || byAge(task, next) >= 0) return false
  const hasFailed = isFailure(next) && next.specVersion === task.specVersion
  const isLater = appliedAtMs(next) >= (task.leaving?.sinceMs ?? 0)
  return isLater && (hasFailed || Boolean(next.status?.runningAtMs))
}

function withRevisionOf(service: Service, task: Task): Service {
  const { meta, previousSpec, previousSpecVersion } = service
  const spec = previousSpecVersion === task.specVersion ? previousSpec : service.spec
  return {
    ...service,
    spec: spec && { ...spec, task: task.spec, endpoint: task.endpoint?.spec ?? null },
    meta: meta && { ...meta, specVersion: task.specVersion },
  }
}
