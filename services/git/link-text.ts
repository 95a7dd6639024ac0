// How the CLI and the console describe a Git link.
import {
  type GitAttempt,
  type GitLinkStatus,
  GitState,
  type LinkGitResponse,
} from '../../proto/index.ts'
import { namesText } from '../format/counted.ts'
import { waitText } from '../wait/wait.ts'
import { queueWait } from './waits.ts'

export const GIT_STATES = {
  [GitState.GIT_DEPLOYING]: 'deploying',
  [GitState.GIT_AWAITING_IMAGE]: 'awaiting image',
  [GitState.GIT_ROLLING_OUT]: 'rolling out',
  [GitState.GIT_SUCCEEDED]: 'succeeded',
  [GitState.GIT_REJECTED]: 'rejected',
  [GitState.GIT_FAILED]: 'failed',
  [GitState.GIT_ROLLED_BACK]: 'rolled back',
  [GitState.GIT_CANCELLED]: 'cancelled',
} as const satisfies Record<GitState, string>

export type GitLinkState = (typeof GIT_STATES)[GitState] | 'paused' | 'failing' | 'pending'

export function shortCommit(commit: string): string {
  return commit.slice(0, 7)
}

export function linkedStack({ link }: GitLinkStatus): string {
  return link?.spec?.annotations?.name ?? ''
}

/** Returns the state of the latest attempt, unless the link is paused or cannot read its branch. */
export function linkState({ link }: GitLinkStatus): GitLinkState {
  if (link?.paused) return 'paused'
  if (link?.checkError) return 'failing'
  return link?.attempt ? GIT_STATES[link.attempt.state] : 'pending'
}

export function isChangedByHand({ link, commit, changed }: GitLinkStatus): boolean {
  return changed.length > 0 || (commit === '' && Boolean(link?.deployedCommit))
}

export function linkOutcome(status: GitLinkStatus): string {
  const { attempt, head, pin } = status.link ?? {}
  const state = linkState(status)
  // The outcome is shown next to the newest commit, which may have failed earlier.
  const isOlder = pin && attempt && attempt.commit !== head && state === GIT_STATES[attempt.state]
  const outcome = isOlder ? `${state} for ${shortCommit(attempt.commit)}` : state
  return outcome + (isChangedByHand(status) ? ', changed by hand' : '')
}

/** Formats an attempt as `commit 1a2b3c4 (Fix the cart)`. */
export function attemptTitle({ commit, subject }: GitAttempt): string {
  return `commit ${shortCommit(commit)}${subject && ` (${subject})`}`
}

/** Formats an attempt's state, with its revision or its reason. */
export function attemptResult({ state, revision, message }: GitAttempt): string {
  const reason = message.replaceAll('\n', '; ')
  // The message of a rollout starts with its state.
  if (revision > 0) return reason || `${GIT_STATES[state]} (revision ${revision})`
  return GIT_STATES[state] + (reason && `: ${reason}`)
}

/** Lists the reasons why the stack may not be running the newest commit, and other failures. */
export function linkFindings(status: GitLinkStatus, nowMs?: number): readonly string[] {
  const { link, changed } = status
  if (!link) return []
  const { paused, checkError, attempt, head, skippedCommit, reportError } = link
  const isDeferred =
    paused && link.pin?.ignoresPause === false && (attempt?.generation ?? 0) < link.generation
  return [
    paused && `paused: ${paused}`,
    isDeferred && 'the current settings and variables are deployed when the link is resumed',
    checkError && `cannot read the repository: ${checkError}`,
    attempt?.message && `commit ${shortCommit(attempt.commit)} ${attemptResult(attempt)}`,
    head === skippedCommit && head && skipReason(status),
    !paused && syncAdvice(status, nowMs),
    changed.length > 0 && `changed by hand until the next deploy: ${namesText(changed)}`,
    reportError && `the commit status was not accepted: ${reportError}`,
  ].filter((text): text is string => Boolean(text))
}

function skipReason(status: GitLinkStatus): string {
  const { pin, head = '', paused } = status.link ?? {}
  if (pin?.skippedHead !== head) return `commit ${shortCommit(head)} changes no watched path`
  if (paused || [pin.commit, status.commit].includes(head) || status.commit === '') return ''
  return `stays at commit ${shortCommit(status.commit)} until the next push; the newest commit is not deployed; to try it, run: skein git sync ${linkedStack(status)}`
}

function syncAdvice(status: GitLinkStatus, nowMs: number | undefined): string {
  const { attempt, head = '' } = status.link ?? {}
  const sync = `run: skein git sync ${linkedStack(status)}`
  if (status.migrating && status.wait) return `the next deploy is ${waitText(status.wait, nowMs)}`
  const queued = queueWait(status)
  if (queued) return `commit ${shortCommit(head)} is ${waitText(queued, nowMs)}`
  if (attempt?.state === GitState.GIT_SUCCEEDED && ![attempt.commit, ''].includes(status.commit))
    return `rolled back to commit ${shortCommit(status.commit)}; to deploy the newest commit again, ${sync}`
  return ''
}

/**
 * Lists what the user has to copy to the Git server, or compare with it, after saving a link.
 * @param origin of a manager's HTTPS API
 */
export function setupSteps(
  { status, generatedKey, pinnedFingerprints, webhookSecret }: LinkGitResponse,
  origin: string,
): readonly (readonly [label: string, value: string])[] {
  const steps: (readonly [string, string])[] = pinnedFingerprints.map(fingerprint => [
    'Pinned host key, to compare with the fingerprints that the server publishes',
    fingerprint,
  ])
  if (generatedKey)
    steps.push(['Deploy key, to add to the repository', status?.link?.publicKey ?? ''])
  if (webhookSecret !== '')
    steps.push(
      ['Webhook URL', `${origin}${status?.webhookPath}`],
      ['Webhook secret, which is shown only once', webhookSecret],
    )
  return steps
}
