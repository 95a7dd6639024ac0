// Decides the outcome of a deploy from the state of its services (docs/design/stacks.md).
import {
  type DeployOutcome,
  DeployState,
  type Node,
  RollbackObstacle,
  RolloutCode,
  type RolloutReason,
  RolloutVerdict,
  type SeedHistory,
  type Service,
  type ServiceOutcome,
  ServiceResult,
  type ServiceSpec,
  type Task,
  TaskState,
} from '../../../../proto/index.ts'
import { equal } from '../../../../runtime/equal.ts'
import { mayComplete, staysCompleted } from '../../../../services/task/completion.ts'
import { hasCrashed } from '../../../../services/task/crash.ts'
import {
  isFailure,
  isProvisional,
  isUndecided,
  isUnfinished,
} from '../../../../services/release/deploy-outcome.ts'
import { awaitsEligibleNode, eligibleNodes } from '../../../../services/service/global.ts'
import { isMonitored, RECOVERY_MS } from '../../../../services/release/monitor.ts'
import { isLostNode } from '../../../../services/node/node.ts'
import { isDirty } from '../../../../services/task/outdated.ts'
import { isCompleteAfterRollback } from '../../../../services/task/restart.ts'
import { isRolloutHeld, rolloutOutcome } from '../../../../services/release/rollout.ts'
import { rolloutOf } from '../../../../services/release/rollout-record.ts'
import { reasonOf } from '../../../../services/release/rollout-text.ts'
import { isJob, desiredReplicas } from '../../../../services/service/service.ts'
import {
  hasCompleted,
  appliedAtMs,
  byAge,
  isDesired,
  observedState,
} from '../../../../services/task/task.ts'
import { isPausedManually, isRollback } from '../../../../services/release/update.ts'
import { isReverting } from '../../../../services/project/seed.ts'
import { withoutUnplaced } from '../../../../services/service/autoscale.ts'
import { behavesAlike } from '../../../../services/release/same-tasks.ts'
import {
  migrationDeadlineMs,
  isExecuting,
  migrationNames,
} from '../../../../services/release/migrations.ts'
import { hasFailedRevision, isWatchOpen } from '../../../../services/release/working-revision.ts'
import { type ReleaseCause, releaseCauseDetail } from '../../../../services/release/cause.ts'
import { convergenceFailure } from '../../../../services/release/convergence.ts'
import type { FailureExcuses } from '../../../../services/release/excuses.ts'
import { addedServiceFailure, hasWatchedSlot } from './added-watch.ts'
import { serviceOnChangedData } from './changed-data.ts'
import { isRetryUnproven } from './retry.ts'
import type { Takeover } from '../handover/pending.ts'
import { followUnchanged, type UnchangedVerdict } from './unchanged-watch.ts'

/**
 * A service that exists in the stack revision, in the cluster, or in both. Its specs are in the
 * format used for stored revisions.
 */
export interface StackService {
  readonly deployedSpec: ServiceSpec | undefined
  readonly currentSpec: ServiceSpec | undefined
  readonly service: Service | undefined
  readonly tasks: readonly Task[]
  readonly hookTasks?: readonly Task[]
  /** The state of the files that deploys copied into the service's volumes. */
  readonly files?: readonly SeedHistory[]
  /** True if a route is moving to the service, whose watch may begin only with the handover. */
  readonly takesOverRoute?: boolean
  /** Set while another service is serving one of its ports or routes. */
  readonly takeover?: Takeover | undefined
  /** True while the stack's tasks are leaving a network that has been replaced. */
  readonly leavesNetwork?: boolean
  readonly excuses?: FailureExcuses | undefined
}

export interface DeployOutcomeInput {
  readonly outcome: DeployOutcome
  /** The stack's services, by name. */
  readonly services: ReadonlyMap<string, StackService>
  readonly nodes: ReadonlyMap<string, Node>
  /** The number of the revision that a rollback would restore. */
  readonly target: number | undefined
  /** The services of that revision, unless a user has asked for the rollback even on changed data. */
  readonly guardedSpecs?: readonly ServiceSpec[] | undefined
  readonly isNewest: boolean
  readonly nowMs: number
}

