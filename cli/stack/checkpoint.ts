// Takes a checkpoint for a command, and describes checkpoints.
import type { Checkpoint, CheckpointPlan, CheckpointStackRequest } from '../../proto/index.ts'
import { shellQuote } from '../../runtime/text.ts'
import { takeCheckpoint } from '../../services/compose/deploy/checkpoint.ts'
import {
  CHECKPOINT_ACTIONS,
  coveredText,
  dataRollbackAdvice,
  sizeText,
  UNCOVERED_REASONS,
} from '../../services/format/checkpoint.ts'
import { shortCheckpointId } from '../../services/data/checkpoint.ts'
import { timeoutOf, type WaitFlags } from '../commands/wait.ts'
import type { Api } from '../connection.ts'
import type { CommandContext } from '../context.ts'
import { Exit, Failure, toFailure } from '../failure.ts'
import { elapsedText } from '../output/ago.ts'
import { withDisplay } from '../output/progress.ts'
import { timeReport } from '../output/report.ts'

/** Shows the progress, and cancels the checkpoint on Ctrl-C or a timeout. */
export async function awaitCheckpoint(
  context: CommandContext,
  { control }: Api,
  request: CheckpointStackRequest,
  flags: WaitFlags,
): ReturnType<typeof takeCheckpoint> {
  const { clock, scope } = context
  const controller = new AbortController()
  const cancel = (cause: string, exit: Exit) => (): void =>
    controller.abort(new Failure(`${cause}: the checkpoint was cancelled`, { exit }))
  const timeoutMs = timeoutOf(flags)
  const releases = [
    scope.trapInterrupt(cancel('interrupted', Exit.INTERRUPTED)),
    timeoutMs === undefined ? undefined : clock.after(timeoutMs, cancel('timed out', Exit.TIMEOUT)),
  ]
  return withDisplay(context, flags, display =>
    takeCheckpoint(control, request, {
      clock,
      signal: controller.signal,
      onBegin: ({ data }) => display.print(`Taking a checkpoint of ${coveredText(data)}`),
    }),
  ).finally(() => {
    for (const release of releases) release?.()
  })
}

/** @returns the checkpoint's ID */
export async function checkpointForDeploy(
  context: CommandContext,
  api: Api,
  request: CheckpointStackRequest,
  flags: WaitFlags,
): Promise<string> {
  try {
    const { checkpoint } = await awaitCheckpoint(context, api, request, flags)
    context.stdout.write(`${takenText(checkpoint)}\n`)
    return checkpoint.id
  } catch (error) {
    const { message, why, exit, cause } = toFailure(error)
    const command = context.attempt
      ? `run: skein git sync --no-checkpoint ${shellQuote(request.name)}`
      : 'add --no-checkpoint'
    const next = [`to deploy without a checkpoint, ${command}`]
    // The status of a Git link shows only the reasons.
    throw new Failure(`${request.name} was not deployed, and nothing was changed`, {
      why: [message, ...why, ...(context.attempt ? next : [])],
      next: context.attempt ? [] : next,
      exit,
      cause,
    })
  }
}

export function takenText(checkpoint: Checkpoint): string {
  const { id, revision, pausedMs } = checkpoint
  return `Took checkpoint ${shortCheckpointId(id)} of stack revision ${revision} (${sizeText(checkpoint)}, paused for ${elapsedText(pausedMs)})`
}

/**
 * Adds the way back to the failure of a deploy that has taken a checkpoint, or that was meant to
 * repair a failed release which has one.
 */
export async function withDataRollback(
  error: unknown,
  { control }: Api,
  stack: string,
  plan: CheckpointPlan | null | undefined,
): Promise<unknown> {
  if (!(error instanceof Failure) || error.exit === Exit.INTERRUPTED) return error
  // The deploy's own failure matters more than one of this call.
  const listed = await control.listCheckpoints({ name: stack }).catch(() => undefined)
  const { defaultId = '', undoIds = {} } = listed ?? {}
  const takenId = plan?.checkpointId ?? ''
  if (!takenId && !Object.values(undoIds).includes(defaultId)) return error
  const advice = dataRollbackAdvice(stack, defaultId !== '', takenId)
  const { message, why, next, exit, cause } = error
  // It discards writes, so the harmless remedies come first.
  return new Failure(message, { why, next: [...next, advice], exit, cause })
}

/** Converts a plan for `--format json`. See docs/reference/json-output.md. */
export function checkpointReport(plan: CheckpointPlan): object {
  return {
    Action: CHECKPOINT_ACTIONS[plan.action],
    Covered: plan.covered.map(({ name, nodeName }) => ({ Name: name, Node: nodeName })),
    Uncovered: plan.uncovered.map(({ name, reason }) => ({
      Name: name,
      Reason: UNCOVERED_REASONS[reason],
    })),
    // Programs may still read this key.
    AutomaticServices: [],
    ID: plan.checkpointId,
    TakenAt: timeReport(plan.takenAtMs),
    Revision: plan.revision,
  }
}
