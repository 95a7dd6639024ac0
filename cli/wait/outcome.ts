// Determines whether the CLI can stop waiting for a service, and with what result.
import {
  type Rollout,
  RolloutCode,
  RolloutPhase,
  RolloutStage,
  RolloutVerdict,
  type Service,
  type Task,
  TaskState,
} from '../../proto/index.ts'
import { hasCrashed } from '../../services/task/crash.ts'
import {
  CONFIRM_LIMIT_MS,
  SETTLE_MS,
  hasHealthcheck,
  isMonitored,
  hasPassedMonitoring,
} from '../../services/release/monitor.ts'
import { displayName } from '../../services/kinds/object-names.ts'
import { rolloutOf } from '../../services/release/rollout-record.ts'
import {
  isCanarySlot,
  isRolloutHeld,
  isRolloutInProgress,
  rolloutOutcome,
} from '../../services/release/rollout.ts'
import { isJob } from '../../services/service/service.ts'
import { isDesired, observedState } from '../../services/task/task.ts'
import {
  isPausedManually,
  isRollback,
  pauseText,
  isUpdating,
} from '../../services/release/update.ts'
import { earlyExits, hasExitedEarly, runMs } from '../../services/task/early-exit.ts'
import { releaseCauseText, taskOfCause } from '../../services/release/cause.ts'
import type { ReleaseEvidence, SlotEvidence } from '../../services/release/evidence.ts'
import { judge } from '../../services/release/judge.ts'
import { RELEASE_POLICIES, type ReleasePolicy } from '../../services/release/policies.ts'
import { Exit } from '../failure.ts'
import type { WaitHistory } from './memory.ts'
import type { SlotView } from './view.ts'
import { isHealthOverdue } from '../../services/data/first-health.ts'
import { hasFailedToListen } from '../../services/task/listening.ts'
import { servingText } from '../../services/release/serving-text.ts'
import { hasFallenBack, isWatchOpen } from '../../services/release/working-revision.ts'
import { isSuperseded } from './superseded.ts'
import { isExcusedFailure } from './watch.ts'

export interface WaitGoal {
  readonly serviceId: string
  /**
   * The service's version after the write. Older snapshots are ignored. Unlike specVersion, this
   * version does not decrease when the service is rolled back.
   */
  readonly version: number
  /**
   * The kind of change that was requested. It determines the messages and the exit code if a
   * rollback occurs. `keep` means that nothing was changed.
   */
  readonly action: 'create' | 'update' | 'rollback' | 'keep'
  /** Whether a user is watching and could fix the cluster while the command waits. */
  readonly isAttended: boolean
  /** The service as the command stored it. */
  readonly written?: Service
  /** Whether to wait until the new revision can no longer fail. */
  readonly awaitsWatch?: boolean
}

/** Details of a revision that was paused, rolled back or superseded. */
interface WaitVerdict {
  readonly failure?: string | undefined
  readonly serving?: string
  /** The command that shows the cause, if no task does. */
  readonly inspect?: string
  /** True if there is nothing to roll back to. */
  readonly isFirstRevision?: boolean
}

export type WaitOutcome =
  | { readonly kind: 'waiting'; readonly isWatched?: boolean }
  | { readonly kind: 'done' }
  /** The canary is up and is waiting for a user to promote it. */
  | { readonly kind: 'awaitingPromotion' }
  | {
      readonly kind: 'failed'
      readonly exit: Exit
      readonly reason: string
      /** The task whose status explains the failure, if there is one. */
      readonly task: Task | undefined
      /**
       * The last log lines of the failed container. Only set if that container is not one of the
       * service's tasks.
       */
      readonly logLines?: readonly string[]
      /** Whether the managers will keep starting replacement tasks. */
      readonly isRetried?: boolean
      readonly verdict?: WaitVerdict
      /** The job that ran the hook, if a hook is the cause. */
      readonly hookJob?: string | undefined
    }

/** A snapshot of a service's state, together with the values derived from it. */
export interface EvaluatedSnapshot {
  readonly service: Service
  readonly tasks: readonly Task[]
  readonly slots: readonly SlotView[]
  /** Slots that have not reached the desired state yet. */
  readonly missing: readonly SlotView[]
  readonly isSteady: boolean
  /** How long all remaining tasks have been unschedulable. */
  readonly stuckMs: number
  readonly memory: WaitHistory
}

/**
 * Returns the first outcome that applies, in this order: the rollout or update has finished, a slot
 * has failed, no node is suitable, or the service has been stable for long enough.
 */
export function outcomeOf(goal: WaitGoal, seen: EvaluatedSnapshot, nowMs: number): WaitOutcome {
  const { service, tasks, slots, isSteady, memory } = seen
  if (service.stopped) {
    const reason = `${displayName(service)} was stopped while the command was waiting for it`
    return { kind: 'failed', exit: Exit.FAILED, reason, task: undefined }
  }
  if (goal.action === 'keep' && hasFallenBack(service) && slots.some(isComingUp))
    return { kind: 'waiting' }
  const outcome =
    ofLaterUpdate(goal, service) ??
    ofRollout(goal, seen) ??
    ofUpdate(goal, service, tasks, isSteady) ??
    ofTasks(goal, seen) ??
    ofSettling(memory, slots, service, nowMs)
  const isOpen = service.rollout !== null && isRolloutInProgress(service.rollout)
  if (outcome.kind !== 'done') return outcome
  if (isOpen || hasOpenRun(service)) return { kind: 'waiting' }
  const isWatched = isWatchOpen(service) && slots.length > 0
  return goal.awaitsWatch && isWatched ? { kind: 'waiting', isWatched: true } : outcome
}

