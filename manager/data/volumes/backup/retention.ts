// Defaults and validation for the retention settings of a volume's backups.
import type { Volume, VolumeBackup } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { CLUSTER_REPOSITORY } from '../../../../services/model/backup-repository.ts'
import { retentionSettings, rulesOf } from '../../../../services/model/retention.ts'
import { mayWrite, requireFeature } from '../../../state/store/log-format.ts'
import { type ReadTx } from '../../../state/store/types.ts'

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
/** The default of release 0.3. */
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

/** Returns the retention for a deploy. A schedule that has the earlier default keeps it. */
export function declaredRetention(
  tx: ReadTx,
  { repository, keep, retention }: VolumeBackup,
  stored: VolumeBackup,
): Settings {
  if (keep > 0 || retention || repository !== CLUSTER_REPOSITORY) return { keep, retention }
  const isUnchanged = stored.repository === repository && stored.keep === HELD_COUNT.keep
  return isUnchanged || !mayWrite(tx, 'retentionByAge') ? HELD_COUNT : HELD_RETENTION
}

/**
 * Falls back to the earlier default while the cluster can still be downgraded.
 * @throws StatusError FailedPrecondition if the user specified rules that cannot be stored yet
 */
export function withStorableRetention(
  tx: ReadTx,
  settings: VolumeBackup,
  specified: Partial<Settings>,
): VolumeBackup {
  if (specified.retention) requireFeature(tx, 'retentionByAge')
  const isStorable = !settings.retention || mayWrite(tx, 'retentionByAge')
  return isStorable ? settings : { ...settings, ...HELD_COUNT }
}

/**
 * Returns the retention to send to a node. An agent of release 0.3 would apply `keep` to the
 * backups of earlier data too, so a volume that had other data uses the field that it ignores.
 * @param isOfStack whether the latest backup belongs to a stack's set
 */
export function orderedRetention(
  { backup, dataChangedAtMs }: Volume,
  isOfStack: boolean,
): Settings {
  const rules = isOfStack && backup?.stackSet?.shared ? backup.stackSet : backup
  const settings = { keep: rules?.keep ?? 0, retention: rules?.retention ?? null }
  return dataChangedAtMs ? { keep: 0, retention: rulesOf(settings) } : settings
}
