// Decides which services of a deploy get their data back automatically if the new image fails.
// @see docs/design/checkpoints.md#the-automatic-restore
import { make } from '../../../../proto/codec.ts'
import {
  type CheckpointPlan,
  type Service,
  type Stack,
  type UnrestoredData,
  v1,
} from '../../../../proto/index.ts'
import { shellQuote } from '../../../../runtime/text.ts'
import {
  hasWorkingImage,
  isProtected,
  withoutAutoRestore,
} from '../../../../services/model/auto-restore.ts'
import { isReachedOnlyByName } from '../../../../services/model/listening.ts'
import { nameOf } from '../../../../services/model/object-names.ts'
import { hasSameImage } from '../../../../services/model/same-tasks.ts'
import { mayFailRevision, mayReturn } from '../../../../services/model/working-revision.ts'
import { hasNeighbors } from '../../../state/auto-restore.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import {
  dataObstacle,
  hasRoomToSetAside,
  serviceData,
  SET_ASIDE_PER_SERVICE,
  specObstacle,
  unrestoredData,
} from '../../checkpoints/automatic/conditions.ts'
import { sourcesTakenOver } from '../../orchestrator/facts.ts'
import { withUnbuiltImage } from '../effects/services.ts'
import type { StackComparison } from '../model/comparison.ts'
import type { StackPlanBuilder } from '../model/plan.ts'

const { Stage } = v1.AutoRestore
const { Order, OnFailure } = v1.ServiceEffects

/** Stages each service's `autoRestore`, and returns the checkpoint's plan with their names. */
export function stageAutoRestores(
  tx: Tx,
  { declared, before }: StackComparison,
  checkpoint: CheckpointPlan | undefined,
  plan: StackPlanBuilder,
): CheckpointPlan | undefined {
  const [stack] = tx.byName('stack', declared.name)
  const unrestored = new Map<string, UnrestoredData>()
  for (const [id, old] of before) {
    const staged = tx.get('service', id)
    if (!stack || !old || !staged) continue
    const name = nameOf(staged)
    const isUnbuilt = declared.pendingBuilds?.has(name)
    const service = isUnbuilt ? withUnbuiltImage(tx, old, staged, declared.nowMs) : staged
    const image = service.spec?.task
    const isReturn = isProtected(service) && hasWorkingImage(service, image)
    if (isReturn) continue
    if (hasSameImage(old.spec?.task, image)) {
      // A second attempt with the same image can still use the copy that the first one made.
      if (isProtected(service) || service.autoRestore?.stage === Stage.RESTORED)
        markRestoresData(name, plan)
      continue
    }
    const isTaken = checkpoint?.action === v1.CheckpointPlan.Action.TAKE
    if (!isTaken || !qualifies(tx, stack, service, plan)) {
      // A restore that has begun is finished, because the failed release has run on the data.
      if (staged.autoRestore && staged.autoRestore.stage !== Stage.RESTORING)
        tx.update('service', withoutAutoRestore(staged))
      continue
    }
    unrestored.set(name, unrestoredData(tx, stack, serviceData(tx, stack, service)))
    markRestoresData(name, plan)
    if (!hasCopy(service)) tx.update('service', withAutoRestore(staged, service, declared.nowMs))
  }
  const automaticServices = [...unrestored.keys()]
  return checkpoint && { ...checkpoint, automaticServices, unrestored: [...unrestored.values()] }
}

/** Whether an earlier attempt's copy is still current, because that image was never ready. */
function hasCopy(service: Service): boolean {
  return isProtected(service) && (service.autoRestore?.stage ?? 0) >= Stage.FINISHING
}

function qualifies(tx: ReadTx, stack: Stack, service: Service, plan: StackPlanBuilder): boolean {
  const { spec, workingSpec } = service
  const name = nameOf(service)
  if (!workingSpec || hasSameImage(spec?.task, workingSpec.task) || !mayFailRevision(service))
    return false
  const { order } = plan.step({ kind: 'service', name })?.effects ?? {}
  if (!hasCopy(service) && (!mayReturn(service) || order === Order.START_FIRST)) return false
  const data = serviceData(tx, stack, service)
  if (data.length === 0 || sourcesTakenOver(tx, service).size > 0) return false
  if (specObstacle(tx, service) || dataObstacle(tx, service, data)) return false
  if (!hasReadinessCheck(tx, service)) return false
  if (hasRoomToSetAside(stack, service)) return true
  plan.warn([
    `service ${name}: a failure does not restore its data automatically, because the data of ${SET_ASIDE_PER_SERVICE} earlier failures is still set aside; to list it, run: skein stack checkpoints ${shellQuote(nameOf(stack))}`,
  ])
  return false
}

/** Data is restored only if the new task was never ready. Without a check, it is ready at once. */
function hasReadinessCheck(tx: ReadTx, service: Service): boolean {
  const [kind] = service.spec?.task?.container?.healthcheck?.test ?? []
  const tasks = tx.tasksOfService(service.id)
  const hasOwnCheck = (): boolean => tasks.some(({ status }) => status?.container?.health)
  if (kind ? kind !== 'NONE' : hasOwnCheck()) return true
  return tasks.some(task => !isReachedOnlyByName(task)) && !hasNeighbors(tx, service)
}

/** A failure action of "rollback" and an atomic deploy undo more, so the plan keeps saying that. */
function markRestoresData(name: string, plan: StackPlanBuilder): void {
  const { effects } = plan.step({ kind: 'service', name }) ?? {}
  if (effects?.onFailure !== OnFailure.DATA_MAY_BE_MIGRATED) return
  plan.add({ kind: 'service', name, effects: { ...effects, onFailure: OnFailure.RESTORES_DATA } })
}

function withAutoRestore(staged: Service, { workingSpec }: Service, nowMs: number): Service {
  const { image = '', imageId, imageContent, imageDigest } = workingSpec?.task?.container ?? {}
  const workingImage = { container: { image, imageId, imageContent, imageDigest } }
  return { ...staged, autoRestore: make(v1.AutoRestore, { workingImage, sinceMs: nowMs }) }
}
