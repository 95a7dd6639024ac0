// What the API does about a link when its stack is changed, by an attempt or by a user.
import { type GitLink, GitState } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { shellQuote } from '../../runtime/text.ts'
import { shortCommit } from '../../services/git/link-text.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import type { CallerIdentity } from '../access/principal.ts'
import type { ReadTx, Tx } from '../state/store/types.ts'
import {
  isHalted,
  isPinPending,
  isPreparing,
  withAttempt,
  withoutPreparation,
  withPin,
} from './attempt.ts'
import { changedServices } from '../workloads/stack/outcome/state.ts'
import { requireNoMigration } from './migration.ts'
import { isLinkToken } from './tokens.ts'
import { revisionsOf } from '../revisions/stacks.ts'

/**
 * Returns the link whose attempt is the caller, if it is one.
 * @throws StatusError FailedPrecondition if that attempt is outdated, or Aborted if it must wait
 */
export function callingLink(
  tx: ReadTx,
  { person }: CallerIdentity,
  stack: string,
  nowMs: number,
): GitLink | undefined {
  const token = tx.get('credential', person?.credentialId ?? '')
  if (!token || !isLinkToken(token)) return undefined
  const [link] = tx.byName('link', stack)
  if (link?.attempt?.credentialId !== token.id || !isPreparing(link.attempt))
    throw new StatusError('FailedPrecondition', `stack ${stack}: this Git deploy was cancelled`)
  requireNoMigration(tx, stack, nowMs)
  return link
}

/**
 * Records an attempt's deploy in the deploy's own transaction, so that no leader repeats it.
 * @param created the new revision's number, or 0 if the stack already had this content
 */
export function recordAttemptDeploy(tx: Tx, link: GitLink, created: number, nowMs: number): void {
  const [stack] = tx.byName('stack', nameOf(link))
  const newest = stack && revisionsOf(tx, stack.id).at(-1)
  // A manual deploy had this commit's content, so a rollback to it returns to the commit.
  if (link.attempt && newest && !newest.commit && changedServices(tx, newest).length === 0)
    tx.update('revision', { ...newest, commit: link.attempt.commit })
  const revision = created || newest?.number || 0
  const change = { state: GitState.GIT_ROLLING_OUT, revision, unchanged: created === 0 }
  tx.update('link', withAttempt(link, { ...change, message: '' }, nowMs))
}

/**
 * Pauses a stack's link, so that the next commit does not undo what a user did.
 * @returns a warning for that user, if there was an active link
 */
export function pauseLink(
  tx: Tx,
  stack: string | undefined,
  reason: string,
  nowMs: number,
): readonly string[] {
  const [link] = tx.byName('link', stack ?? '')
  if (!link || isHalted(link)) return []
  const halted = withPin(link, link.pin && { ...link.pin, ignoresPause: false })
  tx.update('link', { ...withoutPreparation(halted, 'the link was paused', nowMs), paused: reason })
  if (link.paused !== '') return []
  const name = shellQuote(nameOf(link))
  return [`the Git link of ${name} is now paused; to deploy pushes again: skein git resume ${name}`]
}

/**
 * A pause protects a manual change, even from a deploy that was requested earlier in that pause.
 * @returns a warning, if such a deploy was pending
 */
export function renewPause(tx: Tx, stack: string | undefined, nowMs: number): readonly string[] {
  const [link] = tx.byName('link', stack ?? '')
  if (!link?.pin?.ignoresPause || link.paused === '' || !isPinPending(link)) return []
  pauseLink(tx, stack, link.paused, nowMs)
  const commit = shortCommit(link.pin.commit)
  return [
    `this change cancels the deploy of commit ${commit} with the link's variables; to deploy that instead, run: skein git sync ${shellQuote(nameOf(link))} --commit ${commit}`,
  ]
}

/** Revision numbers start again after a stack is removed. */
export function forgetRevisions(tx: Tx, stack: string): void {
  const [link] = tx.byName('link', stack)
  if (link) tx.update('link', { ...link, deployedCommit: '', deployedRevision: 0 })
}

/** Warns a user who deploys a linked stack by hand. */
export function overwriteWarnings(tx: ReadTx, stack: string): readonly string[] {
  if (tx.byName('link', stack)[0]?.paused !== '') return []
  return [
    `stack ${stack} is deployed from Git, so the next commit replaces this change; to keep it: skein git pause ${shellQuote(stack)}`,
  ]
}
