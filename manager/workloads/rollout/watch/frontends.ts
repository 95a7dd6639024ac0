// A service without routes fails its users through a frontend, such as a reverse proxy.
// @see docs/design/fallback.md#when-a-revision-fails
import { type Service, type Task, TaskState } from '../../../../proto/index.ts'
import { hasCrashed } from '../../../../services/model/crash.ts'
import { migrationDeadlineMs, migrationNames } from '../../../../services/model/migrations.ts'
import { nameOf } from '../../../../services/model/object-names.ts'
import { rolloutOf } from '../../../../services/model/rollout-record.ts'
import { appliedAtMs, isDesired, observedState } from '../../../../services/model/task.ts'
import { isPaused, isUpdating } from '../../../../services/model/update.ts'
import {
  hasFailedRevision,
  isLastResort,
  workingService,
} from '../../../../services/model/working-revision.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { dependenciesOf, troubledUntilMs } from './dependencies.ts'

/** `docker stack deploy` submits the services of one release in separate requests. */
const SAME_RELEASE_MS = 15_000
/** Leaves time to notice a client that fails at the very end of its own watch. */
const NOTICE_MS = 5_000

const isRouted = ({ spec }: Service): boolean => Boolean(spec?.routes.length)

/** Returns the routed services of its stack whose responses judge a service without routes. */
export function frontendsOf(tx: ReadTx, service: Service): readonly Service[] {
  if (isRouted(service)) return []
  const peers = peersOf(tx, service)
  const routed = peers.filter(isRouted)
  if (routed.length === 0 || isMigration(tx, service)) return []
  // A revision that leaves a client's network also answers for that client's errors.
  const separated = peers.filter(each => !shareNetwork(each, service))
  const working = workingService(service) ?? service
  const cutOff = clientsOf(
    tx,
    working,
    separated.filter(each => shareNetwork(each, working)),
  )
  const witnesses = [service, ...cutOff].flatMap(each =>
    isRouted(each) ? each : clientsOf(tx, each, routed),
  )
  return [...new Set(witnesses)]
}

function clientsOf(tx: ReadTx, service: Service, peers: readonly Service[]): readonly Service[] {
  // A proxy often names its upstream only in a configuration file.
  const listens = tx
    .tasksOfService(service.id)
    .some(({ status }) => status?.container?.sockets?.names.length)
  return peers.filter(each => (listens && shareNetwork(each, service)) || uses(tx, each, service))
}

/**
 * Whether another new revision is judged first by the same responses. That is the later one or,
 * within one deploy, the client. If undoing it does not help, this one has its turn.
 * @param isJudged whether responses currently count against a watched service
 */
export function hasLikelierCause(
  tx: ReadTx,
  service: Service,
  isJudged: (other: Service) => boolean,
): boolean {
  const witnessesOf = (each: Service): readonly string[] =>
    (isRouted(each) ? [each] : frontendsOf(tx, each)).map(({ id }) => id)
  const own = witnessesOf(service)
  const comesFirst = (other: Service): boolean => {
    const laterMs = (other.watch?.startedAtMs ?? 0) - (service.watch?.startedAtMs ?? 0)
    if (laterMs !== 0) return laterMs > 0
    if (isRouted(service) || isRouted(other)) return isRouted(other)
    return uses(tx, other, service) && !uses(tx, service, other)
  }
  return peersOf(tx, service)
    .filter(other => other.watch && !isPaused(other) && isJudged(other))
    .some(other => comesFirst(other) && witnessesOf(other).some(id => own.includes(id)))
}

/**
 * Whether an outage explains a frontend's errors, so that they do not count against the service.
 * A migration serves no requests, and a client that the service has broken is a symptom.
 */
export function hasOutageBehind(
  tx: ReadTx,
  frontend: Service,
  service: Service,
  nowMs: number,
): boolean {
  const untilMs = (each: Service): number =>
    troubledUntilMs(tx, each, service.watch?.startedAtMs ?? 0)
  const warmAtMs = untilMs(service)
  const isSymptom = (client: Service): boolean =>
    uses(tx, client, service) &&
    tx
      .tasksOfService(client.id)
      .filter(task => task.specVersion <= (client.watch?.workingVersion ?? Infinity))
      .some(task => hasCrashed(task) && appliedAtMs(task) > warmAtMs)
  return dependenciesOf(tx, frontend).some(
    each => nowMs <= untilMs(each) && !isMigration(tx, each) && !isSymptom(each),
  )
}

/**
 * Returns when the clients in the service's release last changed their revision, in Unix ms, or 0.
 * A client that stays on its old revision, or returns to it, may need the service's old one too.
 */
export function clientsSettledAtMs(
  tx: ReadTx,
  service: Service,
  frontends: readonly Service[],
  nowMs: number,
): number {
  const startedAtMs = service.watch?.startedAtMs ?? 0
  const isInRelease = (each: Service): boolean =>
    isLastResort(each)
      ? rolloutOf(each).updateStartedAtMs > startedAtMs
      : Math.abs((each.watch?.startedAtMs ?? Infinity) - startedAtMs) < SAME_RELEASE_MS
  const returnedAtMs = (task: Task): number =>
    observedState(task) === TaskState.RUNNING
      ? Math.max(task.status?.runningAtMs ?? 0, task.refreshedAtMs)
      : nowMs
  return peersOf(tx, service)
    .filter(each => isInRelease(each) && !isMigration(tx, each))
    .filter(each => frontends.some(({ id }) => id === each.id) || uses(tx, each, service))
    .flatMap(each => {
      if (hasFailedRevision(each) || isLastResort(each))
        return tx.tasksOfService(each.id).filter(isDesired).map(returnedAtMs)
      if (isUpdating(each)) return nowMs
      // Only a routed watch is followed, so that two watches cannot prolong each other.
      const atMs = isRouted(each) ? each.watch?.completedAtMs : rolloutOf(each).updateCompletedAtMs
      return atMs ? Math.min(nowMs, atMs + NOTICE_MS) : nowMs
    })
    .reduce((a, b) => Math.max(a, b), 0)
}

/** Returns the running tasks of the migrations that use the service, within their time limit. */
export function migrationsOn(tx: ReadTx, service: Service, nowMs: number): readonly Task[] {
  const peers = peersOf(tx, service)
  const names = migrationNames(peers.flatMap(({ spec }) => spec ?? []))
  return peers
    .filter(each => names.has(nameOf(each)) && uses(tx, each, service))
    .flatMap(({ id }) => tx.tasksOfService(id))
    .filter(task => observedState(task) === TaskState.RUNNING && nowMs < migrationDeadlineMs(task))
}

function isMigration(tx: ReadTx, service: Service): boolean {
  return migrationNames(peersOf(tx, service).flatMap(({ spec }) => spec ?? [])).has(nameOf(service))
}

function peersOf(tx: ReadTx, { id, owner }: Service): readonly Service[] {
  return tx.list('service').filter(each => each.owner === owner && each.id !== id)
}

function uses(tx: ReadTx, client: Service, server: Service): boolean {
  return dependenciesOf(tx, client, [server]).some(({ id }) => id === server.id)
}

function shareNetwork(a: Service, b: Service): boolean {
  const targets = new Set(a.spec?.task?.networks.map(({ target }) => target))
  return b.spec?.task?.networks.some(({ target }) => targets.has(target)) ?? false
}
