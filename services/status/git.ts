// The problems of a Git link. A paused link deploys only what a user requests.
import { type GitLink, GitState, WaitReason } from '../../proto/index.ts'
import { shellQuote } from '../../runtime/text.ts'
import { nameOf } from '../kinds/object-names.ts'
import { type Finding, REPORT_AFTER_MS } from './problem.ts'
import { waitCause, waitOf } from '../wait/wait.ts'
import { retryWait } from '../git/waits.ts'

export function linkFinding(link: GitLink): Finding | undefined {
  const { attempt, checkError, failingSinceMs, paused } = link
  const name = shellQuote(nameOf(link))
  if (paused !== '' && !link.pin?.ignoresPause) return undefined
  if (checkError !== '')
    return {
      code: 'git-check-failed',
      message: `cannot read its repository: ${checkError}`,
      remedy: `check the server, the branch and the credentials, then run: skein git sync ${name}`,
      sinceMs: failingSinceMs,
    }
  const hasFailed =
    attempt?.state === GitState.GIT_REJECTED || attempt?.state === GitState.GIT_FAILED
  if (!hasFailed && attempt?.state !== GitState.GIT_ROLLED_BACK) return undefined
  const commit = attempt.commit.slice(0, 7)
  return {
    code: hasFailed ? 'git-deploy-failed' : 'git-rolled-back',
    message: hasFailed ? `could not deploy commit ${commit}` : `rolled back commit ${commit}`,
    remedy: `${link.pin ? 'deploy another commit, or correct the variables' : 'push a fix'}; for details, run: skein git logs ${name}`,
    output: attempt.message.split('\n').slice(0, 4),
    sinceMs: attempt.endedAtMs,
  }
}

/** Reports an attempt that repeats its command, for example because an image is missing. */
export function retryFinding(link: GitLink, nowMs: number): Finding | undefined {
  const { attempt, checkError } = link
  if (!attempt || attempt.state >= GitState.GIT_ROLLING_OUT || checkError !== '') return undefined
  const { commit, startedAtMs } = attempt
  const wait = retryWait(link)
  if (!wait || nowMs - startedAtMs < REPORT_AFTER_MS) return undefined
  return {
    code: 'git-deploy-waiting',
    message: `is waiting to deploy commit ${commit.slice(0, 7)}`,
    remedy: wait.override,
    // The wait's detail is a command's output, which may contain secrets.
    output: waitCause(wait).split('\n').slice(0, 4),
    sinceMs: startedAtMs,
  }
}

export function migrationFinding(stack: string, service: string, sinceMs: number): Finding {
  const wait = waitOf(WaitReason.WAIT_GIT_MIGRATION, { subject: service, service: stack })
  return {
    code: 'update-waiting',
    message: `has a deploy that is ${waitCause(wait)}`,
    remedy: `see: skein logs ${shellQuote(service)}; ${wait.override}`,
    sinceMs,
  }
}
