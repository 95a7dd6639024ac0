// Makes the services of a deploy keep or renew their anonymous volumes.
import type { Service } from '../../../../proto/index.ts'
import { isExplicitStartFirst } from '../../../../services/spec/default-order.ts'
import { normalPath } from '../../../../services/data/host-path.ts'
import {
  hasExplicitMount,
  isAnonymousMount,
  isRenewedSpec,
  isScratchTarget,
  withRenewal,
} from '../../../../services/data/kept-volumes.ts'
import { nameOf, specName } from '../../../../services/kinds/object-names.ts'
import { maxReplicas, isGlobal, isJob } from '../../../../services/service/service.ts'
import { REMOUNT_ADVICE, leftVolumesText } from '../../../data/left-volumes.ts'
import { KEPT_SLOTS_MAX } from '../../../state/kept-volumes.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import type { DeclaredStack } from '../model/declared.ts'
import { isRolloutHeld } from '../../../../services/release/rollout.ts'
import type { StackPlanBuilder } from '../model/plan.ts'

/** Whether the deploy has to replace the service's tasks to give them new anonymous volumes. */
export function renewsVolumes(stored: Service, declared: DeclaredStack): boolean {
  return declared.renewsVolumes === true && anonymousVolumeTargets(stored, declared).length > 0
}

/** @param before the declared services as they were before the deploy, by ID */
export function deployKeptVolumes(
  tx: Tx,
  declared: DeclaredStack,
  before: ReadonlyMap<string, Service | undefined>,
  plan: StackPlanBuilder,
): void {
  for (const [id, stored] of before) {
    const service = tx.get('service', id)
    if (!service?.spec || isJob(service.spec)) continue
    const isRenewed = stored !== undefined && renewsVolumes(stored, declared)
    const slots = stored?.keptVolumes?.slots ?? []
    const crossesRenewal = isRollbackAcrossRenewal(stored, declared)
    const endsRenewal =
      crossesRenewal || (declared.isRollback && slots.some(slot => slot.predatesRenewal))
    // A renewal that is pending or undone is cancelled, because only a deploy with
    // --renew-anon-volumes may discard volumes.
    const isCancelled = stored?.keptVolumes?.renewal && (endsRenewal || isRolloutHeld(stored))
    const renewal = isRenewed ? (service.spec.task?.forceUpdate ?? 0) : 0
    if (isRenewed || isCancelled || !service.keptVolumes)
      tx.update('service', withRenewal(service, renewal))
    const targets = anonymousVolumeTargets(service, declared).join(', ')
    if (targets === '') continue
    const subject = `service ${nameOf(service)}: the anonymous volume at ${targets}`
    if (!isRenewed && !isGlobal(service.spec))
      plan.remark([
        `${subject} keeps its replica on one node once it has data, even while that node is down; mount a tmpfs there if the data is not needed`,
      ])
    const texts = isRenewed
      ? [
          `is replaced by a new one, and a rollback does not bring the old one back. ${leftVolumesText(tx, slots) || REMOUNT_ADVICE}`,
        ]
      : [...keptVolumeRisks(tx, service)]
    const isRestored = declared.restoredCheckpointId !== undefined
    if (crossesRenewal && !isRestored && slots.some(slot => !slot.predatesRenewal))
      texts.unshift(
        `was renewed after this revision, and the rollback does not bring the old one back. ${REMOUNT_ADVICE}`,
      )
    plan.warn(texts.map(text => `${subject} ${text}`))
  }
}

function isRollbackAcrossRenewal(stored: Service | undefined, declared: DeclaredStack): boolean {
  if (!declared.isRollback || !stored?.keptVolumes?.renewal) return false
  const target = declared.services.find(({ spec }) => specName(spec) === nameOf(stored))
  return !isRenewedSpec(stored, target?.spec.task)
}

function keptVolumeRisks(tx: ReadTx, { spec }: Service): readonly string[] {
  if (!spec) return []
  const risks: string[] = []
  if (isExplicitStartFirst(spec.update))
    risks.push(
      'can have only one writer, so updates are stop-first; mount a tmpfs there if the data is not needed',
    )
  if ((maxReplicas(spec) ?? tx.list('node').length) > KEPT_SLOTS_MAX)
    risks.push(`is kept for only ${KEPT_SLOTS_MAX} tasks`)
  return risks
}

/** An image's volumes are known only once some node has the image. */
function anonymousVolumeTargets(service: Service, { images }: DeclaredStack): readonly string[] {
  const { spec, keptVolumes } = service
  if (!spec || isJob(spec)) return []
  const listed = spec.task?.container?.mounts.filter(isAnonymousMount) ?? []
  const targets = new Set([
    ...listed.map(({ target }) => normalPath(target)),
    ...(images?.get(nameOf(service))?.volumeTargets ?? []),
    ...(keptVolumes?.slots.flatMap(({ volumes }) => Object.keys(volumes)) ?? []),
  ])
  return [...targets]
    .filter(target => !isScratchTarget(target) && !hasExplicitMount(spec.task, target))
    .toSorted()
}
