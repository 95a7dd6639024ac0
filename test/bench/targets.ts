// Limits for `--check`. Limits on times, rates and memory sizes are relative to the comparison
// system or to a reference measured in the same run, so a slower machine gives the same result.
// Each limit is the recorded ratio (see docs/contributing/benchmarks.md) plus a margin.
import { type Base, median, type Row, type Target } from './report.ts'

/** Reference values that are measured or configured in the same run as the benchmark. */
export interface References {
  /** CPU time used by referenceWork(), in seconds. */
  readonly workSeconds: number
  /** Resident memory of a Node process that has loaded grpc-js and does nothing. */
  readonly idleNodeBytes: number
  readonly electionTimeoutSeconds: number
}

/** The maximum factors by which a measured ratio may be worse than the recorded baseline ratio. */
export const MARGIN = {
  /**
   * The margin for time measurements. It allows for the fact that the speed of the machine that
   * recorded the results varies by up to 50%.
   */
  time: 1.5,
  /** The margin for times that Skein and Swarm take in turns for the same work. */
  inTurns: 1.2,
  /**
   * Margin for memory usage and network throughput. Throughput is computed only from the streams
   * with the least interference.
   */
  steady: 1.2,
  /**
   * The margin for a measurement that is the worst of many samples, or that lasts only a few
   * scheduler time slices.
   */
  peak: 2,
} as const

const MIB = 1_048_576

/** Reference values measured on the machine that recorded the baselines. */
const RECORDED: References = {
  workSeconds: 0.85,
  idleNodeBytes: 51 * MIB,
  electionTimeoutSeconds: 0.5,
}

type PerUnit = Partial<Record<Row['unit'], number>>
/**
 * The value that represents one second in each unit. `%` is a percentage of one core, so 100% is
 * one second of CPU time per second.
 */
const PER_SECOND: PerUnit = { s: 1, '%': 100, ms: 1e3, µs: 1e6 }
const BYTES: PerUnit = { kB: 1e3, MB: 1e6, MiB: MIB }
/**
 * Units that do not depend on the machine's speed. `×` is included because it is a ratio between
 * measurements from the same run.
 */
const COUNTS: readonly Row['unit'][] = [
  'elections',
  'times',
  'nodes',
  'tasks',
  'syncs',
  '×',
  '× mean',
]

/**
 * Returns a target for a measurement where lower is better.
 * @param ratio the recorded ratio of Skein's result to the comparison system's result
 */
export function costVsPeer(ratio: number, margin: number = MARGIN.time): Target {
  return ratioTarget('peer', 'most', ratio * margin)
}

/**
 * Returns a target for a measurement where higher is better.
 * @param ratio the recorded ratio of Skein's result to the comparison system's result
 */
export function rateVsPeer(ratio: number, margin: number = MARGIN.time): Target {
  return ratioTarget('peer', 'least', ratio / margin)
}

/**
 * Returns a target for a measurement that has no other system to compare against. Memory is
 * compared with an idle Node process, and times and rates are compared with the reference workload.
 * @param recorded the value measured on the machine that recorded the baselines
 */
export function vsReference(recorded: number, unit: Row['unit'], margin?: number): Target {
  const base = unit in BYTES ? 'idle Node' : 'reference work'
  const ratio = recorded / referenceIn(unit, base, RECORDED)
  const factor = margin ?? (unit in BYTES ? MARGIN.steady : MARGIN.time)
  return unit === '/s'
    ? ratioTarget(base, 'least', ratio / factor)
    : ratioTarget(base, 'most', ratio * factor)
}

/**
 * Returns a target for the duration of an outage, which depends mostly on timers derived from the
 * election timeout.
 */
export function vsElectionTimeout(recordedSeconds: number, margin: number = MARGIN.time): Target {
  const ratio = recordedSeconds / RECORDED.electionTimeoutSeconds
  return ratioTarget('election timeout', 'most', ratio * margin)
}

/** Returns an absolute limit for a count, such as the number of lost sessions. */
export function atMost(most: number): Target {
  return { text: most === 0 ? 'none' : `≤ ${most}`, most }
}

function ratioTarget(base: Base, side: 'most' | 'least', exact: number): Target {
  const limit = Number(exact.toPrecision(3))
  return { text: `${side === 'most' ? '≤' : '≥'} ${limit} × ${base}`, base, [side]: limit }
}

/** @throws Error if the reference measurement cannot be converted to the given unit */
function referenceIn(unit: Row['unit'], base: Exclude<Base, 'peer'>, of: References): number {
  const seconds = base === 'reference work' ? of.workSeconds : of.electionTimeoutSeconds
  const time = unit === '/s' ? 1 / seconds : seconds * (PER_SECOND[unit] ?? Number.NaN)
  const value = base === 'idle Node' ? of.idleNodeBytes / (BYTES[unit] ?? Number.NaN) : time
  if (Number.isNaN(value)) throw new Error(`cannot compare ${unit} with the ${base}`)
  return value
}

/**
 * Compares a result row's median with its target. The check fails if the measurement is missing for
 * either Skein or the system it is compared with.
 * @throws Error if the row has an absolute limit but is not a count
 */
export function checked(row: Row, references: References): Row {
  if (!row.target) return row
  const { base, most = Infinity, least = -Infinity } = row.target
  const isWithin = (value: number): boolean => value <= most && value >= least
  if (base === undefined) {
    if (!COUNTS.includes(row.unit)) throw new Error(`${row.what}: the limit must be a ratio`)
    return { ...row, passed: isWithin(median(row.skein)) }
  }
  const divisor = base === 'peer' ? median(row.peer) : referenceIn(row.unit, base, references)
  const checkedRatio = median(row.skein) / divisor
  return { ...row, checkedRatio, passed: Number.isFinite(checkedRatio) && isWithin(checkedRatio) }
}
