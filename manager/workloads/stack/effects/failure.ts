// Predicts what happens if an update fails, by applying the rules of the automatic rollback to the
// tasks that the update would start.
// @see docs/design/fallback.md
import { make } from '../../../../proto/codec.ts'
import {
  type Service,
  type ServiceEffects,
  type Task,
  TaskState,
  v1,
} from '../../../../proto/index.ts'
import { migrationJobOf } from '../../../../services/release/migrations.ts'
import { hasSameImage } from '../../../../services/release/same-tasks.ts'
import { isJob } from '../../../../services/service/service.ts'
import { isRollback } from '../../../../services/release/update.ts'
import {
  isLastResort,
  mayFailRevision,
  mayReturn,
} from '../../../../services/release/working-revision.ts'
import { referencedService } from '../../../state/name-binding.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { sourcesTakenOver } from '../../orchestrator/facts.ts'
import { migratedTasks } from '../../orchestrator/update/migration.ts'
import { hasOlderImage } from '../../rollout/working.ts'
import { runningTasks } from './order.ts'
import { plannedSuccessor } from '../../../../services/task/planned-successor.ts'
import { runsNewImage } from '../../rollout/step-data.ts'
import { hooksOf } from '../../rollout/steps.ts'
import { rollsBackOnFailure } from '../../rollout/failure-action.ts'
import { hasHookBefore } from '../../../../services/release/pre-start.ts'

const { OnFailure } = v1.ServiceEffects

/**
 * @param service has a staged spec that replaces its tasks
 * @param stopsForSteps whether its task stops before its `pre_start` steps
 */
export function failureOutcome(
  tx: ReadTx,
  service: Service,
  stopsForSteps: boolean,
): ServiceEffects['onFailure'] {
  const { spec, watch } = service
  if (!spec || isJob(spec) || isLastResort(service)) return OnFailure.NO_WORKING_REVISION
  if (!mayFailRevision(service)) return OnFailure.CONTINUES
  if (service.filesChangedAtMs && !service.workingSpec) return OnFailure.FILES_CHANGED
  if (rollsBackOnFailure(service, spec.update)) return OnFailure.ROLLS_BACK
  if (!watch || !service.workingSpec) return OnFailure.NO_WORKING_REVISION
  const { workingSpec } = service
  if (stopsForSteps && hooksOf(spec, 'before').some(hook => runsNewImage(hook, spec, workingSpec)))
    return OnFailure.DATA_MAY_BE_MIGRATED
  // These are the tasks as they will be once the new revision runs in every slot.
  const tasks = tasksOfSlots(tx, service).map(old => {
    const { spec: task, specVersion, storage } = plannedSuccessor(old, service)
    return { ...old, spec: task, specVersion, storage }
  })
  const migrated = migratedTasks(service, {
    tasks,
    hasOlderImage: isRollback(service) && hasOlderImage(tx, service),
    isMigration: false,
    sourcesTakenOver: sourcesTakenOver(tx, service),
  })
  if (migrated.length > 0 || !mayReturn(service)) return OnFailure.DATA_MAY_BE_MIGRATED
  return runsMigration(tx, service) ? OnFailure.MIGRATION_RUNS : OnFailure.FALLS_BACK
}

/**
 * Returns the running tasks. If there are none, as in a stopped stack, it returns placeholders for
 * tasks that have started.
 */
function tasksOfSlots(tx: ReadTx, service: Service): readonly Task[] {
  const running = runningTasks(tx, service)
  if (running.length > 0) return running
  const state = { desiredState: TaskState.RUNNING, status: { runningAtMs: 1 } }
  const kept = service.keptVolumes?.slots ?? []
  const slots = kept.length > 0 ? kept : [{ slot: 1, nodeId: '' }]
  return slots.map(({ slot, nodeId }) => make(v1.Task, { slot, nodeId, ...state }))
}

function runsMigration(tx: ReadTx, service: Service): boolean {
  const { spec, workingSpec } = service
  if (isRollback(service) || hasSameImage(spec?.task, workingSpec?.task)) return false
  const job = migrationJobOf(service, name => referencedService(tx, service, name))
  return job !== undefined || hasHookBefore(spec)
}
