/** Number of decimal places to print for each unit. */
const DIGITS = {
  s: 2,
  's of outage': 0,
  MB: 0,
  MiB: 1,
  'MB/s': 0,
  kB: 2,
  '/s': 0,
  ms: 2,
  'Gbit/s': 2,
  'ms/Gbit': 0,
  µs: 1,
  entries: 1,
  syncs: 3,
  elections: 0,
  times: 0,
  nodes: 2,
  tasks: 0,
  '%': 2,
  '×': 1,
  '× mean': 2,
} as const

export type Base = 'peer' | 'reference work' | 'idle Node' | 'election timeout'

/** A limit for `--check`, created by targets.ts. */
export interface Target {
  readonly text: string
  /** The baseline that the measurement is divided by. Absent for counts. */
  readonly base?: Base
  readonly most?: number
  readonly least?: number
}

/** One measurement for both Skein and the comparison system, with a value for each round. */
export interface Row {
  readonly what: string
  readonly unit: keyof typeof DIGITS
  readonly skein: readonly number[]
  /**
   * The values measured for the comparison system. Empty if the measurement does not apply to that
   * system.
   */
  readonly peer: readonly number[]
  readonly target?: Target
  /** Printed in place of the target, for a row that has none. */
  readonly note?: string
  /** The median divided by the target's baseline. Set by checked(). */
  readonly checkedRatio?: number
  /** Whether the row met its target. Set by checked() for rows that have a target. */
  readonly passed?: boolean
}

export type Benchmark = (options: {
  readonly rounds: number
  /** Duration of the benchmark parts that run for a fixed time. */
  readonly seconds: number
  /**
   * If set, only the benchmark part with this name is measured. By default, all parts are measured.
   */
  readonly only?: string
  /** Number of nodes, for benchmarks with a configurable cluster size. */
  readonly nodes?: number
  /** The number of nodes that store each network's endpoints in the fleet benchmark. */
  readonly keepers?: number
  /** The commit with which the fleet, update and failover benchmarks compare this build. */
  readonly against?: string
  readonly log: (line: string) => void
}) => Promise<readonly Row[]>

/** Returns the median, or NaN if the list is empty. */
export function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b)
  const middle = Math.floor(sorted.length / 2)
  const upper = sorted[middle] ?? Number.NaN
  return sorted.length % 2 === 1 ? upper : ((sorted[middle - 1] ?? Number.NaN) + upper) / 2
}

/**
 * Returns the given percentile of the values, where `share` is between 0 and 1. Returns NaN for an
 * empty list.
 */
export function percentile(values: readonly number[], share: number): number {
  const sorted = values.toSorted((a, b) => a - b)
  return sorted[Math.min(sorted.length - 1, Math.floor(share * sorted.length))] ?? Number.NaN
}

/**
 * Formats a results table that shows the median and range across rounds, the ratio of Skein to the
 * comparison system, and the targets.
 */
export function report(rows: readonly Row[]): string {
  const cells = rows.map(row => [
    row.what,
    figure(row.skein, row.unit),
    figure(row.peer, row.unit),
    median(row.peer) > 0 && row.skein.length > 0
      ? (median(row.skein) / median(row.peer)).toFixed(2)
      : '',
    verdict(row),
  ])
  const table = [['', 'Skein', 'peer', 'ratio', 'target'], ...cells]
  const widths = [0, 1, 2, 3, 4].map(column =>
    Math.max(...table.map(row => (row[column] ?? '').length)),
  )
  return table
    .map(row =>
      row
        .map((cell, column) => cell.padEnd(widths[column] ?? 0))
        .join('   ')
        .trimEnd(),
    )
    .join('\n')
}

function verdict({ target, checkedRatio, passed, note = '' }: Row): string {
  if (!target) return note
  const ratio = checkedRatio === undefined ? '' : `${Number(checkedRatio.toPrecision(3))} `
  return `${ratio}${target.text} ${passed ? '✓' : '✗'}`
}

function figure(values: readonly number[], unit: Row['unit']): string {
  if (values.length === 0) return '–'
  const digits = DIGITS[unit]
  const [low, high] = [Math.min(...values), Math.max(...values)]
  const range = values.length > 1 ? ` (${low.toFixed(digits)}–${high.toFixed(digits)})` : ''
  return `${median(values).toFixed(digits)}${unit === '/s' ? '' : ' '}${unit}${range}`
}
