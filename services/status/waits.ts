// Finds what a service or task is waiting for. Most waits follow from the state, so they are
// derived when they are read, and cost no writes.
// @see docs/design/waits.md
import {
  NodeState,
  RolloutCode,
  type Service,
  type Task,
  TaskState,
  type Wait,
  WaitReason,
} from '../../proto/index.ts'
import { nameOf, nodeName } from '../kinds/object-names.ts'
import { isDirty } from '../task/outdated.ts'
import { rolloutOf } from '../release/rollout-record.ts'
import { reasonText } from '../release/rollout-text.ts'
import { isRolloutHeld } from '../release/rollout.ts'
import { retirementWait, stopWait, updateWait } from '../wait/stored.ts'
import { isStopHeld, shutdownDelayText } from '../task/shutdown.ts'
import {
  holdsResources,
  isDesired,
  isVacating,
  observedState,
  stateName,
  taskLabel,
} from '../task/task.ts'
import { isPaused, isUpdating } from '../release/update.ts'
import { isRoutine, type WaitFacts, waitOf } from '../wait/wait.ts'
import { formatDuration } from '../resource/parse.ts'
import type { NodesById } from './replicas.ts'
import { startOrderWait, stopOrderWait } from '../stack/order.ts'
import { watchEndMs } from '../release/working-revision.ts'
import { FENCED_AFTER_MS, hasExclusiveVolume, outlivesLease } from '../data/fencing.ts'
import { isLostNode } from '../node/node.ts'
import { awaitsPorts } from '../task/listening.ts'
import type { Reason } from '../../runtime/errors.ts'
import { stopDeadlineMs } from '../task/withdrawal.ts'
import { VERDICT_WAIT_MS } from '../release/working-revision.ts'

type NodeLookup = Pick<NodesById, 'get'>

const PHASES: Partial<Readonly<Record<RolloutCode, WaitReason>>> = {
  [RolloutCode.DEPENDENCIES_UNMET]: WaitReason.WAIT_DEPENDENCY,
  [RolloutCode.HOOK_QUEUED]: WaitReason.WAIT_EARLIER_HOOK,
  [RolloutCode.HOOK_RUNNING]: WaitReason.WAIT_HOOK,
  [RolloutCode.STEP_PREPARING]: WaitReason.WAIT_HOOK,
  [RolloutCode.STEPS_AWAITING_STOP]: WaitReason.WAIT_HOOK,
  [RolloutCode.CANARY_STARTING]: WaitReason.WAIT_CANARY,
  [RolloutCode.CANARY_BAKING]: WaitReason.WAIT_CANARY,
  [RolloutCode.CANARY_AWAITING_PROMOTION]: WaitReason.WAIT_PROMOTION,
}

const AGENT_REASONS: Partial<Readonly<Record<Reason, WaitReason>>> = {
  'awaiting-secrets': WaitReason.WAIT_SECRETS,
  'awaiting-writer': WaitReason.WAIT_WRITER,
}

/** Returns everything that holds up the service, with the routine waits last. */
export function serviceWaits(
  service: Service,
  tasks: readonly Task[],
  nodes: NodeLookup,
  nowMs: number,
): readonly Wait[] {
  if (service.stopped) return stopWaits(service, tasks, nodes)
  const slots = [...Map.groupBy(tasks, task => task.slot || task.nodeId).values()]
  const all = [
    isPaused(service) ? waitOf(WaitReason.WAIT_PAUSE, { subject: nameOf(service) }) : undefined,
    phaseWait(service),
    runDependencyWait(service),
    retirementWait(service),
    startOrderWait(service, tasks, nowMs),
    ...slots.map(slot => slotWait(service, slot, nodes, nowMs)),
    updateWait(service),
  ]
    .filter(wait => wait !== undefined)
    .map(wait =>
      wait.reason === WaitReason.WAIT_VERDICT
        ? { ...wait, deadlineMs: verdictDeadlineMs(service, tasks, nodes) }
        : wait,
    )
  if (service.blockedBy !== '' && !all.some(({ reason }) => reason === WaitReason.WAIT_ALLOCATION))
    all.unshift(
      waitOf(WaitReason.WAIT_BLOCKED, { subject: nameOf(service), detail: service.blockedBy }),
    )
  // Slots may wait for the same member, and an update repeats the wait of its first slot.
  const distinct = new Map(all.map(wait => [`${wait.reason} ${wait.subject}`, wait]))
  return [...distinct.values()].toSorted((a, b) => Number(isRoutine(a)) - Number(isRoutine(b)))
}

