// Decides which revision a service keeps as its working one when a spec is accepted.
// @see docs/design/fallback.md#the-working-revision
import { make } from '../../../proto/codec.ts'
import {
  type Service,
  type ServiceSpec,
  type Task,
  TaskState,
  UpdateState,
  v1,
} from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { LOOP_FROM } from '../../../services/task/crash.ts'
import { isMonitored } from '../../../services/release/monitor.ts'
import { isDirty } from '../../../services/task/outdated.ts'
import { isFailure } from '../../../services/task/restart.ts'
import { isRolloutHeld } from '../../../services/release/rollout.ts'
import { behavesAlike, hasSameImage } from '../../../services/release/same-tasks.ts'
import { changesMode, isJob } from '../../../services/service/service.ts'
import {
  appliedAtMs,
  isDesired,
  isRunningAsDesired,
  isTerminal,
  observedState,
} from '../../../services/task/task.ts'
import { isRollback } from '../../../services/release/update.ts'
import {
  hasFailedRevision,
  isMigrated,
  NO_WATCH,
  restartedWatch,
  retainedSpecs,
  WATCH_MS,
} from '../../../services/release/working-revision.ts'
import { LIMITS, serviceBytes } from '../../../services/spec/limits.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { historyOf } from '../../revisions/history.ts'
import { scaledAs } from './begin.ts'
import { isBackAtWorking } from './machine.ts'
import { staysCompleted } from '../../../services/task/completion.ts'
import { blameFor } from '../../../services/release/excuses.ts'

/** @param next the service with a spec that a user has submitted or restored */
export function withWorkingRevision(
  tx: ReadTx,
  before: Service,
  next: Service,
  nowMs: number,
): Service {
  // A slot cannot run a revision of another mode, so a failed change of mode is rolled back.
  if ([before.spec, before.workingSpec].some(spec => changesMode(spec, next.spec)))
    return { ...next, ...NO_WATCH, rollbackVersion: 0 }
  if (!next.spec || isJob(next.spec)) return next
  const tasks = tx
    .tasksOfService(before.id)
    .filter(task => !isDirty(task, before, tx.get('node', task.nodeId)))
  const { watch, meta } = before
  const sinceMs = watch ? Math.max(watch.startedAtMs, watch.excusedAtMs) : Infinity
  const isExcused = (task: Task): boolean =>
    blameFor(task, {
      watch,
      node: tx.get('node', task.nodeId),
      troubledUntilMs: () => undefined,
    }) === 'excused'
  const crashes = tasks.filter(
    task => isFailure(task) && appliedAtMs(task) > sinceMs && !isExcused(task),
  ).length
  const hasCrashed = crashes > 0 && crashes >= tasks.filter(isDesired).length / 2
  const isSound = !hasFailedRevision(before) && !hasCrashed && !watch?.doubtful
  // If this revision has migrated the data, no other is known to work on it. A rollback therefore
  // keeps it as the working revision, however briefly it has run.
  const ownsData =
    isSound &&
    isRollback(next) &&
    tasks.some(task => isRunningAsDesired(task) && isMigrated(before, task))
  const works =
    isSound &&
    tasks
      // A return to a program that runs once would repeat its work.
      .filter(task => !task.isMigration && !staysCompleted(task, before.spec))
      .some(task => hasWorked(task, nowMs) || (!watch && runsAfterCrashes(before, task)))
  const keepsPrevious = next.previousSpecVersion !== meta?.specVersion
  const skipsTo = works ? 0 : watch?.workingVersion
  const result = {
    ...next,
    rollbackVersion: (keepsPrevious ? before.rollbackVersion : skipsTo) ?? 0,
    ...workingFields(tx, before, next, {
      isProven: ownsData || (works && watch?.completedAtMs !== 0),
      nowMs,
    }),
  }
  return isWorthKeeping(result) ? result : { ...result, ...NO_WATCH }
}

/** Whether the working revision is needed, and can be stored beside the other specs. */
function isWorthKeeping(service: Service): boolean {
  if (!service.workingSpec || isBackAtWorking(service)) return false
  const bytes = retainedSpecs(service).reduce((sum, spec) => sum + serviceBytes(spec), 0)
  return bytes <= 2 * LIMITS.specBytes.most
}

/** Whether the service's image was first deployed before that of its working revision. */
export function hasOlderImage(tx: ReadTx, service: Service): boolean {
  const history = historyOf(tx, service)
  const firstUse = (spec: ServiceSpec | null): number =>
    history.findIndex(each => hasSameImage(each.spec?.task, spec?.task))
  const own = firstUse(service.spec)
  return own >= 0 && own < firstUse(service.workingSpec)
}

function workingFields(
  tx: ReadTx,
  before: Service,
  next: Service,
  { isProven, nowMs }: { readonly isProven: boolean; readonly nowMs: number },
): Pick<Service, 'workingSpec' | 'watch'> {
  const { spec, workingSpec, watch, meta } = before
  if (behavesAlike(spec, next.spec)) {
    const isScaled = workingSpec && !equal(scaleOf(spec), scaleOf(next.spec))
    return {
      workingSpec: isScaled ? scaledAs(workingSpec, next.spec) : workingSpec,
      watch: next.watch,
    }
  }
  if (!isProven || isRolloutHeld(before))
    return { workingSpec, watch: watch && restartedWatch(watch, nowMs) }
  const working = {
    workingVersion: meta?.specVersion ?? 0,
    workingRevision: historyOf(tx, before).at(-1)?.number ?? 0,
  }
  return { workingSpec: spec, watch: make(v1.RevisionWatch, { ...working, startedAtMs: nowMs }) }
}

/**
 * Whether a task with recent crashes runs again, or belongs to a completed update. A dependency's
 * outage causes such crashes, and must not leave the next release without a working revision.
 */
function runsAfterCrashes({ updateStatus }: Service, task: Task): boolean {
  if (updateStatus?.state === UpdateState.UPDATE_COMPLETED) return Boolean(task.status?.runningAtMs)
  return observedState(task) === TaskState.RUNNING && !isMonitored(task)
}

function scaleOf(spec: ServiceSpec | null): readonly unknown[] {
  return [spec?.replicated, spec?.autoscale]
}

/** Whether the task has run for a minute, or has passed its monitoring period and not failed. */
export function hasWorked(task: Task, nowMs: number): boolean {
  if (runTimeMs(task, nowMs) >= WATCH_MS) return true
  const isDoubtful = isFailure(task) || isMonitored(task) || task.crashCount >= LOOP_FROM
  return Boolean(task.status?.runningAtMs) && !isDoubtful
}

/** Returns how long the task has been RUNNING with its current files. */
export function runTimeMs(task: Task, nowMs: number): number {
  const sinceMs = task.status?.runningAtMs && Math.max(task.status.runningAtMs, task.refreshedAtMs)
  return sinceMs ? (isTerminal(observedState(task)) ? appliedAtMs(task) : nowMs) - sinceMs : 0
}
