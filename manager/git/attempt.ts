// The states of a link's attempt, and the commit statuses that they queue.
import { type GitAttempt, type GitLink, GitState } from '../../proto/index.ts'

/** A server that is down for longer misses the oldest statuses. */
const REPORTS_MAX = 20
const MESSAGE_CHARACTERS_MAX = 2_000
/** The revision of an attempt that a user cancelled. Only an attempt without one is repeated. */
const NEVER_DEPLOYED = 0xffff_ffff

const REPORTS: Readonly<Record<GitState, readonly [state: string, description: string]>> = {
  [GitState.GIT_DEPLOYING]: ['pending', 'Deploying'],
  [GitState.GIT_AWAITING_IMAGE]: ['pending', 'Waiting for an image'],
  [GitState.GIT_ROLLING_OUT]: ['pending', 'Deploying'],
  [GitState.GIT_SUCCEEDED]: ['success', 'Deployed'],
  [GitState.GIT_REJECTED]: ['failure', 'Not deployed'],
  [GitState.GIT_FAILED]: ['failure', 'The deploy failed'],
  [GitState.GIT_ROLLED_BACK]: ['failure', 'The deploy failed and was rolled back'],
  [GitState.GIT_CANCELLED]: ['error', 'Cancelled or superseded'],
}

/** Whether the attempt's deploy command has yet to change the stack. */
export function isPreparing(attempt: GitAttempt | null): boolean {
  return attempt !== null && attempt.state < GitState.GIT_ROLLING_OUT
}

export function isUnderway(attempt: GitAttempt | null): boolean {
  return attempt !== null && attempt.state <= GitState.GIT_ROLLING_OUT
}

/** Whether a pause keeps the link from deploying. A user can deploy a commit during a pause. */
export function isHalted({ paused, pin }: GitLink): boolean {
  return paused !== '' && !pin?.ignoresPause
}

/** Whether the current settings have yet to be tried. An interrupted attempt does not count. */
export function isUnserved({ attempt, generation }: GitLink): boolean {
  if (!attempt || attempt.generation < generation || isPreparing(attempt)) return true
  return attempt.state === GitState.GIT_CANCELLED && attempt.revision === 0
}

/** Whether the pin has yet to be tried. A push ends its wait for an image or a server. */
export function isPinPending(link: GitLink): boolean {
  const { pin, attempt, generation, head, paused } = link
  if (!pin || !isUnserved(link)) return false
  if (!attempt || attempt.generation < generation) return true
  const isOvertaken = paused === '' && head !== pin.skippedHead && head !== pin.commit
  const isWaiting =
    attempt.state === GitState.GIT_AWAITING_IMAGE || attempt.awaitedContent.length > 0
  return !(isOvertaken && isWaiting)
}

export function withPin({ pin: _pin, ...link }: GitLink, pin: GitLink['pin']): GitLink {
  return { ...link, ...(pin && { pin }) }
}

export function hasFailedRollout(attempt: GitAttempt | null): boolean {
  return attempt?.state === GitState.GIT_FAILED || attempt?.state === GitState.GIT_ROLLED_BACK
}

/** Changes the link's attempt. A commit status never quotes a message, because it may be public. */
export function withAttempt(link: GitLink, change: Partial<GitAttempt>, nowMs: number): GitLink {
  const before = link.attempt
  const { watched, ...next } = { ...before, ...change } as GitAttempt
  const attempt = {
    ...next,
    ...(watched && next.state === GitState.GIT_SUCCEEDED && { watched }),
    message: next.message.slice(0, MESSAGE_CHARACTERS_MAX),
    endedAtMs: isUnderway(next) ? 0 : next.endedAtMs || nowMs,
  }
  const { commit, number } = attempt
  const [state, description] = REPORTS[attempt.state]
  const isKnown = before?.number === number && REPORTS[before.state][1] === description
  if (isKnown || !link.spec?.status) return { ...link, attempt }
  const others = link.reports.filter(report => report.commit !== commit)
  return {
    ...link,
    attempt,
    reports: [...others, { commit, state, description }].slice(-REPORTS_MAX),
  }
}

/** Cancels an attempt that has not changed the stack. A rollout continues. */
export function withoutPreparation(link: GitLink, message: string, nowMs: number): GitLink {
  if (!isPreparing(link.attempt)) return link
  return withAttempt(link, { state: GitState.GIT_CANCELLED, message }, nowMs)
}

/** Cancels the attempt, and counts its commit as tried. */
export function withCancellation(link: GitLink, nowMs: number): GitLink {
  const change = { state: GitState.GIT_CANCELLED, revision: NEVER_DEPLOYED, digest: '' }
  return withAttempt(link, { ...change, message: 'stopped by a user' }, nowMs)
}

export function publicAttempt(attempt: GitAttempt): GitAttempt {
  return attempt.revision === NEVER_DEPLOYED ? { ...attempt, revision: 0 } : attempt
}

/** Records why the repository cannot be read, or that it can if `error` is empty. */
export function withCheckError(link: GitLink, error: string, nowMs: number): GitLink {
  return {
    ...link,
    checkError: error.slice(0, MESSAGE_CHARACTERS_MAX),
    failingSinceMs: error === '' ? 0 : link.failingSinceMs || nowMs,
    errorGeneration: error === '' ? 0 : link.generation,
  }
}
