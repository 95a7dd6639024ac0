// The problems of services and jobs.
import {
  JobResult,
  RolloutPhase,
  type Service,
  type Task,
  type TaskSpec,
  TaskState,
  type Volume,
  WaitReason,
} from '../../proto/index.ts'
import { equal } from '../../runtime/equal.ts'
import { shellQuote } from '../../runtime/text.ts'
import { pluralize } from '../format/counted.ts'
import { errorExcerpt } from '../logs/crash-output.ts'
import { backupsOf } from '../backup/destinations.ts'
import { crashesAfter, hasCrashed, LOOP_FROM, STABLE_RUN_MS } from '../task/crash.ts'
import { awaitsEligibleNode } from '../service/global.ts'
import { joinedService } from '../service/joined.ts'
import { acceptsTasks } from '../node/node.ts'
import { displayName, nodeName } from '../kinds/object-names.ts'
import { abandonedTask, isCompleteAfterRollback } from '../task/restart.ts'
import { effectiveService, WAIT_LIMIT_MS } from '../release/rollout.ts'
import { isJob, desiredReplicas } from '../service/service.ts'
import {
  hasCompleted,
  appliedAtMs,
  byAge,
  createdAtMs,
  isDesired,
  isVacating,
  observedState,
  taskName,
} from '../task/task.ts'
import { runsWorking } from '../release/serving-text.ts'
import { hasFailedRevision } from '../release/working-revision.ts'
import { ignoredFailureFinding, failedMigrationFinding } from './migrations.ts'
import type { Finding, StatusState } from './problem.ts'
import { countReplicas, isUnreachable, type NodesById } from './replicas.ts'
import { reservationFinding, stalledReplacement } from './replacement.ts'
import { outageFinding, slowStartFinding, isSlowToStart } from './starts.ts'
import {
  dataFinding,
  pauseFinding,
  waitFinding,
  withPausedUpdate,
  stoppedOnDataFinding,
} from './updates.ts'
import { isStoppedOnData } from '../release/serving-text.ts'
import { sparedText } from '../group/health.ts'
import { isDataOnItsWay } from '../node/drain.ts'
import { waitCause, waitOf, waitText } from '../wait/wait.ts'
import { stopWait } from '../wait/stored.ts'
import { pendingWait } from './waits.ts'

/** The time that the control loops get to create and place a task. */
const SETTLE_MS = 5_000
/** The shortest run that ends a crash loop. */
const RECOVERY_MS = 60_000

/** The tasks of one slot, or of one node for a global service, oldest first. */
type Slot = readonly Task[]

/** Returns why the service is not running as specified. Nothing hides a failing health check. */
export function serviceFinding(
  state: StatusState,
  service: Service,
  nodes: NodesById,
  nowMs: number,
): Finding | undefined {
  const found = specificFinding(state, service, nodes, nowMs)
  if (!found)
    return service.stopped ? undefined : ignoredFailureFinding(state.tasksOfService(service.id))
  if (found.code === 'unhealthy') return found
  const running = state
    .tasksOfService(service.id)
    .filter(task => observedState(task) === TaskState.RUNNING)
  const unhealthy = running.filter(task => isUnhealthy(task, nodes, nowMs))
  if (!unhealthy[0]) return found
  const message = `has ${pluralize(unhealthy.length, 'unhealthy task')}, and ${found.message}`
  const output = [...(found.output ?? []), unhealthy[0].status?.error ?? '']
  const both: Finding = { ...found, severity: 'critical', message, output }
  // A pending task may be listed under its lost node, without a message.
  return found.code === 'tasks-pending'
    ? { ...both, code: 'unhealthy', tasks: unhealthy.length }
    : both
}

