// The services whose outage could make a good revision fail.
// @see docs/design/judge.md#excuses
import { memoized } from '../../../../runtime/collections.ts'
import { type Service, type Task, TaskState } from '../../../../proto/index.ts'
import { hasCrashed, STABLE_RUN_MS } from '../../../../services/task/crash.ts'
import { isEngineUp } from '../../../../services/node/node.ts'
import { WAIT_LIMIT_MS } from '../../../../services/release/rollout.ts'
import { isJob } from '../../../../services/service/service.ts'
import {
  appliedAtMs,
  hasCompleted,
  isDesired,
  observedState,
} from '../../../../services/task/task.ts'
import { isUnfinished } from '../../../../services/release/deploy-outcome.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { newestRevisionOf, partsOf, servicesOf, stackOf } from '../../../revisions/stacks.ts'
import { needsService, withPrerequisites } from '../../../gate/dependents.ts'

/** How long one outage of a dependency or a node excuses failures. */
export const EXCUSE_MAX_MS = WAIT_LIMIT_MS
/** How long restarting neighbors can postpone the verdict on one revision. */
export const POSTPONE_MAX_MS = 60_000
/** How long a dependency needs after its start, to load its data and for clients to reconnect. */
const WARM_UP_MS = 10_000
/** A dependency that has been down for longer than this when the update begins excuses nothing. */
const OUTAGE_MAX_MS = 60_000
/** A dependency that has crashed more often than this excuses nothing either. */
const CRASHES_MAX = 5

/** Whether a revision's tasks exit, or answer requests with errors. */
export type FailureSymptom = 'crashes' | 'errors'

/** Returns the direct and indirect dependencies, through `depends_on` or a shared namespace. */
export function dependenciesOf(tx: ReadTx, service: Service): readonly Service[] {
  return withPrerequisites(tx, [service]).filter(each => each !== service && isLongRunning(each))
}

/** Whether the file declares that one of the services needs the other. */
export function areConnected(tx: ReadTx, a: Service, b: Service): boolean {
  const needs = (client: Service, server: Service): boolean =>
    isLongRunning(server) && needsService(tx, client, server)
  return needs(a, b) || needs(b, a)
}

/** Whether the stack's latest deploy is atomic, and its outcome still depends on the service. */
export function isInAtomicDeploy(tx: ReadTx, service: Service): boolean {
  const outcome = newestRevisionOf(tx, stackOf(service) ?? '')?.outcome
  if (!outcome?.atomic) return false
  return outcome.services.some(
    each => each.name === nameOf(service) && (isUnfinished(each) || each.watched),
  )
}

/** Returns the services of its stack that the service can reach, and may need without saying so. */
export function neighborsOf(tx: ReadTx, service: Service): readonly Service[] {
  const stack = stackOf(service)
  const networks = new Set(service.spec?.task?.networks.map(({ target }) => target))
  if (stack === undefined || networks.size === 0) return []
  const known = knownMembers(partsOf(tx, 'service', stack))
  const key = [...networks].join()
  const members =
    known.get(key) ??
    servicesOf(tx, stack).filter(
      each =>
        isLongRunning(each) && each.spec?.task?.networks.some(({ target }) => networks.has(target)),
    )
  known.set(key, members)
  return members.filter(({ id }) => id !== service.id)
}

/** Caches the services on each set of networks, because most services of a stack share theirs. */
const knownMembers = memoized<readonly Service[], Map<string, readonly Service[]>>(() => new Map())

/**
 * Returns a cached function for the time until which failures are excused, which is undefined if no
 * other service could be their cause. During a watch, the watch loop accounts for the neighbors.
 * @param startedAtMs when the update or the deploy began
 */
export function troubleFinder(
  tx: ReadTx,
  service: Service,
  startedAtMs: number,
): () => number | undefined {
  const find = (): readonly number[] => {
    const times = dependenciesOf(tx, service).map(each => troubledUntilMs(tx, each, startedAtMs))
    if (neighborsOf(tx, service).length === 0) return times
    const untilMs = service.watch ? 0 : restartingUntilMs(tx, service, startedAtMs, 'crashes')
    return [...times, Math.min(untilMs, startedAtMs + POSTPONE_MAX_MS)]
  }
  let times: readonly number[] | undefined
  return () => {
    times ??= find()
    return times.length > 0 ? Math.max(...times) : undefined
  }
}

/** Returns the time until which a neighbor of the service was restarting, in Unix ms, or 0. */
export function restartingUntilMs(
  tx: ReadTx,
  service: Service,
  startedAtMs: number,
  symptom: FailureSymptom,
): number {
  return restartOf(tx, service, startedAtMs, symptom).untilMs
}

/**
 * Returns the name of the service whose outage excuses a crash, or '' if the store shows none, as
 * when a node has only just stopped responding.
 */
export function excusingService(
  tx: ReadTx,
  service: Service,
  startedAtMs: number,
  crashedAtMs: number,
): string {
  const { neighbor, untilMs } = restartOf(tx, service, startedAtMs, 'crashes')
  const cause =
    dependenciesOf(tx, service).find(
      each => crashedAtMs <= troubledUntilMs(tx, each, startedAtMs),
    ) ?? (crashedAtMs <= untilMs ? neighbor : undefined)
  return cause ? nameOf(cause) : ''
}

