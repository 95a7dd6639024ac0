// Handlers for user actions on a service's rollout.
import { make } from '../../../proto/codec.ts'
import {
  type DecideRolloutRequest,
  RolloutCode,
  RolloutStage,
  type Service,
  v1,
} from '../../../proto/index.ts'
import type { Caller } from '../../../proto/service.ts'
import { failedPrecondition } from '../../../runtime/errors.ts'
import { writerName } from '../../../services/format/writer.ts'
import { redact } from '../../../services/kinds/redact.ts'
import { displayName, nodeName } from '../../../services/kinds/object-names.ts'
import { rolloutOf } from '../../../services/release/rollout-record.ts'
import { reasonOf } from '../../../services/release/rollout-text.ts'
import { isJob } from '../../../services/service/service.ts'
import { isDesired } from '../../../services/task/task.ts'
import { isPaused, isPausedManually, isUpdating } from '../../../services/release/update.ts'
import { isDirty } from '../../../services/task/outdated.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { saveService } from '../../revisions/history.ts'
import { type RolloutStep, transition } from '../../workloads/rollout/machine.ts'
import { renewPause } from '../../git/stack-changes.ts'
import { stackOf } from '../../workloads/stack/model/labels.ts'
import { authorOf } from '../author.ts'
import type { ControlDeps } from '../deps.ts'
import { checkSequence, readCommitted } from '../sequence.ts'
import { restoreFilesOf, requireResumableFiles } from '../../workloads/rollout/returning-files.ts'

/**
 * Promotes or reverts a service's pending revision.
 * @throws StatusError FailedPrecondition if there is no pending revision
 */
export function decideRollout(
  deps: ControlDeps,
  request: DecideRolloutRequest,
  caller: Caller,
): Promise<{ service: Service }> {
  const author = authorOf(caller)
  return changeService(deps, request.id, (tx, service, nowMs) => {
    checkSequence('service', service, request.specVersion ?? 0)
    if (rolloutOf(service).stage >= RolloutStage.STAGE_IDLE)
      reject(service, 'no revision is waiting to be promoted or rolled back')
    const ready = isPaused(service) ? transition(service, { kind: 'resume' }, nowMs) : service
    const reason = reasonOf(RolloutCode.REVERT_REQUESTED)
    const step = request.promote ? promotion(service) : ({ kind: 'fail', reason } as const)
    saveService(tx, transition(ready, step, nowMs), author)
    restoreFilesOf(tx, service)
    if (!request.promote) renewPause(tx, stackOf(service), nowMs)
  })
}

function promotion(service: Service): RolloutStep {
  const { stage, canarySlots } = rolloutOf(service)
  if (stage === RolloutStage.STAGE_BEFORE)
    reject(
      service,
      'cannot promote while the hook is running; wait for the hook to finish, or cancel the update',
    )
  if (stage === RolloutStage.STAGE_WAITING)
    return { kind: 'pass', reason: reasonOf(RolloutCode.DEPENDENCIES_SKIPPED) }
  const canary = make(v1.CanaryCounts, { tasks: canarySlots })
  return { kind: 'pass', reason: reasonOf(RolloutCode.CANARY_PROMOTED, { canary }) }
}

/**
 * Pauses or resumes a service's update or rollback.
 * @throws StatusError FailedPrecondition if there is no update or rollback to pause or resume
 */
export function pauseUpdate(
  deps: ControlDeps,
  request: { readonly id: string; readonly paused: boolean },
  caller: Caller,
): Promise<{ service: Service }> {
  const author = authorOf(caller)
  return changeService(deps, request.id, (tx, service, nowMs) => {
    if (!request.paused) {
      if (!isPaused(service)) reject(service, 'there is no paused update to resume')
      requireResumableFiles(tx, service)
      // Incrementing the spec version causes the failures that paused the update to be disregarded.
      const spec = !isPausedManually(service)
      saveService(tx, transition(service, { kind: 'resume' }, nowMs), author, { spec })
      restoreFilesOf(tx, service)
      return
    }
    if (isPaused(service)) return
    if (!isUpdating(service) && !isAboutToUpdate(tx, service))
      reject(service, 'no update is in progress')
    const hosts = new Map(tx.list('node').map(node => [node.id, nodeName(node)]))
    const reason = reasonOf(RolloutCode.PAUSED_BY_USER, { name: writerName(author, hosts) })
    tx.update('service', transition(service, { kind: 'pause', reason }, nowMs))
  })
}

/** Whether the service has outdated tasks that the orchestrator has not started replacing yet. */
function isAboutToUpdate(tx: ReadTx, service: Service): boolean {
  const { previousSpec } = service
  if (!previousSpec || isJob(previousSpec) || rolloutOf(service).stage > RolloutStage.STAGE_IDLE)
    return false
  return tx
    .tasksOfService(service.id)
    .some(task => isDesired(task) && isDirty(task, service, tx.get('node', task.nodeId)))
}

/** Runs `change` on a service in one transaction and returns the updated service. */
export async function changeService(
  { store, clock }: ControlDeps,
  reference: string,
  change: (tx: Tx, service: Service, nowMs: number) => void,
): Promise<{ service: Service }> {
  const nowMs = clock.now()
  const id = await store.update(tx => {
    const service = tx.resolve('service', reference)
    change(tx, service, nowMs)
    return service.id
  })
  return { service: redact('service', readCommitted(store, 'service', id)) }
}

function reject(service: Service, why: string): never {
  throw failedPrecondition(`service ${displayName(service)}: ${why}`)
}