/** Returns why a stopped service still has tasks. */
function stopWaits(service: Service, tasks: readonly Task[], nodes: NodeLookup): readonly Wait[] {
  const order = stopOrderWait(service, tasks)
  if (order) return [order]
  return tasks
    .filter(task => isVacating(task, nodes.get(task.nodeId)))
    .map(task => oldTaskWait(task, nodes))
}

/** Returns the waits that do not keep the service from running its spec. */
export function backgroundWaits(service: Service, nowMs: number): readonly Wait[] {
  const [subject, detail] = [nameOf(service), service.scaling?.blockedBy ?? '']
  const isScaled = Boolean(service.spec?.autoscale) && detail !== ''
  return [
    watchWait(service, nowMs),
    queuedRunWait(service),
    isScaled ? waitOf(WaitReason.WAIT_AUTOSCALING, { subject, detail }) : undefined,
  ].filter(wait => wait !== undefined)
}

function runDependencyWait({ runs }: Service): Wait | undefined {
  const { awaited = [], detail = '' } = runs?.current?.dependencies ?? {}
  const subject = awaited[0]?.service
  return subject ? waitOf(WaitReason.WAIT_RUN_DEPENDENCY, { subject, detail }) : undefined
}

export function queuedRunWait(service: Service): Wait | undefined {
  if (!service.runs?.queued.length) return undefined
  return waitOf(WaitReason.WAIT_EARLIER_RUN, { subject: nameOf(service) })
}

export function watchWait(service: Service, nowMs: number): Wait | undefined {
  const deadlineMs = watchEndMs(service) ?? 0
  if (nowMs >= deadlineMs) return undefined
  return waitOf(WaitReason.WAIT_WATCH, { subject: nameOf(service), deadlineMs })
}

/** Returns what the rollout's current phase is waiting for. */
export function phaseWait(service: Service): Wait | undefined {
  const { open, reason } = rolloutOf(service)
  const kind = open && reason ? PHASES[reason.code] : undefined
  if (!reason || kind === undefined) return undefined
  return waitOf(kind, {
    subject: reason.unmet[0]?.service || reason.name || nameOf(service),
    service: nameOf(service),
    detail: reasonText(reason),
    deadlineMs: reason.deadlineMs ?? 0,
  })
}

/** Returns why the slot does not run the service's current spec yet. */
export function slotWait(
  service: Service,
  slot: readonly Task[],
  nodes: NodeLookup,
  nowMs: number,
): Wait | undefined {
  const held = slot.map(stopWait).find(Boolean)
  if (held) return held
  const desired = slot.filter(isDesired).toSorted((a, b) => b.createdOrder - a.createdOrder)
  const [newest] = desired
  if (!newest) return undefined
  const node = nodes.get(newest.nodeId)
  const facts = taskFacts(newest, nodes)
  if (observedState(newest) >= TaskState.RUNNING) {
    const isNext = isUpdating(service) && !isPaused(service) && !isRolloutHeld(service)
    return isNext && isDirty(newest, service, node) ? turnWait(service, facts) : undefined
  }
  const wait = pendingWait(newest, slot, nodes, service.blockedBy) ?? preparationWait(newest, nodes)
  if (wait) return wait
  if (newest.desiredState === TaskState.READY) {
    if (newest.awaitsMove !== '') return waitOf(WaitReason.WAIT_VOLUME_MOVE, facts)
    const old = slot.find(task => isVacating(task, nodes.get(task.nodeId)))
    if (old) return oldTaskWait(old, nodes)
    if (nowMs < newest.startAfterMs)
      return waitOf(WaitReason.WAIT_RESTART_DELAY, { ...facts, deadlineMs: newest.startAfterMs })
    if (observedState(newest) === TaskState.READY && desired.length > 1)
      return turnWait(service, facts)
  }
  return waitOf(WaitReason.WAIT_START, { ...facts, detail: stateName(observedState(newest)) })
}

function turnWait(service: Service, facts: WaitFacts): Wait {
  return service.watch?.doubtful
    ? waitOf(WaitReason.WAIT_VERDICT, { subject: nameOf(service) })
    : waitOf(WaitReason.WAIT_TURN, facts)
}

