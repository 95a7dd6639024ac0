// Decides a service's replica count from its load. See docs/workloads/autoscaling.md.
import type { Autoscale } from '../../../proto/index.ts'

export const SAMPLE_MS = 2_000
/** The number of samples in the average of requests in flight, which covers six seconds. */
const REQUEST_SAMPLES = 3
/** The count falls only to what the highest load within this time requires. */
export const DOWN_WINDOW_MS = 300_000
/** A longer time without complete samples may have hidden a peak. */
const GAP_MS = 10_000
/** The number of samples for which a change of the load affects the averages. */
const EDGE_SAMPLES = 6
const TOLERANCE = 0.1

/** The total load of a service. */
export interface Load {
  readonly cpus: number
  readonly requests: number
}

export interface LoadSample {
  /** The requests that are in flight now. */
  readonly requests: number
  /** The CPUs in use over the last ten seconds, and over the first half of that time. */
  readonly cpus: { readonly mean: number; readonly first: number }
  /** The number of tasks whose CPU usage is left out because they have only just started. */
  readonly warmingUp: number
  /** What could not be measured, if anything. The numbers are then too low. */
  readonly missing: string | undefined
}

/** What the leader remembers about a service. All times are monotonic. */
export interface LoadHistory {
  readonly latest: LoadSample
  readonly requests: readonly number[]
  readonly averages: readonly (Load & { readonly atMs: number })[]
  /** The start and the end of the latest period without a gap in the samples. */
  readonly complete: { readonly fromMs: number; readonly toMs: number }
}

export interface ScalingInput {
  readonly settings: Autoscale
  readonly replicas: number
  readonly history: LoadHistory
  /** Why tasks must not be added or removed now. */
  readonly obstacles: { readonly up: string | undefined; readonly down: string | undefined }
}

export interface ScalingResult {
  readonly replicas: number
  readonly load: Load
  /** Why the count does not follow the load, or ''. */
  readonly blockedBy: string
}

export function withSample(
  history: LoadHistory | undefined,
  latest: LoadSample,
  settings: Autoscale,
  nowMs: number,
): LoadHistory {
  const requests = [...(history?.requests ?? []), latest.requests].slice(-REQUEST_SAMPLES)
  // For scaling down, a task that is warming up counts as being at its target.
  const cpus = latest.cpus.mean + latest.warmingUp * settings.cpus
  const earlier = history?.averages.filter(({ atMs }) => atMs > nowMs - DOWN_WINDOW_MS) ?? []
  const averages = [...earlier, { atMs: nowMs, cpus, requests: mean(requests) }]
  const before = history?.complete ?? { fromMs: nowMs, toMs: nowMs }
  const fromMs = nowMs - before.toMs > GAP_MS ? nowMs : before.fromMs
  const toMs = latest.missing === undefined ? nowMs : before.toMs
  return { latest, requests, averages, complete: { fromMs, toMs } }
}

export function averageLoad({ latest, requests }: LoadHistory): Load {
  return { cpus: latest.cpus.mean, requests: mean(requests) }
}

export function decideReplicas(input: ScalingInput): ScalingResult {
  const { settings, replicas, history, obstacles } = input
  const { latest, requests, averages, complete } = history
  const load = averageLoad(history)
  const stay = (blockedBy = ''): ScalingResult => ({ replicas, load, blockedBy })
  // An average that began before the load rose is too low, and would need a second step.
  const [oldest = 0] = requests.length === REQUEST_SAMPLES ? requests : []
  const sustained = {
    cpus: Math.min(load.cpus, latest.cpus.first),
    requests: Math.min(load.requests, oldest),
  }
  if (tasksFor(sustained, settings) > replicas * (1 + TOLERANCE)) {
    if (replicas >= settings.max) return stay('cannot scale up: the count is at its maximum')
    if (obstacles.up) return stay(`cannot scale up: ${obstacles.up}`)
    return { replicas: countFor(load, settings), load, blockedBy: '' }
  }
  if (latest.missing) return stay(`cannot scale down: ${latest.missing}`)
  const peak = peakOf(averages)
  const lower = countFor(peak, settings)
  if (lower >= replicas || tasksFor(peak, settings) >= replicas * (1 - TOLERANCE)) return stay()
  if (obstacles.down) return stay(`cannot scale down: ${obstacles.down}`)
  if (complete.toMs - complete.fromMs < DOWN_WINDOW_MS)
    return stay('cannot scale down: the load has not yet been measured for 5 minutes without a gap')
  // The oldest averages may still include a load that had just ended. Waiting for them to expire
  // reaches the lower count in one step.
  if (countFor(peakOf(averages.slice(EDGE_SAMPLES)), settings) < lower) return stay()
  return { replicas: lower, load: peak, blockedBy: '' }
}

function peakOf(loads: readonly Load[]): Load {
  return {
    cpus: Math.max(0, ...loads.map(each => each.cpus)),
    requests: Math.max(0, ...loads.map(each => each.requests)),
  }
}

/** The number of tasks, as a fraction, that would each have the target load. */
function tasksFor(load: Load, { cpus, requests }: Autoscale): number {
  return Math.max(cpus && load.cpus / cpus, requests && load.requests / requests)
}

function countFor(load: Load, settings: Autoscale): number {
  // CPU samples are 32-bit floats, whose rounding errors must not add a task.
  const needed = Math.ceil(tasksFor(load, settings) - 1e-4)
  return Math.max(settings.min, Math.min(settings.max, needed))
}

function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length
}
