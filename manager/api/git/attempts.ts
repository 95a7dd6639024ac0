// Lists the attempts of a link, reads their output, and cancels the latest.
import {
  type CopyGitRecordsRequest,
  type CopyGitRecordsResponse,
  type GitAttempt,
  type GitLink,
  type GitLinkRequest,
  type GitLinkResponse,
  GitState,
  type ListGitAttemptsResponse,
} from '../../../proto/index.ts'
import { failedPrecondition, StatusError } from '../../../runtime/errors.ts'
import { shellQuote } from '../../../runtime/text.ts'
import { isPreparing, isUnderway, publicAttempt, withCancellation } from '../../git/attempt.ts'
import { willFetch, withLateFailure } from '../../git/decide.ts'
import { revisionOf } from '../../git/deployer.ts'
import { ATTEMPTS_MAX } from '../../git/history/record.ts'
import type { ControlDeps } from '../deps.ts'
import { changing, linkOf } from './links.ts'
import { linkStatus } from './status.ts'

export async function listGitAttempts(
  deps: ControlDeps,
  { stack }: GitLinkRequest,
): Promise<ListGitAttemptsResponse> {
  const { link } = deps.store.view(tx => linkStatus(deps, tx, linkOf(tx, stack)))
  return { attempts: attemptsOf(deps, link).map(attempt => ({ ...attempt, output: [] })) }
}

export async function getGitLog(
  deps: ControlDeps,
  { stack, attempt: number }: GitLinkRequest,
): Promise<GitLinkResponse> {
  const options = { withOutput: true }
  const status = deps.store.view(tx => linkStatus(deps, tx, linkOf(tx, stack), options))
  const { link } = status
  const found = attemptsOf(deps, link).find(each => !number || each.number === number)
  if (number && !found)
    throw new StatusError(
      'NotFound',
      `attempt ${number} of ${stack} not found; the last ${ATTEMPTS_MAX} are kept, see: skein git history ${shellQuote(stack)}`,
    )
  if (!link || !found) return { status }
  const attempt = (await deps.gitHistory?.withOutput(link.id, found)) ?? found
  return { status: { ...status, link: { ...link, attempt } } }
}

function attemptsOf(
  { gitHistory, store }: ControlDeps,
  link: GitLink | null,
): readonly GitAttempt[] {
  if (!link?.attempt) return []
  const earlier = (gitHistory?.earlier(link) ?? []).map(each =>
    store.view(tx => withLateFailure(publicAttempt(each), revisionOf(tx, link, each.revision))),
  )
  return [link.attempt, ...earlier]
}

export const cancelGit = changing((tx, link, { stack, attempt: number }, nowMs) => {
  const { attempt } = link
  const name = shellQuote(stack)
  if (number && (number !== attempt?.number || !isUnderway(attempt)))
    throw failedPrecondition(`attempt ${number} of ${stack} is not in progress`)
  if (attempt?.state === GitState.GIT_ROLLING_OUT)
    throw failedPrecondition(
      `attempt ${attempt.number} of ${stack} cannot be cancelled, because it is rolling out and may be migrating data; to roll it back, run: skein stack rollback ${name}`,
    )
  if (isPreparing(attempt)) tx.update('link', withCancellation(link, nowMs))
  else if (willFetch(link))
    throw failedPrecondition(
      `the next attempt of ${stack} has not started yet; to keep it from starting, run: skein git pause ${name}`,
    )
})

export async function copyGitRecords(
  { gitHistory }: ControlDeps,
  { known }: CopyGitRecordsRequest,
): Promise<CopyGitRecordsResponse> {
  return { records: (await gitHistory?.missingFrom(known)) ?? [] }
}
