import type { Cluster } from '../../../proto/index.ts'
import { LOG_FORMAT } from '../../../proto/log-format.ts'
import { StatusError } from '../../../runtime/errors.ts'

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
