// A copy's first start repeats no work that its data has already had.
// @see docs/design/clones.md#the-first-start
import { make } from '../../../../proto/codec.ts'
import { type Service, type ServiceSpec, TaskState, v1 } from '../../../../proto/index.ts'
import { nameOf, specName } from '../../../../services/kinds/object-names.ts'
import { labelsForTask } from '../../../../services/project/compose-project.ts'
import { migrationNames } from '../../../../services/release/migrations.ts'
import { isGlobal, isJob } from '../../../../services/service/service.ts'
import { hasCompleted, isRunnable } from '../../../../services/task/task.ts'
import { generatesFiles } from '../../../data/generated-files.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { transition } from '../../rollout/machine.ts'
import { hasFinished } from '../effects/one-shot.ts'
import type { CopyStart } from '../model/declared.ts'
import { derivedId } from './ids.ts'

/**
 * Whether a service of the source runs once, and has done so on the data. As in a rollback, one
 * that generates files for others runs again, because the copy may have been made without them.
 * @param specs all services of the revision
 * @param isPast whether the source's tasks belong to a later revision
 */
export function hasDoneItsWork(
  tx: ReadTx,
  spec: ServiceSpec,
  specs: readonly ServiceSpec[],
  isPast: boolean,
): boolean {
  const [service] = tx.byName('service', specName(spec))
  if (spec.schedule || (service && !isJob(spec) && generatesFiles(tx, service))) return false
  if (isPast && (isJob(spec) || migrationNames(specs).has(specName(spec)))) return true
  if (!service || !isJob(spec)) return service !== undefined && hasFinished(tx, service)
  const tasks = tx.tasksOfService(service.id)
  return tasks.some(hasCompleted) && !tasks.some(isRunnable)
}

/**
 * Creates a service that waits for its dependencies, but runs no hooks. If its work is done, it
 * gets completed tasks, so that a later deploy runs it again only if it would in the source.
 */
export function createInCopy(tx: Tx, fresh: Service, { finished }: CopyStart, nowMs: number): void {
  const { id, spec, rollout } = fresh
  if (!spec || !finished.has(nameOf(fresh)))
    return tx.create('service', rollout ? transition(fresh, { kind: 'restart' }, nowMs) : fresh)
  tx.create('service', { ...fresh, rollout: null })
  const service = tx.resolve('service', id)
  // The spec has no version yet, so the orchestrator recognizes these tasks by their content.
  for (const place of placesOf(tx, spec)) {
    const task = make(v1.Task, {
      ...place,
      id: derivedId(`${id} ${place.slot} ${place.nodeId}`),
      serviceId: id,
      serviceName: nameOf(service),
      serviceLabels: labelsForTask(service),
      jobIteration: service.jobStatus?.iteration ?? 0,
      desiredState: isJob(spec) ? TaskState.COMPLETE : TaskState.SHUTDOWN,
      endpoint: { spec: spec.endpoint },
      status: {
        state: TaskState.COMPLETE,
        message: "completed in the copy's source",
        container: { finishedWork: spec.task?.restart?.unlessCompleted === true },
        observedAtMs: nowMs,
        appliedAtMs: nowMs,
        runningAtMs: nowMs,
      },
    })
    tx.create('task', { ...task, spec: spec.task })
  }
}

function placesOf(tx: ReadTx, spec: ServiceSpec): readonly { slot: number; nodeId: string }[] {
  if (isGlobal(spec)) return tx.list('node').map(({ id }) => ({ slot: 0, nodeId: id }))
  const length = spec.replicatedJob?.totalCompletions ?? spec.replicated?.replicas ?? 0
  return Array.from({ length }, (_, index) => ({ slot: index + 1, nodeId: '' }))
}
