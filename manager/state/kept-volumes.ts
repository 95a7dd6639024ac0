// Records the anonymous volumes that tasks report.
import type { SlotVolumes, Task } from '../../proto/index.ts'
import { isPreferredTarget, isRenewedSpec } from '../../services/data/kept-volumes.ts'
import { isEngineUp } from '../../services/node/node.ts'
import { setAsideFrom } from '../../services/data/set-aside.ts'
import {
  byAge,
  isDesired,
  isRunningAsDesired,
  isSameSlot,
  isTerminal,
  observedState,
} from '../../services/task/task.ts'
import type { ReadTx, Tx } from './store/types.ts'
import { isJob } from '../../services/service/service.ts'
import { isStepTask } from '../../services/release/pre-start.ts'
import { setAsideLeftVolumes } from './left-volumes.ts'

/** Maximum number of slots whose volumes are kept. It bounds the size of the service. */
export const KEPT_SLOTS_MAX = 1_000
const RECORD_CHARS_MAX = 400_000

/**
 * Call this in the transaction that stores the task's status, so that the volumes of a failed task
 * are known by the time it is replaced.
 */
export function recordKeptVolumes(tx: Tx, before: Task, task: Task): void {
  if (!task.status?.anonymousVolumes) return
  recordNames(tx, before, task)
  if (!isTerminal(observedState(before))) recordEmptiness(tx, task)
}

function recordNames(tx: Tx, before: Task, task: Task): void {
  const { names = {}, areEmpty } = task.status?.anonymousVolumes ?? {}
  if (Object.keys(names).length === 0) return
  // A `pre_start` step prepares the volumes of its service's slot.
  const isStep = isStepTask(task)
  const service = tx.get('service', ((isStep && task.oneOffSource) || task).serviceId)
  if (!service?.spec || isJob(service.spec)) return
  // A node reports volumes without being asked once they have data.
  const kept = service.keptVolumes ?? { slots: [], renewal: 0 }
  const { slot, nodeId } = task
  const known = kept.slots.find(each => isSameSlot(each, task))
  const predatesRenewal = !isRenewedSpec(service, task.spec)
  const isRenewed = known?.predatesRenewal && !predatesRenewal
  // Volumes that the task does not mount stay recorded, because a rollback may need them.
  const earlier = known?.nodeId === nodeId && !isRenewed ? known.volumes : {}
  if (Object.entries(names).every(([target, name]) => earlier[target] === name)) return
  // A lost node may report volumes that a user has given up meanwhile.
  if (Object.values(names).some(name => tx.byName('volume', name).some(setAsideFrom))) return
  // A step only adds volumes, because the previous revision may still be using the recorded ones.
  const isAdded = known?.nodeId === nodeId && !isRenewed
  if (known && !(isStep ? isAdded : hasTakenOver(tx, before, task))) return
  // The slot of a global service ends with its node.
  const others = kept.slots.filter(
    each => each !== known && (each.slot !== 0 || tx.get('node', each.nodeId)),
  )
  const volumes = isStep ? { ...names, ...earlier } : { ...earlier, ...names }
  const hasNoData = areEmpty && (!isStep || !isAdded || known.areEmpty)
  const record = { slot, nodeId, predatesRenewal, volumes, ...(hasNoData && { areEmpty: true }) }
  const slots = [...others, record]
  if (slots.length > KEPT_SLOTS_MAX || JSON.stringify(slots).length > RECORD_CHARS_MAX) return
  tx.update('service', { ...service, keptVolumes: { ...kept, slots } })
  if (!known || isAdded) return
  const left = Object.entries(known.volumes).filter(
    ([target, name]) => volumes[target] !== name && mayHaveData(tx, task, known, target),
  )
  const atMs = task.status?.appliedAtMs ?? 0
  setAsideLeftVolumes(tx, task, { nodeId: known.nodeId, volumes: Object.fromEntries(left) }, atMs)
}

/** Whether the volume that the slot had at the target before this task is worth listing. */
function mayHaveData(tx: ReadTx, task: Task, known: SlotVolumes, target: string): boolean {
  const node = tx.get('node', known.nodeId)
  const wasEmpty = Boolean(known.areEmpty) && !isPreferredTarget(task.spec, target)
  if (!node) return !wasEmpty
  if (node.dispensable?.emptyVolumes.includes(known.volumes[target] ?? '')) return false
  // A node that is cut off may have written to the volume since its last report.
  return !isEngineUp(node) || !(wasEmpty || task.storage?.leavesData)
}

/** A one-off command may mount only some of the slot's volumes, so it only ever reports data. */
function recordEmptiness(tx: Tx, task: Task): void {
  const service = tx.get('service', (task.oneOffSource ?? task).serviceId)
  const { names = {}, areEmpty: hasNoFiles } = task.status?.anonymousVolumes ?? {}
  const mounted = Object.values(names)
  const areEmpty = mounted.length === 0 || hasNoFiles === true
  if (!service?.keptVolumes || (areEmpty && task.oneOffSource)) return
  const known = service.keptVolumes.slots.find(
    each =>
      each.nodeId === task.nodeId &&
      (mounted.length === 0
        ? isSameSlot(each, task) && isRunningAsDesired(task)
        : Object.values(each.volumes).some(name => mounted.includes(name))),
  )
  if (!known || Boolean(known.areEmpty) === areEmpty) return
  const slots = service.keptVolumes.slots.map(each =>
    each === known ? { ...each, areEmpty } : each,
  )
  tx.update('service', { ...service, keptVolumes: { ...service.keptVolumes, slots } })
}

/**
 * Records the volumes that running tasks reported without being asked. Such a report is ignored
 * while a successor runs, and its task sends no other. If the successor then crashes, the slot's
 * data is that of the task which still runs.
 */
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
