// Requests are served: if a node can reach a healthy replica, requests to that node succeed, and
// planned changes fail none.
import { type App, hasData } from '../plan.ts'
import {
  type Container,
  covers,
  disruptionOf,
  type Episode,
  type InjectedFault,
  isChanged,
  isPoweredOff,
  overlaps,
  type Period,
  type Request,
  timeOf,
  type Violation,
} from './episode.ts'

/** "The first seconds after a fault", and after its repair. */
const FAULT_GRACE_MS = 10_000
/** Time for a replica to pass its health check, or to be drained before it stops. */
const TRANSITION_MS = 8_000
/** A route holds requests for at least 5 s. */
const HELD_MS = 4_500
/** "The first seconds after a bad release": requests must fail in fewer seconds than this. */
const BAD_RELEASE_SECONDS = 30

export function checkRequests(
  app: App,
  episode: Episode,
  requests: readonly Request[],
  containers: readonly Container[],
): readonly Violation[] {
  if (episode.stopped.has(app.id) || episode.removed.has(app.id)) return []
  const errors = requests.filter(({ error }) => error !== '')
  const releases = episode.step?.app === app.id ? episode.badReleases : []
  const causeOf = ({ fromMs, toMs }: Request): Period | undefined =>
    releases.findLast(release => overlaps(release, fromMs - TRANSITION_MS, toMs))
  const failed = [undefined, ...releases].flatMap(release => {
    const outage = errors.filter(each => causeOf(each) === release)
    if (!release) return outage.filter(each => !isExcused(each, app, episode, containers))
    const seconds = new Set(outage.map(({ fromMs }) => Math.floor(fromMs / 1_000)))
    return seconds.size < BAD_RELEASE_SECONDS ? [] : outage
  })
  if (failed.length === 0) return []
  return [{ check: 'request-failed', app, evidence: describeFailures(failed, requests.length) }]
}

function describeFailures(failed: readonly Request[], total: number): string {
  const examples = [...new Set([...failed.slice(0, 3), ...failed.slice(-1)])].map(
    ({ fromMs, toMs, node, via, error }) =>
      `${timeOf(fromMs)} ${via} on ${node}, after ${toMs - fromMs} ms: ${error}`,
  )
  return [`${failed.length} of ${total} requests failed`, ...examples].join('\n')
}

function isExcused(
  request: Request,
  app: App,
  episode: Episode,
  containers: readonly Container[],
): boolean {
  const { fromMs, toMs, node, via } = request
  const disruption = disruptionOf(episode)
  const fault = disruption && disruption.fromMs <= toMs ? disruption : undefined
  if (fault && isInGrace(request, fault)) return true
  const active = fault && overlaps(fault, fromMs, toMs) ? fault : undefined
  const couldServe = (container: Container): boolean =>
    (!active || canReach(active, node, container.node)) &&
    container.healthy.some(period => covers(period, fromMs - TRANSITION_MS, toMs + TRANSITION_MS))
  // A replica that the user was stopping stays healthy if the fault strikes during its drain.
  const isInterrupted =
    !fault && isChanged(app, episode) && (disruption?.fromMs ?? Infinity) < toMs + TRANSITION_MS
  if (!isInterrupted && containers.some(couldServe)) return false
  if (fault) return true
  return isSole(app, episode) && (via === 'port' || toMs - fromMs >= HELD_MS)
}

function isInGrace(request: Request, { fromMs, revertedMs, toMs }: InjectedFault): boolean {
  return (
    overlaps(request, fromMs, fromMs + FAULT_GRACE_MS) ||
    overlaps(request, revertedMs, toMs + FAULT_GRACE_MS)
  )
}

/** Whether a client's request to `entry` can get to a container on `target`. */
export function canReach(fault: InjectedFault, entry: string, target: string): boolean {
  const ends = [entry, target]
  if (ends.some(name => isPoweredOff(fault, name))) return false
  if (!ends.includes(fault.node)) return true
  if (fault.kind === 'overlay-blocked') return entry === target
  if (fault.kind === 'link-cut') return !ends.includes(fault.peer)
  return fault.kind !== 'network-pause'
}

/** Replicas that share one copy of their data count as one while that data is moved. */
function isSole(app: App, { before, moved, drained, unlabelled }: Episode): boolean {
  // Without data, the old and the new container can overlap.
  if (unlabelled !== undefined && !hasData(app)) return false
  if (hasData(app) && (moved.has(app.id) || drained !== undefined)) return true
  return app.replicas === 1 || before.find(({ id }) => id === app.id)?.replicas === 1
}