/** Whether the slot is starting, with any revision, and nothing has gone wrong so far. */
function isComingUp({ newest }: SlotView): boolean {
  if (!newest || !isDesired(newest)) return newest?.leaving?.suspended === true
  return (
    observedState(newest) < TaskState.RUNNING && newest.crashCount === 0 && !newest.status?.error
  )
}

function ofLaterUpdate({ action, written }: WaitGoal, service: Service): WaitOutcome | undefined {
  // The rollback of an update has its own exit code.
  const applies = action === 'rollback' || (action === 'update' && !isRollback(service))
  if (!applies || !written || !isSuperseded(written, service)) return undefined
  const name = displayName(service)
  const reason = `the ${action} of ${name} was superseded by a later change`
  const verdict = { inspect: `skein service history ${name}` }
  return { kind: 'failed', exit: Exit.FAILED, reason, task: undefined, verdict }
}

/**
 * The managers end a run shortly after its last task, and reject `skein job run` until then. Other
 * jobs are not awaited: a schedule starts further runs, and a global job may wait for a lost node.
 */
function hasOpenRun(service: Service): boolean {
  const { spec, runs } = service
  if (spec?.mode !== 'replicatedJob' || spec.schedule || isRolloutHeld(service)) return false
  return Boolean(runs?.current)
}

/**
 * Evaluates the rollout phases that run before and after the update, and returns their outcome if
 * there is one.
 */
function ofRollout(
  goal: WaitGoal,
  { service, tasks, isSteady, stuckMs }: EvaluatedSnapshot,
): WaitOutcome | undefined {
  const { rollout } = service
  if (rollout === null || goal.action === 'rollback') return undefined
  const { phase, verdict, message, logLines } = rollout
  const name = displayName(service)
  const failed = (exit: Exit, reason: string): WaitOutcome => ({
    kind: 'failed',
    exit,
    reason,
    task: undefined,
    logLines,
    hookJob: failedHookJob(rollout),
  })
  const job = unschedulableHookJob(service)
  if (job) {
    const unplaced = { waitedMs: stuckMs, cause: { kind: 'unplacedHook', job } } as const
    const cause = judge({ slots: [], unplaced }, policyOf(goal))
    if (cause) return failed(Exit.UNPLACEABLE, releaseCauseText(cause))
  }
  if (phase === RolloutPhase.ROLLOUT_STOPPED) {
    const texts = [message, servingText(service, tasks)].filter(Boolean)
    return failed(Exit.FAILED, `${name}: ${texts.join('; ')}`)
  }
  // As with a regular update, wait for the nodes to confirm that the new tasks keep running.
  const isUnconfirmed = (task: Task): boolean =>
    isCanarySlot(rollout, task.slot) && isMonitored(task)
  if (rolloutOutcome(service) === 'awaitingPromotion' && !tasks.some(isUnconfirmed))
    return { kind: 'awaitingPromotion' }
  const hasFailed = rolloutOf(service).pause !== null && !isPausedManually(service)
  if (isRolloutHeld(service)) return hasFailed ? undefined : { kind: 'waiting' }
  if (!rollout.failed || !isSteady || goal.action === 'keep') return undefined
  const isReverted = verdict === RolloutVerdict.ROLLOUT_REVERTED
  return failed(isReverted ? Exit.ROLLED_BACK : Exit.FAILED, `${name}: ${message}`)
}

/** Returns the name of the job of the current hook, if no node can run it. */
export function unschedulableHookJob({ rollout }: Service): string | undefined {
  const isStuck = rollout && isRolloutInProgress(rollout) && rollout.reason?.unschedulable
  return isStuck ? rollout.reason?.name : undefined
}

function failedHookJob({ reason, reports }: Rollout): string | undefined {
  const codes: readonly RolloutCode[] = [RolloutCode.HOOK_FAILED, RolloutCode.HOOK_TIMED_OUT]
  return [reason, ...reports].find(each => each && codes.includes(each.code))?.name
}

