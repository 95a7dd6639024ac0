import pLimit from 'p-limit'
import { type Service, TaskState } from '../../proto/index.ts'
import { hasCrashed } from '../../services/task/crash.ts'
import { isRolloutHeld } from '../../services/release/rollout.ts'
import { isJob } from '../../services/service/service.ts'
import { byAge, isRunnable, isTerminal, observedState } from '../../services/task/task.ts'
import { isRollback } from '../../services/release/update.ts'
import { hasFailedRevision } from '../../services/release/working-revision.ts'
import type { Api } from '../connection.ts'
import { unlessMissing } from '../failure.ts'
import { isSuperseded } from './superseded.ts'

const MAX_CONCURRENT_CALLS = 8

/** Returns the services, as written, whose revisions have since failed or been replaced. */
export async function undoneServices(
  api: Api,
  written: readonly Service[],
): Promise<readonly Service[]> {
  if (written.length < 2) return []
  const undone = await pLimit(MAX_CONCURRENT_CALLS).map(written, async before => {
    const now = (await unlessMissing(api.control.getService({ id: before.id })))?.service
    const isUndone =
      !now ||
      hasFailedRevision(now) ||
      (isRollback(now) && !isRollback(before)) ||
      isSuperseded(before, now)
    return isUndone ? [before] : []
  })
  return undone.flat()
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
  const relapsed = await pLimit(MAX_CONCURRENT_CALLS).map(services, async ({ id, spec }) => {
    if (spec === null || isJob(spec)) return []
    const { tasks } = await api.control.listTasks({ serviceId: id })
    const live = tasks.filter(isRunnable)
    if (live.length === 0 || live.some(task => observedState(task) === TaskState.RUNNING)) return []
    const previous = tasks.toSorted(byAge).findLast(task => isTerminal(observedState(task)))
    if (!previous || !hasCrashed(previous)) return []
    const { service } = await api.control.getService({ id })
    return service && !isRolloutHeld(service) ? [service] : []
  })
  return relapsed.flat()
}
