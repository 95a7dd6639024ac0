// Waits for the attempt that serves a request. The managers store all of its state, so the wait
// continues across a leader change.
import {
  DeployState,
  type GitAttempt,
  type GitLink,
  type GitLinkStatus,
  GitState,
  WaitReason,
} from '../../proto/index.ts'
import { hasCode } from '../../runtime/errors.ts'
import { sanitizeLine } from '../../runtime/text.ts'
import { attemptResult, shortCommit } from '../../services/git/link-text.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { throwLast } from '../commands/each.ts'
import { countdown, timeoutOf, type WaitFlags } from '../commands/wait.ts'
import type { Api } from '../connection.ts'
import type { CommandContext } from '../context.ts'
import { Exit, Failure } from '../failure.ts'
import { outcomeFailures } from '../stack/outcome.ts'
import { poll, waitLimitMs } from '../wait/poll.ts'
import { watchText } from '../wait/watch.ts'
import { readLink } from './api.ts'
import { AttemptPrinter } from './printer.ts'
import { waitOf } from '../../services/wait/wait.ts'
import { WaitReporter } from '../wait/reporter.ts'

const POLL_MS = 300
const NOT_FORCED =
  '--force did not apply: it confirms only the commit that was tried last, so that you see the risks of a new one first'

interface AttemptFlags extends WaitFlags {
  readonly force?: boolean
}

/**
 * Prints the output of the attempt that serves the link's generation, or of one that replaces it.
 * @throws Failure with the exit code of `skein deploy`
 */
export async function waitForAttempt(
  context: CommandContext,
  api: Api,
  requested: GitLink,
  flags: AttemptFlags,
): Promise<void> {
  const name = nameOf(requested)
  const left = countdown(context, flags)
  const printer = new AttemptPrinter(flags.quiet ? { write: () => undefined } : context.stdout)
  const read = linkReader(api, name)
  const waits = new WaitReporter(context, flags.quiet)
  const polling = {
    periodMs: POLL_MS,
    timeoutMs: waitLimitMs(context, timeoutOf(flags)),
    continues: `the managers continue to deploy ${name}`,
    next: [`skein git logs --follow ${name}`],
    why: () => waits.lines(),
  }
  let announced: number | undefined
  const attempt = await poll(context, polling, async () => {
    const { link, migrating, wait } = (await read()) ?? {}
    if (migrating && wait) waits.announce(wait)
    else if (!wait && link?.attempt?.watched && flags.waitWatch)
      waits.observe(waitOf(WaitReason.WAIT_WATCH, { subject: name }))
    else waits.observe(wait)
    const current = link && servingAttempt(link, requested.generation)
    if (!current) return undefined
    if (requested.pin && !current.commit.startsWith(requested.pin.commit))
      return endedAttempt(api, requested, current, polling.next)
    printer.printOutput(current)
    if (current.watched && announced !== current.number && !flags.quiet) {
      announced = current.number
      context.stderr.write(`${watchText(name)}\n`)
    }
    if (current.watched && flags.waitWatch) return undefined
    if (current.state > GitState.GIT_ROLLING_OUT) return current
    // The output is stored later than the state, and announces the rollout itself.
    if (current.revision === 0 || current.output.length === 0) printer.printState(current)
    return (await awaitsPromotion(api, name, current)) ? current : undefined
  })
  const { state } = attempt
  const commit = `commit ${shortCommit(attempt.commit)}`
  if (state === GitState.GIT_SUCCEEDED) return context.stdout.write(`${name} is up at ${commit}.\n`)
  if (state === GitState.GIT_ROLLING_OUT)
    return context.stdout.write(`${name} is awaiting promotion of ${commit}.\n`)
  throwLast(context, await failuresOf(context, api, requested, attempt, { ...flags, ...left() }))
}

/**
 * Finds the pinned commit's attempt, because a queued commit starts as soon as that has ended.
 * @throws Failure if it was superseded before its end
 */
