import { type Service, type Task, TaskState } from '../../proto/index.ts'
import { byId } from '../../runtime/collections.ts'
import { hasCrashed } from '../../services/task/crash.ts'
import { isRolloutHeld } from '../../services/release/rollout.ts'
import { isJob } from '../../services/service/service.ts'
import { byAge, isRunnable, isTerminal, observedState } from '../../services/task/task.ts'
import { isRollback } from '../../services/release/update.ts'
import { hasFailedRevision } from '../../services/release/working-revision.ts'
import type { Api } from '../connection.ts'
import { currentServices, currentTasks } from './current.ts'
import { isSuperseded } from './superseded.ts'

/** Returns the services, as written, whose revisions have since failed or been replaced. */
export async function undoneServices(
  api: Api,
  written: readonly Service[],
): Promise<readonly Service[]> {
  if (written.length < 2) return []
  const current = await currentServices(api, byId(written).keys())
  return written.filter(before => {
    const now = current.get(before.id)
    return (
      !now ||
      hasFailedRevision(now) ||
      (isRollback(now) && !isRollback(before)) ||
      isSuperseded(before, now)
    )
  })
}

/**
 * Returns the services that have crashed and have no running task. The wait for a service ends when
 * it is up, so it can fail unnoticed while the command is still waiting for others.
 */
export async function relapsedServices(
  api: Api,
  services: readonly Service[],
): Promise<readonly Service[]> {
  if (services.length < 2) return []
  const ids = services.flatMap(({ id, spec }) => (spec === null || isJob(spec) ? [] : id))
  const tasks = await currentTasks(api, ids)
  const down = ids.filter(id => isDownAfterCrash(tasks.get(id) ?? []))
  const current = await currentServices(api, down)
  return down.flatMap(id => current.get(id) ?? []).filter(service => !isRolloutHeld(service))
}

function isDownAfterCrash(tasks: readonly Task[]): boolean {
  const live = tasks.filter(isRunnable)
  if (live.length === 0 || live.some(task => observedState(task) === TaskState.RUNNING))
    return false
  const previous = tasks.toSorted(byAge).findLast(task => isTerminal(observedState(task)))
  return previous !== undefined && hasCrashed(previous)
}
