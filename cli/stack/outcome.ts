// Reports the outcome of a deploy. The leader decides the outcome and performs the rollback of an
// atomic deploy, even if no client is connected.
import { type DeployOutcome, DeployState, ServiceResult, WaitReason } from '../../proto/index.ts'
import { sleep } from '../../runtime/clock.ts'
import { outcomeReport } from '../../services/format/deploy-verdict.ts'
import {
  isFailure,
  isProvisional,
  outcomeLines,
  rollbackWait,
} from '../../services/release/deploy-outcome.ts'
import { timeoutOf, type WaitFlags } from '../commands/wait.ts'
import type { Api } from '../connection.ts'
import type { CommandContext } from '../context.ts'
import { Exit, Failure, isTransient } from '../failure.ts'
import { DEFAULT_TIMEOUT_MS } from '../wait/poll.ts'
import { RevisionWaitFailure } from '../wait/revision-failure.ts'
import { waitOf } from '../../services/wait/wait.ts'
import { WaitReporter } from '../wait/reporter.ts'

const POLL_MS = 500
/** How long to wait for the leader to record a failure that the client has already seen. */
const RECORD_MS = 3_000
/** Exit codes that indicate the deploy may never finish. */
const OPEN_ENDED: readonly Exit[] = [Exit.TIMEOUT, Exit.INTERRUPTED, Exit.PAUSED]

interface AwaitedDeploy {
  readonly name: string
  readonly revision: number
  readonly isAtomic: boolean
}

/**
 * Waits for the outcome of a deploy, and for its rollback if there is one.
 * @param failures the errors from waiting for each service, by service name
 * @returns the failures to report, with the stack's failure last
 */
export async function outcomeFailures(
  context: CommandContext,
  api: Api,
  { name, revision, isAtomic }: AwaitedDeploy,
  failures: ReadonlyMap<string, Failure>,
  flags: WaitFlags,
): Promise<readonly Failure[]> {
  const all = [...failures.values()]
  const next = [`skein stack history ${name}`]
  const limitMs = timeoutOf(flags) ?? DEFAULT_TIMEOUT_MS
  const waitMs = all.some(({ exit }) => OPEN_ENDED.includes(exit))
    ? RECORD_MS
    : Math.max(RECORD_MS, limitMs)
  // The client can see a late failure before the leader has withdrawn the success.
  const awaitsWatch =
    flags.waitWatch === true ||
    all.some(each => each instanceof RevisionWaitFailure && each.exit === Exit.PAUSED)
  const waits = new WaitReporter(context, flags.quiet)
  const awaited = { name, number: revision, awaitsWatch, failing: [...failures.keys()], waits }
  let outcome = await outcomeWithin(context, api, awaited, waitMs)
  if (outcome?.awaitedMigration && !all.some(({ exit }) => exit === Exit.TIMEOUT))
    outcome = (await outcomeWithin(context, api, awaited, limitMs - waitMs)) ?? outcome
  if (outcome?.awaitedMigration) {
    const exit = context.interrupt.aborted ? Exit.INTERRUPTED : Exit.TIMEOUT
    const { summary, reasons: why } = outcomeReport(name, outcome)
    return [...all, new Failure(summary, { exit, why, next })]
  }
  if (!outcome) {
    const exit = context.interrupt.aborted ? Exit.INTERRUPTED : (all.at(-1)?.exit ?? Exit.TIMEOUT)
    const undoing = isAtomic ? ', and will be rolled back if a service fails' : ''
    const message = `${name} is still being deployed${undoing}`
    return [...all, new Failure(message, { exit, why: all.length > 0 ? [] : waits.lines(), next })]
  }
  const failed = outcome.services.filter(isFailure)
  // A service that this client considered failed may have recovered in the meantime.
  const recovered = outcome.services
    .filter(({ result }) => result === ServiceResult.SERVICE_DEPLOYED)
    .map(service => failures.get(service.name))
    .filter(failure => !(failure instanceof RevisionWaitFailure))
  if (failed.length === 0) return all.filter(failure => !recovered.includes(failure))
  const { summary: message, reasons } = outcomeReport(name, outcome)
  const why = [...reasons]
  if (outcome.state !== DeployState.DEPLOY_ROLLED_BACK)
    return [...all, new Failure(message, { why, next })]
  const rollback = await outcomeWithin(context, api, { name, number: revision + 1, waits }, limitMs)
  why.push(`rollback ${rollback ? outcomeLines(rollback).join('\n') : 'is still in progress'}`)
  const isBroken = rollback?.state === DeployState.DEPLOY_FAILED
  const exit = isBroken ? Exit.ROLLBACK_FAILED : Exit.ROLLED_BACK
  // A rollback also aborts the waits for services that were healthy. Omit the resulting errors,
  // because they would be misleading.
  const causes = failed.flatMap(service => failures.get(service.name) ?? [])
  return [...causes.map(withoutPauseAdvice), new Failure(message, { exit, why, next })]
}

function withoutPauseAdvice(failure: Failure): Failure {
  return failure instanceof RevisionWaitFailure ? failure.afterRollback() : failure
}

interface AwaitedRevision {
  readonly name: string
  readonly number: number
  readonly awaitsWatch?: boolean
  /** The services that the client has seen fail. A watched one may yet fail the deploy. */
  readonly failing?: readonly string[]
  readonly waits: WaitReporter
}

/** Polls for the outcome. On timeout or Ctrl-C, returns it only if its rollback is waiting. */
async function outcomeWithin(
  { clock, interrupt, scope }: CommandContext,
  api: Api,
  { name, number, awaitsWatch, failing = [], waits }: AwaitedRevision,
  limitMs: number,
): Promise<DeployOutcome | undefined> {
  const endMs = clock.monotonic() + limitMs
  let waiting: DeployOutcome | undefined
  while (!interrupt.aborted && clock.monotonic() < endMs) {
    try {
      const { revisions } = await api.control.listStackRevisions({ name })
      const outcome = revisions.find(each => each.number === number)?.outcome ?? undefined
      const watched = outcome?.services.flatMap(each => (each.watched ? each.name : [])) ?? []
      const undecided = [...watched, ...(outcome?.unchanged?.services ?? [])]
      const awaitsVerdict = failing.some(each => undecided.includes(each))
      const isWatched = (awaitsWatch || awaitsVerdict) && isProvisional(outcome)
      if (outcome?.state !== DeployState.DEPLOY_IN_PROGRESS && !isWatched) return outcome
      waiting = outcome?.awaitedMigration ? outcome : undefined
      const reason = isWatched ? WaitReason.WAIT_WATCH : WaitReason.WAIT_STACK_OUTCOME
      const facts = { subject: name, detail: `revision ${number}` }
      waits.observe((outcome && rollbackWait(outcome, name)) ?? waitOf(reason, facts))
    } catch (error) {
      if (!interrupt.aborted && !isTransient(error)) throw error
    }
    await scope.run(signal => sleep(clock, POLL_MS, signal)).catch(() => undefined)
  }
  return waiting
}