function ofUpdate(
  goal: WaitGoal,
  service: Service,
  tasks: readonly Task[],
  isSteady: boolean,
): WaitOutcome | undefined {
  const { stage, pause, updateReason } = rolloutOf(service)
  const { taskId, failure, name: peer } = pause ?? updateReason ?? {}
  const hasNoFailedTask = Boolean(failure) && taskId === ''
  const name = displayName(service)
  const failed = (exit: Exit, reason: string): WaitOutcome => ({
    kind: 'failed',
    exit,
    reason,
    task: hasNoFailedTask ? undefined : culprit(taskId, tasks),
    verdict: {
      failure,
      serving: servingText(service, tasks),
      isFirstRevision: !service.previousSpec && !isRollback(service),
      ...(hasNoFailedTask && { inspect: `skein logs ${peer || name}` }),
    },
  })
  if (isPausedManually(service))
    return {
      kind: 'failed',
      exit: Exit.PAUSED,
      reason: `${name}: ${pauseText(service)}`,
      task: undefined,
    }
  if (pause && isRollback(service))
    return failed(Exit.ROLLBACK_FAILED, `the rollback of ${name} failed and is paused`)
  if (pause) return failed(Exit.PAUSED, `the update of ${name} failed and is paused`)
  const isNewSpec = goal.action === 'create' || goal.action === 'update'
  if (stage === RolloutStage.STAGE_ROLLED_BACK && isNewSpec && isSteady) {
    // A requested rollback keeps the spec that it undid. Older failures are not its cause.
    const recent = tasks.filter(task => task.specVersion >= service.previousSpecVersion)
    if (service.previousSpec && !culprit(undefined, recent)) {
      const reason = `the update of ${name} was rolled back`
      return { kind: 'failed', exit: Exit.ROLLED_BACK, reason, task: undefined, verdict: {} }
    }
    return failed(Exit.ROLLED_BACK, `the update of ${name} failed and was rolled back`)
  }
  return undefined
}

/**
 * Returns the task that caused the update to pause or roll back, or otherwise the most recently
 * failed task.
 */
function culprit(taskId: string | undefined, tasks: readonly Task[]): Task | undefined {
  const failed = tasks.filter(
    task =>
      hasCrashed(task) || hasExitedEarly(task) || hasFailedToListen(task) || isHealthOverdue(task),
  )
  return (
    failed.find(task => task.id === taskId) ??
    failed.toSorted((a, b) => b.createdOrder - a.createdOrder)[0]
  )
}

function ofTasks(goal: WaitGoal, seen: EvaluatedSnapshot): WaitOutcome | undefined {
  const cause = judge(evidenceOf(seen), policyOf(goal))
  if (!cause) return undefined
  return {
    kind: 'failed',
    exit: cause.kind === 'unplacedTasks' ? Exit.UNPLACEABLE : Exit.FAILED,
    reason: releaseCauseText(cause),
    task: taskOfCause(cause),
    ...((cause.kind === 'crashLoop' || cause.kind === 'earlyExits') && { isRetried: true }),
  }
}

function policyOf({ isAttended }: WaitGoal): ReleasePolicy {
  return isAttended ? RELEASE_POLICIES.attended : RELEASE_POLICIES.unattended
}

function evidenceOf({ service, missing, stuckMs, memory }: EvaluatedSnapshot): ReleaseEvidence {
  const slotEvidence = ({ key, name, current, abandoned }: SlotView): SlotEvidence => {
    const crashes = memory.failures.get(key) ?? []
    const last = crashes.at(-1)
    return {
      name,
      crashes,
      earlyExits: memory.exits.get(key) ?? [],
      isMigration: last?.isMigration === true,
      // The message shows this task's output, and a crash explains more than a later stop.
      abandoned: abandoned && (last ?? abandoned),
      // An update reports this failure itself, after it has paused or rolled back.
      healthOverdue: isUpdating(service) ? undefined : current.find(isHealthOverdue),
    }
  }
  const isRollingBack = rolloutOf(service).stage === RolloutStage.STAGE_ROLLING_BACK
  const task = missing.find(slot => slot.current.length > 0)?.current[0]
  return {
    slots: isRollingBack ? [] : missing.filter(slot => !slot.isSurplus).map(slotEvidence),
    isExcused: each => isExcusedFailure(service, each),
    unplaced: {
      waitedMs: stuckMs,
      cause: { kind: 'unplacedTasks', service: displayName(service), count: missing.length, task },
    },
  }
}

function ofSettling(
  memory: WaitHistory,
  slots: readonly SlotView[],
  service: Service,
  nowMs: number,
): WaitOutcome {
  if (memory.steadySinceMs === undefined) return { kind: 'waiting' }
  // If earlier tasks exited soon after starting, the next task must run longer than they did before
  // it is considered stable.
  const exits = slots.flatMap(({ current }) => earlyExits(current))
  const settleMs = exits.reduce(
    (longest, task) => Math.max(longest, runMs(task) + SETTLE_MS),
    settlingMs(slots, service),
  )
  return { kind: nowMs - memory.steadySinceMs >= settleMs ? 'done' : 'waiting' }
}

/**
 * Returns how long the service must remain stable to count as converged. If the service has no
 * health check, the nodes confirm that its tasks are still running. Tasks without a monitoring
 * period get no such confirmation.
 */
function settlingMs(slots: readonly SlotView[], { spec }: Service): number {
  if (spec !== null && (hasHealthcheck(spec) || isJob(spec))) return 0
  const tasks = slots.flatMap(({ current }) => current.filter(isDesired))
  if (tasks.some(isMonitored)) return CONFIRM_LIMIT_MS
  return slots.every(({ current }) => current.some(hasPassedMonitoring)) ? 0 : SETTLE_MS
}
