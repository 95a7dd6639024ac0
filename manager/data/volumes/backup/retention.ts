// Defaults and validation for the retention settings of a volume's backups.
import type { Volume, VolumeBackup } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { CLUSTER_REPOSITORY } from '../../../../services/backup/repository.ts'
import { retentionSettings } from '../../../../services/backup/retention.ts'

type Settings = Pick<VolumeBackup, 'keep' | 'retention'>

/**
 * The default for backups on other nodes, which also need disk space for their own tasks. Other
 * destinations keep all backups by default.
 */
export const HELD_RETENTION = retentionSettings({
  last: 10,
  withinMs: 3_600_000,
  hourly: 24,
  daily: 10,
})
/** The default of release 0.3. Replacing it in a stored schedule could delete backups. */
const HELD_COUNT: Settings = { keep: 10, retention: null }

/**
 * Returns the retention that a request specifies. Either field replaces the whole policy.
 * @throws StatusError InvalidArgument if the duration is negative
 */
export function specifiedRetention({ keep, retention }: Partial<Settings>): Partial<Settings> {
  if (keep === undefined && retention === undefined) return {}
  if (retention && retention.withinMs < 0)
    throw new StatusError('InvalidArgument', 'the time to keep backups must not be negative')
  return retentionSettings({ ...retention, last: retention?.last || (keep ?? 0) })
}

/** Returns the retention for a deploy. A schedule that has the former default keeps it. */
export function declaredRetention(
  { repository, keep, retention }: VolumeBackup,
  stored: VolumeBackup,
): Settings {
  if (keep > 0 || retention || repository !== CLUSTER_REPOSITORY) return { keep, retention }
  const isUnchanged = stored.repository === repository && stored.keep === HELD_COUNT.keep
  return isUnchanged ? HELD_COUNT : HELD_RETENTION
}

/**
 * Returns the retention to send to a node.
 * @param isOfStack whether the latest backup belongs to a stack's set
 */
export function orderedRetention({ backup }: Volume, isOfStack: boolean): Settings {
  const rules = isOfStack && backup?.stackSet?.shared ? backup.stackSet : backup
  return { keep: rules?.keep ?? 0, retention: rules?.retention ?? null }
}
