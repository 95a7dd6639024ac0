import { Option } from 'commander'
import { type DeployStackResponse, type Service, StackChange, v1 } from '../../proto/index.ts'
import {
  checkpointLines,
  dataRollbackCommand,
  takesCheckpoint,
} from '../../services/format/checkpoint.ts'
import { STACK_STATES, supersededText } from '../../services/format/deploy-verdict.ts'
import { throwLast } from '../commands/each.ts'
import { announceRoutes } from '../commands/route/announce.ts'
import { countdown, failuresOfAll, type WaitFlags } from '../commands/wait.ts'
import type { Api } from '../connection.ts'
import type { CommandContext } from '../context.ts'
import { Exit, Failure } from '../failure.ts'
import { renderObject } from '../output/object.ts'
import type { ReportFlags } from '../output/report.ts'
import { linesText } from '../output/table.ts'
import type { ValueFlags } from '../output/values.ts'
import { relapsedServices, undoneServices } from '../wait/relapsed.ts'
import { warnOfImageVolumes } from '../wait/image-volumes.ts'
import { withBlockedMerged } from '../wait/blocked.ts'
import type { WaitOptions } from '../wait/run.ts'
import { checkpointReport } from './checkpoint.ts'
import { type FailOnFlags, requireUnmarked } from './fail-on.ts'
import { outcomeFailures } from './outcome.ts'
import { briefStepLines, stepLines, stepReports } from './steps.ts'
import { isChange } from '../../services/stack/steps.ts'
import { displayName } from '../../services/kinds/object-names.ts'
import { isRolloutHeld } from '../../services/release/rollout.ts'
import { isPausedManually, isRollback } from '../../services/release/update.ts'
import { pluralize } from '../../services/format/counted.ts'
import type { SkippedFiles } from './seed/report.ts'
import { waitForFiles } from './seed/reverts.ts'
import { hasFailedMigration, withMigrationAdvice } from './migration-advice.ts'
import { isWatchOpen } from '../../services/release/working-revision.ts'
import { isOutage, withChangesInEffect } from './unchanged-failures.ts'
import { printDataLeftBehind, printPlanWarnings } from './warnings.ts'
import { shownStep } from '../../services/format/masking.ts'
import { checkNodes } from '../wait/unapplied.ts'

const { Action } = v1.CheckpointPlan

export interface ApplyFlags extends FailOnFlags, ReportFlags, ValueFlags, WaitFlags {
  readonly dryRun?: boolean
  readonly allWarnings?: boolean
  readonly exitCode?: boolean
  readonly message?: string
  readonly verbose?: boolean
}

export function verboseOption(): Option {
  return new Option('--verbose', "show the whole plan, the builds' output and each task's progress")
}

/**
 * Returns the context of a deploy, rollback or clone: brief without `--verbose` or `--dry-run`.
 * A Git link stores all details, because users cannot repeat its deploy with more options.
 */
export function releaseContext(
  context: CommandContext,
  { verbose, dryRun }: ApplyFlags,
): CommandContext {
  return { ...context, isBrief: !verbose && !dryRun && !context.attempt }
}

/** What only a deploy from Compose files has to report. */
interface FileDeployFacts {
  /** Whether the error of a migration lists the option that ignores it. */
  readonly advisesIgnoring?: boolean
  readonly skipped?: SkippedFiles | undefined
  readonly builtImages?: ReadonlySet<string> | undefined
}

/**
 * Prints the steps of a deploy or dry run, and waits until the services have converged.
 * @throws Failure with Exit.CHANGES if --exit-code is set and the plan has changes, or with
 * Exit.MARKED if a dry run has a step that --fail-on forbids
 */
export async function showDeploy(
  context: CommandContext,
  api: Api,
  name: string,
  response: DeployStackResponse,
  flags: ApplyFlags,
  facts: FileDeployFacts = {},
): Promise<void> {
  printPlan(context, name, response, flags, facts)
  if (flags.dryRun !== true) return awaitDeploy(context, api, name, response, flags, facts)
  requireUnmarked(response.steps, flags)
  if (flags.exitCode === true && response.steps.some(isChange))
    throw new Failure('the plan has changes', { exit: Exit.CHANGES })
}

export function printPlan(
  context: CommandContext,
  name: string,
  response: DeployStackResponse,
  flags: ApplyFlags,
  { builtImages }: FileDeployFacts = {},
): void {
  const { checkpoint } = response
  const steps = response.steps.map(step => shownStep(step, response, flags.showValues))
  printPlanWarnings(context, response, flags)
  if (flags.format !== undefined) {
    const report = {
      Stack: name,
      HasChanges: steps.some(isChange) || checkpoint?.action === Action.RESTORE,
      Steps: stepReports(steps),
      ...(checkpoint && { Checkpoint: checkpointReport(checkpoint) }),
    }
    return context.stdout.write(renderObject(report, flags.format))
  }
  const plan = {
    dataRollback: dataRollbackCommand(name, checkpoint),
    restoresData: checkpoint?.action === Action.RESTORE,
  }
  const notes = checkpointLines(checkpoint).map((line, at) => (at === 0 ? line : `  ${line}`))
  // A complete checkpoint has been reported already, and a suggestion never changes.
  const isComplete = takesCheckpoint(checkpoint) && checkpoint?.uncovered.length === 0
  const isRoutine = isComplete || checkpoint?.action === Action.SUGGEST
  const lines =
    context.isBrief && !flags.dryRun && !flags.showValues
      ? [...briefStepLines(steps, plan, builtImages), ...(isRoutine ? [] : notes)]
      : [...stepLines(steps, plan), ...notes]
  if (lines.length > 0 || flags.dryRun)
    context.stdout.write(linesText([flags.dryRun ? `Plan for ${name}` : name, ...lines]))
}

