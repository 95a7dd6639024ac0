import type { RestoreStackResponse } from '../../proto/index.ts'
import { failedPrecondition } from '../../runtime/errors.ts'

/**
 * An outdated manager drops RestoreStackRequest.source, and plans with the stack's own backups.
 * @throws StatusError FailedPrecondition
 */
export function requirePlannedSource(source: string | undefined, plan: RestoreStackResponse): void {
  if (!source || plan.mapping?.source === source) return
  throw failedPrecondition(
    `the leader did not plan a restore from stack ${source}, so nothing was changed; run: skein upgrade`,
  )
}
