// The services whose outage would make a good revision fail. Many Compose files declare none.
import { type Service, type Task, type TaskSpec, TaskState } from '../../../../proto/index.ts'
import { memoized } from '../../../../runtime/collections.ts'
import { hasCrashed } from '../../../../services/model/crash.ts'
import { isSystemPath } from '../../../../services/model/host-path.ts'
import { joinedService } from '../../../../services/model/joined.ts'
import { hasKeptVolumes } from '../../../../services/model/kept-volumes.ts'
import { isEngineUp } from '../../../../services/model/node.ts'
import { nameOf } from '../../../../services/model/object-names.ts'
import { hasSameImage } from '../../../../services/model/same-tasks.ts'
import { isJob } from '../../../../services/model/service.ts'
import { writtenVolumes } from '../../../../services/model/task-shutdown.ts'
import { appliedAtMs, isDesired, observedState } from '../../../../services/model/task.ts'
import { referencedService } from '../../../state/name-binding.ts'
import type { ReadTx } from '../../../state/store/types.ts'

/** How long a dependency needs after its start, to load its data and for clients to reconnect. */
const WARM_UP_MS = 10_000
/** A dependency that has been down for longer than this when the update begins excuses nothing. */
const OUTAGE_MAX_MS = 60_000
/** The same limit, for a dependency in a crash loop. */
const CRASHES_MAX = 5

/** @param candidates the services that are examined, apart from the declared dependencies */
export function dependenciesOf(
  tx: ReadTx,
  service: Service,
  candidates = tx.list('service'),
): readonly Service[] {
  const { task, rollout } = service.spec ?? {}
  const isImplied = (other: Service): boolean => {
    const evidence = evidenceOfUse(service, other)
    if (evidence === 0) return false
    if (other.spec?.rollout?.dependsOn.some(each => each.service === nameOf(service))) return false
    if (!other.watch) return true
    // Two services that a release breaks together must not excuse each other.
    if (hasSameImage(other.spec?.task ?? null, task)) return false
    const { startedAtMs } = other.watch
    const isBroken = (each: Task): boolean => hasCrashed(each) && appliedAtMs(each) >= startedAtMs
    return evidence > evidenceOfUse(other, service) || !tx.tasksOfService(other.id).some(isBroken)
  }
  const declared = (rollout?.dependsOn.map(each => each.service) ?? [])
    .concat(joinedService(task?.container) ?? [])
    .flatMap(name => referencedService(tx, service, name) ?? [])
  return [...new Set([...declared, ...candidates.filter(isImplied)])].filter(
    ({ id, spec }) => id !== service.id && spec !== null && !isJob(spec),
  )
}

const wordsOf = memoized(({ spec }: Service) => new Set(wordListOf(spec?.task)))

/** Returns 2 if the client names the server, 1 if the server has its stack's data, or else 0. */
function evidenceOfUse(client: Service, server: Service): number {
  const spec = server.spec?.task ?? null
  // A server's release may have dropped the network or the alias that its client uses.
  const networks = [spec, server.workingSpec?.task].flatMap(each => each?.networks ?? [])
  const shared = networks.filter(({ target }) =>
    client.spec?.task?.networks.some(each => each.target === target),
  )
  if (shared.length === 0) return 0
  const names = [nameOf(server), ...shared.flatMap(({ aliases }) => aliases)]
  if (names.some(name => wordsOf(client).has(name))) return 2
  const hasData = hasKeptVolumes(server) || !writtenVolumes({ spec }).every(isSystemPath)
  return Number(hasData && server.owner === client.owner)
}

/** Returns what could be a host name in the task's environment and command. */
export function wordListOf(task: TaskSpec | null | undefined): readonly string[] {
  const { env = [], command = [], args = [] } = task?.container ?? {}
  const values = env.map(each => each.slice(each.indexOf('=') + 1))
  return [...values, ...command, ...args].join(' ').split(/[^\w-]+/)
}

/** Returns a cached troubledUntilMs() of all dependencies, which is undefined if there are none. */
export function troubleFinder(
  tx: ReadTx,
  service: Service,
  startedAtMs: number,
): () => number | undefined {
  let times: readonly number[] | undefined
  return () => {
    times ??= dependenciesOf(tx, service).map(each => troubledUntilMs(tx, each, startedAtMs))
    return times.length > 0 ? Math.max(...times) : undefined
  }
}

/**
 * Returns the time until which clients of the dependency may have failed, in Unix ms. That is
 * Infinity while it is down.
 * @param startedAtMs when the client's update began
 */
export function troubledUntilMs(tx: ReadTx, dependency: Service, startedAtMs: number): number {
  const tasks = tx.tasksOfService(dependency.id)
  const live = tasks.filter(isDesired)
  if (live.every(task => task.crashCount > CRASHES_MAX)) return 0
  const isRecent = (atMs = 0): boolean => atMs > startedAtMs - OUTAGE_MAX_MS
  const running = live.filter(task => observedState(task) === TaskState.RUNNING)
  const nodes = running.map(({ nodeId }) => tx.get('node', nodeId))
  const serving = running.filter((task, at) => isEngineUp(nodes[at]) && !isUnhealthy(task))
  const changes = [
    ...tasks.filter(hasCrashed).map(appliedAtMs),
    ...nodes.map(node => node?.status?.sinceMs ?? 0),
  ]
  if (serving.length === 0) {
    // A dependency that has never run, and cannot, is a mistake of the release that added it.
    const isMistake = tasks.some(({ status }) => status?.error) && !tasks.some(hasRun)
    return !isMistake && [...changes, ...tasks.map(appliedAtMs)].some(isRecent) ? Infinity : 0
  }
  const upSinceMs = serving.reduce((first, task) => Math.min(first, appliedAtMs(task)), Infinity)
  return changes.reduce((a, b) => Math.max(a, b), upSinceMs) + WARM_UP_MS
}

const hasRun = ({ status }: Task): boolean => Boolean(status?.runningAtMs)
const isUnhealthy = ({ status }: Task): boolean => status?.container?.health === 'unhealthy'
