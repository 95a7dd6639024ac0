// The flags that set the retention of a volume's backups.
import type { Command } from 'commander'
import {
  RETENTION_PERIODS,
  type RetentionSettings,
  retentionSettings,
} from '../../services/backup/retention.ts'
import { usage } from '../failure.ts'
import { read, wholeNumber } from '../flags/values.ts'
import { keepCount } from './settings.ts'
import { parseLongDurationMs } from '../../services/resource/parse.ts'

const PERIODS = {
  hourly: { key: 'keepHourly', unit: 'hours' },
  daily: { key: 'keepDaily', unit: 'days' },
  weekly: { key: 'keepWeekly', unit: 'weeks' },
  monthly: { key: 'keepMonthly', unit: 'months' },
  yearly: { key: 'keepYearly', unit: 'years' },
} as const

export type RetentionFlags = {
  readonly [Key in 'keep' | 'keepWithin' | (typeof PERIODS)[keyof typeof PERIODS]['key']]?: string
}

export function addRetentionOptions(command: Command): Command {
  command
    .option(
      '--keep <n>',
      'retain the latest n backups, or "all"; the --keep options together replace the stored policy (default: all; with --to cluster: last 10, all within 1h, 24 hourly, 10 daily)',
    )
    .option(
      '--keep-within <duration>',
      'retain all backups this close to the latest, e.g. 6h or 7d',
    )
  for (const period of RETENTION_PERIODS)
    command.option(
      `--keep-${period} <n>`,
      `retain one backup for each of the last n ${PERIODS[period].unit}`,
    )
  return command
}

/** Returns the setting to change, if any. @throws Failure if a value is invalid */
export function retentionOfFlags(flags: RetentionFlags): Partial<RetentionSettings> {
  const keep = keepCount(flags.keep)
  const counts = RETENTION_PERIODS.flatMap(period => {
    const text = flags[PERIODS[period].key]
    return text === undefined ? [] : [[period, wholeNumber(`--keep-${period}`, text, 1)] as const]
  })
  const { keepWithin } = flags
  const withinMs = read('--keep-within', keepWithin ?? '0', parseLongDurationMs)
  if (keepWithin !== undefined && withinMs <= 0) throw usage('--keep-within must be longer than 0s')
  const rules = { ...Object.fromEntries(counts), withinMs, last: keep ?? 0 }
  const { retention } = retentionSettings(rules)
  if (!retention) return keep === undefined ? {} : { keep }
  if (keep === 0) throw usage('--keep all cannot be combined with other --keep options')
  return { retention }
}
