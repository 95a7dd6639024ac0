// Predicts how an update replaces a service's tasks, by asking the gate about each running task.
import {
  PublishMode,
  type Service,
  type ServiceEffects,
  type Task,
  TaskState,
  v1,
} from '../../../../proto/index.ts'
import { make } from '../../../../proto/codec.ts'
import type { MemberGroup } from '../../../../services/group/group.ts'
import { plannedSuccessor } from '../../../../services/task/planned-successor.ts'
import { isDirty } from '../../../../services/task/outdated.ts'
import { changesMode, desiredReplicas, isGlobal } from '../../../../services/service/service.ts'
import { joinedService } from '../../../../services/service/joined.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { portsConflict } from '../../../../services/net/port.ts'
import {
  byAge,
  isDesired,
  isRunningAsDesired,
  observedState,
} from '../../../../services/task/task.ts'
import { watchConfig } from '../../../../services/release/working-revision.ts'
import { gapLimit, type HandoverOrder, orderOf } from '../../../gate/handover.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { capacityOutlook } from '../../../scheduler/room.ts'
import { changesByNode, modeConflict } from '../../../../services/release/mode-change.ts'

const { Order } = v1.ServiceEffects

export type UpdateOrderEffects = Pick<ServiceEffects, 'order' | 'orderReason' | 'interrupts'>

/** A displaced task counts until its replacement runs, because that slot is about to serve again. */
export function runningTasks(tx: ReadTx, { id }: Service): readonly Task[] {
  const slots = Map.groupBy(tx.tasksOfService(id), task => task.slot || task.nodeId)
  return [...slots.values()].flatMap(slot => {
    const running = slot.filter(isRunningAsDesired)
    const [next, previous] = slot.toSorted(byAge).reverse()
    const isStarting = next && isDesired(next) && observedState(next) < TaskState.RUNNING
    return running.length === 0 && isStarting && previous?.displaced ? [previous] : running
  })
}

export function outdatedTasks(tx: ReadTx, service: Service): readonly Task[] {
  // The staged spec gets its version at the commit, so only the content can be compared.
  return runningTasks(tx, service).filter(task =>
    isDirty({ ...task, specVersion: Infinity }, service, tx.get('node', task.nodeId)),
  )
}

/**
 * Whether a handover stops any running task of its old holder. If an update that added the holding
 * has never started, the tasks may have the staged spec already.
 */
export function losesTasks(tx: ReadTx, old: Service): boolean {
  const staged = tx.get('service', old.id)
  const stays = staged && !staged.retiring
  const tasks = stays ? outdatedTasks(tx, { ...staged, movingRoutes: [] }) : runningTasks(tx, old)
  return tasks.length > 0
}

/** @param service has a staged spec that differs from that of its tasks */
export function updateOrder(
  tx: ReadTx,
  service: Service,
  group: MemberGroup | undefined,
): UpdateOrderEffects {
  // A task that keeps serving a moved route is replaced once the route has been handed over.
  const outdated = outdatedTasks(tx, { ...service, movingRoutes: [] })
  const running = runningTasks(tx, service)
  if (outdated.length === 0) {
    const order = running.length > 0 ? Order.NO_RESTART : Order.START
    return { order, orderReason: '', interrupts: false }
  }
  const replicas = service.spec && desiredReplicas(service.spec, service.scaling)
  const isScaledDown = (replicas ?? Infinity) < running.length
  const orders = outdated.map(old => handoverOrder(tx, service, old, isScaledDown))
  const reasons = orders.flatMap(order => (order.overlaps ? [] : order.reason))
  const [orderReason] = reasons
  const leavesMesh = outdated.some(task => leavesMeshMode(task, service))
  if (orderReason === undefined)
    return { order: Order.START_FIRST, orderReason: '', interrupts: leavesMesh }
  const gaps = Math.min(
    reasons.length,
    gapLimit(watchConfig(service)),
    group?.maxUnavailable ?? Infinity,
  )
  // A group's other services keep serving, but they do not answer this service's routes or ports.
  const isCovered =
    gaps < Math.min(running.length, replicas ?? Infinity) ||
    (hasPeers(service, group) && !outdated.some(isPublished))
  return {
    order: group ? Order.BY_MEMBER : Order.STOP_FIRST,
    orderReason,
    interrupts: !isCovered || leavesMesh || outdated.some(hasHostPort),
  }
}

