// `stack rollback --with-data` previews, confirms and follows a rollback that the leader runs.
// @see docs/design/checkpoints.md#rolling-back-with-data
import { make } from '../../proto/codec.ts'
import {
  type Checkpoint,
  type DeployStackResponse,
  type RollBackStackRequest,
  StackChange,
  v1,
} from '../../proto/index.ts'
import { shellQuote } from '../../runtime/text.ts'
import { STACK_LABEL } from '../../services/compose/stack.ts'
import {
  restoreProgress,
  type RestoreSummary,
  restoreSummary,
  setAsideNotice,
} from '../../services/format/checkpoint.ts'
import { shortCheckpointId } from '../../services/data/checkpoint.ts'
import { countdown, timeoutOf, type WaitFlags } from '../commands/wait.ts'
import type { Api } from '../connection.ts'
import type { CommandContext } from '../context.ts'
import { Exit, Failure } from '../failure.ts'
import { confirm, confirmedPlan } from '../output/confirm.ts'
import { withDisplay } from '../output/progress.ts'
import { linesText } from '../output/table.ts'
import { requireSupportedLeader } from '../upgrade/leader-release.ts'
import { type OperationState, waitForOperation } from '../wait/operation.ts'
import { waitLimitMs } from '../wait/poll.ts'
import { requireUnmarked } from './fail-on.ts'
import { type ApplyFlags, awaitDeploy, printPlan } from './show-deploy.ts'

export async function rollBackWithData(
  context: CommandContext,
  api: Api,
  request: RollBackStackRequest,
  flags: ApplyFlags & { readonly yes?: boolean },
): Promise<void> {
  const { name } = request
  const stack = shellQuote(name)
  const preview = await api.control.rollBackStack({ ...request, withData: true, dryRun: true })
  requireSupportedLeader(preview, '--with-data')
  const plan = preview.checkpoint
  if (!plan) throw new Failure(`the leader did not plan a restore of ${name}`)
  printPlan(context, name, preview, { ...flags, dryRun: true })
  if (flags.format === undefined)
    context.stdout.write(summaryText(restoreSummary(name, plan, context.clock.now())))
  const stop = `stack ${name}: interruption: all services stop while the data is restored`
  requireUnmarked(preview.steps, flags, request.failOnInterruption && plan.stopsTasks ? [stop] : [])
  if (flags.dryRun && flags.exitCode)
    throw new Failure('the plan has changes', { exit: Exit.CHANGES })
  if (flags.dryRun) return
  const { checkpointId, revision } = plan
  const again = `skein stack rollback --checkpoint ${shortCheckpointId(checkpointId)} ${stack}`
  if (!flags.yes) await confirm(context, request.revision ? `${again} --to ${revision}` : again)

  const left = countdown(context, flags)
  const confirmed = { ...request, withData: true, checkpointId, revision }
  const begun = await api.control.rollBackStack({ ...confirmed, ...confirmedPlan(preview, flags) })
  const setAsideId = begun.checkpoint?.setAsideId
  if (!setAsideId) throw new Failure(`the leader did not begin a restore of ${name}`)
  if (flags.detach)
    return context.stdout.write(
      `${name} is being rolled back. To follow it, run: skein stack checkpoints ${stack}\n`,
    )
  const { nextRevision } = await followRestore(context, api, name, checkpointId, left(), all => {
    const result = all.find(({ id }) => id === setAsideId)
    if (result) return result
    const { error = '' } = all.find(({ id }) => id === checkpointId) ?? {}
    throw new Failure(`the rollback of ${name} was cancelled, and its data is unchanged`, {
      why: [error || 'the checkpoint was removed'],
      next: [`skein stack checkpoints ${stack}`],
    })
  })
  try {
    const deployed = await deployedState(api, name, begun, nextRevision)
    await awaitDeploy(
      context,
      api,
      name,
      { ...deployed, checkpoint: plan },
      { ...flags, ...left() },
    )
  } finally {
    context.stdout.write(setAsideText(name, setAsideId, 'rollback'))
  }
}

export async function cancelDataRollback(
  context: CommandContext,
  api: Api,
  name: string,
  flags: WaitFlags,
): Promise<void> {
  const { checkpointId } = await api.control.cancelRollback({ name })
  if (!flags.detach) await followRestore(context, api, name, checkpointId, flags, () => true)
  const state = flags.detach ? 'is being cancelled' : 'was cancelled, and its data is unchanged'
  context.stdout.write(`The rollback of ${name} ${state}.\n`)
}

export function summaryText({ restores, discards, discarded, notes }: RestoreSummary): string {
  return linesText([restores, discards, ...discarded.map(text => `  ${text}`), ...notes])
}

export function setAsideText(name: string, id: string, action: 'rollback' | 'restore'): string {
  const [aside, stack] = [shortCheckpointId(id), shellQuote(name)]
  const undo = `To undo this ${action}:`
  return linesText([
    setAsideNotice(id),
    `  ${undo} skein stack rollback --checkpoint ${aside} ${stack}`,
    `  ${'To delete that data:'.padEnd(undo.length)} skein stack checkpoint --remove ${aside} ${stack}`,
  ])
}

/** @param conclude receives the stack's checkpoints once the restore has ended */
function followRestore<Result>(
  context: CommandContext,
  { control }: Api,
  name: string,
  id: string,
  flags: WaitFlags,
  conclude: (checkpoints: readonly Checkpoint[]) => Result,
): Promise<Result> {
  const stack = shellQuote(name)
  const operation = {
    name,
    continues: `${name} is still being rolled back with its data`,
    next: [`skein stack checkpoints ${stack}`, `skein stack rollback --cancel ${stack}`],
    async poll(): Promise<OperationState<Result>> {
      const { checkpoints } = await control.listCheckpoints({ name })
      const restore = checkpoints.find(each => each.id === id)?.restore
      if (!restore) return { result: conclude(checkpoints) }
      const note = restoreProgress(restore)
      return { note, percent: restore.phase === v1.CheckpointRestore.Phase.STOPPING ? 0 : 50 }
    },
  }
  const timeoutMs = waitLimitMs(context, timeoutOf(flags))
  return withDisplay(context, flags, display =>
    waitForOperation(context, operation, { display, timeoutMs }),
  )
}

/** Builds the response that the deploy at the end of a data operation would have returned. */
export async function deployedState(
  { control }: Api,
  name: string,
  { steps }: Pick<DeployStackResponse, 'steps'>,
  revision: number,
): Promise<DeployStackResponse> {
  const services = (await control.listServices({})).services.filter(
    ({ spec, rollout, oneOff, retiring }) =>
      spec?.annotations?.labels[STACK_LABEL] === name && !rollout?.hookOf && !oneOff && !retiring,
  )
  // Every service starts again, so none of them counts as unchanged.
  const changed = steps.filter(({ change }) => change !== StackChange.KEEP)
  const response = { steps: changed, services, revision, unsettledRevision: revision }
  return make(v1.DeployStackResponse, response)
}