function specificFinding(
  state: StatusState,
  service: Service,
  nodes: NodesById,
  nowMs: number,
): Finding | undefined {
  const { spec, rollout, blockedBy } = service
  // A failed hook is reported as a problem of the service that it belongs to.
  if (!spec || service.stopped || rollout?.hookOf) return undefined
  const name = shellQuote(displayName(service))
  const remedy = `skein why ${name}`
  if (blockedBy !== '') return { code: 'blocked', message: `is stuck: ${blockedBy}`, remedy }
  const tasks = state.tasksOfService(service.id)
  const { running, desired, unknown } = countReplicas(service, tasks, nodes)
  if (spec.mode === 'replicated' && desired === 0) return undefined
  if (isStoppedOnData(service)) return stoppedOnDataFinding(service)
  if (rollout?.phase === RolloutPhase.ROLLOUT_STOPPED)
    return {
      code: 'rollout-stopped',
      message: 'was not started, because its first rollout failed',
      remedy: `fix the cause and deploy again; for details, run: ${remedy}`,
      output: [...errorExcerpt(rollout.logLines, 3), rollout.message],
    }
  const slots = [...Map.groupBy(tasks.toSorted(byAge), task => task.slot || task.nodeId).values()]
  const stuck = slots.flatMap(slot => slot.filter(task => isStuck(state, task, slot, nowMs)))
  const counts = { running, desired }
  const severity = running === 0 && !isJob(spec) ? 'critical' : undefined
  const reachable = tasks.filter(task => !isUnreachable(nodes.get(task.nodeId)))
  const known =
    failedMigrationFinding(service, tasks) ??
    failureFinding(service, slots, reachable, nodes, nowMs)
  if (known) return { ...known, ...counts }
  const held = tasks.find(stopWait)
  const wait = held && stopWait(held)
  if (wait) {
    const message = `is stuck: a change of ${taskName(held)} is ${waitText(wait)}`
    return { code: 'blocked', severity: 'warning', message, remedy, ...counts }
  }
  if (stuck[0]) {
    const subject = stuck.length === 1 ? 'a pending task' : `${stuck.length} pending tasks`
    const [first] = stuck
    const pending = pendingWait(first, slots.find(slot => slot.includes(first)) ?? [], nodes)
    const message = `has ${subject}${pending ? `: ${waitCause(pending)}` : ''}`
    const sinceMs = createdAtMs(stuck[0])
    const fields = { ...counts, tasks: stuck.length }
    return { code: 'tasks-pending', severity, message, remedy, sinceMs, ...fields }
  }
  const [stalled] = slots.flatMap(slot => stalledReplacement(slot, nodes, nowMs) ?? [])
  if (stalled)
    return {
      code: 'blocked',
      severity: severity ?? 'warning',
      message: `is stuck: ${waitCause(stalled.wait)}`,
      output: [stalled.output ?? ''],
      remedy,
      ...counts,
    }
  if (isJob(spec))
    return ignoredFailureFinding(tasks) ?? jobFinding(service, tasks, name, drainText(slots, nodes))
  const unhealthy = tasks.filter(task => isUnhealthy(task, nodes, nowMs))
  if (unhealthy[0]) {
    const spared = sparedText(state, unhealthy[0])
    const message = `has ${pluralize(unhealthy.length, 'unhealthy task')}${spared && `: ${spared}`}`
    const output = [unhealthy[0].status?.error ?? '']
    return { code: 'unhealthy', message, remedy, output, tasks: unhealthy.length, ...counts }
  }
  if (awaitsEligibleNode(service, tasks, nodes)) {
    const eligible = waitOf(WaitReason.WAIT_CONSTRAINTS, { subject: displayName(service) })
    return {
      code: 'blocked',
      severity: severity ?? 'warning',
      message: `is stuck: its update is ${waitCause(eligible)}`,
      remedy: eligible.override,
      ...counts,
    }
  }
  // Tasks on an unreachable node are part of that node's problem, unless no other task is running.
  const missing =
    running === 0 && unknown > 0 ? desired : missingTasks(service, slots, nodes, nowMs)
  if (missing <= 0) {
    const isDown = running === 0 && !volumesOf(state, spec.task).some(isStoppedForBackup)
    const outage = isDown && outageFinding(service, slots, nodes, remedy, nowMs)
    if (outage) return { ...outage, tasks: desired, ...counts }
    const delay =
      waitFinding(service, tasks, nowMs) ??
      slowStartFinding(service, reachable, remedy, nowMs) ??
      reservationFinding(service, tasks, name)
    return delay && { ...delay, ...counts }
  }
  const message = `is missing ${pluralize(missing, 'task')}${unknown > 0 ? ' and has tasks on an unreachable node' : ''}${drainText(slots, nodes)}`
  return { code: 'replicas-missing', severity, message, remedy, tasks: missing, ...counts }
}

