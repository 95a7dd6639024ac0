import type { Cluster } from '../../../proto/index.ts'
import { LOG_FORMAT, NEW_FEATURES, type NewFeature, supports } from '../../../proto/log-format.ts'
import { StatusError } from '../../../runtime/errors.ts'
import type { ReadTx } from './types.ts'

/** Whether the cluster may store a feature. A store that has no cluster yet may store anything. */
export function mayWrite(tx: ReadTx, feature: NewFeature): boolean {
  return tx.list('cluster').every(cluster => supports(cluster, feature))
}

/**
 * Rejects a feature until the cluster upgrade is finished.
 * @param what a plural noun, if the feature's own is not specific enough
 * @throws StatusError FailedPrecondition
 */
export function requireFeature(
  tx: ReadTx,
  feature: NewFeature,
  what: string = NEW_FEATURES[feature],
): void {
  if (mayWrite(tx, feature)) return
  throw new StatusError(
    'FailedPrecondition',
    `${what} are not available until the cluster upgrade is finished; to finish it, which prevents a downgrade to the earlier release, run: skein upgrade --finish`,
  )
}

/**
 * Throws if the cluster's log format is newer than this release supports, so that the manager never
 * misreads an entry.
 * @throws StatusError FailedPrecondition
 */
export function requireSupportedLogFormat({ logFormat, logRelease }: Cluster): void {
  if (logFormat <= LOG_FORMAT) return
  throw new StatusError(
    'FailedPrecondition',
    `the managers' log has format version ${logFormat}, but this release only supports up to ${LOG_FORMAT}; install ${logRelease ? `Skein ${logRelease}` : 'a newer version of Skein'} on this host`,
  )
}