/** If the result sets `restoredRevision`, the caller must roll back in the same transaction. */
export function decideOutcome(input: DeployOutcomeInput): DeployOutcome {
  const { target } = input
  const { awaitedMigration: _awaited, unchanged: _unchanged, ...outcome } = input.outcome
  if (!input.isNewest && !isProvisional(outcome))
    return isUndecided(outcome) ? { ...outcome, state: DeployState.DEPLOY_SUPERSEDED } : outcome
  const results = failStuckServices(
    input,
    outcome.services.map(each =>
      isUnfinished(each) ? evaluateService(input, each) : followWatch(input, each),
    ),
  )
  const { failures, watch } = judgeUnchanged(input, stateOf(results))
  const services = [...results, ...failures]
  const next = {
    ...outcome,
    services,
    state: stateOf(services),
    ...(watch && { unchanged: watch }),
  }
  const wasOpen = input.isNewest && (isUndecided(outcome) || isProvisional(input.outcome))
  if (next.state !== DeployState.DEPLOY_FAILED || !outcome.atomic || !wasOpen) return next
  if (target === undefined) return { ...next, obstacle: RollbackObstacle.OBSTACLE_NO_REVISION }
  const isReverted = (name: string): boolean =>
    services.some(each => each.name === name && each.result === ServiceResult.SERVICE_REVERTED)
  const changed = [...input.services].find(
    ([name, each]) => !isReverted(name) && differsFromDeploy(each),
  )
  if (changed)
    return {
      ...next,
      obstacle: RollbackObstacle.OBSTACLE_SERVICE_CHANGED,
      obstacleDetail: changed[0],
    }
  const onData = serviceOnChangedData(input.guardedSpecs ?? [], input.services)
  if (onData)
    return {
      ...next,
      obstacle: RollbackObstacle.OBSTACLE_REJECTED,
      obstacleDetail: `a new image has run on the data of ${onData}, which the old image may no longer fit; push a fix`,
    }
  const awaitedMigration = migrationToAwait(input)
  if (awaitedMigration) return { ...next, state: DeployState.DEPLOY_IN_PROGRESS, awaitedMigration }
  return { ...next, state: DeployState.DEPLOY_ROLLED_BACK, restoredRevision: target }
}

/** A user's later change ends this watch, because that change may be the cause of a failure. */
function judgeUnchanged(input: DeployOutcomeInput, state: DeployState): UnchangedVerdict {
  const watch = input.outcome.unchanged
  const isTouched = (each: StackService): boolean => hasChanged(each) || !!each.service?.stopped
  if (!watch || !input.isNewest || [...input.services.values()].some(isTouched))
    return { failures: [] }
  if (state === DeployState.DEPLOY_SUCCEEDED) return followUnchanged(input, watch)
  return isUndecided({ state }) ? { failures: [], watch } : { failures: [] }
}

/** Returns a service with a running hook, job or migration, for which a rollback has to wait. */
function migrationToAwait({ outcome, services, nowMs }: DeployOutcomeInput): string | undefined {
  const names = migrationNames([...services.values()].flatMap(each => each.deployedSpec ?? []))
  return outcome.services.find(({ name }) => {
    const { service, tasks = [], hookTasks = [] } = services.get(name) ?? {}
    if (!service?.spec || service.spec.schedule) return false
    // Only an open rollout enforces its hook's time limit.
    if (rolloutOf(service).open && hookTasks.some(isExecuting)) return true
    return (
      (names.has(name) || isJob(service.spec)) &&
      tasks.some(task => isExecuting(task) && nowMs < migrationDeadlineMs(task))
    )
  })?.name
}

/**
 * Follows a deployed service that is still watched. It fails the deploy if its update fails or is
 * rolled back automatically. A user's change to the service only ends the watch.
 */
function followWatch(
  { services, nodes, nowMs }: DeployOutcomeInput,
  before: ServiceOutcome,
): ServiceOutcome {
  const { watched, ...settled } = before
  const {
    service,
    deployedSpec,
    currentSpec,
    tasks = [],
    excuses,
    takesOverRoute,
  } = services.get(before.name) ?? {}
  if (!watched || !service || service.stopped) return settled
  const failed = (result: ServiceResult): ServiceOutcome => ({
    ...settled,
    result,
    reason: rolloutFailure(service),
  })
  if (!behavesAlike(deployedSpec, currentSpec)) {
    if (isRollback(service) && !service.previousSpec) return failed(ServiceResult.SERVICE_REVERTED)
    // A user replaced the revision while it was failing, so it must not become a rollback target.
    return service.rollbackVersion
      ? { ...settled, result: ServiceResult.SERVICE_SUPERSEDED }
      : settled
  }
  if (isAdded(service)) {
    const cause = addedServiceFailure(service, tasks, nodes, nowMs, excuses)
    if (!cause) return hasWatchedSlot(tasks, nowMs) ? before : settled
    return { ...settled, result: ServiceResult.SERVICE_FAILED, reason: reasonFor(cause) }
  }
  if (!isWatchOpen(service))
    return takesOverRoute && hasWatchedSlot(tasks, nowMs) ? before : settled
  return hasFailedRevision(service) ? failed(ServiceResult.SERVICE_FAILED) : before
}

