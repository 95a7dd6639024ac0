import {
  type Dependency,
  type Rollout,
  RolloutCode,
  type RolloutReason,
  RolloutStage,
  type Service,
  type Task,
  TaskState,
  DependencyCondition,
} from '../../../proto/index.ts'
import {
  isRolloutInProgress,
  releasedService,
  WAIT_LIMIT_MS,
} from '../../../services/release/rollout.ts'
import { rolloutOf } from '../../../services/release/rollout-record.ts'
import { reasonOf } from '../../../services/release/rollout-text.ts'
import { desiredReplicas } from '../../../services/service/service.ts'
import { hasCompleted, isRunnable, observedState } from '../../../services/task/task.ts'
import { isPaused, isRollback, isUpdating } from '../../../services/release/update.ts'
import { isDirty } from '../../../services/task/outdated.ts'
import { evaluateCanary } from './canary.ts'
import {
  failedDependencies,
  isAnyBlocked,
  unmetCondition,
  unprobedService,
} from './dependencies.ts'
import {
  downNodeText,
  type HookKind,
  hookLimitMs,
  hookName,
  hookResult,
  hasUnfinishedTask,
  taskExpectedUntilMs,
} from './hook.ts'
import { revertTarget } from '../../../services/release/revert-target.ts'
import { type RolloutStep, transition } from './machine.ts'
import type { RolloutInput, ServiceTasks } from './input.ts'
import { migrationJobOf } from '../../../services/release/migrations.ts'
import { type HookMode, hooksOf, type PhaseHook, phaseJob } from './steps.ts'
import { awaitsStopForSteps, runsNewImage, withChangedData } from './step-data.ts'
import { isEngineUp } from '../../../services/node/node.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { stepsOf } from '../../../services/release/pre-start.ts'

export interface RolloutChanges {
  /** Undefined if the service is unchanged. */
  readonly service: Service | undefined
  /** The job to create or rerun for a hook, if any. */
  readonly job: Service | undefined
  /** Hook tasks that have exceeded their timeout and must be stopped. */
  readonly stop: readonly Task[]
  /** When the next timeout expires, in Unix ms. */
  readonly dueAtMs: number | undefined
}

/** The result of a phase's check, and the other objects to write along with the service. */
type Checked = RolloutStep & {
  readonly job?: Service
  readonly stop?: readonly Task[]
  /** Set if the job runs a new image on the data of a replica that has stopped for it. */
  readonly changesData?: boolean
}

type StartHook = (index: number, mode: HookMode) => Checked

const PASS: RolloutStep = { kind: 'pass' }
/** No event reports that a node has room, or that a handover has ended. */
const RECHECK_MS = 2_000
const RESTART_SKIPS: readonly RolloutStage[] = [
  RolloutStage.STAGE_BEFORE,
  RolloutStage.STAGE_CANARY,
  RolloutStage.STAGE_AFTER,
]

/** Advances a rollout as far as possible. The function is pure and idempotent. */
export function advance(input: RolloutInput): RolloutChanges {
  let service = withSpecVersion(withMigrationJob(input))
  let step: Checked = PASS
  const stop: Task[] = []
  for (let rollout = rolloutOf(service); rollout.open; rollout = rolloutOf(service)) {
    if (service.stopped) break
    step = checkPhase({ ...input, service }, rollout)
    stop.push(...(step.stop ?? []))
    if (step.changesData) service = withChangedData(service, input.tasks)
    service = transition(service, step, input.nowMs)
    if (rolloutOf(service).stage === rollout.stage) break
  }
  return {
    service: service === input.service ? undefined : service,
    job: step.job,
    stop,
    dueAtMs: step.kind === 'wait' ? step.dueAtMs : undefined,
  }
}

/** Records the spec's version, which the store assigns only after the spec has been accepted. */
function withSpecVersion(service: Service): Service {
  const { rollout, meta } = service
  if (!rollout || rollout.specVersion !== 0 || !isRolloutInProgress(rollout)) return service
  return { ...service, rollout: { ...rollout, specVersion: meta?.specVersion ?? 0 } }
}

function withMigrationJob({ service, find }: RolloutInput): Service {
  const { watch } = service
  if (!watch || watch.hookRan) return service
  const migrates = migrationJobOf(service, name => find(name)?.service) !== undefined
  return migrates ? { ...service, watch: { ...watch, hookRan: true } } : service
}

function checkPhase(input: RolloutInput, rollout: Rollout): Checked {
  const { stage } = rollout
  if (stage === RolloutStage.STAGE_WAITING) return checkDependencies(input, rollout)
  if (rollout.restart && RESTART_SKIPS.includes(stage)) return PASS
  if (stage === RolloutStage.STAGE_BEFORE) return runHooks(input, rollout, 'before')
  if (stage === RolloutStage.STAGE_CANARY) return evaluateCanary(input, rollout)
  if (stage === RolloutStage.STAGE_AFTER) return runHooks(input, rollout, 'after')
  return checkUpdate(input, rollout)
}

