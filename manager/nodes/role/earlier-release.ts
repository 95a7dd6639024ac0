import type { Cluster } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'

/**
 * Rejects a prospective manager that cannot read the Raft log's format, or that would
 * discard the record of a restore or drill.
 *
 * @param logFormat the newest format version that the candidate can read
 * @throws StatusError FailedPrecondition
 */
export function requireCompatibleRelease(
  { logFormat: needed, logRelease, restores, drill }: Cluster,
  logFormat: number,
  candidate: { readonly name: string; readonly remedy: string; readonly keepsRestores: boolean },
): void {
  if ((drill || restores.length > 0) && !candidate.keepsRestores)
    throw new StatusError(
      'FailedPrecondition',
      `${candidate.name} runs an older release of Skein that would write this restored cluster's backups into the original's repositories; install the release that the managers run on it, then ${candidate.remedy}`,
    )
  if (logFormat >= needed) return
  throw new StatusError(
    'FailedPrecondition',
    `${candidate.name} runs an older release of Skein that cannot read the Raft log; install the release that the managers run (version ${logRelease || 'unknown'}) on it, then ${candidate.remedy}`,
  )
}
