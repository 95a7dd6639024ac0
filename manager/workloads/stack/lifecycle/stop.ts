// Marks the services of a stack as stopped, or as started again. The orchestrator then stops or
// creates their tasks (manager/workloads/orchestrator/stopped.ts).
import { make } from '../../../../proto/codec.ts'
import { type Service, StackChange, type StackStep, v1 } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { keptVolumesOf, withRenewal } from '../../../../services/model/kept-volumes.ts'
import { areKnownEmpty, isDiscarded } from '../../../data/slot-data.ts'
import { isLostNode } from '../../../../services/model/node.ts'
import { nameOf, nodeName } from '../../../../services/model/object-names.ts'
import { isJob } from '../../../../services/model/service.ts'
import { isRunnable } from '../../../../services/model/task.ts'
import { requireFeature } from '../../../state/store/log-format.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { requireNoRollback } from '../../checkpoints/records.ts'
import { transition } from '../../rollout/machine.ts'
import { withResumedRuns } from '../../schedules/runs.ts'
import { partsOf, stackOf } from '../model/labels.ts'
import { requireNoRemoval } from './removal.ts'

/** @throws StatusError FailedPrecondition while a hook runs, because a hook is never repeated */
export function stopServices(tx: Tx, stack: string): void {
  requireFeature(tx, 'stoppedStacks')
  for (const service of partsOf(tx, 'service', stack).filter(({ stopped }) => !stopped)) {
    // One-off commands also run in a stopped stack, and could not be resumed.
    if (service.oneOff) continue
    if (service.rollout?.hookOf && tx.tasksOfService(service.id).some(isRunnable))
      throw new StatusError(
        'FailedPrecondition',
        `stack ${stack}: hook ${nameOf(service)} is running; wait for it to finish, or end it with: skein service rm ${nameOf(service)}`,
      )
    // A service that `docker stack deploy` or an earlier release deployed may keep no volumes yet.
    const needsRecord = !service.keptVolumes && service.spec !== null && !isJob(service.spec)
    tx.update('service', { ...(needsRecord ? withRenewal(service, 0) : service), stopped: true })
  }
}

/** A drill also stops services outside any stack. Such a service is started by its own name. */
export function startableServices(tx: ReadTx, stack: string): readonly Service[] {
  const single = tx.byName('service', stack).filter(each => each.stopped && !stackOf(each))
  return [...partsOf(tx, 'service', stack), ...single]
}

/**
 * @returns the step for a deploy's plan, if the stack was stopped
 * @throws StatusError FailedPrecondition if a task would start without its anonymous volumes
 */
export function startServices(tx: Tx, stack: string, nowMs: number): readonly StackStep[] {
  requireNoRemoval(tx, stack)
  requireNoRollback(tx, stack)
  const obstacle = startObstacle(tx, stack)
  if (obstacle !== '') throw new StatusError('FailedPrecondition', obstacle)
  const services = startableServices(tx, stack).filter(({ stopped }) => stopped)
  for (const { stopped: _, ...service } of services)
    tx.update('service', transition(withResumedRuns(service, nowMs), { kind: 'start' }, nowMs))
  const step = { kind: 'stack', name: stack, change: StackChange.CHANGE }
  const details = ['stopped → running']
  return services.length === 0 ? [] : [make(v1.StackStep, { ...step, details })]
}

/** Returns why a stopped service would start without its anonymous volumes, or ''. */
export function startObstacle(tx: ReadTx, stack: string): string {
  const services = startableServices(tx, stack).filter(({ stopped }) => stopped)
  return services.map(service => lostVolumesText(tx, service)).find(Boolean) ?? ''
}

/** Explains a rejected start. The scheduler would give a slot on a lost node empty volumes. */
function lostVolumesText(tx: ReadTx, service: Service): string {
  for (const slot of service.keptVolumes?.slots ?? []) {
    const [node, kept] = [tx.get('node', slot.nodeId), keptVolumesOf(service, slot)]
    const isInUse = tx.tasksOfSlot(service.id, slot.slot).some(task => task.leaving?.suspended)
    // The task of a global service waits for its node.
    if (!node || !kept || !isInUse || slot.slot === 0) continue
    if (!isLostNode(node) || areKnownEmpty(node, Object.values(kept.volumes))) continue
    if (isDiscarded(node, { serviceId: service.id, slot: slot.slot })) continue
    return `service ${nameOf(service)}: the anonymous volume at ${Object.keys(kept.volumes).join(', ')} is on node ${nodeName(node)}, which is down; make the node available again, or remove the node to start without that data`
  }
  return ''
}