function checkDependencies(input: RolloutInput, rollout: Rollout): RolloutStep {
  const { service, find, holdsUp, nodes, nowMs } = input
  const { dependsOn = [], waitLimitMs = 0 } = service.spec?.rollout ?? {}
  const startsCopy = rollout.restart && rollout.number === 1 && !service.previousSpec
  const awaited = (startsCopy ? withIndirect(dependsOn, find) : dependsOn).filter(each => {
    const found = find(each.service)
    return !(found && holdsUp?.(found))
  })
  // A restart is often an attempt at repair, so it waits only for dependencies that restart too.
  const unmet = awaited
    .filter(each => !rollout.restart || startsCopy || isRestarting(find(each.service), nodes))
    .flatMap(each => unmetCondition(each, find(each.service), nodes) ?? [])
  if (unmet.length === 0) unmet.push(...failedDependencies(awaited, find, rollout.startedAtMs))
  if (unmet.length === 0) {
    const names = awaited.map(each => each.service)
    const durationMs = Math.floor((nowMs - rollout.sinceMs) / 1_000) * 1_000
    if (names.length === 0 || durationMs <= 0) return PASS
    return { kind: 'pass', reason: reasonOf(RolloutCode.DEPENDENCIES_MET, { names, durationMs }) }
  }
  const reason = reasonOf(RolloutCode.DEPENDENCIES_UNMET, { unmet })
  // A timeout would roll the service back, which is impossible for a first revision or for one
  // whose old tasks stop for a handover. A paused rollout restarts its timer when it is resumed.
  if (!revertTarget(service) || input.givesWay?.() || rollout.pause) return { kind: 'wait', reason }
  // A blocked dependency has not been tried yet, so only a limit that the user has set applies.
  const names = unmet.map(each => each.service)
  if (waitLimitMs === 0 && isAnyBlocked(names, find)) return { kind: 'wait', reason }
  const durationMs = waitLimitMs || WAIT_LIMIT_MS
  // A migration that a later deploy runs again gets the whole time.
  const sinceMs = unmet
    .filter(({ condition }) => condition === DependencyCondition.DEPENDENCY_COMPLETED)
    .map(each => find(each.service)?.service)
    .map(each => (each && !isRollback(each) ? lastStartMs(each) : 0))
    .reduce((a, b) => Math.max(a, b), rollout.sinceMs)
  const dueAtMs = waitLimitMs
    ? sinceMs + waitLimitMs
    : defaultDeadlineMs({ ...rollout, sinceMs }, nowMs)
  if (nowMs < dueAtMs) return { kind: 'wait', reason: { ...reason, deadlineMs: dueAtMs }, dueAtMs }
  return {
    kind: 'fail',
    reason: { ...reason, code: RolloutCode.DEPENDENCIES_TIMED_OUT, durationMs },
  }
}

/** A migration that a sealed copy does not repeat has not waited for its own dependencies. */
function withIndirect(
  direct: readonly Dependency[],
  find: RolloutInput['find'],
): readonly Dependency[] {
  const all = new Map(direct.map(each => [`${each.service} ${each.condition}`, each]))
  for (const { service } of all.values())
    for (const each of find(service)?.service.spec?.rollout?.dependsOn ?? [])
      all.getOrInsert(`${each.service} ${each.condition}`, each)
  return [...all.values()]
}

function lastStartMs(service: Service): number {
  return Math.max(rolloutOf(service).updateStartedAtMs, service.jobStatus?.lastExecutionMs ?? 0)
}

/** A wait has no deadline while a dependency is blocked, so its limit begins when that ends. */
function defaultDeadlineMs({ reason, sinceMs }: Rollout, nowMs: number): number {
  const isWaiting = reason?.code === RolloutCode.DEPENDENCIES_UNMET
  const earlierMs = isWaiting ? reason.deadlineMs || nowMs + WAIT_LIMIT_MS : 0
  return Math.max(sinceMs + WAIT_LIMIT_MS, earlierMs)
}

function isRestarting(found: ServiceTasks | undefined, nodes: RolloutInput['nodes']): boolean {
  if (!found || !rolloutOf(found.service).restart) return false
  const isOld = (task: Task): boolean => isDirty(task, found.service, nodes.get(task.nodeId))
  return isUpdating(found.service) || found.tasks.some(task => isRunnable(task) && isOld(task))
}