/** Waits until the services of a deploy have converged, and prints the result. */
export async function awaitDeploy(
  context: CommandContext,
  api: Api,
  name: string,
  response: DeployStackResponse,
  flags: WaitFlags,
  { advisesIgnoring = false, skipped }: FileDeployFacts = {},
): Promise<void> {
  const { steps, services, atomic, revision } = response
  const hasChanges = steps.some(isChange)
  const left = countdown(context, flags)
  if (flags.detach !== true) await waitForFiles(context, api, name, services, flags)
  const kept = new Set(
    steps.flatMap(step =>
      step.kind === 'service' && step.change === StackChange.KEEP ? [step.name] : [],
    ),
  )
  const actionOf = (service: Service): WaitOptions['action'] => {
    // An earlier deploy's revision can still fail, but a failed hook has already been reported.
    const isOpen = isWatchOpen(service) && !service.rollout?.failed
    if (kept.has(displayName(service)) && !isOpen) return 'keep'
    if (isRollback(service)) return 'rollback'
    if (response.checkpoint?.action === Action.RESTORE) return 'restore'
    return kept.has(displayName(service)) ? 'watch' : 'update'
  }
  // Also wait for unchanged services, because an earlier deploy may have been interrupted before
  // they were running.
  let failures = await failuresOfAll(context, api, services, left(), actionOf)
  if (failures.size === 0 && flags.detach !== true)
    failures = await failuresOfAll(
      context,
      api,
      await undoneServices(api, services),
      left(),
      actionOf,
    )
  const announced = steps.flatMap(({ marks }) => marks.map(({ text }) => text))
  const updated = services.filter(service => flags.detach !== true && actionOf(service) !== 'keep')
  await warnOfImageVolumes(context, api, updated, [...response.warnings, ...announced])
  const isAdvised = advisesIgnoring && (await hasFailedMigration(api, services, failures))
  const unchanged = services.filter(service => actionOf(service) === 'keep')
  const isAtomic = atomic && revision && flags.detach !== true
  const conclude = async (seen: ReadonlyMap<string, Failure>): Promise<readonly Failure[]> => {
    // A handover, a network move or a retry outlasts the updates, and only the leader sees its end.
    const isSettling = seen.size === 0 && flags.detach !== true && !services.some(isPausedManually)
    const awaited = isAtomic ? revision : isSettling && response.unsettledRevision
    const deploy = { name, revision: awaited || 0, isAtomic: Boolean(isAtomic) }
    const all = awaited
      ? await outcomeFailures(context, api, deploy, seen, left())
      : [...seen.values()]
    const down = unchanged.filter(service =>
      all.some(failure => failure === seen.get(displayName(service)) && isOutage(failure)),
    )
    if (!hasChanges || down.length === 0 || down.length < all.length) return all
    const isHeld = services.some(service => isPausedManually(service) || service.stopped)
    if (isHeld || (await stateOf(api, name, revision ?? 0, services)) !== STACK_STATES.up)
      return all
    // A service may have recovered while the leader was deciding the outcome.
    const lasting = isAtomic ? await failuresOfAll(context, api, down, left(), 'keep') : seen
    return withChangesInEffect(name, lasting)
  }
  const all = withBlockedMerged(await conclude(failures))
  throwLast(context, isAdvised ? withMigrationAdvice(all) : all)
  const relapsed = flags.detach === true ? [] : await relapsedServices(api, services)
  const late = await failuresOfAll(context, api, relapsed, left(), 'keep')
  if (late.size > 0) throwLast(context, withBlockedMerged(await conclude(late)))
  const state =
    flags.detach === true
      ? STACK_STATES.deploying
      : await stateOf(api, name, revision ?? 0, services)
  const unapplied = [
    ...(flags.detach === true ? [] : await checkNodes(context, api, services)),
    ...(skipped?.failure ? [skipped.failure] : []),
  ]
  // A Git link reports the outcome that the leader has decided.
  const isPartial = unapplied.length > 0 && !context.attempt
  const skips = skipped?.count ? ` ${pluralize(skipped.count, 'file')} skipped.` : ''
  printDataLeftBehind(context, name, response)
  context.stdout.write(
    `${name} ${isPartial ? 'is only partly deployed' : state}. ${pluralize(services.length - kept.size, 'service')} changed, ${kept.size} unchanged.${skips}\n`,
  )
  await announceRoutes(context, api, services, context.stdout)
  if (isPartial) throwLast(context, unapplied)
}

/**
 * Describes the stack's state after the wait. A service with a manual canary may still be awaiting
 * promotion.
 */
async function stateOf(
  api: Api,
  name: string,
  revision: number,
  deployed: readonly Service[],
): Promise<string> {
  const newest = revision > 0 && (await api.control.listStackRevisions({ name })).revisions.at(-1)
  if (newest && newest.number > revision) return supersededText(newest.number)
  const ids = deployed.filter(({ spec }) => spec?.rollout?.canary?.manual).map(({ id }) => id)
  const current = await Promise.all(ids.map(id => api.control.getService({ id })))
  return current.some(({ service }) => service && isRolloutHeld(service))
    ? STACK_STATES.held
    : STACK_STATES.up
}