/** Returns the order of a change of mode, which is not applied slot by slot, if this is one. */
export function modeChangeOrder(
  tx: ReadTx,
  old: Service,
  service: Service,
  group: MemberGroup | undefined,
): UpdateOrderEffects | undefined {
  const running = runningTasks(tx, old)
  if (!old.spec || running.length === 0 || !changesMode(old.spec, service.spec)) return undefined
  const reason = modeConflict(service, { spec: old.spec.task, endpoint: old.spec.endpoint })
  if (reason === '') return { order: Order.START_FIRST, orderReason: '', interrupts: false }
  if (!group || !changesByNode(service, running)) {
    const orderReason = `${reason}, and all tasks stop at the same time`
    return { order: Order.STOP_FIRST, orderReason, interrupts: true }
  }
  // The new task of a node starts only when all members on that node have stopped.
  const nodes = new Set(running.map(({ nodeId }) => nodeId)).size
  const isCovered =
    (nodes === running.length && group.maxUnavailable < nodes) ||
    (hasPeers(service, group) && !running.some(isPublished))
  const interrupts = !isCovered || running.some(hasHostPort)
  return { order: Order.BY_MEMBER, orderReason: reason, interrupts }
}

/** @param isScaledDown whether surplus tasks stop, which makes room for a successor */
export function handoverOrder(
  tx: ReadTx,
  service: Service,
  predecessor: Task,
  isScaledDown: boolean,
): HandoverOrder {
  const orderWith = (successor: Task): HandoverOrder =>
    orderOf(
      { cause: 'update', predecessor, successor },
      {
        spec: service.spec,
        isFromFile: true,
        updateConfig: watchConfig(service),
        node: id => tx.get('node', id),
        awaitsSidecar: () => false,
        // yielding.ts adds the effects of a handover afterwards.
        givesWay: () => false,
      },
    )
  const inPlace = plannedSuccessor(predecessor, service)
  const order = orderWith(inPlace)
  if (order.overlaps) return order
  // A successor takes its predecessor's place only if it fits nowhere beside it.
  const nodeId = service.spec && isGlobal(service.spec) ? predecessor.nodeId : ''
  const status = make(v1.TaskStatus, { state: TaskState.PENDING })
  const unplaced = { ...inPlace, nodeId, status }
  const elsewhere = orderWith(unplaced)
  if (!elsewhere.overlaps || isScaledDown) return elsewhere
  const outlook = capacityOutlook(
    { ...unplaced, desiredState: TaskState.RUNNING },
    [predecessor],
    tx,
  )
  return outlook === 'instead' ? order : elsewhere
}

/** Whether other members keep serving. One that joins the service's namespaces stops with it. */
function hasPeers(service: Service, group: MemberGroup | undefined): boolean {
  if (!group) return false
  const isJoining = ({ spec }: Service): boolean =>
    joinedService(spec?.task?.container) === nameOf(service)
  let count = 0
  return group.services.some(it => !isJoining(it) && ++count > Math.max(1, group.maxUnavailable))
}

const isPublished = ({ endpoint, routePorts }: Task): boolean =>
  routePorts.length > 0 || Boolean(endpoint?.spec?.ports.length)

/** A port that changes to host mode closes immediately, and stays closed until a new task runs. */
function leavesMeshMode({ endpoint }: Task, { spec }: Service): boolean {
  const next = spec?.endpoint?.ports.filter(({ mode }) => mode === PublishMode.HOST) ?? []
  return (endpoint?.spec?.ports ?? []).some(
    old => old.mode !== PublishMode.HOST && next.some(port => portsConflict(old, port)),
  )
}

/** A host port is served only by the task on its node, so other replicas cannot cover a gap. */
const hasHostPort = ({ endpoint }: Task): boolean =>
  endpoint?.spec?.ports.some(({ mode }) => mode === PublishMode.HOST) ?? false