interface NeighborRestart {
  readonly neighbor?: Service
  readonly untilMs: number
}

/** Returns the restart of a neighbor that ends last. */
function restartOf(
  tx: ReadTx,
  service: Service,
  startedAtMs: number,
  symptom: FailureSymptom,
): NeighborRestart {
  // A neighbor that depends on the service starts after it, so the service must be able to run
  // without it. Its restart therefore cannot explain a crash, but it can explain failed requests.
  const mayBeCause = (neighbor: Service): boolean =>
    symptom === 'errors' || !isLongRunning(service) || !needsService(tx, neighbor, service)
  return neighborsOf(tx, service)
    .filter(each => !isFailingRelease(tx, each))
    .reduce<NeighborRestart>(
      (last, neighbor) => {
        const untilMs = troubledUntilMs(tx, neighbor, startedAtMs, hasOverlapped(tx, neighbor))
        return untilMs > last.untilMs && mayBeCause(neighbor) ? { neighbor, untilMs } : last
      },
      { untilMs: 0 },
    )
}

/** If one deploy breaks two neighbors, excusing each with the other would delay both rollbacks. */
function isFailingRelease(tx: ReadTx, { id, watch }: Service): boolean {
  const isBroken = (task: Task): boolean =>
    hasCrashed(task) && task.specVersion > (watch?.workingVersion ?? Infinity)
  return tx.tasksOfService(id).some(isBroken)
}

/** Whether the running tasks took over before their predecessors stopped, leaving no gap. */
function hasOverlapped(tx: ReadTx, { id }: Service): boolean {
  const tasks = tx.tasksOfService(id).filter(hasRun)
  const sinceMs = tasks
    .filter(isDesired)
    .reduce((first, task) => Math.min(first, task.status?.runningAtMs ?? 0), Infinity)
  return tasks
    .filter(task => !isDesired(task) && isEngineUp(tx.get('node', task.nodeId)))
    .some(task => observedState(task) === TaskState.RUNNING || appliedAtMs(task) > sinceMs)
}

/**
 * Returns the time until which clients of the dependency may have failed, in Unix ms. That is in
 * the future while it is down.
 * @param startedAtMs when the client's update began
 * @param ignoresStart whether the start of its running tasks was no outage
 */
function troubledUntilMs(
  tx: ReadTx,
  dependency: Service,
  startedAtMs: number,
  ignoresStart = false,
): number {
  const tasks = tx.tasksOfService(dependency.id)
  const live = tasks.filter(isDesired)
  if (live.every(task => task.crashCount > CRASHES_MAX)) return 0
  const running = live.filter(task => observedState(task) === TaskState.RUNNING)
  const nodes = running.map(({ nodeId }) => tx.get('node', nodeId))
  const serving = running.filter((task, at) => isEngineUp(nodes[at]) && !isUnhealthy(task))
  const changes = [
    ...tasks.filter(hasCrashed).map(appliedAtMs),
    ...nodes.map(node => node?.status?.sinceMs ?? 0),
  ]
  // Exits with 0 are not counted as crashes, so each restart would begin another outage.
  const otherEnds = tasks.filter(task => !isDesired(task) && !isEarlyExit(task)).map(appliedAtMs)
  const isLooping = tasks.some(
    task => isEarlyExit(task) && [...changes, ...otherEnds].every(ms => ms <= appliedAtMs(task)),
  )
  const limitMs = isLooping ? startedAtMs + EXCUSE_MAX_MS : Infinity
  if (serving.length === 0) {
    // A dependency that has never run, and cannot, is a mistake of the release that added it.
    const isMistake = tasks.some(({ status }) => status?.error) && !tasks.some(hasRun)
    const changedAtMs = [...changes, ...tasks.map(appliedAtMs)].reduce((a, b) => Math.max(a, b), 0)
    const isRecent = changedAtMs > startedAtMs - OUTAGE_MAX_MS
    return isRecent && !isMistake ? Math.min(changedAtMs + EXCUSE_MAX_MS, limitMs) : 0
  }
  const upSinceMs = serving.reduce((first, task) => Math.min(first, appliedAtMs(task)), Infinity)
  // With a task history limit of 0, an exit is forgotten as soon as the next task runs.
  const mayBeLooping = tasks.every(task => isDesired(task) && task.crashCount === 0)
  const isStartExcused = !ignoresStart && !(mayBeLooping && upSinceMs > startedAtMs + EXCUSE_MAX_MS)
  const sinceMs = changes.reduce((a, b) => Math.max(a, b), isStartExcused ? upSinceMs : 0)
  return Math.min(sinceMs + WARM_UP_MS, limitMs)
}

function isEarlyExit(task: Task): boolean {
  const atMs = appliedAtMs(task)
  return hasCompleted(task) && atMs - (task.status?.runningAtMs || atMs) < STABLE_RUN_MS
}

const isLongRunning = ({ spec }: Service): boolean => spec !== null && !isJob(spec)
const hasRun = ({ status }: Task): boolean => Boolean(status?.runningAtMs)
const isUnhealthy = ({ status }: Task): boolean => status?.container?.health === 'unhealthy'
