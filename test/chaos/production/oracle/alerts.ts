// Status is true, also for users who are not looking: every outage of more than two minutes causes
// an alert, and every alert has a cause.
import { type App, BATCH, type FaultName, hasData, serviceOf } from '../plan.ts'
import {
  type Container,
  covers,
  type Episode,
  type InjectedFault,
  isPoweredOff,
  type Period,
  type Request,
  timeOf,
  type Violation,
} from './episode.ts'

const OUTAGE_MS = 120_000
/** Failed requests that are at most this far apart belong to one outage. */
const GAP_MS = 15_000
/** How long after its cause has ended an alert may arrive, for example once there is a quorum. */
const LATE_MS = 60_000
/** A pause of at most this length must not be reported. */
const SHORT_MS = 10_000
const PAUSES: ReadonlySet<FaultName> = new Set([
  'network-pause',
  'link-cut',
  'overlay-blocked',
  'engine-frozen',
])

/** An entry of a webhook's payload, with the time of its arrival. */
export interface Alert {
  readonly atMs: number
  readonly messageId: string
  readonly state: string
  readonly code: string
  readonly kind: string
  readonly id: string
  readonly name: string
  readonly stack: string
  readonly message: string
}

/** @param alerts everything that has arrived since the start of the run */
export function checkOutages(
  app: App,
  requests: readonly Request[],
  alerts: readonly Alert[],
): readonly Violation[] {
  const about = alerts.filter(({ kind, stack }) => stack === app.stack || isClusterWide(kind))
  return outagesOf(requests)
    .filter(({ fromMs, toMs }) => toMs - fromMs > OUTAGE_MS)
    .filter(
      ({ fromMs }) =>
        !openPeriods(about).some(open => covers(open, fromMs + OUTAGE_MS, fromMs + OUTAGE_MS)),
    )
    .map(({ fromMs, toMs }) => ({
      check: 'outage-without-alert',
      app,
      evidence: `requests for ${serviceOf(app)} failed from ${timeOf(fromMs)} to ${timeOf(toMs)}, and no alert was open after two minutes`,
    }))
}

/** @param episodes every step so far, ending with the current one */
export function checkCauses(
  alerts: readonly Alert[],
  episodes: readonly Episode[],
  containers: readonly Container[],
): readonly Violation[] {
  return alerts
    .filter(({ state }) => state !== 'resolved')
    .filter(alert => {
      const recent = episodes.filter(
        ({ fromMs }, at) =>
          fromMs <= alert.atMs && (episodes[at + 1]?.fromMs ?? Infinity) >= alert.atMs - LATE_MS,
      )
      return !recent.some(episode => isCause(episode, alert, containers))
    })
    .map(({ atMs, code, name, message }) => ({
      check: 'alert-without-cause',
      evidence: `nothing explains the alert ${code} at ${timeOf(atMs)}: ${name} ${message}`,
    }))
}

function isCause(episode: Episode, alert: Alert, containers: readonly Container[]): boolean {
  const { step, fault, before } = episode
  const apps = before.filter(({ stack }) => stack === alert.stack)
  if (alert.code === 'replicas-on-one-node')
    return apps.some(app => isOnOneNode(app, alert.atMs, containers))
  // The lab's hosts share one disk, which any step can overload.
  if (alert.code === 'manager-disk-slow') return true
  if (alert.name === BATCH) return step?.do === 'evict'
  if (alert.code === 'rolled-back' && apps.some(({ id }) => episode.crashed.has(id))) return true
  if (alert.code === 'git-deploy-failed' && apps.some(({ id }) => episode.denied.has(id)))
    return true
  if (fault) return isSerious(fault) && (alert.kind !== 'node' || affects(fault, alert.name))
  if (!apps.some(({ id }) => id === step?.app)) return false
  if (step?.do.startsWith('mistype-') || step?.do === 'scale-database') return true
  if (['release-bug', 'undo-release', 'move-route', 'split-path'].includes(step?.do ?? ''))
    return true
  if (step?.do === 'remove-label') return apps.some(app => app.id === step.app && hasData(app))
  return step?.do === 'ship-bad-version' || (step?.do === 'roll-back' && alert.state === 'changed')
}

function isSerious({ kind, fromMs, toMs }: InjectedFault): boolean {
  return !PAUSES.has(kind) || toMs - fromMs > SHORT_MS
}

/** A broken path is a problem of both of its ends. */
function affects(fault: InjectedFault, node: string): boolean {
  if (fault.kind === 'slow-disks') return true
  const isAboutPaths = fault.kind === 'link-cut' || fault.kind === 'overlay-blocked'
  return isAboutPaths || fault.node === node || isPoweredOff(fault, node)
}

function isOnOneNode({ id }: App, atMs: number, containers: readonly Container[]): boolean {
  const earlierMs = atMs - SHORT_MS
  const running = containers.filter(
    ({ app, alive }) => app === id && covers(alive, earlierMs, earlierMs),
  )
  return running.length > 1 && new Set(running.map(({ node }) => node)).size === 1
}

const isClusterWide = (kind: string): boolean => kind === 'node' || kind === 'cluster'

function outagesOf(requests: readonly Request[]): readonly Period[] {
  const outages: Period[] = []
  const failed = requests.filter(({ error }) => error !== '')
  for (const { fromMs, toMs } of failed.toSorted((a, b) => a.fromMs - b.fromMs)) {
    const last = outages.at(-1)
    if (last && fromMs - last.toMs <= GAP_MS) last.toMs = Math.max(last.toMs, toMs)
    else outages.push({ fromMs, toMs })
  }
  return outages
}

/** The periods from each firing alert until its object was reported as resolved. */
function openPeriods(alerts: readonly Alert[]): readonly Period[] {
  return alerts.flatMap(({ state, kind, id, atMs }, at) => {
    const end = alerts
      .slice(at)
      .find(other => other.state === 'resolved' && other.kind === kind && other.id === id)
    return state === 'firing' ? { fromMs: atMs, toMs: end?.atMs ?? Infinity } : []
  })
}
