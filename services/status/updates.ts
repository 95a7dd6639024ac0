// The problems of updates that have failed, are paused or cannot proceed.
import { type Node, type Service, type Task, WaitReason } from '../../proto/index.ts'
import { shellQuote } from '../../runtime/text.ts'
import { errorExcerpt } from '../logs/crash-output.ts'
import { hasCrashed } from '../task/crash.ts'
import { blameFor } from '../release/excuses.ts'
import { displayName } from '../kinds/object-names.ts'
import { rolloutOf } from '../release/rollout-record.ts'
import { isRolloutHeld, rolloutOutcome } from '../release/rollout.ts'
import {
  dataObstacle,
  failedTask,
  rollbackAdvice,
  rollbackRisk,
  runsWorking,
  servingRevisions,
} from '../release/serving-text.ts'
import { appliedAtMs } from '../task/task.ts'
import { isPaused, isPausedManually, isRollback, pauseText } from '../release/update.ts'
import { isMigrated, WATCH_MS, isLastResort } from '../release/working-revision.ts'
import { writesUnsharedData } from '../data/written-data.ts'
import { type Finding, REPORT_AFTER_MS } from './problem.ts'
import { isSlowToStart, unreadyCause } from './starts.ts'
import { waitCause, waitText } from '../wait/wait.ts'
import { retirementWait, updateWait } from '../wait/stored.ts'
import { phaseWait } from './waits.ts'
import { rollbackCommand } from '../release/rollback-command.ts'

/** Nothing acknowledges an automatic rollback, so it is listed for a limited time. */
export const ROLLED_BACK_MS = 3_600_000

/** The phases that wait for something other than the revision's own work. */
const REPORTED_PHASES: readonly WaitReason[] = [
  WaitReason.WAIT_DEPENDENCY,
  WaitReason.WAIT_EARLIER_HOOK,
]

const quotedName = (service: Service): string => shellQuote(displayName(service))

/** @param tasks those on reachable nodes */
export function pauseFinding(service: Service, tasks: readonly Task[]): Finding | undefined {
  if (!isPaused(service)) return undefined
  const name = quotedName(service)
  const [code, resume] = ['update-paused', `skein service resume ${name}`] as const
  if (isPausedManually(service)) {
    const message = `has ${isRollback(service) ? 'a' : 'an'} ${pauseText(service)}`
    return { code, severity: 'warning', message, remedy: resume }
  }
  const paused = `that was paused because ${rolloutOf(service).pause?.failure ?? 'tasks failed'}`
  const output = [pauseText(service), ...outputOf(failedTask(service, tasks))]
  const retry = `find the cause with: skein why ${name}; then update the service again, or run:`
  if (isLastResort(service)) {
    const remedy = `${retry} ${service.filesChangedAtMs ? rollbackCommand(service) : resume}`
    return { code, message: `has a rollback ${paused}`, remedy, output }
  }
  const message = `has ${isRollback(service) ? 'a rollback' : 'an update'} ${paused}; ${servingRevisions(service, tasks)}`
  if (service.watch && !service.watch.workingVersion)
    return { code, message: `has a revision ${paused}`, remedy: `${retry} ${resume}`, output }
  const obstacle = rollbackRisk(service, tasks)
  return obstacle === ''
    ? { code, message, remedy: `${retry} ${rollbackCommand(service)}`, output }
    : { code, message: `${message}; ${obstacle}`, remedy: dataRemedy(service), output }
}

/**
 * Extends the crash loop of a failed update without a working revision: no revision has worked, the
 * service's mode has changed, or its specs are too large to store another.
 */
export function withPausedUpdate(
  crash: Finding,
  service: Service,
  tasks: readonly Task[],
): Finding {
  if (isRollback(service) || !service.previousSpec) return crash
  const rollback = tasks.some(task => writesUnsharedData(service.spec, task))
    ? rollbackAdvice(service)
    : `to roll back, run: ${rollbackCommand(service)}`
  return {
    ...crash,
    message: `${crash.message}, and its update is paused`,
    remedy: `find the cause with: ${crash.remedy}; ${rollback}`,
  }
}

/**
 * Reports a new task that does not work and that its data keeps in place. Only a user can end
 * that, so this does not wait for the update to fail.
 * @param tasks those on reachable nodes
 */