function drainText(slots: readonly Slot[], nodes: NodesById): string {
  const task = slots.map(slot => slot.at(-1)).find(last => last?.leaving?.endedByDrain)
  if (!task) return ''
  const node = nodes.get(task.nodeId)
  return `: a drain of node ${node ? nodeName(node) : task.nodeId} stopped ${taskName(task)}, whose restart policy allows no replacement`
}

/** A failed update explains the crashes of its own tasks, but not those of the working revision. */
function failureFinding(
  service: Service,
  slots: readonly Slot[],
  reachable: readonly Task[],
  nodes: NodesById,
  nowMs: number,
): Finding | undefined {
  const name = shellQuote(displayName(service))
  const paused = pauseFinding(service, reachable)
  if (!hasFailedRevision(service))
    return (
      dataFinding(service, reachable, id => nodes.get(id), nowMs) ??
      crashFinding(slots, name, nowMs) ??
      paused
    )
  if (!service.watch?.workingVersion) {
    const crash = crashFinding(slots, name, nowMs)
    return crash ? withPausedUpdate(crash, service, reachable) : paused
  }
  const restored = slots.filter(slot => slot.slice(-2).every(task => runsWorking(service, task)))
  return crashFinding(restored, name, nowMs) ?? paused
}

function crashFinding(slots: readonly Slot[], name: string, nowMs: number): Finding | undefined {
  for (const slot of slots) {
    const [task, previous] = [slot.at(-1), slot.at(-2)]
    if (!task || !isDesired(task)) continue
    const failures = Math.max(task.crashCount, crashesBefore(task, slot))
    if (failures < LOOP_FROM) continue
    // A task that was moved passes on its count, however long ago it last failed.
    if (previous && !hasCrashed(previous) && !hasCrashed(task)) continue
    if (hasRecovered(task, previous, nowMs)) continue
    const { container, error = '', reason } = (hasCrashed(task) ? task : previous)?.status ?? {}
    const exit =
      reason === 'unhealthy'
        ? ' (its health check failed)'
        : reason === 'node-memory'
          ? ' (its node ran out of memory)'
          : exitText(container?.exitCode || undefined, container?.oomKilled)
    return {
      code: 'crash-loop',
      message: `has failed ${failures} times in a row${exit}`,
      remedy: container?.lastLogLines.length ? `skein logs --tail 20 ${name}` : `skein why ${name}`,
      output: container?.lastLogLines.length ? errorExcerpt(container.lastLogLines, 3) : [error],
      sinceMs: previous && appliedAtMs(previous),
      failures,
    }
  }
  return undefined
}

/**
 * Counts the consecutive crashes before the slot's last task. Any change of the service, such as
 * scaling or a retry, resets `crashCount`, even though the same tasks continue to crash. A task
 * that was replaced before it failed does not count, such as one whose node lost power.
 */
function crashesBefore(last: Task, slot: Slot): number {
  return slot.slice(0, -1).reduce((crashCount, task, at) => {
    const wasReplaced = (slot[at + 1]?.meta?.createdAtMs ?? Infinity) < appliedAtMs(task)
    return hasCrashed(task) && !wasReplaced && equal(task.spec, last.spec)
      ? crashesAfter({ ...task, crashCount }, appliedAtMs(task))
      : 0
  }, 0)
}

/** A crash loop lasts until a task has completed, or has run much longer than the previous one. */
function hasRecovered(task: Task, previous: Task | undefined, nowMs: number): boolean {
  if (observedState(task) !== TaskState.RUNNING) return hasCompleted(task)
  const previousMs = previous?.status?.runningAtMs
    ? appliedAtMs(previous) - previous.status.runningAtMs
    : 0
  const neededMs = Math.min(STABLE_RUN_MS, Math.max(RECOVERY_MS, 2 * previousMs))
  return nowMs - (task.status?.runningAtMs ?? 0) >= neededMs
}

export function exitText(exitCode: number | undefined, isOutOfMemory = false): string {
  if (exitCode === undefined) return ''
  return ` (exit code ${exitCode}${isOutOfMemory ? ', out of memory' : ''})`
}

