// Validates that a volume meets the requirements of its failover policy.
import type { FailoverPolicy, Volume, VolumeBackup } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { claimsOfSpec } from '../../../services/data/claims.ts'
import { serviceVolumes } from '../../../services/data/selections.ts'
import { FENCED_AFTER_MS } from '../../../services/data/fencing.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import { isGlobal, maxReplicas } from '../../../services/service/service.ts'
import { isRemote } from '../../../services/data/volume-driver.ts'
import { formatDuration } from '../../../services/resource/parse.ts'
import { destinationName, findDestination } from '../../../services/backup/destinations.ts'
import { slotHome } from '../../data/volumes/slot-home.ts'
import { nameOf } from '../../state/store/kinds.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { isDirectory } from '../../data/volumes/backup/sources.ts'
import { homeNodeIds, settleAdvice } from '../../data/volumes/restore/state.ts'
import { failoverBackup } from './backups.ts'

const DEFAULT_AFTER_MS = 120_000
const DEFAULT_MAX_AGE_MS = 600_000

/**
 * Returns the policy with defaults applied. The default maximum age tolerates one failed backup.
 */
export function withPolicyDefaults(
  { afterMs, maxAgeMs }: FailoverPolicy,
  backup: VolumeBackup | null,
): FailoverPolicy {
  return {
    afterMs: afterMs || DEFAULT_AFTER_MS,
    maxAgeMs: maxAgeMs || Math.max(DEFAULT_MAX_AGE_MS, 3 * (backup?.everyMs ?? 0)),
  }
}

/**
 * Checks a volume's failover policy against its backup settings, its data and the services that
 * mount it.
 * @throws StatusError InvalidArgument or FailedPrecondition if the volume could never fail over
 */
export function requireWorkingFailover(tx: ReadTx, volume: Volume): void {
  const { failover } = volume
  if (!failover) return
  const backup = failoverBackup(tx, volume)
  const name = nameOf('volume', volume)
  const invalid = (problem: string): StatusError =>
    new StatusError('InvalidArgument', `volume ${name}: ${problem}`)
  if (failover.afterMs < FENCED_AFTER_MS)
    throw invalid(
      `the failover delay (${formatDuration(failover.afterMs)}) must be at least ${formatDuration(FENCED_AFTER_MS)}, because a lost node may take that long to stop its containers`,
    )
  const problem = backupProblem(tx, backup) || dataProblem(tx, volume)
  if (problem !== '') throw new StatusError('FailedPrecondition', `volume ${name}: ${problem}`)
  if (backup && failover.maxAgeMs <= backup.everyMs)
    throw invalid(
      `the maximum age for failover (${formatDuration(failover.maxAgeMs)}) must be longer than the backup interval (${formatDuration(backup.everyMs)})`,
    )
}

function backupProblem(tx: ReadTx, backup: VolumeBackup | null): string {
  if (!backup || backup.everyMs === 0)
    return 'failover requires scheduled backups; for example, back up to "cluster" every 1m'
  if (isDirectory(tx, backup.repository))
    return 'failover requires backups that other nodes can read, but this volume is backed up to a directory on its own node; back up to "cluster" or a bucket instead'
  return ''
}

function dataProblem(tx: ReadTx, volume: Volume): string {
  if (isRemote(volume.spec?.driver ?? '', volume.spec?.options ?? {}))
    return 'cannot fail over a volume whose data is not stored on a node; mark the volume as exclusive instead'
  if (volume.directory?.backupOnly)
    return 'an absolute path cannot fail over; mount a relative path or a named volume instead'
  if (homeNodeIds(volume).length > 1)
    return `failover requires a single copy of the data, but more than one node has a copy; ${settleAdvice(volume)}`
  const name = nameOf('volume', volume)
  const users = tx
    .list('service')
    .filter(({ spec, oneOff }) => !oneOff && serviceVolumes(spec).includes(name))
  for (const user of users) {
    const { spec } = user
    if (!spec) continue
    const service = specName(spec)
    const hasReplicas = (maxReplicas(spec) ?? 1) > 1
    const hasOwnCopies = hasReplicas && slotHome(tx, user, name, { slot: 2, volume }).owner !== ''
    if (isGlobal(spec) || hasOwnCopies)
      return `failover requires a single copy of the data, but each task of service ${service} has a separate copy`
    const isPreferred = claimsOfSpec(spec.task).some(
      claim => claim.kind === 'named' && claim.name === name && !claim.isRequired,
    )
    if (isPreferred)
      return `service ${service} mounts the volume with locality "preferred", so it would start without the data instead of waiting for a failover`
  }
  return ''
}

/**
 * Returns a warning for each volume that is mounted together with this one and would prevent an
 * automatic failover.
 */
export function failoverWarnings(tx: ReadTx, volume: Volume): readonly string[] {
  if (!volume.failover) return []
  const name = nameOf('volume', volume)
  const companions = tx
    .list('service')
    .map(({ spec }) => serviceVolumes(spec))
    .filter(names => names.includes(name))
    .flat()
  return [...new Set(companions)].flatMap(other => {
    const [companion] = tx.byName('volume', other)
    const lead = `volume ${name} will not fail over automatically because it is mounted together with volume ${other}`
    if (!companion?.failover) return [`${lead}, which has no failover policy`]
    return other === name || isSameSchedule(tx, volume, companion)
      ? []
      : [`${lead}, which has different backup settings and is not backed up at the same time`]
  })
}

function isSameSchedule(tx: ReadTx, volume: Volume, other: Volume): boolean {
  const backup = failoverBackup(tx, volume)
  return (
    backup !== null &&
    findDestination(other, destinationName(volume, backup))?.everyMs === backup.everyMs
  )
}