async function endedAttempt(
  api: Api,
  requested: GitLink,
  current: GitAttempt,
  next: readonly string[],
): Promise<GitAttempt> {
  const pinned = requested.pin?.commit ?? ''
  const { attempts } = await api.control.listGitAttempts({ stack: nameOf(requested) })
  const own = attempts.find(
    ({ commit, generation }) => generation >= requested.generation && commit.startsWith(pinned),
  )
  if (own && own.state > GitState.GIT_ROLLING_OUT && own.state !== GitState.GIT_CANCELLED)
    return own
  const message = `commit ${shortCommit(current.commit)} has superseded commit ${shortCommit(pinned)}`
  throw new Failure(message, { next })
}

/** Waits for the rollback, if there is one. The last failure has the exit code. */
async function failuresOf(
  context: CommandContext,
  api: Api,
  link: GitLink,
  attempt: GitAttempt,
  flags: AttemptFlags,
): Promise<readonly Failure[]> {
  const name = nameOf(link)
  const { commit, state, revision } = attempt
  const isRolledBack = state === GitState.GIT_ROLLED_BACK
  if (isRolledBack) {
    const all = await outcomeFailures(
      context,
      api,
      { name, revision, isAtomic: true },
      new Map(),
      flags,
    )
    if (all.length > 0) return all
  }
  const message = sanitizeLine(`commit ${shortCommit(commit)} ${attemptResult(attempt)}`)
  const exit = isRolledBack ? Exit.ROLLED_BACK : Exit.FAILED
  const next = link.pin
    ? [`to list the commits that were deployed, run: skein stack history ${name}`]
    : [`push a fix, or try again with: skein git sync ${name}`]
  const isForced = link.forcedCommit !== '' && commit.startsWith(link.forcedCommit)
  const why = flags.force && state === GitState.GIT_REJECTED && !isForced ? [NOT_FORCED] : []
  return [new Failure(message, { exit, why, next })]
}

/** A user who may deploy but not read logs gets the link without its output. */
function linkReader(api: Api, stack: string): () => Promise<GitLinkStatus | null | undefined> {
  let mayReadLogs = true
  return async () => {
    try {
      if (mayReadLogs) return (await api.control.getGitLog({ stack })).status
    } catch (error) {
      if (!hasCode(error, 'PermissionDenied')) throw error
      mayReadLogs = false
    }
    return readLink(api, stack)
  }
}

/** @throws Failure if no attempt will serve the generation */
function servingAttempt(link: GitLink, generation: number): GitAttempt | undefined {
  const { attempt, paused, checkError, errorGeneration } = link
  const name = nameOf(link)
  const isReplaced =
    attempt?.state === GitState.GIT_CANCELLED && attempt.generation < link.generation
  const serving = attempt && attempt.generation >= generation && !isReplaced ? attempt : undefined
  if (
    paused !== '' &&
    !link.pin?.ignoresPause &&
    (!serving || serving.state === GitState.GIT_CANCELLED)
  )
    throw new Failure(`the link of ${name} is paused: ${paused}`, {
      exit: Exit.PAUSED,
      next: [`skein git resume ${name}`],
    })
  const isFetching = !serving || serving.awaitedContent.length > 0
  if (isFetching && checkError !== '' && errorGeneration >= generation)
    throw new Failure(`cannot read the repository of ${name}: ${sanitizeLine(checkError)}`, {
      next: [`the managers keep trying; to change the link, run: skein git link ${name} --help`],
    })
  return serving
}

async function awaitsPromotion(api: Api, name: string, attempt: GitAttempt): Promise<boolean> {
  if (attempt.state !== GitState.GIT_ROLLING_OUT) return false
  const { revisions } = await api.control.listStackRevisions({ name })
  const outcome = revisions.find(({ number }) => number === attempt.revision)?.outcome
  return outcome?.state === DeployState.DEPLOY_AWAITING_PROMOTION
}
