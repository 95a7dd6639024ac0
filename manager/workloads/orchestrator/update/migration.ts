// Records the slots whose data may no longer fit the working revision. Skein cannot see whether a
// program has migrated its data, so it assumes that any other image has.
import { make } from '../../../../proto/codec.ts'
import { type Service, type Task, TaskState, v1 } from '../../../../proto/index.ts'
import { isSystemPath } from '../../../../services/model/host-path.ts'
import { isDirty } from '../../../../services/model/outdated.ts'
import { isCanarySlot } from '../../../../services/model/rollout.ts'
import { behavesAlike, hasSameImage } from '../../../../services/model/same-tasks.ts'
import { isImageKnown } from '../../../../services/model/standby.ts'
import { writtenVolumes } from '../../../../services/model/task-shutdown.ts'
import { isDesired, observedState } from '../../../../services/model/task.ts'
import { isPaused, isRollback, isUpdating } from '../../../../services/model/update.ts'
import { slotName, workingService } from '../../../../services/model/working-revision.ts'
import { LIMITS, serviceBytes } from '../../../../services/spec/limits.ts'
import { hasWorked } from '../../rollout/working.ts'
import type { ReconcileInput } from '../plan.ts'
import { mayBeRunning } from '../slots.ts'
import { writesData } from '../../../../services/model/written-data.ts'

type MigrationFacts = Pick<
  ReconcileInput,
  'tasks' | 'hasOlderImage' | 'isMigration' | 'sourcesTakenOver'
>

/** Returns the same service if there is nothing to record. */
export function withMigrations(input: ReconcileInput): Service {
  const service = withAdoptedUpdate(input)
  const { watch } = service
  if (!watch) return service
  const migrated = migratedTasks(service, input)
  const migratedSlots = [...new Set([...watch.migratedSlots, ...migrated.map(slotName)])]
  if (migratedSlots.length === watch.migratedSlots.length) return service
  return { ...service, watch: { ...watch, migratedSlots } }
}

/** Returns the tasks whose slots must not return to the working revision. */
export function migratedTasks(service: Service, input: MigrationFacts): readonly Task[] {
  const { tasks } = input
  const { watch, workingSpec, rollout } = service
  if (!watch || !workingSpec) return []
  // The working revision has already worked on what an older image writes.
  const older = isRollback(service) && input.hasOlderImage ? service.spec : null
  const isChanged = (task: Task): boolean =>
    task.specVersion > watch.workingVersion &&
    !(watch.restoredOrder && task.createdOrder <= watch.restoredOrder) &&
    !hasSameImage(task.spec, workingSpec.task) &&
    !(older && hasSameImage(task.spec, older.task))
  const holders = watch.hookRan ? tasks.filter(task => isDesired(task) && !isChanged(task)) : []
  const held = new Set(holders.map(slotName))
  const changed = tasks
    .filter(task => isChanged(task) && !isCanarySlot(rollout, task.slot) && mayHaveRun(task))
    .filter(task => writesData(task) || (watch.hookRan && !held.has(slotName(task))))
  // A migration that was rolled back must not run again, even if the earlier one fails.
  const undone = isRollback(service) && input.isMigration ? tasks : []
  return [...changed, ...undone, ...tasksWithoutData(input, service)]
}

/** Returns the tasks that have given up data to another service. A return would add a writer. */
function tasksWithoutData(input: MigrationFacts, { spec, workingSpec }: Service): readonly Task[] {
  const kept = writtenVolumes({ spec: spec?.task ?? null })
  const moved = writtenVolumes({ spec: workingSpec?.task ?? null }).find(
    source => !kept.includes(source) && !isSystemPath(source) && input.sourcesTakenOver.has(source),
  )
  if (moved === undefined) return []
  return input.tasks.filter(
    task => isDesired(task) && mayHaveRun(task) && !writtenVolumes(task).includes(moved),
  )
}

/** A task may be running before its node reports that. */
export function mayHaveRun(task: Task): boolean {
  const state = observedState(task)
  if (task.status?.runningAtMs || state === TaskState.FAILED || state === TaskState.COMPLETE)
    return true
  return mayBeRunning(task) && (state >= TaskState.READY || isImageKnown(task, []))
}

/** Gives an update that a 0.4 leader began a working revision, for the slots that still run it. */
function withAdoptedUpdate({ service, tasks, nodes, nowMs }: ReconcileInput): Service {
  const { spec, previousSpec: workingSpec, previousSpecVersion: workingVersion } = service
  if (service.rollbackVersion !== undefined || service.watch || isRollback(service)) return service
  if (!(isUpdating(service) || isPaused(service)) || behavesAlike(spec, workingSpec)) return service
  const blank = make(v1.RevisionWatch, { workingVersion, startedAtMs: nowMs })
  const working = workingService({ ...service, workingSpec, watch: blank })
  if (!working || serviceBytes(spec) + 2 * serviceBytes(workingSpec) > 2 * LIMITS.specBytes.most)
    return service
  const old = tasks
    .filter(task => isDesired(task) && hasWorked(task, nowMs))
    .filter(task => !isDirty(task, working, nodes.get(task.nodeId)))
  if (old.length === 0) return service
  const held = new Set(old.map(slotName))
  const hookRan = Boolean(spec?.rollout?.before)
  // The upgrade must not replace a task that works, or that is about to.
  const mayReturn = isPaused(service) && !hookRan
  const slots = tasks
    .filter(task => !isCanarySlot(service.rollout, task.slot))
    .filter(task => !mayReturn || writesData(task) || (isDesired(task) && hasWorked(task, nowMs)))
    .map(slotName)
  const migratedSlots = [...new Set(slots)].filter(slot => !held.has(slot))
  const watch = { ...blank, migratedSlots, hookRan }
  return { ...service, workingSpec, watch, rollbackVersion: 0 }
}
