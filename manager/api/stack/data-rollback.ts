// Handlers that begin and cancel a rollback with data. It runs as a data operation.
import { make } from '../../../proto/codec.ts'
import {
  type CancelRollbackRequest,
  type CancelRollbackResponse,
  type Checkpoint,
  type CheckpointPlan,
  type DeployStackResponse,
  type RollBackStackRequest,
  v1,
} from '../../../proto/index.ts'
import type { Caller } from '../../../proto/service.ts'
import { abortAfter } from '../../../runtime/deadline.ts'
import { failedPrecondition, StatusError } from '../../../runtime/errors.ts'
import { newId } from '../../../runtime/random.ts'
import { boundDirectory } from '../../../services/data/bound-volume.ts'
import { markedStepTexts } from '../../../services/stack/step-marks.ts'
import { orderNode } from '../../data/volumes/node-orders.ts'
import { pauseLink } from '../../git/stack-changes.ts'
import { storedOwner } from '../../state/owner.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { requireValidMessage } from '../../workloads/admission/revision.ts'
import { checkpointOrders, onNodeError } from '../../data/checkpoints/orders.ts'
import { withSourcesOf } from '../../data/checkpoints/restore.ts'
import { restoreTargets } from '../../data/checkpoints/targets.ts'
import { recordAsFound } from '../../workloads/stack/history/as-found.ts'
import { recordOutcomes } from '../../workloads/stack/outcome/loop.ts'
import { beginRollback, chooseCheckpoint, restorePlan } from '../../workloads/stack/undo/begin.ts'
import { abortRollback } from '../../workloads/stack/undo/operation.ts'
import { withStackStop } from '../../workloads/stack/undo/steps.ts'
import { authorOf } from '../author.ts'
import type { ControlDeps } from '../deps.ts'
import { checkedPlanToken } from '../../../services/stack/plan-token.ts'
import { requireStack } from './checkpoints.ts'
import { dataFacts, deployFacts, stackVersion } from './plan-facts.ts'
import { rollBackStack } from './deploy.ts'

/** Shorter than the time after which a follower gives up on a forwarded call. */
const VERIFY_MS = 10_000
const CANCELLED = 'the rollback was cancelled'

/**
 * Checks the revision and the copies. Unless this is a dry run, then stops the stack and stores the
 * rollback.
 * @throws StatusError any error from chooseCheckpoint() or rollBackStack()
 */
export async function rollBackWithData(
  deps: ControlDeps,
  request: RollBackStackRequest,
  caller: Caller,
): Promise<DeployStackResponse> {
  const { name, dryRun } = request
  const message = requireValidMessage(request.message)
  const { chosen, plan, version } = deps.store.view(tx => {
    const stack = requireStack(tx, name)
    const chosen = chooseCheckpoint(tx, stack, request)
    requireRestorePermission(deps, tx, name, chosen)
    return {
      chosen,
      plan: restorePlan(tx, stack, chosen, request),
      version: stackVersion(tx, name),
    }
  })
  const { revision } = plan
  const preview = { ...request, revision, dryRun: true, planToken: '' }
  const code = revision
    ? await rollBackStack(deps, preview, caller, chosen.id)
    : make(v1.DeployStackResponse, { marksSteps: true })
  const tokenOf = (ofStack: string, data: CheckpointPlan): string =>
    checkedPlanToken(request, `stack ${name}`, [
      [ofStack, deployFacts(code)],
      [chosen.id, revision, dataFacts(data)],
    ])
  const planToken = tokenOf(version, plan)
  await verifyCopies(deps, name, chosen)
  const steps = deps.store.view(tx => withStackStop(tx, code.steps))
  if (dryRun) return { ...code, steps, checkpoint: plan, planToken }
  const stop = `stack ${name}: all services stop while the data is restored`
  const isFatal = request.failOnInterruption && plan.stopsTasks
  const marked = [...(isFatal ? [stop] : []), ...markedStepTexts(steps, request)]
  if (marked.length > 0) throw failedPrecondition(marked.join('\n'))

  const [setAsideId, author, nowMs] = [newId(deps.random), authorOf(caller), deps.clock.now()]
  await deps.store.update(tx => {
    const stack = requireStack(tx, name)
    const checkpoint = chooseCheckpoint(tx, stack, { revision, checkpointId: chosen.id })
    // Verifying the copies can take seconds.
    tokenOf(stackVersion(tx, name), restorePlan(tx, stack, checkpoint, request))
    recordOutcomes(tx, name, nowMs)
    recordAsFound(tx, stack, { nowMs, author })
    const credentialId = caller.person?.credentialId ?? ''
    const about = { credentialId, author, message, startedAtMs: nowMs, force: !!request.force }
    beginRollback(tx, stack, checkpoint, { ...about, setAsideId, revision })
    pauseLink(tx, name, 'the stack was rolled back', nowMs)
  })
  return { ...code, steps, revision: 0, checkpoint: { ...plan, setAsideId }, planToken }
}

export async function cancelRollback(
  { store, clock }: ControlDeps,
  { name }: CancelRollbackRequest,
): Promise<CancelRollbackResponse> {
  return store.update(tx => {
    const stack = requireStack(tx, name)
    const checkpoint = stack.checkpoints.find(each => each.restore)
    const restore = checkpoint?.restore
    if (!restore) throw failedPrecondition(`stack ${name} is not being rolled back with its data`)
    abortRollback(tx, { stack, checkpoint, restore }, clock.now(), CANCELLED)
    return { checkpointId: checkpoint.id }
  })
}

/** The loop writes to the volumes with the leader's permissions, so the caller's are checked here. */
function requireRestorePermission(
  { permits }: ControlDeps,
  tx: ReadTx,
  stack: string,
  checkpoint: Checkpoint,
): void {
  if (!permits) return
  for (const { name, volume } of restoreTargets(tx, requireStack(tx, stack), checkpoint, '')) {
    const [stored] = tx.byName('volume', volume)
    const missing = !permits('deploy', stored ? storedOwner(stored) : stack)
      ? '"deploy" permission for its owner'
      : boundDirectory(stored) && !permits('host', stack) && '"host" permission'
    if (missing)
      throw new StatusError(
        'PermissionDenied',
        `permission denied: restoring ${name} requires the ${missing}`,
      )
  }
}

/** A copy that is gone must be noticed before the stack stops. */
async function verifyCopies(
  deps: ControlDeps,
  stack: string,
  checkpoint: Checkpoint,
): Promise<void> {
  const { store, clock, openStream } = deps
  if (!openStream) return
  const orders = store.view(tx => {
    const data = withSourcesOf(
      checkpoint,
      restoreTargets(tx, requireStack(tx, stack), checkpoint, ''),
    )
    return checkpointOrders(tx, v1.CheckpointOrder.Step.VERIFY, data)
  })
  await abortAfter(clock, VERIFY_MS, limit =>
    Promise.all(
      [...orders].map(([nodeId, order]) =>
        orderNode({ ...deps, openStream }, nodeId, order, limit).catch((cause: unknown) => {
          const reason = limit.aborted ? new Error('it did not respond in time') : cause
          const { message } = store.view(tx => onNodeError(tx, nodeId, reason))
          throw failedPrecondition(`cannot restore the checkpoint of stack ${stack}: ${message}`)
        }),
      ),
    ),
  )
}
