// Records the slots whose data may no longer fit the working revision. Skein cannot see whether a
// program has migrated its data, so it assumes that any other image has.
import { type Service, type Task, TaskState } from '../../../../proto/index.ts'
import { isSystemPath } from '../../../../services/data/host-path.ts'
import { isCanarySlot } from '../../../../services/release/rollout.ts'
import { hasSameImage } from '../../../../services/release/same-tasks.ts'
import { isImageKnown } from '../../../../services/task/standby.ts'
import { writtenVolumes } from '../../../../services/task/shutdown.ts'
import { isDesired, observedState } from '../../../../services/task/task.ts'
import { isRollback } from '../../../../services/release/update.ts'
import { slotName } from '../../../../services/release/working-revision.ts'
import type { ReconcileInput } from '../plan.ts'
import { mayBeRunning } from '../slots.ts'
import { writesUnsharedData } from '../../../../services/data/written-data.ts'

type MigrationFacts = Pick<
  ReconcileInput,
  'tasks' | 'hasOlderImage' | 'isMigration' | 'sourcesTakenOver'
>

/** Returns the same service if there is nothing to record. */
export function withMigrations(input: ReconcileInput): Service {
  const { service } = input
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
    .filter(
      task =>
        writesUnsharedData(service.spec, task) || (watch.hookRan && !held.has(slotName(task))),
    )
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
