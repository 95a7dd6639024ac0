// Gives a service that a rollback re-creates the anonymous volumes that it had when it was removed.
// @see docs/design/volumes.md#anonymous-volumes
import type { CheckpointData, Service, SlotVolumes } from '../../../../proto/index.ts'
import { mayWriteTo } from '../../../../services/data/selections.ts'
import { isSetAsideVolume } from '../../../../services/data/set-aside.ts'
import { namesText } from '../../../../services/format/counted.ts'
import { nameOf, nodeNameOf } from '../../../../services/kinds/object-names.ts'
import { isGlobal, isJob } from '../../../../services/service/service.ts'
import { dataLeftBehind } from '../../../../services/stack/step-marks.ts'
import { isRunnable, isSameSlot, taskName } from '../../../../services/task/task.ts'
import { usedCopy } from '../../../data/checkpoints/location.ts'
import { isOfStack } from '../../../data/checkpoints/targets.ts'
import type { DataRisk } from '../../../data/risks.ts'
import { requireNotCopied } from '../../../data/volumes/set-aside/guards.ts'
import { tasksUsing } from '../../../data/volumes/users.ts'
import { reclaimKeptVolume, requiredMarks } from '../../../state/kept-volume-objects.ts'
import { deleteRemovedService, removedServices } from '../../../state/removed-services.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import type { ServicesBefore } from '../model/comparison.ts'
import type { DeclaredStack } from '../model/declared.ts'
import type { StackPlanBuilder } from '../model/plan.ts'

/** One of a slot's volumes. */
interface SlotVolume {
  readonly slot: SlotVolumes
  readonly target: string
  readonly name: string
}

/**
 * Call this before beginHandovers(), so that a service which mounts such a volume by name stops
 * first.
 * @throws StatusError FailedPrecondition if a restore is copying one of the volumes
 */
export function returnRemovedVolumes(
  tx: Tx,
  declared: DeclaredStack,
  before: ServicesBefore,
  plan: StackPlanBuilder,
): void {
  for (const service of createdServices(tx, before)) {
    const records = removedServices(tx, declared.name, nameOf(service))
    const record = records.find(it => it.revisions.includes(declared.restoredRevision ?? 0))
    if (record) {
      deleteRemovedService(tx, declared.name, record)
      returnVolumes(tx, service, record.slots, restoredData(tx, declared, service), plan)
    } else if (!declared.isRollback || declared.restoredRevision)
      plan.warn(newVolumeWarnings(tx, service, records.at(-1)?.slots ?? []))
  }
}

/** Finds the tasks outside the stack that write to a volume which returns to its slot. */
export function returnedVolumeRisks(
  tx: ReadTx,
  stack: string,
  before: ServicesBefore,
): readonly DataRisk[] {
  return createdServices(tx, before).flatMap(service =>
    volumesOf(service.keptVolumes?.slots ?? []).flatMap(({ slot, target, name }) =>
      tasksUsing(tx, name, slot.nodeId)
        .filter(task => isRunnable(task) && !isOfStack(task, stack) && mayWriteTo(task, name))
        .map(task => ({
          service: nameOf(service),
          kind: 'second-writer' as const,
          text: `${taskName(task)} writes to ${name}, which is its anonymous volume at ${target}; stop that first`,
        })),
    ),
  )
}

function createdServices(tx: ReadTx, before: ServicesBefore): readonly Service[] {
  return [...before]
    .flatMap(([id, old]) => (old ? [] : (tx.get('service', id) ?? [])))
    .filter(({ spec }) => spec !== null && !isJob(spec))
}

