// The gate: decides when a task may stop in favour of its successor.
// @see docs/design/replacement.md#the-gate
import {
  type Node,
  PublishMode,
  type ServiceSpec,
  type Task,
  TaskState,
  type UpdateConfig,
  UpdateOrder,
  type Wait,
  WaitReason,
} from '../../proto/index.ts'
import { hasExclusiveVolume } from '../../services/data/fencing.ts'
import {
  hasEnforcedLeases,
  isEngineDown,
  isEngineUp,
  isLostNode,
  isReady,
} from '../../services/node/node.ts'
import { nodeName } from '../../services/kinds/object-names.ts'
import { overlapConflict } from '../../services/task/overlap.ts'
import { portsConflict } from '../../services/net/port.ts'
import type { StopCause } from '../../services/task/stop-cause.ts'
import { observedState, taskLabel } from '../../services/task/task.ts'
import {
  hasDefaultOrder,
  isExplicitStartFirst,
  movesStopFirst,
} from '../../services/spec/default-order.ts'
import type { PlannedStop } from './stop.ts'
import { waitOf } from '../../services/wait/wait.ts'

/** The reason for a stop-first replacement of tasks that could overlap. */
export const CONFIGURED_ORDER = 'the update order is stop-first'

export interface Handover {
  readonly cause: StopCause
  readonly predecessor: Task
  readonly successor: Task
}

/** What the gate needs to know about the service and the cluster. */
export interface GateContext {
  readonly spec: ServiceSpec | null
  /** Whether Skein deployed the service from a Compose file. */
  readonly isFromFile: boolean
  readonly updateConfig: UpdateConfig | null | undefined
  node(id: string): Node | undefined
  /** Whether the task is running and in every endpoint table. */
  serves(task: Task): boolean
  /** Whether the successor waits for a port that a sidecar of the predecessor opens. */
  awaitsSidecar(handover: Handover): boolean
  /** Whether the task holds something for which it must stop before another service starts. */
  givesWay(task: Task): boolean
  /** Whether the successor's image exists, and only the predecessor keeps it from a node. */
  fitsOnlyAfterStop(handover: Handover): boolean
  /** Returns why the slot must not be without a running task now, or undefined if it may. */
  gapObstacle(handover: Handover): Wait | undefined
}

/** The part that decides the order. A deploy's plan can provide it too. */
export type OrderContext = Pick<
  GateContext,
  'spec' | 'isFromFile' | 'updateConfig' | 'node' | 'awaitsSidecar' | 'givesWay'
>

export type HandoverOrder =
  { readonly overlaps: true } | { readonly overlaps: false; readonly reason: string }

/** Tasks overlap, unless they must not or the service's order stops the old one first. */
export function orderOf(handover: Handover, context: OrderContext): HandoverOrder {
  const { predecessor, successor } = handover
  const conflict = overlapConflict(context.spec, predecessor, successor, isUpdate(handover))
  if (conflict?.kind === 'spec') return { overlaps: false, reason: conflict.reason }
  const isStopFirst = isStopFirstMove(handover, context.spec, context.isFromFile)
  const moveReason = isStopFirst ? CONFIGURED_ORDER : undefined
  const reason = isUpdate(handover) ? stopFirstReason(handover, context) : moveReason
  // A node cannot stop a task without its engine, so that order would only stall the update.
  const isFeasible = !isEngineDown(context.node(predecessor.nodeId))
  if (reason && isFeasible && successor.desiredState === TaskState.READY)
    return { overlaps: false, reason }
  if (conflict) return { overlaps: false, reason: conflict.reason }
  return context.awaitsSidecar(handover)
    ? { overlaps: false, reason: 'its sidecar opens the port, and joins one task at a time' }
    : { overlaps: true }
}

/** A deploy displaces a task to change its networks or address, which is an update to its user. */
export function isUpdate({ cause, predecessor }: Omit<Handover, 'successor'>): boolean {
  return cause === 'update' || (cause === 'move' && Boolean(predecessor.displaced))
}

/** Whether a task that leaves its node stops first only because of its service's order. */
export function isStopFirstMove(
  handover: Handover,
  spec: ServiceSpec | null,
  isFromFile: boolean,
): boolean {
  const { cause, predecessor, successor } = handover
  const isMove = ['drain', 'unfit', 'move'].includes(cause) && !isUpdate(handover)
  if (!isMove || !movesStopFirst(spec, isFromFile)) return false
  return overlapConflict(spec, predecessor, successor)?.kind !== 'spec'
}

