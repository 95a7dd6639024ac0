// Chooses the commit that a sync or a change of the settings deploys. @see docs/design/git.md
import {
  type GitLink,
  type GitPin,
  GitState,
  type Revision,
  type SyncGitRequest,
} from '../../proto/index.ts'
import { equal } from '../../runtime/equal.ts'
import { StatusError } from '../../runtime/errors.ts'
import { shellQuote } from '../../runtime/text.ts'
import { namesText } from '../../services/format/counted.ts'
import { shortCommit } from '../../services/git/link-text.ts'
import { isDrill } from '../../services/node/drill.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { RESTORED } from '../cluster-backup/restore/state.ts'
import type { ReadTx } from '../state/store/types.ts'
import { changedServices } from '../workloads/stack/outcome/state.ts'
import { isUntried } from './decide.ts'
import { isPinPending, isHalted, isPreparing, withPin } from './attempt.ts'
import { differingVariables } from './reverted-variables.ts'
import { revisionsOf, servicesOf } from '../revisions/stacks.ts'

export interface PinChoice {
  /** If undefined, the newest commit is deployed, unless the link is paused. */
  readonly pin?: GitPin
  readonly warnings: readonly string[]
}

const NEWEST: PinChoice = { warnings: [] }

/**
 * Returns undefined for the newest commit. `force` confirms a pinned commit that was rejected.
 * @throws StatusError InvalidArgument
 */
export function requestedPin(link: GitLink, { commit, force }: SyncGitRequest): GitPin | undefined {
  if (typeof commit !== 'string') {
    const rejected = link.attempt?.state === GitState.GIT_REJECTED && link.pin
    return force && rejected ? pinOf(link, rejected.commit, rejected.isVerified) : undefined
  }
  if (!/^[\da-f]{7,64}$/i.test(commit))
    throw new StatusError(
      'InvalidArgument',
      'the commit must be an ID of at least 7 hexadecimal digits, not a branch or a tag',
    )
  return pinOf(link, commit.toLowerCase(), false)
}

/** A commit that has yet to be tried is still deployed after the pinned one. */
function pinOf(link: GitLink, commit: string, isVerified: boolean): GitPin {
  const skippedHead = isUntried(link) ? (link.pin?.skippedHead ?? '') : link.head
  return { commit, isVerified, skippedHead, requestedHead: '', ignoresPause: link.paused !== '' }
}

/** @param givesVariables whether the request sets or removes any, even if that changes nothing */
export function pinAfterChange(
  tx: ReadTx,
  before: GitLink,
  after: GitLink,
  givesVariables: boolean,
): PinChoice {
  if (!equal(sourceOf(before), sourceOf(after))) return NEWEST
  const { pin, paused } = before
  if (pin && isPinPending(before) && !isHalted(before)) return { pin, warnings: [] }
  const isRepeat = equal([before.spec, before.secrets], [after.spec, after.secrets])
  const isVariableChange = isRepeat
    ? givesVariables
    : !equal(before.secrets?.variables, after.secrets?.variables)
  if (paused !== '') {
    // A change that waits for the end of the pause also keeps a pinned commit.
    const kept = pin && { pin: { ...pin, ignoresPause: false } }
    return { ...kept, ...(isVariableChange ? runningCommit(tx, before) : NEWEST) }
  }
  if (suppliesMissingVariable(before, after)) return { ...(pin && { pin }), warnings: [] }
  // A build may hang, and an image may never arrive. A script that repeats the values still waits.
  if (isVariableChange && !isRepeat && isPreparing(before.attempt)) return runningCommit(tx, before)
  return (isVariableChange || pin) && !isUntried(before) ? runningCommit(tx, before) : NEWEST
}

/**
 * Ends the pause. It has cancelled a pending pin's commit, but the settings have yet to be
 * deployed, so they apply to the commit that is running now.
 */
export function resumedLink(tx: ReadTx, link: GitLink): GitLink {
  const resumed = { ...link, paused: '' }
  if (!isHalted(link) || !isPinPending(link)) return resumed
  const current = stackRevisions(tx, link).at(-1)
  const commit = commitOf(link, current)
  const isHeldBack = link.head === link.pin?.skippedHead && link.head !== commit
  // A manual fix must not be replaced by the commit that needed it, if a newer one may exist.
  const isFixed = !!current && changedServices(tx, current).length > 0 && !isHeldBack
  const pin = commit === '' || isFixed ? undefined : pinOf(resumed, commit, true)
  return { ...withPin(resumed, pin), generation: link.generation + 1 }
}

export function stackRevisions(tx: ReadTx, link: GitLink): readonly Revision[] {
  return revisionsOf(tx, tx.byName('stack', nameOf(link))[0]?.id ?? '')
}

function commitOf(link: GitLink, revision: Revision | undefined): string {
  return revision?.number === link.deployedRevision ? link.deployedCommit : (revision?.commit ?? '')
}

/** The running commit may not exist in another branch, or may not have other files. */
function sourceOf({ spec }: GitLink): unknown {
  return [spec?.url, spec?.branch, spec?.files]
}

/** Whether the latest attempt was rejected because of a variable that the link has now. */
function suppliesMissingVariable({ attempt }: GitLink, { secrets }: GitLink): boolean {
  if (attempt?.state !== GitState.GIT_REJECTED) return false
  return attempt.unsetVariables.some(name => Object.hasOwn(secrets?.variables ?? {}, name))
}

function runningCommit(tx: ReadTx, link: GitLink): PinChoice {
  const { attempt, paused, deployedRevision } = link
  const name = nameOf(link)
  const revisions = stackRevisions(tx, link)
  // The newest revision counts even while it rolls out, because it may be a rollback.
  const current = revisions.at(-1)
  const commit = commitOf(link, current)
  const isNewest = commit === (link.pin ? link.head : attempt?.commit)
  const isRollingOut = !link.pin && attempt?.state === GitState.GIT_ROLLING_OUT
  if (paused === '' && (commit === '' || isNewest || isRollingOut)) return NEWEST
  const obstacle =
    paused && obstacleOf(tx, link, commit, current ? changedServices(tx, current) : [])
  if (obstacle !== '') {
    const sync = `skein git sync ${shellQuote(name)} --commit ${shortCommit(commit) || 'COMMIT'}`
    const text = `the variables are stored but not deployed, because ${obstacle}; to deploy the whole stack with them, run: ${sync}`
    return { warnings: [text] }
  }
  const deployed = revisions.find(({ number }) => number === deployedRevision)
  const reverted = differingVariables(tx, link, deployed?.stack, current?.stack).filter(each =>
    Object.hasOwn(link.secrets?.variables ?? {}, each),
  )
  const text = `this also deploys the link's values of variables that were rolled back: ${reverted.join(', ')}`
  const isRolledBack = reverted.length > 0 && current?.number !== attempt?.revision
  return { pin: pinOf(link, commit, true), warnings: isRolledBack ? [text] : [] }
}

/** Returns why a deploy would undo what the pause protects, or ''. */
function obstacleOf(tx: ReadTx, link: GitLink, commit: string, changed: readonly string[]): string {
  // A link that was paused before the backup keeps its own reason.
  const isRestored = tx
    .cluster()
    .restores.some(({ atMs }) => atMs > (link.attempt?.startedAtMs ?? 0))
  if (link.paused === RESTORED || isRestored || isDrill(tx)) return RESTORED
  if (commit === '') return 'the stack is not running a commit'
  if (servicesOf(tx, nameOf(link)).some(({ stopped }) => stopped)) return 'the stack is stopped'
  return changed.length > 0 ? `that would undo manual changes to ${namesText(changed)}` : ''
}