function reasonFor(cause: ReleaseCause): RolloutReason {
  return reasonOf(RolloutCode.REASON_TEXT, { detail: releaseCauseDetail(cause) })
}

function isAdded({ spec, previousSpec, updateStatus, watch }: Service): boolean {
  return spec !== null && !isJob(spec) && !previousSpec && !updateStatus && !watch
}

function stateOf(services: readonly ServiceOutcome[]): DeployState {
  const has = (result: ServiceResult): boolean => services.some(each => each.result === result)
  if (services.some(isFailure)) return DeployState.DEPLOY_FAILED
  if (has(ServiceResult.SERVICE_AWAITING_PROMOTION)) return DeployState.DEPLOY_AWAITING_PROMOTION
  if (has(ServiceResult.SERVICE_IN_PROGRESS)) return DeployState.DEPLOY_IN_PROGRESS
  if (has(ServiceResult.SERVICE_SUPERSEDED)) return DeployState.DEPLOY_SUPERSEDED
  return DeployState.DEPLOY_SUCCEEDED
}

function evaluateService(
  { services, nodes, target, nowMs, outcome: { atomic } }: DeployOutcomeInput,
  { name }: ServiceOutcome,
): ServiceOutcome {
  const as = (result: ServiceResult): ServiceOutcome => ({ name, result, reason: null })
  const found = services.get(name)
  if (!found?.service || found.service.stopped) return as(ServiceResult.SERVICE_SUPERSEDED)
  const { service, tasks } = withoutUnplaced(found.service, found.tasks)
  const outcome = rolloutOutcome(service)
  if (differsFromDeploy(found))
    return isRollback(service) || outcome === 'reverted'
      ? { name, result: ServiceResult.SERVICE_REVERTED, reason: rolloutFailure(service) }
      : as(ServiceResult.SERVICE_SUPERSEDED)
  if (outcome === 'failed' || (outcome === 'paused' && !isPausedManually(service)))
    return { name, result: ServiceResult.SERVICE_FAILED, reason: rolloutFailure(service) }
  const detail = found.files?.find(({ failed }) => failed)?.problem || found.takeover?.failure
  if (detail)
    return {
      ...as(ServiceResult.SERVICE_FAILED),
      reason: reasonOf(RolloutCode.REASON_TEXT, { detail }),
    }
  if (found.files?.some(isReverting)) return as(ServiceResult.SERVICE_IN_PROGRESS)
  if (outcome === 'awaitingPromotion') return as(ServiceResult.SERVICE_AWAITING_PROMOTION)
  const isDone =
    outcome !== 'inProgress' && outcome !== 'paused' && areAllSlotsUp(service, tasks, nodes)
  if (!isDone || found.takeover || found.leavesNetwork) return as(ServiceResult.SERVICE_IN_PROGRESS)
  if (isRetryUnproven(service, tasks, nowMs)) return as(ServiceResult.SERVICE_IN_PROGRESS)
  const isWatched =
    isWatchOpen(service) ||
    found.takesOverRoute ||
    (atomic && target !== undefined && isAdded(service))
  return { ...as(ServiceResult.SERVICE_DEPLOYED), ...(isWatched && { watched: true }) }
}

/** A rollout completes even if its `after` hook fails, and that failure is then its last report. */
function rolloutFailure(service: Service): RolloutReason | null {
  const { pause, failed, verdict, reports, reason, updateReason } = rolloutOf(service)
  if (failed && verdict === RolloutVerdict.ROLLOUT_PROMOTED) return reports.at(-1) ?? reason
  return pause ?? reason ?? updateReason
}

/** Whether the service was added, removed or changed since the deploy. Scaling does not count. */
function differsFromDeploy({ deployedSpec, currentSpec }: StackService): boolean {
  return !equal(
    [deployedSpec?.task, deployedSpec?.endpoint, deployedSpec?.routes],
    [currentSpec?.task, currentSpec?.endpoint, currentSpec?.routes],
  )
}

/** Like differsFromDeploy(), but scaling counts, and one-off commands do not. */
export function hasChanged(each: StackService): boolean {
  const { service, deployedSpec, currentSpec } = each
  if (service?.oneOff) return false
  if (!deployedSpec || !currentSpec) return differsFromDeploy(each)
  return differsFromDeploy(each) || desiredReplicas(deployedSpec) !== desiredReplicas(currentSpec)
}

/**
 * Whether every slot has an up-to-date task that is running or has completed. A scheduled job needs
 * none, because no run of it decides a deploy's outcome.
 */