/** Returns why an update stops the predecessor first, even if the tasks are able to overlap. */
function stopFirstReason(handover: Handover, context: OrderContext): string | undefined {
  if (context.givesWay(handover.predecessor)) return 'another service takes over what it holds'
  if (leavesHostMode(handover, context)) return undefined
  const { updateConfig } = context
  if (updateConfig?.order !== UpdateOrder.START_FIRST) return CONFIGURED_ORDER
  // If both tasks made their first write during an overlap, the slot could keep only one volume.
  const mayStoreData = handover.predecessor.status?.container?.hasUnwrittenVolumes
  // The default order of a rollback is that of the update, which the user may have set.
  const isDefault =
    hasDefaultOrder(updateConfig) && !isExplicitStartFirst(context.spec?.update ?? null)
  return mayStoreData && isDefault ? 'it may store data in an anonymous volume' : undefined
}

/**
 * Whether the successor publishes a host port of its predecessor in the mesh. The other replicas
 * cannot serve that port during a gap, because they are not in the mesh yet. A sole replica keeps
 * its order, because it may rely on running alone.
 */
function leavesHostMode({ predecessor, successor }: Handover, { spec }: OrderContext): boolean {
  if (spec?.replicated?.replicas === 1) return false
  const next = successor.endpoint?.spec?.ports ?? []
  return (predecessor.endpoint?.ports ?? []).some(
    old =>
      old.mode === PublishMode.HOST &&
      next.some(port => port.mode !== PublishMode.HOST && portsConflict(old, port)),
  )
}

/** Returns how to stop the predecessor, or why it keeps running. */
export function passGate(handover: Handover, context: GateContext): PlannedStop | Wait {
  const { cause, successor } = handover
  const order = orderOf(handover, context)
  if (order.overlaps)
    return context.serves(successor) ? { cause } : awaitSuccessor(successor, context)
  const isPrepared = observedState(successor) >= TaskState.READY
  if (!isPrepared && !context.fitsOnlyAfterStop(handover)) return awaitSuccessor(successor, context)
  const obstacle = nodeObstacle(handover, context) ?? context.gapObstacle(handover)
  const limit = cause === 'update' && { parallelism: gapLimit(context.updateConfig) }
  return obstacle ?? { cause, stopFirst: order.reason, ...limit }
}

/** Returns how many slots an update may leave without a running task. */
export function gapLimit(config: UpdateConfig | null | undefined): number {
  // A parallelism that was chosen for start-first could stop all replicas at once.
  if (!config || config.order === UpdateOrder.START_FIRST) return 1
  return config.parallelism === 0 ? Infinity : config.parallelism
}

/** Whether a task that has not been reported as stopped no longer holds up its successor. */
export function isWrittenOff(task: Task, node: Node | undefined): boolean {
  if (node === undefined) return true
  return isLostNode(node) && (!hasExclusiveVolume(task) || hasEnforcedLeases(node))
}

/** Returns a wait if the task's node can neither stop it nor be assumed to have stopped it. */
export function unstoppableWait(task: Task, node: Node | undefined): Wait | undefined {
  if (!node || isEngineUp(node) || isWrittenOff(task, node)) return undefined
  const detail = 'cannot stop the old task'
  return waitOf(WaitReason.WAIT_NODE, { subject: nodeName(node), detail })
}

function awaitSuccessor(successor: Task, context: GateContext): Wait {
  const { error = '' } = successor.status ?? {}
  const isStuck = error !== '' && observedState(successor) < TaskState.READY
  const subject = taskLabel(successor, context.node(successor.nodeId))
  const service = successor.serviceName
  return isStuck
    ? waitOf(WaitReason.WAIT_NEW_TASK, { subject, service, detail: error })
    : waitOf(WaitReason.WAIT_START, { subject, service })
}

/** A gap ends only if one node can stop the predecessor, and the other can start the successor. */
function nodeObstacle(
  { predecessor, successor }: Handover,
  context: GateContext,
): Wait | undefined {
  const wait = unstoppableWait(predecessor, context.node(predecessor.nodeId))
  if (wait) return wait
  const to = context.node(successor.nodeId)
  if (to && !isReady(to))
    return waitOf(WaitReason.WAIT_NODE, {
      subject: nodeName(to),
      detail: 'cannot start the new task',
    })
  return undefined
}
