import type { GitLinkStatus } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'

/**
 * Clients call this before they name a commit in a sync, because a manager of 0.4 ignores that
 * field and deploys the newest commit.
 * @throws StatusError FailedPrecondition
 */
export function requireCommitSync(status: Pick<GitLinkStatus, 'syncsCommits'> | undefined): void {
  if (status?.syncsCommits) return
  throw new StatusError(
    'FailedPrecondition',
    'deploying a specific commit requires Skein 0.5 on every manager; see: skein upgrade',
  )
}
