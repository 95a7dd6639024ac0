// Reads and writes durations.tsv, from which runs are planned and time budgets are checked.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { FileResult } from './job.ts'
import { ROOT, tierOf } from './tiers.ts'

export interface RecordedDuration {
  /** Elapsed time, while sharing the machine with the other files of the tier. */
  readonly seconds: number
  /** Includes the daemons, engines and containers that the file starts. */
  readonly cpuSeconds: number
}

export interface FileProfile extends RecordedDuration {
  readonly file: string
  /** Whether the file has a `// Runs alone: REASON` comment. */
  readonly runsAlone: boolean
}

const TABLE = join(import.meta.dirname, 'durations.tsv')
const HEADER = 'file\tseconds\tCPU seconds'
const UNRECORDED_UNIT: RecordedDuration = { seconds: 1, cpuSeconds: 0.5 }
/** An unrecorded file of another tier starts early and gets a whole core. */
const UNRECORDED_OTHER: RecordedDuration = { seconds: 180, cpuSeconds: 180 }

export function readDurations(table = TABLE): Map<string, RecordedDuration> {
  const rows = readFileSync(table, 'utf8').trim().split('\n').slice(1)
  return new Map(
    rows.map(row => {
      const [, file, seconds, cpuSeconds] = /^(\S+)\s+([\d.]+)\s+([\d.]+)\s*$/.exec(row) ?? []
      if (file === undefined) throw new Error(`${table} has an invalid row: ${row}`)
      return [file, { seconds: Number(seconds), cpuSeconds: Number(cpuSeconds) }]
    }),
  )
}

export function readProfiles(files: readonly string[]): readonly FileProfile[] {
  const durations = readDurations()
  return files.map(file => ({
    file,
    ...(durations.get(file) ?? (tierOf(file) === 'unit' ? UNRECORDED_UNIT : UNRECORDED_OTHER)),
    runsAlone: /^\/\/ Runs alone: /m.test(readFileSync(join(ROOT, file), 'utf8')),
  }))
}

/** Updates the rows of the files that passed, and removes those that are not in `allFiles`. */
export function recordDurations(
  results: readonly FileResult[],
  allFiles: readonly string[],
  table = TABLE,
): void {
  const durations = readDurations(table)
  for (const { file, failures, durationMs, cpuSeconds = 0 } of results)
    if (failures.length === 0) durations.set(file, { seconds: durationMs / 1000, cpuSeconds })
  const rows = allFiles.flatMap(file => {
    const row = durations.get(file)
    return row ? `${file}\t${row.seconds.toFixed(1)}\t${row.cpuSeconds.toFixed(1)}` : []
  })
  writeFileSync(table, `${[HEADER, ...rows].join('\n')}\n`)
}