export function dataFinding(
  service: Service,
  tasks: readonly Task[],
  nodeOf: (id: string) => Node | undefined,
  nowMs: number,
): Finding | undefined {
  const { watch } = service
  if (!watch || watch.ended || isLastResort(service)) return undefined
  const fresh = tasks.filter(task => !runsWorking(service, task))
  const slow = fresh.find(task => isSlowToStart(task, nowMs) && dataObstacle(service, [task]))
  const blamedFromMs = Math.max(watch.startedAtMs, watch.excusedAtMs)
  const isOwnCrash = (task: Task): boolean =>
    hasCrashed(task) &&
    appliedAtMs(task) > blamedFromMs &&
    blameFor(task, { watch, node: nodeOf(task.nodeId), troubledUntilMs: () => undefined }) !==
      'excused'
  const task = slow ?? fresh.findLast(each => isOwnCrash(each) && isMigrated(service, each))
  if (!task) return undefined
  const symptom = slow ? `is still starting: ${unreadyCause(slow)}` : 'has crashed'
  return {
    code: 'update-failing',
    message: `has a new revision that ${symptom}; ${servingRevisions(service, tasks)}; ${dataObstacle(service, tasks)}`,
    remedy: dataRemedy(service),
    output: outputOf(task),
    sinceMs: appliedAtMs(task),
  }
}

export function stoppedOnDataFinding(service: Service): Finding {
  const { logLines, message } = rolloutOf(service)
  return {
    code: 'rollout-stopped',
    severity: 'critical',
    message: `is stopped, because its update failed; ${dataObstacle(service, [])}`,
    remedy: dataRemedy(service),
    output: [...errorExcerpt(logLines, 3), message],
  }
}

function dataRemedy(service: Service): string {
  return `find the cause with: skein why ${quotedName(service)}; ${rollbackAdvice(service)}`
}

function outputOf(task: Task | undefined): readonly string[] {
  if (!task || !hasCrashed(task)) return []
  const { container, error = '', reason } = task.status ?? {}
  const lines = errorExcerpt(container?.lastLogLines ?? [], 3)
  return lines.length === 0 || reason === 'unhealthy' ? [...lines, error] : lines
}

export function waitFinding(
  service: Service,
  tasks: readonly Task[],
  nowMs: number,
): Finding | undefined {
  const { rollout } = service
  if (!rollout) return undefined
  const { sinceMs, updateStartedAtMs } = rollout
  const remedy = `skein why ${quotedName(service)}`
  const phase = phaseWait(service)
  if (phase && REPORTED_PHASES.includes(phase.reason) && nowMs - sinceMs >= REPORT_AFTER_MS) {
    const message = 'has a new revision that is waiting'
    return { code: 'update-waiting', message, remedy, sinceMs, output: [waitText(phase)] }
  }
  const wait = updateWait(service)
  if (!wait || isRolloutHeld(service)) return undefined
  if (nowMs - updateStartedAtMs < REPORT_AFTER_MS) return undefined
  const finding = { code: 'blocked', severity: 'warning', remedy } as const
  // The reason may quote the output of a task that has failed.
  return tasks.some(hasCrashed)
    ? { ...finding, message: 'is stuck: its update cannot proceed', output: [waitText(wait)] }
    : { ...finding, message: `is stuck: its update is ${waitText(wait)}` }
}

/** A name is normally kept for as long as its clients are watched, so that is no problem yet. */
export function retirementFinding(service: Service, nowMs: number): Finding | undefined {
  const { retirement, meta, stopped } = service
  const sinceMs = meta?.updatedAtMs ?? 0
  const normalMs = retirement?.handedOver ? 5 * WATCH_MS : REPORT_AFTER_MS
  const wait = retirementWait(service)
  if (!wait || stopped || nowMs - sinceMs < normalMs) return undefined
  const message = `was pruned, but ${waitCause(wait)}`
  const remedy = `fix that service; to remove this one sooner, run: skein service rm ${quotedName(service)}`
  return { code: 'update-waiting', message, remedy, sinceMs }
}

/** Describes a completed rollback that the failure action began, or returns '' if there is none. */
export function rolledBackText(service: Service): string {
  // The message of a failed hook or canary may quote its output.
  if (rolloutOutcome(service) !== 'reverted' || rolloutOf(service).failed) return ''
  return `was rolled back to its previous revision${service.message && ` (${service.message})`}`
}

/** The command that began the update may have reported success before the revision failed. */
export function rolledBackFinding(service: Service, nowMs: number): Finding | undefined {
  const sinceMs = rolloutOf(service).updateCompletedAtMs
  const message = nowMs - sinceMs < ROLLED_BACK_MS && !service.stopped && rolledBackText(service)
  if (!message) return undefined
  const remedy = `skein service ps --no-trunc ${quotedName(service)}`
  return { code: 'update-rolled-back', message, remedy, sinceMs }
}
