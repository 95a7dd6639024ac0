// Data is kept: what an application stored can be read back, and it has no undeclared second
// writer.
import { type App, canScaleOut, sharesData } from '../plan.ts'
import { type Container, covers, type Episode, timeOf, type Violation } from './episode.ts'

/** The sampling error of a container's lifetime. */
const OVERLAP_MS = 500
/** An acknowledgement can arrive this long after its record was written. */
const IN_FLIGHT_MS = 1_000

/** A line of `skein events --format json`. */
export type ClusterEvent = Readonly<Record<string, string>>

/**
 * @param missing the acknowledged records that cannot be read, with the time of each
 * @param events the cluster's events since the start of the episode
 */
export function checkRecords(
  app: App,
  episode: Episode,
  missing: readonly (readonly [record: number, atMs: number])[],
  events: readonly ClusterEvent[],
): readonly Violation[] {
  // Compose also discards an image's volume together with the service.
  if (app.storage === 'image' && episode.removed.has(app.id)) return []
  const restored = episode.restored.get(app.id)
  const announcedMs = announcedLossFrom(app, events)
  const lost = missing.filter(
    ([, atMs]) =>
      atMs < announcedMs &&
      !(restored && covers({ ...restored, toMs: restored.toMs + IN_FLIGHT_MS }, atMs, atMs)),
  )
  const [first, last] = [lost[0], lost.at(-1)]
  if (!first || !last) return []
  const range = `from ${first[0]} (${timeOf(first[1])}) to ${last[0]} (${timeOf(last[1])})`
  const evidence = `${lost.length} acknowledged records are missing, ${range}`
  return [{ check: 'records-lost', app, evidence }]
}

/** Returns the time from which an event reports that writes were lost, or Infinity. */
function announcedLossFrom(app: App, events: readonly ClusterEvent[]): number {
  if (app.protection !== 'failover') return Infinity
  const failover = events.find(
    event => event['Action'] === 'failover' && event['Name'] === `${app.stack}_${app.id}`,
  )
  const [, time] = /backup from (\S+Z)/.exec(JSON.stringify(failover ?? '')) ?? []
  return time === undefined ? Infinity : Date.parse(time)
}

export function checkWriters(
  app: App,
  episode: Episode,
  containers: readonly Container[],
  nowMs: number,
): readonly Violation[] {
  if (canScaleOut(app) || app.storage === 'image') return []
  return containers.flatMap((later, at) => {
    const { fromMs, toMs } = later.alive
    const earlier = containers
      .slice(0, at)
      .filter(({ node }) => !sharesData(app) || node !== later.node)
      .find(({ alive }) => Math.min(alive.toMs, toMs, nowMs) - fromMs > OVERLAP_MS)
    if (!earlier || fromMs < episode.fromMs) return []
    const evidence = `${later.name} started on ${later.node} at ${timeOf(fromMs)}, while ${earlier.name} was running on ${earlier.node}`
    return [{ check: 'second-writer', app, evidence } as const]
  })
}