function areAllSlotsUp(
  service: Service,
  tasks: readonly Task[],
  nodes: ReadonlyMap<string, Node>,
): boolean {
  const { spec, jobStatus } = service
  if (!spec || spec.schedule) return true
  if (awaitsEligibleNode(service, tasks, nodes)) return false
  const isOneOff = isJob(spec) || mayComplete(spec.task)
  const isDone = (task: Task): boolean =>
    hasCompleted(task)
      ? (isJob(spec) || staysCompleted(task, spec)) &&
        task.jobIteration === (jobStatus?.iteration ?? 0)
      : observedState(task) === TaskState.RUNNING &&
        isDesired(task) &&
        !isJob(spec) &&
        !task.isMigration
  const slots = tasks
    .filter(task => isDone(task) && !isMonitored(task))
    .filter(task => hasCompleted(task) || !isLostNode(nodes.get(task.nodeId)))
    .filter(task => !isDirty(task, service, nodes.get(task.nodeId)))
    .map(task => task.slot || task.nodeId)
  if (isOneOff)
    for (const [key, slot] of Map.groupBy(tasks, task => task.slot || task.nodeId))
      if (isCompleteAfterRollback(service, slot, nodes)) slots.push(key)
  const wanted =
    desiredReplicas(spec, service.scaling) ?? eligibleNodes(service, [...nodes.values()]).length
  return new Set(slots).size >= wanted
}

/**
 * Marks services as failed if their tasks keep failing or cannot be scheduled, because a new
 * service has no update status that would report this. Such a service may only be waiting for
 * another service, so the other services are given time to start first.
 */
function failStuckServices(
  { services, nodes, nowMs }: DeployOutcomeInput,
  results: readonly ServiceOutcome[],
): readonly ServiceOutcome[] {
  const lastStartMs = results
    .filter(({ result }) => result === ServiceResult.SERVICE_DEPLOYED)
    .flatMap(({ name }) => services.get(name) ?? [])
    .flatMap(({ currentSpec, tasks }) => (currentSpec?.schedule ? [] : tasks))
    .reduce((last, task) => Math.max(last, task.status?.runningAtMs ?? 0), 0)
  if (nowMs < lastStartMs + RECOVERY_MS) return results
  const migrations = migrationNames([...services.values()].flatMap(each => each.currentSpec ?? []))
  const reasons = new Map<string, RolloutReason>()
  for (const { name, result } of results) {
    const { service, tasks = [], files, excuses } = services.get(name) ?? {}
    if (result !== ServiceResult.SERVICE_IN_PROGRESS) continue
    if (!service || isRolloutHeld(service) || isPausedManually(service)) continue
    if (files?.some(isReverting)) return results
    if (service.spec?.schedule) continue
    const isBackingOff = tasks.some(task => isDesired(task) && task.crashCount > 0)
    const hasRetried = tasks.some(task => hasCrashed(task) && appliedAtMs(task) > lastStartMs)
    if (isBackingOff && !hasRetried) return results
    // Ignore the update state, because an update never finishes while one of its tasks cannot be
    // scheduled.
    const idle = { ...service, rollout: null, updateStatus: null }
    const placed = withoutFinishedSlots(
      service,
      withoutUnplaced(service, tasks).tasks,
      migrations.has(name),
    )
    const state = { service: idle, tasks: placed, nodes, nowMs }
    if (!convergenceFailure(state)) return results
    // A service with an excuse keeps waiting, but does not delay the verdict on the others.
    const cause = convergenceFailure({ ...state, excuses })
    if (cause) reasons.set(name, reasonFor(cause))
  }
  return results.map(each => {
    const reason = reasons.get(each.name)
    return reason ? { ...each, result: ServiceResult.SERVICE_FAILED, reason } : each
  })
}

/**
 * Leaves out the slots that have finished their work, because a migration that exits within its
 * monitoring period is not stuck. A slot stays if its previous task ran until it was replaced.
 */
function withoutFinishedSlots(
  { spec }: Service,
  tasks: readonly Task[],
  isMigration: boolean,
): readonly Task[] {
  if (!spec || !mayComplete(spec.task) || isJob(spec)) return tasks
  return [...Map.groupBy(tasks, task => task.slot || task.nodeId).values()].flatMap(slot => {
    const [last, before] = slot.toSorted(byAge).reverse()
    const previous = before && observedState(before)
    const wasServer =
      !isMigration && (previous === TaskState.RUNNING || previous === TaskState.SHUTDOWN)
    return last && staysCompleted(last, spec) && !wasServer ? [] : slot
  })
}