/** The wait for a verdict is measured from the start of the first new task that still runs. */
function verdictDeadlineMs(service: Service, tasks: readonly Task[], nodes: NodeLookup): number {
  const starts = tasks
    .filter(task => observedState(task) === TaskState.RUNNING && task.status?.runningAtMs)
    .filter(task => !isDirty(task, service, nodes.get(task.nodeId)))
    .map(task => Math.max(task.status?.runningAtMs ?? 0, task.refreshedAtMs))
  return starts.length > 0 ? Math.min(...starts) + VERDICT_WAIT_MS : 0
}

/**
 * Returns why a task has no node yet.
 * @param blockedBy see `Service.blockedBy`
 */
export function pendingWait(
  task: Task,
  slot: readonly Task[],
  nodes: NodeLookup,
  blockedBy = '',
): Wait | undefined {
  return fenceWait(task, slot, nodes) ?? placementWait(task, blockedBy, taskFacts(task, nodes))
}

export function taskFacts(task: Task, nodes: NodeLookup): WaitFacts {
  return { subject: taskLabel(task, nodes.get(task.nodeId)), service: task.serviceName }
}

/** Returns the lost node that may still be using the exclusive volume of a pending task. */
function fenceWait(next: Task, slot: readonly Task[], nodes: NodeLookup): Wait | undefined {
  const detail = next.explanation?.summary
  if (observedState(next) !== TaskState.PENDING || !detail) return undefined
  const node = slot
    .filter(task => hasExclusiveVolume(task) && holdsResources(task))
    .map(task => nodes.get(task.nodeId))
    .find(each => each && isLostNode(each) && !each.status?.fenced)
  if (!node?.status) return undefined
  const expires = node.status.state === NodeState.DOWN && !outlivesLease(node)
  const deadlineMs = expires ? node.status.sinceMs + FENCED_AFTER_MS : 0
  return waitOf(WaitReason.WAIT_FENCE, { subject: nodeName(node), detail, deadlineMs })
}

/** Returns why the allocator or the scheduler has not passed the task on. */
function placementWait(task: Task, blockedBy: string, facts: WaitFacts): Wait | undefined {
  const { storage, status, explanation } = task
  if (observedState(task) === TaskState.NEW) {
    const detail = status?.error || blockedBy
    return detail === '' ? undefined : waitOf(WaitReason.WAIT_ALLOCATION, { ...facts, detail })
  }
  if (observedState(task) !== TaskState.PENDING) return undefined
  if (storage?.awaitsDataFrom && !storage.moveObstacle)
    return waitOf(WaitReason.WAIT_VOLUME_MOVE, facts)
  if (storage?.moveWait) return storage.moveWait
  const detail = explanation?.summary || status?.error
  return detail ? waitOf(WaitReason.WAIT_PLACEMENT, { ...facts, detail }) : undefined
}

/** Returns the error that an agent keeps retrying, such as a failed pull. */
export function preparationWait(task: Task, nodes: NodeLookup): Wait | undefined {
  const [detail, node] = [task.status?.error, nodes.get(task.nodeId)]
  if (!detail || !node) return undefined
  const facts = taskFacts(task, nodes)
  if (awaitsPorts(task)) return waitOf(WaitReason.WAIT_PORTS, { ...facts, detail })
  const reason = AGENT_REASONS[task.status?.reason as Reason] ?? WaitReason.WAIT_AGENT
  return waitOf(reason, {
    ...facts,
    subject: nodeName(node),
    detail: `${facts.subject}: ${detail}`,
  })
}

/** Returns the wait for a task that has been told to stop. */
export function oldTaskWait(old: Task, nodes: NodeLookup): Wait {
  const { leaving, spec, serviceName: service } = old
  if (isStopHeld(old) && leaving?.unacknowledged)
    return waitOf(WaitReason.WAIT_DAEMON, { subject: leaving.unacknowledged, service })
  const node = nodes.get(old.nodeId)
  const graceMs = spec?.container?.stopGraceMs ?? 0
  const grace = `(its stop grace period is ${formatDuration(graceMs)})`
  return waitOf(isStopHeld(old) ? WaitReason.WAIT_WITHDRAWAL : WaitReason.WAIT_OLD_TASK, {
    subject: node ? nodeName(node) : old.nodeId,
    service,
    detail: [grace, old.status?.error, shutdownDelayText(old)].filter(Boolean).join('; '),
    deadlineMs: leaving ? stopDeadlineMs(old) + graceMs : 0,
  })
}
