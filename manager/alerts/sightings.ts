// Tracks how long each condition has been present or absent. This is kept in memory, so a new
// leader starts every delay again: an alert may be late, but is not lost.
import type { ProblemCode } from '../../services/status/problem.ts'
import { type Condition, isCritical } from './conditions.ts'

const DELAY_MS = 30_000
const DELAYS_MS: Readonly<Record<string, number>> = {
  // Detection, an election and the batch must also fit within 45 s.
  'node-down': 25_000,
  // These usually become node-down, which should be the only message.
  'node-unresponsive': 45_000,
  'manager-unreachable': 60_000,
  'alert-channel-failing': 60_000,
  // A build or an image pull can keep a disk busy for a while.
  'manager-disk-slow': 120_000,
  // An application may need minutes to start.
  'port-closed': 180_000,
  // A commit is not tried again.
  'git-deploy-failed': 0,
  // Waiting for CI is normal, and a wait that times out becomes git-deploy-failed.
  'git-deploy-waiting': 3_600_000,
  'content-copies-missing': 600_000,
  'backup-unprotected': 600_000,
  // A single long pause on a busy host needs no attention.
  'backup-pause-long': 3_600_000,
  'replicas-on-one-node': 3_600_000,
} satisfies Partial<Record<ProblemCode, number>>
/** A failed update does not recover by itself. This only lets an atomic deploy roll back first. */
const FAILED_UPDATE_MS = 5_000
/** A slow start without an outage usually succeeds or fails its update within this time. */
const SLOW_MS = 180_000
/** A condition that a failed node explains is due with the node, once it has lasted this long. */
const EFFECT_DELAY_MS = 15_000
/** The delay after its node has returned. An unstable node accepts no tasks for another minute. */
const RETURN_DELAY_MS = 90_000
/** How long a condition that began as a warning must be critical to be sent as critical. */
const ESCALATION_MS = 10_000

/** Since when something has been true, in monotonic time, or Infinity if it is not. */
export interface Sighting {
  readonly presentMs: number
  /** Present, and not explained by a failed node. */
  readonly unexplainedMs: number
  readonly criticalMs: number
  readonly absentMs: number
}

export type Sightings = ReadonlyMap<string, Sighting>

export interface ConditionSample {
  readonly conditions: readonly Condition[]
  /** The keys of reported conditions that are known to be gone unless they are listed. */
  readonly watched: readonly string[]
  readonly monotonicMs: number
}

export function observe(before: Sightings, now: ConditionSample): Sightings {
  const sightingOf = (key: string, condition?: Condition): [string, Sighting] => {
    const since = (field: keyof Sighting, isTrue: boolean): number =>
      isTrue ? Math.min(before.get(key)?.[field] ?? Infinity, now.monotonicMs) : Infinity
    const sighting = {
      presentMs: since('presentMs', condition !== undefined),
      unexplainedMs: since('unexplainedMs', condition !== undefined && !condition.cause),
      criticalMs: since('criticalMs', condition !== undefined && isCritical(condition.item)),
      absentMs: since('absentMs', condition === undefined),
    }
    return [key, sighting]
  }
  return new Map([
    ...now.watched.map(key => sightingOf(key)),
    ...now.conditions.map(each => sightingOf(each.key, each)),
  ])
}

/** Returns the monotonic time from which a condition is worth a message. */
export function dueAt(sightings: Sightings, { key, item, cause }: Condition): number {
  const sighting = sightings.get(key)
  if (!sighting) return Infinity
  const { presentMs, unexplainedMs, criticalMs } = sighting
  const is = (...codes: readonly ProblemCode[]): boolean => codes.some(each => each === item.code)
  if (is('update-paused', 'update-failing') && isCritical(item))
    return criticalMs + FAILED_UPDATE_MS
  const isSlow = is('tasks-starting', 'update-waiting') && !isCritical(item) && !cause
  const delayMs = isSlow ? SLOW_MS : (DELAYS_MS[cause?.item.code ?? item.code] ?? DELAY_MS)
  const causeMs = cause && (sightings.get(cause.key)?.presentMs ?? presentMs)
  const ownDelayMs = unexplainedMs > presentMs ? Math.max(delayMs, RETURN_DELAY_MS) : delayMs
  const dueMs =
    causeMs === undefined
      ? unexplainedMs + ownDelayMs
      : Math.max(causeMs + delayMs, presentMs + EFFECT_DELAY_MS)
  return criticalMs === Infinity ? dueMs : Math.max(dueMs, criticalMs + ESCALATION_MS)
}
