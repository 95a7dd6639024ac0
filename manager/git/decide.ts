// Decides when a link deploys, and how an attempt has ended. @see docs/design/git.md
import {
  type DeployOutcome,
  DeployState,
  type GitAttempt,
  type GitLink,
  type GitLinkSpec,
  GitState,
  type Revision,
} from '../../proto/index.ts'
import { isFailure, isProvisional, outcomeLines } from '../../services/release/deploy-outcome.ts'
import { isHalted, isPinPending, isUnserved, withAttempt } from './attempt.ts'
import type { GitCheckout } from './runner.ts'

/** How long a new commit waits for the previous commit's rollout. */
export const ROLLOUT_WAIT_MS = 600_000
const DEFAULT_FILES = ['compose', 'docker-compose'].flatMap(base =>
  ['yaml', 'yml', 'override.yaml', 'override.yml'].map(suffix => `${base}.${suffix}`),
)

const STATES: Readonly<Record<DeployState, GitState>> = {
  [DeployState.DEPLOY_IN_PROGRESS]: GitState.GIT_ROLLING_OUT,
  [DeployState.DEPLOY_AWAITING_PROMOTION]: GitState.GIT_ROLLING_OUT,
  [DeployState.DEPLOY_SUCCEEDED]: GitState.GIT_SUCCEEDED,
  [DeployState.DEPLOY_FAILED]: GitState.GIT_FAILED,
  [DeployState.DEPLOY_ROLLED_BACK]: GitState.GIT_ROLLED_BACK,
  [DeployState.DEPLOY_SUPERSEDED]: GitState.GIT_CANCELLED,
}

/** Whether the newest or the pinned commit has yet to be tried with the current settings. */
export function isUntried(link: GitLink): boolean {
  const { attempt, head } = link
  return isUnserved(link) || (head !== attempt?.commit && head !== link.skippedCommit)
}

/** Whether the link has a commit to try, and no pause prevents that. */
export function willFetch(link: GitLink): boolean {
  return link.paused === '' ? isUntried(link) : !isHalted(link) && isPinPending(link)
}

/**
 * Whether to start an attempt now. A commit lets the previous rollout finish, so that it interrupts
 * no migration. A sync waits only for migratingService().
 * @param revision the revision of the link's attempt
 */
export function isDeployDue(link: GitLink, revision: Revision | undefined, nowMs: number): boolean {
  const { attempt, generation } = link
  if (!willFetch(link)) return false
  if (attempt?.state !== GitState.GIT_ROLLING_OUT || attempt.generation < generation) return true
  const isBusy = revision?.outcome?.state === DeployState.DEPLOY_IN_PROGRESS
  return !isBusy || Math.abs(nowMs - revision.atMs) > ROLLOUT_WAIT_MS
}

/** Records the head that a requested commit replaces, because its fetch may be much later. */
export function withRequestedHead(link: GitLink): GitLink {
  const { pin, head } = link
  if (!pin || pin.isVerified || pin.requestedHead !== '') return link
  return { ...link, pin: { ...pin, requestedHead: head } }
}

/** Records the full ID of the pinned commit. Only a push after the request replaces it. */
export function withVerifiedPin(
  link: GitLink,
  { commit, head = '' }: Pick<GitCheckout, 'commit' | 'head'>,
): GitLink {
  const { pin, forcedCommit } = link
  if (!pin || pin.isVerified) return link
  return {
    ...link,
    pin: { ...pin, commit, isVerified: true, skippedHead: pin.requestedHead || head },
    forcedCommit: forcedCommit === pin.commit ? commit : forcedCommit,
  }
}

/** Returns the paths whose content decides whether a commit is deployed, or none for all. */
export function watchedPaths({ watch, files }: GitLinkSpec): readonly string[] {
  if (watch.length === 0 || watch.includes('.')) return []
  const [first = ''] = files
  return [...watch, ...(first === '' ? DEFAULT_FILES : files), first.replace(/[^/]*$/, '.env')]
}

