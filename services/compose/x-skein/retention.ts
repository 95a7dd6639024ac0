// Reads and writes the `keep` key of a volume's backups: a count, or a mapping of rules.
import {
  formatAge,
  RETENTION_PERIODS,
  type RetentionSettings,
  retentionSettings,
} from '../../backup/retention.ts'
import { keys } from '../key-support.ts'
import type { ComposeReader } from '../reader/reader.ts'
import type { ComposeMapping } from '../write/values.ts'

const COUNTS = ['last', ...RETENTION_PERIODS] as const
const COUNT_MAX = 2 ** 31

export const BACKUP_KEEP = keys(`${COUNTS.join(' ')} within`)

export function readRetention(keep: ComposeReader | undefined): Required<RetentionSettings> {
  if (!keep?.isMap) return retentionSettings({ last: keep?.integer(1, COUNT_MAX) ?? 0 })
  keep.only(BACKUP_KEEP)
  const counts = COUNTS.map(key => [key, keep.get(key)?.integer(1, COUNT_MAX) ?? 0] as const)
  const within = keep.get('within')
  if (!within && counts.every(([, count]) => count === 0))
    keep.fail('requires at least one rule, for example { daily: 7 }')
  return retentionSettings({ ...Object.fromEntries(counts), withinMs: positiveMs(within) })
}

export function writeRetention({
  keep,
  retention,
}: RetentionSettings): ComposeMapping | number | undefined {
  if (!retention) return keep || undefined
  return {
    ...Object.fromEntries(COUNTS.map(key => [key, retention[key] || undefined])),
    within: retention.withinMs > 0 ? formatAge(retention.withinMs) : undefined,
  }
}

/**
 * Reads a positive duration. An explicit 0 is rejected because the spec uses 0 to select the
 * default.
 */
export function positiveMs(value: ComposeReader | undefined): number {
  if (!value) return 0
  const ms = value.durationMs()
  return ms > 0 ? ms : value.fail('must be longer than 0s')
}