/** Whether a task is pending for a reason that is not about to end. */
function isStuck(state: StatusState, task: Task, slot: Slot, nowMs: number): boolean {
  if (!isDesired(task) || observedState(task) >= TaskState.ASSIGNED) return false
  if (nowMs - createdAtMs(task) < SETTLE_MS || task.awaitsMove !== '') return false
  if (isDataOnItsWay(task)) return false
  if (slot.some(other => isVacating(other, state.get('node', other.nodeId)))) return false
  const container = task.spec?.container
  // A service that cannot start has a problem of its own.
  const [joined] = state.byName('service', joinedService(container) ?? '')
  if (joined && state.tasksOfService(joined.id).some(isStarting)) return false
  return !volumesOf(state, task.spec).some(
    each => each.move?.error === '' || isStoppedForBackup(each),
  )
}

function volumesOf(state: StatusState, spec: TaskSpec | null): readonly Volume[] {
  return (spec?.container?.mounts ?? []).flatMap(({ source, bindVolume }) =>
    state.byName('volume', bindVolume.split('/')[0] || source),
  )
}

function isStoppedForBackup(volume: Volume): boolean {
  return backupsOf(volume).some(({ stoppedSinceMs }) => stoppedSinceMs > 0)
}

function isStarting(task: Task): boolean {
  return isDesired(task) && observedState(task) < TaskState.RUNNING
}

function isUnhealthy(task: Task, nodes: NodesById, nowMs: number): boolean {
  const { state, container } = task.status ?? {}
  const isKnown = isDesired(task) && !isUnreachable(nodes.get(task.nodeId))
  const isDue = state === TaskState.RUNNING || isSlowToStart(task, nowMs)
  return isKnown && isDue && container?.health === 'unhealthy'
}

/** Counts the slots that have no task which is running, has finished, or is expected to start. */
function missingTasks(
  service: Service,
  slots: readonly Slot[],
  nodes: NodesById,
  nowMs: number,
): number {
  const { spec, meta } = effectiveService(service)
  if (!spec) return 0
  // A service that clients connect to is not meant to exit, even with code 0.
  const mayFinish = spec.routes.length === 0 && !spec.endpoint?.ports.length
  const hasFinished = (slot: Slot): boolean => {
    if (!mayFinish) return false
    const last = abandonedTask(service, slot, nodes)
    return (
      (last !== undefined && hasCompleted(last)) || isCompleteAfterRollback(service, slot, nodes)
    )
  }
  if (spec.mode !== 'replicated')
    return slots.filter(slot => {
      if (hasFinished(slot)) return false
      const last = slot.some(isDesired) ? undefined : abandonedTask(service, slot, nodes)
      return (
        last && observedState(last) !== TaskState.SHUTDOWN && acceptsTasks(nodes.get(last.nodeId))
      )
    }).length
  const isOverdue = (task: Task): boolean =>
    isStarting(task) && nowMs - Math.max(appliedAtMs(task), task.startAfterMs) > WAIT_LIMIT_MS
  // After a stack has been started, a suspended slot is only waiting for its dependencies.
  const covered = slots.filter(
    slot =>
      slot.at(-1)?.leaving?.suspended ||
      slot.some(task => isDesired(task) && !isOverdue(task)) ||
      hasFinished(slot),
  )
  const missing = (desiredReplicas(spec, service.scaling) ?? 0) - covered.length
  const isJustScaled = nowMs - (meta?.updatedAtMs ?? 0) < SETTLE_MS
  return isJustScaled ? Math.min(missing, slots.length - covered.length) : missing
}

/** A failed run remains a problem until a later run succeeds. */
function jobFinding(
  { runs, spec }: Service,
  tasks: readonly Task[],
  name: string,
  cause: string,
): Finding | undefined {
  const last = runs?.ended.findLast(({ result }) => result !== JobResult.RUN_REPLACED)
  if (last?.tasks === 0 && spec?.mode === 'globalJob' && !tasks.some(isDesired)) {
    const message = 'has not run, because no available node satisfies its constraints'
    return { code: 'blocked', severity: 'warning', message, remedy: `skein why ${name}` }
  }
  if (!last || last.result === JobResult.RUN_COMPLETE) return undefined
  const isExpired = last.result === JobResult.RUN_EXPIRED
  return {
    code: 'job-failed',
    message: `had a ${isExpired ? 'run that missed its deadline' : `failed run${exitText(last.exitCode || undefined)}${cause}`}`,
    remedy: `fix the cause, then run: skein job run ${name}`,
    output: [last.error, ...errorExcerpt(last.lastLines, 3)],
    sinceMs: last.endedAtMs,
  }
}
