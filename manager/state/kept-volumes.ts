// Records the anonymous volumes that tasks report.
import type { Task } from '../../proto/index.ts'
import { isRenewedSpec } from '../../services/model/kept-volumes.ts'
import { byAge, isDesired, isRunningAsDesired, isSameSlot } from '../../services/model/task.ts'
import type { ReadTx, Tx } from './store/types.ts'
import { isJob } from '../../services/model/service.ts'
import { mayWrite } from './store/log-format.ts'
import { isStepTask } from '../../services/model/pre-start.ts'

/** Maximum number of slots whose volumes are kept. It bounds the size of the service. */
export const KEPT_SLOTS_MAX = 1_000
const RECORD_CHARS_MAX = 400_000

/**
 * Call this in the transaction that stores the task's status, so that the volumes of a failed task
 * are known by the time it is replaced.
 */
export function recordKeptVolumes(tx: Tx, before: Task, task: Task): void {
  const names = task.status?.anonymousVolumes?.names
  if (!names || Object.keys(names).length === 0) return
  // A `pre_start` step prepares the volumes of its service's slot.
  const isStep = isStepTask(task)
  const service = tx.get('service', ((isStep && task.oneOffSource) || task).serviceId)
  if (!service?.spec || isJob(service.spec) || !mayWrite(tx, 'keptVolumes')) return
  // A node reports volumes without being asked once they have data.
  const kept = service.keptVolumes ?? { slots: [], renewal: 0 }
  const { slot, nodeId } = task
  const known = kept.slots.find(each => isSameSlot(each, task))
  const predatesRenewal = !isRenewedSpec(service, task.spec)
  const isRenewed = known?.predatesRenewal && !predatesRenewal
  // Volumes that the task does not mount stay recorded, because a rollback may need them.
  const earlier = known?.nodeId === nodeId && !isRenewed ? known.volumes : {}
  if (Object.entries(names).every(([target, name]) => earlier[target] === name)) return
  // A step only adds volumes, because the previous revision may still be using the recorded ones.
  const isAdded = known?.nodeId === nodeId && !isRenewed
  if (known && !(isStep ? isAdded : hasTakenOver(tx, before, task))) return
  // The slot of a global service ends with its node.
  const others = kept.slots.filter(
    each => each !== known && (each.slot !== 0 || tx.get('node', each.nodeId)),
  )
  const volumes = isStep ? { ...names, ...earlier } : { ...earlier, ...names }
  const slots = [...others, { slot, nodeId, predatesRenewal, volumes }]
  if (slots.length > KEPT_SLOTS_MAX || JSON.stringify(slots).length > RECORD_CHARS_MAX) return
  tx.update('service', { ...service, keptVolumes: { ...kept, slots } })
}

/** Records the reports that a 0.4 leader stored, but ignored because it had not requested them. */
export function recordIgnoredReports(tx: Tx, serviceId: string): void {
  const hasRecords = Boolean(tx.get('service', serviceId)?.keptVolumes?.slots.length)
  for (const task of tx.tasksOfService(serviceId))
    if (isRunningAsDesired(task) && !(hasRecords && task.storage?.keepsVolumes))
      recordKeptVolumes(tx, task, task)
}

/**
 * Whether the task has the slot's current data. That is not the case for a late report from a lost
 * node, or for a replacement that fails while its predecessor is still serving.
 */
function hasTakenOver(tx: ReadTx, before: Task, task: Task): boolean {
  const others = tx
    .tasksOfService(task.serviceId)
    .filter(other => other.id !== task.id && isSameSlot(other, task))
  const newer = others.filter(other => byAge(other, task) > 0)
  if (isRunningAsDesired(task)) return !newer.some(isRunningAsDesired)
  if (others.some(isRunningAsDesired)) return false
  // A task that is replaced for lacking the slot's data may save its empty state when it stops.
  if (!isDesired(task) && !task.storage?.keepsVolumes) return false
  return isDesired(task) || ![before, ...newer].some(each => each.status?.anonymousVolumes)
}
