// Decides which backups a retention policy keeps. The rules are those of `restic forget`, except
// that periods are in UTC, so that every node reaches the same result.
import type { BackupRetention } from '../../proto/index.ts'
import { formatDuration } from '../resource/parse.ts'

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS

export const RETENTION_PERIODS = ['hourly', 'daily', 'weekly', 'monthly', 'yearly'] as const
export type RetentionPeriod = (typeof RETENTION_PERIODS)[number]

const PERIOD_NUMBER: Readonly<Record<RetentionPeriod, (atMs: number) => number>> = {
  hourly: atMs => Math.floor(atMs / HOUR_MS),
  daily: atMs => Math.floor(atMs / DAY_MS),
  // Weeks start on Monday, three days before the epoch.
  weekly: atMs => Math.floor((atMs / DAY_MS + 3) / 7),
  monthly: atMs => new Date(atMs).getUTCFullYear() * 12 + new Date(atMs).getUTCMonth(),
  yearly: atMs => new Date(atMs).getUTCFullYear(),
}

const NO_RULES = { last: 0, withinMs: 0, hourly: 0, daily: 0, weekly: 0, monthly: 0, yearly: 0 }

/** The fields of VolumeBackup that define retention. */
export interface RetentionSettings {
  readonly keep: number
  readonly retention?: BackupRetention | null
}

export interface RetentionScope extends RetentionSettings {
  /** The data whose backups may expire. Defaults to the backups that have no identity. */
  readonly dataId?: string | undefined
}

export interface DatedBackup {
  readonly atMs: number
  readonly dataId?: string | undefined
}

/** Converts rules to settings. A plain count is stored as `keep`. */
export function retentionSettings(rules: Partial<BackupRetention>): Required<RetentionSettings> {
  const retention = { ...NO_RULES, ...rules }
  return hasAgeRule(retention) ? { keep: 0, retention } : { keep: retention.last, retention: null }
}

/**
 * Returns the backups to keep, in their original order. Backups of other data are always kept.
 * @param backups oldest first
 * @param latestMs the end of the `within` period; defaults to the time of the newest backup
 */
export function retainedBackups<Backup extends DatedBackup>(
  backups: readonly Backup[],
  scope: RetentionScope,
  latestMs?: number,
): readonly Backup[] {
  const rules = rulesOf(scope)
  if (rules.last === 0 && !hasAgeRule(rules)) return backups
  const isOwn = ({ dataId = '' }: Backup): boolean => dataId === (scope.dataId ?? '')
  const own = backups.filter(isOwn)
  const sinceMs = (latestMs ?? own.at(-1)?.atMs ?? 0) - rules.withinMs
  const kept = new Set([
    ...own.slice(-Math.max(1, rules.last)),
    ...own.filter(({ atMs }) => rules.withinMs > 0 && atMs >= sinceMs),
    ...RETENTION_PERIODS.flatMap(period => lastOfEach(own, period, rules[period])),
  ])
  return backups.filter(backup => !isOwn(backup) || kept.has(backup))
}

/** Describes what is kept, such as `14` or `last 10, 24 hourly`. Returns '' if everything is. */
export function describeRetention({ keep, retention }: RetentionSettings): string {
  if (!retention) return keep > 0 ? String(keep) : ''
  return [
    ...(retention.last > 0 ? [`last ${retention.last}`] : []),
    ...(retention.withinMs > 0 ? [`all within ${formatAge(retention.withinMs)}`] : []),
    ...RETENTION_PERIODS.flatMap(each => (retention[each] > 0 ? `${retention[each]} ${each}` : [])),
  ].join(', ')
}

export function formatAge(ms: number): string {
  if (ms % DAY_MS === 0) return `${ms / DAY_MS}d`
  return ms % HOUR_MS === 0 ? `${ms / HOUR_MS}h` : formatDuration(ms)
}

export function rulesOf({ keep, retention }: RetentionSettings): BackupRetention {
  return retention ?? { ...NO_RULES, last: keep }
}

function hasAgeRule(rules: BackupRetention): boolean {
  return rules.withinMs > 0 || RETENTION_PERIODS.some(period => rules[period] > 0)
}

/** Periods without a backup do not count. The oldest backup is kept until there are enough. */
function lastOfEach<Backup extends DatedBackup>(
  backups: readonly Backup[],
  period: RetentionPeriod,
  count: number,
): readonly Backup[] {
  if (count === 0) return []
  const last = new Map(backups.map(backup => [PERIOD_NUMBER[period](backup.atMs), backup]))
  return [...backups.slice(0, 1), ...last.values()].slice(-count)
}