/** One job runs a phase's commands in turn, so no two commands of a service ever overlap. */
function runHooks(input: RolloutInput, rollout: Rollout, kind: HookKind): Checked {
  const { service, find, nowMs } = input
  const hooks = hooksOf(service.spec, kind)
  const [first] = hooks
  if (!first) return PASS
  const name = hookName(service, kind)
  const job = find(name)
  if (job && job.service.rollout?.hookOf !== service.id)
    return { kind: 'fail', reason: reasonOf(RolloutCode.HOOK_NAME_IN_USE, { name }) }
  const start: StartHook = (index, mode) => {
    const hook = hooks[index] ?? first
    const code = mode === 'prepared' ? RolloutCode.STEP_PREPARING : RolloutCode.HOOK_RUNNING
    const fields = { name, deadlineMs: nowMs + hookLimitMs(hook) }
    return {
      kind: 'wait',
      reason: aboutHook(reasonOf(code, fields), hook, index),
      job: phaseJob(input, name, hook, { index, mode }, job?.service),
      changesData:
        mode === 'alone' && runsNewImage(hook, service.spec, releasedService(service).spec),
    }
  }
  const detail = job ? downNodeText(job, input.nodes) : ''
  const index = job?.service.rollout?.hookIndex ?? 0
  const [current = first, next] = hooks.slice(index)
  if (job?.service.rollout?.number === rollout.number) {
    const result = hookResult(job, current, nowMs, detail)
    const { preparesOnly, runsAlone } = job.service.rollout
    if (result.kind === 'pass' && next && !preparesOnly)
      return start(index + 1, runsAlone ? 'alone' : 'beside')
    const checked: Checked = preparesOnly ? prepareSteps(input, job, result, start) : result
    if (!checked.reason || checked.job) return checked
    return { ...checked, reason: aboutHook(checked.reason, current, index) }
  }
  if (job && hasUnfinishedTask(job)) {
    // The hook from an earlier rollout is still running. Enforce its timeout here, because that
    // rollout may have ended.
    const earlier = hookResult(job, current, nowMs)
    return { ...earlier, kind: 'wait', reason: reasonOf(RolloutCode.HOOK_QUEUED, { detail }) }
  }
  const unprobed = kind === 'after' ? unprobedService(input) : undefined
  if (unprobed)
    return { kind: 'wait', reason: reasonOf(RolloutCode.DEPENDENCIES_UNMET, { unmet: [unprobed] }) }
  const dueAtMs = job ? taskExpectedUntilMs(job) : 0
  if (nowMs < dueAtMs) return { kind: 'wait', reason: reasonOf(RolloutCode.HOOK_QUEUED), dueAtMs }
  return start(0, first.step && input.stepData?.stopsForSteps() ? 'prepared' : 'beside')
}

/**
 * Prepares each step that has another image, has the old task stopped, and starts the first step.
 * That gets a new container, because a running database's files are read-only in a prepared one.
 * @param result the result of the job's run, which is never started
 */
function prepareSteps(
  { service, nodes, nowMs, stepData }: RolloutInput,
  job: ServiceTasks,
  result: Checked,
  start: StartHook,
): Checked {
  const name = nameOf(job.service)
  const task = job.tasks.find(each => each.jobIteration === job.service.jobStatus?.iteration)
  const isPrepared = task && isRunnable(task) && observedState(task) === TaskState.READY
  const preparing = (fields: Partial<RolloutReason> = {}): Checked => {
    const reason = { ...(result.reason ?? reasonOf(RolloutCode.STEP_PREPARING)), ...fields }
    if (result.kind === 'fail') return { ...result, reason }
    const dueAtMs = nowMs + RECHECK_MS
    return { kind: 'wait', reason: { ...reason, code: RolloutCode.STEP_PREPARING }, dueAtMs }
  }
  if (!isPrepared) return preparing()
  const index = job.service.rollout?.hookIndex ?? 0
  const next = stepsOf(service.spec).findIndex((step, at) => at > index && step.image)
  if (next >= 0) return start(next, 'prepared')
  if (!awaitsStopForSteps(service)) {
    if (isPaused(service))
      return { kind: 'wait', reason: reasonOf(RolloutCode.STEP_PREPARING, { name }) }
    if (!isEngineUp(nodes.get(task.nodeId))) return preparing()
    if (!stepData?.hasRoomAfterStop(task))
      return preparing({ detail: "the service's new task fits on no node", unschedulable: true })
  }
  if (stepData?.haveWritersStopped()) return start(0, 'alone')
  const reason = reasonOf(RolloutCode.STEPS_AWAITING_STOP, { name })
  return { kind: 'wait', reason, dueAtMs: nowMs + RECHECK_MS }
}

function aboutHook(reason: RolloutReason, { step }: PhaseHook, index: number): RolloutReason {
  return step ? { ...reason, step: index + 1 } : reason
}

/** Waits for the rolling update to finish. Failures are handled by the update's failure action. */
function checkUpdate({ service, tasks, nodes }: RolloutInput, rollout: Rollout): RolloutStep {
  // A scheduled job has no tasks to replace, and its runs are not part of the rollout.
  if (service.spec?.schedule) return PASS
  if (rollout.stage === RolloutStage.STAGE_UPDATING) return { kind: 'wait' }
  const isOld = (task: Task): boolean => isDirty(task, service, nodes.get(task.nodeId))
  const live = tasks.filter(isRunnable)
  const updated = tasks.filter(task => runsOrCompleted(task) && !isOld(task))
  const slots = new Set(updated.map(task => task.slot || task.nodeId))
  const wanted = service.spec
    ? (desiredReplicas(service.spec, service.scaling) ?? Math.max(1, live.length))
    : 0
  return slots.size >= wanted && !live.some(isOld) ? PASS : { kind: 'wait' }
}

function runsOrCompleted(task: Task): boolean {
  return observedState(task) === TaskState.RUNNING || hasCompleted(task)
}
