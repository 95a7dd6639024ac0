import { type Node, type Service, type Task, type TaskSpec, TaskState } from '../../proto/index.ts'
import { mayComplete, withoutCompletion } from './completion.ts'
import { liveIds, withoutLiveFiles } from '../project/live-files.ts'
import { isJobTask, observedState } from './task.ts'
import { memoized } from '../../runtime/collections.ts'
import { equal } from '../../runtime/equal.ts'
import { withoutBindVolumes } from '../data/bound-volume.ts'
import { nodeMatches } from './constraints.ts'
import { hasRoutePorts } from '../routes/servers.ts'
import { hasFailedToListen } from './listening.ts'
import { hasMovedPort, taskRoutes } from '../routes/moving.ts'
import { matchesEndpoint } from '../net/moving-ports.ts'
import { isGlobal, isJob } from '../service/service.ts'
import { withStepImages } from '../release/pre-start.ts'
import { hasCrashed } from './crash.ts'

/**
 * Whether a task differs from its service's current spec and must be replaced. A placement change
 * does not replace the task if its node still matches, and new registry credentials or image
 * platforms do not restart a task that has already pulled its image. Changes to names, labels,
 * replicas and update settings never restart tasks, and changes to routes do so only if their ports
 * change. If the service has no log driver, the task's log driver is the cluster default and is
 * ignored.
 */
export function isDirty(task: Task, service: Service, node?: Node): boolean {
  if (task.specVersion === (service.meta?.specVersion ?? 0)) return hasMovedPort(task, service)
  // A resumed update tries again, with its current limit and failure action.
  if (hasFailedToListen(task) || (task.isMigration && hasCrashed(task))) return true
  if (hasFormerMode(task, service)) return true
  const [have, want] = [task.spec, service.spec?.task]
  if (!have || !want) return false
  if (!matchesEndpoint(task.endpoint?.spec ?? null, service)) return true
  if (!hasRoutePorts(task, taskRoutes(service))) return true
  // The task's own policy would leave the slot empty, although the service now restarts it.
  if (task.status?.container?.finishedWork && !mayComplete(want)) return true
  const state = observedState(task)
  const hasRun = Boolean(task.status?.runningAtMs)
  const pulled = hasRun || (state >= TaskState.READY && state <= TaskState.RUNNING)
  if ((pulled ? differsAfterPull : differsBeforePull)(want)(have)) return true
  if (equal(have.placement, want.placement)) return false
  // The scheduler places a task by the task's own rules.
  return node === undefined || state < TaskState.ASSIGNED || !nodeMatches(service, node)
}

/** Whether the task was created for another mode than the one that the service has now. */
export function hasFormerMode(task: Task, { spec, meta, jobStatus, oneOff }: Service): boolean {
  if (!spec || oneOff || task.specVersion === meta?.specVersion) return false
  if (isGlobal(spec) !== (task.slot === 0)) return true
  if (!isJob(spec)) return isJobTask(task)
  return task.desiredState === TaskState.RUNNING && task.jobIteration !== jobStatus?.iteration
}

/** The tasks of a revision share one spec, so each pair of specs is compared only once. */
const comparison = (pulled: boolean): ((want: TaskSpec) => (have: TaskSpec) => boolean) =>
  memoized(want => memoized(have => differs(have, want, pulled)))
const differsBeforePull = comparison(false)
const differsAfterPull = comparison(true)

/** Whether the specs describe different containers, regardless of placement. */
function differs(have: TaskSpec, want: TaskSpec, pulled: boolean): boolean {
  const same = { ...have, placement: want.placement }
  const comparable = {
    ...same,
    container:
      pulled && same.container && want.container
        ? {
            ...same.container,
            pull: want.container.pull,
            imagePlatforms: want.container.imagePlatforms,
            imageEmulated: want.container.imageEmulated,
          }
        : same.container,
  }
  const wanted = { ...want, logDriver: want.logDriver ?? have.logDriver }
  const [had, has] = [comparable, wanted].map(spec =>
    withoutCompletion(withoutStepLogins(withoutBindVolumes(withoutLiveFiles(spec)))),
  )
  return !equal(had, has)
}

/** A service's own task never pulls the image of a step. */
function withoutStepLogins(spec: TaskSpec): TaskSpec {
  if (!spec.container?.preStart) return spec
  const container = withStepImages(spec.container, image => ({ ...image, registryAuth: '' }))
  return { ...spec, container }
}

/** Whether the live secrets or configs of an otherwise up-to-date task are outdated. */
export function hasOldFiles({ spec, specVersion }: Task, service: Service): boolean {
  if (specVersion === (service.meta?.specVersion ?? 0)) return false
  return !equal(liveIds(spec?.container), liveIds(service.spec?.task?.container))
}