/** @param restored the service's data in the checkpoint, which takes precedence */
function returnVolumes(
  tx: Tx,
  service: Service,
  recorded: readonly SlotVolumes[],
  restored: readonly CheckpointData[],
  plan: StackPlanBuilder,
): void {
  const slots: SlotVolumes[] = []
  const missing: SlotVolume[] = []
  const isPerNode = service.spec !== null && isGlobal(service.spec)
  for (const slot of recorded.filter(each => (each.slot === 0) === isPerNode)) {
    const covered = restored.filter(data => isSameSlot(data, slot))
    const own = volumesOf([slot]).filter(it => !covered.some(({ target }) => target === it.target))
    // A user may have moved a volume since it was set aside.
    const homes = own.flatMap(({ name }) => homesOf(tx, name))
    const home = isPerNode || homes.includes(slot.nodeId) ? slot.nodeId : homes[0]
    const nodeId = covered[0]?.nodeId ?? home ?? slot.nodeId
    const found = own.filter(({ name }) => homesOf(tx, name).includes(nodeId))
    // A volume that is still empty when its task stops is not set aside.
    if (!slot.areEmpty) missing.push(...own.filter(each => !found.includes(each)))
    if (found.length === 0) continue
    for (const each of found) reclaim(tx, each, nodeId)
    const volumes = Object.fromEntries(found.map(({ target, name }) => [target, name]))
    slots.push({ slot: slot.slot, nodeId, volumes, predatesRenewal: false })
  }
  if (slots.length > 0) tx.update('service', { ...service, keptVolumes: { slots, renewal: 0 } })
  const [back, lost] = [volumesOf(slots), missing].map(each => volumesText(tx, service, each))
  const text = `starts with empty anonymous volumes in place of those that have been removed, or are on another node than the rest of their replica's data: ${lost}`
  if (lost) plan.warn([`service ${nameOf(service)}: ${text}`])
  plan.add({
    kind: 'service',
    name: nameOf(service),
    details: back ? [`gets back its anonymous volumes: ${back}`] : [],
    marks: lost ? [dataLeftBehind(text)] : [],
  })
}

/** A volume that a service has mounted by name all along was never set aside, and stays as it is. */
function reclaim(tx: Tx, { slot, name }: SlotVolume, nodeId: string): void {
  if (!tx.byName('volume', name).some(isSetAsideVolume)) return
  requireNotCopied(tx, name)
  reclaimKeptVolume(tx, name, slot.slot)
  // The slot then waits if the volume has vanished from its host meanwhile.
  for (const volume of nodeId === slot.nodeId ? tx.byName('volume', name) : [])
    if (volume.marks.length === 0) tx.update('volume', { ...volume, marks: requiredMarks(nodeId) })
}

/** When the rollback is committed, the record of the replaced data has taken the checkpoint's place. */
function restoredData(
  tx: ReadTx,
  { name, restoredCheckpointId: id }: DeclaredStack,
  service: Service,
): readonly CheckpointData[] {
  const checkpoints = id ? (tx.byName('stack', name)[0]?.checkpoints ?? []) : []
  const checkpoint = checkpoints.find(each => each.id === id || each.replacedBy === id)
  return checkpoint?.data.filter(each => each.service === nameOf(service)).map(usedCopy) ?? []
}

/** As in Compose, a deploy that adds a service again gives it new volumes. */
function newVolumeWarnings(
  tx: ReadTx,
  service: Service,
  earlier: readonly SlotVolumes[],
): readonly string[] {
  const left = volumesOf(earlier).filter(it => tx.byName('volume', it.name).some(isSetAsideVolume))
  if (!left[0]) return []
  return [
    `service ${nameOf(service)}: starts with new, empty anonymous volumes. Those that it had when it was removed are set aside (${volumesText(tx, service, left)}); to use them, deploy and then restore each one, as in: skein volume restore --set-aside ${left[0].name}`,
  ]
}

function volumesOf(slots: readonly SlotVolumes[]): readonly SlotVolume[] {
  return slots.flatMap(slot =>
    Object.entries(slot.volumes).map(([target, name]) => ({ slot, target, name })),
  )
}

function homesOf(tx: ReadTx, name: string): readonly string[] {
  return tx.byName('volume', name)[0]?.copies.map(({ nodeId }) => nodeId) ?? []
}

function volumesText(tx: ReadTx, service: Service, volumes: readonly SlotVolume[]): string {
  const texts = volumes.map(
    ({ slot: { slot, nodeId }, target }) =>
      `${nameOf(service)}${slot > 0 ? `.${slot}` : ''}:${target} on ${nodeNameOf(tx, nodeId)}`,
  )
  return texts.length > 0 ? namesText(texts) : ''
}
