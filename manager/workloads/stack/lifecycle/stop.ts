// Marks the services of a stack as stopped, or as started again. The orchestrator then stops or
// creates their tasks (manager/workloads/orchestrator/stopped.ts).
import { make } from '../../../../proto/codec.ts'
import { type Service, StackChange, type StackStep, v1 } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { withRenewal } from '../../../../services/data/kept-volumes.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { isJob } from '../../../../services/service/service.ts'
import { isRunnable } from '../../../../services/task/task.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { requireNoRollback } from '../../../data/checkpoints/records.ts'
import { transition } from '../../rollout/machine.ts'
import { withResumedRuns } from '../../schedules/runs.ts'
import { partsOf, stackOf } from '../model/labels.ts'
import { requireNoRemoval } from './removal.ts'

/** @throws StatusError FailedPrecondition while a hook runs, because a hook is never repeated */
export function stopServices(tx: Tx, stack: string): void {
  for (const service of partsOf(tx, 'service', stack).filter(({ stopped }) => !stopped)) {
    // One-off commands also run in a stopped stack, and could not be resumed.
    if (service.oneOff) continue
    if (service.rollout?.hookOf && tx.tasksOfService(service.id).some(isRunnable))
      throw new StatusError(
        'FailedPrecondition',
        `stack ${stack}: hook ${nameOf(service)} is running; wait for it to finish, or end it with: skein service rm ${nameOf(service)}`,
      )
    tx.update('service', stoppedService(service))
  }
}

export function stoppedService(service: Service): Service {
  // A service may keep no volumes yet, for example if `docker stack deploy` deployed it.
  const needsRecord = !service.keptVolumes && service.spec !== null && !isJob(service.spec)
  return { ...(needsRecord ? withRenewal(service, 0) : service), stopped: true }
}

/** A drill also stops services outside any stack. Such a service is started by its own name. */
export function startableServices(tx: ReadTx, stack: string): readonly Service[] {
  const single = tx.byName('service', stack).filter(each => each.stopped && !stackOf(each))
  return [...partsOf(tx, 'service', stack), ...single]
}

/** @returns the step for a deploy's plan, if the stack was stopped */
export function startServices(tx: Tx, stack: string, nowMs: number): readonly StackStep[] {
  requireNoRemoval(tx, stack)
  requireNoRollback(tx, stack)
  const services = startableServices(tx, stack).filter(({ stopped }) => stopped)
  for (const { stopped: _, stopReason: _reason, ...service } of services)
    tx.update('service', transition(withResumedRuns(service, nowMs), { kind: 'start' }, nowMs))
  const step = { kind: 'stack', name: stack, change: StackChange.CHANGE }
  const details = ['stopped → running']
  return services.length === 0 ? [] : [make(v1.StackStep, { ...step, details })]
}
