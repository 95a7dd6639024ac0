// A sole replica relies on being the only writer of its data, so it stops for `pre_start` steps.
// @see docs/design/rollout.md#steps-of-a-sole-replica
import {
  RolloutCode,
  RolloutStage,
  type Service,
  type ServiceSpec,
  type Task,
  TaskState,
} from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { holdsSlot } from '../../../services/group/members.ts'
import { isSystemPath } from '../../../services/data/host-path.ts'
import { keptVolumesOf } from '../../../services/data/kept-volumes.ts'
import { plannedSuccessor } from '../../../services/task/planned-successor.ts'
import { stepsOf } from '../../../services/release/pre-start.ts'
import { releasedService } from '../../../services/release/rollout.ts'
import { rolloutOf } from '../../../services/release/rollout-record.ts'
import { hasSameImage } from '../../../services/release/same-tasks.ts'
import { isGlobal, isJob } from '../../../services/service/service.ts'
import { writtenVolumes } from '../../../services/task/shutdown.ts'
import { holdsResources, isDesired } from '../../../services/task/task.ts'
import { slotName } from '../../../services/release/working-revision.ts'
import { writesUnsharedData } from '../../../services/data/written-data.ts'
import { isUnfencedWriter } from '../../data/unfenced.ts'
import { isWrittenOff } from '../../gate/handover.ts'
import { awaitedPredecessors } from '../../gate/predecessors.ts'
import { statusIn } from '../../state/task-status.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { capacityOutlook } from '../../scheduler/room.ts'
import { rollsBackOnFailure } from './failure-action.ts'
import { hasUnfinishedTask, hookName, taskExpectedUntilMs } from './hook.ts'
import type { PhaseHook } from './steps.ts'
import { sharesData } from '../../../services/data/shared-data.ts'

/**
 * Whether the steps can write to the data of a sole replica. That is the service's own, or that of
 * a service from which it takes the data over.
 */
export function stopsForSteps(tx: ReadTx, service: Service): boolean {
  const { spec } = service
  if (!spec || stepsOf(spec).length === 0) return false
  const written = writtenVolumes({ spec: spec.task }).filter(source => !isSystemPath(source))
  const exclusive = sharesData(spec) ? [] : written
  const isShared = (task: Task): boolean =>
    Boolean(task.spec?.container?.mounts.some(({ source }) => exclusive.includes(source))) ||
    (written.length > 0 && writesUnsharedData(spec, task)) ||
    (task.serviceId === service.id && !isGlobal(spec) && Boolean(keptVolumesOf(service, task)))
  const running = releasedService(service).spec
  if (running && isJob(running)) return false
  const holders = holderIds(service).map(id => tx.tasksOfService(id))
  return (
    holders.every(tasks => new Set(tasks.filter(keepsSlot).map(slotName)).size <= 1) &&
    holders.flat().some(task => (keepsSlot(task) || holdsResources(task)) && isShared(task))
  )
}

function holderIds({ id, predecessors }: Service): readonly string[] {
  return [id, ...predecessors.map(({ serviceId }) => serviceId)]
}

function keepsSlot(task: Task): boolean {
  return isDesired(task) || (holdsSlot(task) && task.leaving?.suspended === true)
}

/** @param step a prepared step, which has the slot of the service's next task */
export function hasRoomAfterStop(tx: ReadTx, service: Service, step: Task): boolean {
  const place = service.spec && isGlobal(service.spec) ? { slot: 0 } : { nodeId: '' }
  const own = { serviceId: service.id, serviceName: service.spec?.annotations?.name ?? '' }
  const next = plannedSuccessor({ ...step, ...own, ...place, oneOffSource: null }, service)
  const status = statusIn(next, TaskState.PENDING, '', 0)
  const old = holderIds(service).flatMap(id => tx.tasksOfService(id).filter(holdsResources))
  return capacityOutlook({ ...next, desiredState: TaskState.RUNNING, status }, old, tx) !== 'none'
}

/** Whether no task that the steps wait for can be running, or can start. */
export function haveWritersStopped(tx: ReadTx, service: Service): boolean {
  const mayWrite = (task: Task): boolean =>
    isDesired(task) ||
    (holdsResources(task) &&
      (!isWrittenOff(task, tx.get('node', task.nodeId)) || isUnfencedWriter(tx, task)))
  return (
    !tx.tasksOfService(service.id).some(mayWrite) && awaitedPredecessors(tx, service).length === 0
  )
}

/** Whether the steps are prepared, and only wait for the old task to stop. */
export function awaitsStopForSteps(service: Service): boolean {
  const { open, reason } = rolloutOf(service)
  return open && reason?.code === RolloutCode.STEPS_AWAITING_STOP
}

/**
 * Returns until when the service must have no task. A step keeps the data until it has ended, even
 * if its rollout has been reverted or superseded.
 */
export function stoppedForStepsUntilMs(tx: ReadTx, service: Service): number {
  const { open, stage, number } = rolloutOf(service)
  if (number === 0) return 0
  if (awaitsStopForSteps(service)) return Infinity
  const [job] = tx.byName('service', hookName(service, 'before'))
  if (job?.rollout?.hookOf !== service.id || !job.rollout.runsAlone) return 0
  const run = { service: job, tasks: tx.tasksOfService(job.id) }
  const isCurrent = open && stage === RolloutStage.STAGE_BEFORE && job.rollout.number === number
  return isCurrent || hasUnfinishedTask(run) ? Infinity : taskExpectedUntilMs(run)
}

/** Whether a command runs an image that the earlier revision does not have, and so may migrate. */
export function runsNewImage(
  { step }: PhaseHook,
  spec: ServiceSpec | null,
  earlier: ServiceSpec | null,
): boolean {
  const image = step?.image
  if (!image) return !hasSameImage(spec?.task, earlier?.task)
  return !stepsOf(earlier).some(
    each => each.image?.name === image.name && equal(each.image.version, image.version),
  )
}

/** Records that no earlier revision may start automatically, because a command is about to run. */
export function withChangedData(service: Service, tasks: readonly Task[]): Service {
  const { spec, watch, previousSpecVersion, yieldedVersion = 0 } = service
  const slots = tasks.filter(keepsSlot).map(slotName)
  return {
    ...service,
    watch: watch && { ...watch, migratedSlots: [...new Set([...watch.migratedSlots, ...slots])] },
    ...(!rollsBackOnFailure(service, spec?.update) && {
      yieldedVersion: Math.max(yieldedVersion, previousSpecVersion),
    }),
  }
}