type CommitPaths = Pick<GitCheckout, 'digest' | 'missingPaths'>

/** A mistyped or renamed path never changes, and must not stop all deploys. */
export function lostPaths({ spec }: GitLink, { missingPaths }: CommitPaths): readonly string[] {
  return spec?.watch.filter(path => missingPaths.includes(path)) ?? []
}

/** Whether a commit has the same watched content as the one that was last rolled out. */
export function isUnwatched(link: GitLink, commit: CommitPaths): boolean {
  const { spec, attempt, generation } = link
  if (!spec?.watch.length || lostPaths(link, commit).length > 0) return false
  return (
    attempt?.generation === generation && attempt.digest === commit.digest && attempt.revision > 0
  )
}

/** Applies the outcome of the attempt's rollout, which is undefined if its revision is gone. */
export function withOutcome(
  link: GitLink,
  outcome: DeployOutcome | undefined,
  nowMs: number,
): GitLink {
  const { attempt } = link
  if (attempt?.state !== GitState.GIT_ROLLING_OUT) return link
  const state = outcome ? STATES[outcome.state] : GitState.GIT_CANCELLED
  const isRoutine =
    state === GitState.GIT_SUCCEEDED || outcome?.state === DeployState.DEPLOY_IN_PROGRESS
  const lines = outcome ? outcomeLines(outcome) : ['the revision was removed']
  const next = withAttempt(link, { state, message: isRoutine ? '' : lines.join('\n') }, nowMs)
  if (state !== GitState.GIT_SUCCEEDED) return next
  const deployed = { ...next, deployedCommit: attempt.commit, deployedRevision: attempt.revision }
  const { ignoreErrorsCommit, ...strict } = deployed
  // A sync may have requested another commit while this one was rolling out.
  const isPast =
    attempt.generation === link.generation && !attempt.commit.startsWith(ignoreErrorsCommit ?? '')
  return isPast ? strict : deployed
}

/** Follows the revision of a successful attempt for as long as it can still fail. */
export function withWatch(
  link: GitLink,
  outcome: DeployOutcome | undefined,
  nowMs: number,
): GitLink {
  if (link.attempt?.state !== GitState.GIT_SUCCEEDED) return link
  const { watched, ...attempt } = link.attempt
  if (isProvisional(outcome)) return { ...link, attempt: { ...attempt, watched: true } }
  if (!watched || !outcome?.services.some(isFailure)) return { ...link, attempt }
  const message = outcomeLines(outcome).join('\n')
  const failure = { state: STATES[outcome.state], message, endedAtMs: nowMs }
  return withAttempt({ ...link, attempt, deployedCommit: '', deployedRevision: 0 }, failure, nowMs)
}

/** A deploy counts as rolled back when its rollback starts. Corrects that if the rollback fails. */
export function withRollback(
  link: GitLink,
  outcome: DeployOutcome | undefined,
  rollback: DeployOutcome | undefined,
  nowMs: number,
): GitLink {
  if (!outcome || rollback?.state !== DeployState.DEPLOY_FAILED) return link
  const message = `failed, and the rollback to revision ${outcome.restoredRevision} ${outcomeLines(rollback).join('\n')}`
  return withAttempt(link, { state: GitState.GIT_FAILED, message }, nowMs)
}

/** The link follows only its latest attempt, but an earlier one's revision can still fail. */
export function withLateFailure(attempt: GitAttempt, revision: Revision | undefined): GitAttempt {
  const { state, unchanged, commit } = attempt
  const outcome = revision?.commit === commit ? revision.outcome : undefined
  if (state !== GitState.GIT_SUCCEEDED || unchanged || !outcome?.services.some(isFailure))
    return attempt
  return { ...attempt, state: STATES[outcome.state], message: outcomeLines(outcome).join('\n') }
}
