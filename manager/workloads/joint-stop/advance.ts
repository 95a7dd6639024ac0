// Carries out joint stops: it pulls the new images, and then stops the services as `stack stop`
// does, so that they start again in dependency order and with their newest revisions.
// @see docs/design/replacement.md#joint-stops
import {
  RolloutCode,
  RolloutStage,
  type Service,
  type Task,
  TaskState,
} from '../../../proto/index.ts'
import { newId } from '../../../runtime/random.ts'
import { nameOf, nodeNameOf } from '../../../services/kinds/object-names.ts'
import { rolloutOf } from '../../../services/release/rollout-record.ts'
import { reasonOf } from '../../../services/release/rollout-text.ts'
import { isJob } from '../../../services/service/service.ts'
import { isJobTask, isRunnable, isVacating, observedState } from '../../../services/task/task.ts'
import { isPaused } from '../../../services/release/update.ts'
import { type SurveyDeps, surveyPaths } from '../../data/paths/survey.ts'
import { stopTask, asSuspended } from '../../gate/stop.ts'
import type { LoopDeps } from '../../controller/loop.ts'
import type { LoopWriter } from '../../controller/writer.ts'
import { deleteService } from '../../state/delete-service.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { transition } from '../rollout/machine.ts'
import { pointToSuccessor } from '../networks/moves.ts'
import { isMissing, missingDeviceText, newDevices } from './devices.ts'
import { hasBegun, type JointStop, jointStops, oldTasks } from './find.ts'
import { isPulled, newPullJob, type Pull, pullJobs, pullsOf } from './pulls.ts'
import { stopObstacle } from './wait.ts'

/** @returns whether any joint stop is unfinished */
export async function advanceJointStops(
  deps: LoopDeps & SurveyDeps,
  writer: LoopWriter,
): Promise<boolean> {
  const { store, clock, random } = deps
  const stops = store.view(jointStops)
  const wanted = new Set<string | undefined>()
  const paths = store.view(tx =>
    stops
      .filter(stop => !hasBegun(tx, stop) && !stopObstacle(tx, stop))
      .flatMap(stop => newDevices(tx, stop).map(({ path }) => path)),
  )
  const survey = paths.length > 0 ? await surveyPaths(deps, [...new Set(paths)]) : undefined
  for (const { subject, services } of stops)
    await writer.one({ kind: 'service', id: services[0]?.id ?? '' }, tx => {
      // A deploy or a rollback may have changed the stack since the stops were listed.
      const stop = jointStops(tx).find(each => each.subject === subject)
      if (!stop) return
      if (!stopObstacle(tx, stop)) {
        const devices = hasBegun(tx, stop) ? [] : newDevices(tx, stop)
        // The next pass looks for a device that has been declared since the survey.
        if (devices.some(({ path }) => !paths.includes(path))) return
        const missing = survey && devices.find(device => isMissing(device, survey))
        if (missing) return pause(tx, missing.service, missingDeviceText(tx, missing), clock.now())
        return stopServices(tx, stop, clock.now())
      }
      if (hasBegun(tx, stop)) return
      for (const pull of pullsOf(tx, stop)) advancePull(tx, pull, () => newId(random), clock.now())
    })
  const jobs = store.view(tx => {
    for (const stop of jointStops(tx).filter(each => !hasBegun(tx, each)))
      for (const { service, job } of pullsOf(tx, stop)) if (!isPaused(service)) wanted.add(job?.id)
    return [...pullJobs(tx.list('service')).values()].flat()
  })
  await writer.all(
    jobs.filter(({ id }) => !wanted.has(id)),
    {
      subject: ({ id }) => ({ kind: 'service', id }),
      change: (tx, { id }) => {
        if (tx.get('service', id)) deleteService(tx, id)
      },
    },
  )
  return stops.length > 0
}

function advancePull(tx: Tx, pull: Pull, nextId: () => string, nowMs: number): void {
  const { job, task } = pull
  const service = tx.resolve('service', pull.service.id)
  if (isPaused(service) || isPulled(pull)) return
  if (!job) tx.create('service', newPullJob(pull, nextId(), nowMs))
  else if (task && observedState(task) === TaskState.REJECTED) {
    const failure = `its image could not be provided on ${nodeNameOf(tx, task.nodeId)}, so no task was stopped: ${task.status?.error}`
    pause(tx, service, failure, nowMs)
  }
  // The job has lost its node or run out of time, so the next pass creates another one.
  else if (!job.runs?.current) deleteService(tx, job.id)
}

/** A rollback of this service alone would let the others be interrupted for a failed deploy. */
function pause(tx: Tx, service: Service, failure: string, nowMs: number): void {
  const reason = reasonOf(RolloutCode.PAUSED_BY_FAILURE, { failure })
  tx.update('service', transition(service, { kind: 'pause', reason }, nowMs))
}

function stopServices(tx: Tx, stop: JointStop, nowMs: number): void {
  const awaited = awaitedDependencies(tx, stop)
  for (const service of stop.services) {
    if (stop.move) pointToSuccessor(tx, service, stop.move)
    if (!awaited.has(nameOf(service)) && oldTasks(tx, stop, service).length > 0)
      suspend(tx, stop, tx.resolve('service', service.id), nowMs)
  }
}

/** Returns the names of the services that stop only after a dependent that is still running. */
function awaitedDependencies(tx: ReadTx, stop: JointStop): ReadonlySet<string> {
  const isLive = (task: Task): boolean =>
    stop.isOld(task) && (isRunnable(task) || isVacating(task, tx.get('node', task.nodeId)))
  return new Set(
    stop.services
      .filter(({ id }) => tx.tasksOfService(id).some(isLive))
      .flatMap(({ spec }) => spec?.rollout?.dependsOn.map(({ service }) => service) ?? []),
  )
}

function suspend(tx: Tx, stop: JointStop, service: Service, nowMs: number): void {
  const { id, spec } = service
  // Without outdated tasks, the orchestrator would begin no update, and so not judge the new ones.
  if (spec && !isJob(spec) && rolloutOf(service).stage === RolloutStage.STAGE_IDLE)
    tx.update('service', transition(service, { kind: 'replace' }, nowMs))
  // Tasks that wait for the new network would start out of order. A job's new run is not repeated.
  const stops = (task: Task): boolean => stop.isOld(task) || (!!stop.move && !isJobTask(task))
  for (const task of tx.tasksOfService(id).filter(isRunnable).filter(stops))
    tx.update('task', asSuspended(stopTask(task, { cause: 'request' }, { nowMs, spec }), nowMs))
}
