// Stages and describes what the replacement of a network means for the services of its stack.
import { make } from '../../../../proto/codec.ts'
import {
  type Service,
  type ServiceSpec,
  StackChange,
  UpdateOrder,
  v1,
} from '../../../../proto/index.ts'
import { namesText } from '../../../../services/format/counted.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { exclusiveUpdateReason } from '../../../../services/task/overlap.ts'
import { desiredReplicas, isJob } from '../../../../services/service/service.ts'
import { interruption } from '../../../../services/stack/step-marks.ts'
import { isRunnable } from '../../../../services/task/task.ts'
import { isAllocated } from '../../../allocator/allocated.ts'
import { isMeshPort } from '../../../allocator/ingress.ts'
import { bridgingAttachments, servicesByNetwork } from '../../../allocator/replaced-networks.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { isOn } from '../../networks/attachments.ts'
import { type NetworkMove, networkMoves, onSuccessor } from '../../networks/moves.ts'
import { hasClients } from '../effects/clients.ts'
import type { ServicesBefore } from '../model/comparison.ts'
import type { StackPlanBuilder } from '../model/plan.ts'
import { servicesOf } from '../../../revisions/stacks.ts'

/** A service that the file no longer declares, and that was not pruned, moves with the others. */
export function moveLeftOverServices(
  tx: Tx,
  stack: string,
  declared: ServicesBefore,
  update: (service: Service, spec: ServiceSpec) => Service | undefined,
): void {
  for (const move of networkMoves(tx, stack))
    for (const service of servicesOf(tx, stack)) {
      const { id, spec, oneOff } = service
      if (declared.has(id) || oneOff || !spec || !isOn(spec.task, move.old.id)) continue
      const next = update(service, onSuccessor(spec, service, move))
      if (next) tx.update('service', next, { spec: true })
    }
}

/** Says how the services get to each network that this deploy replaces. */
export function describeNetworkMoves(tx: ReadTx, stack: string, plan: StackPlanBuilder): void {
  for (const move of networkMoves(tx, stack)) {
    const step = { kind: 'network', name: nameOf(move.successor) }
    if (plan.step(step)?.change === StackChange.KEEP) continue
    const running = (servicesByNetwork(tx.list('service')).get(move.old.id) ?? []).filter(
      ({ id }) =>
        tx.tasksOfService(id).some(task => isRunnable(task) && isOn(task.spec, move.old.id)),
    )
    if (running.length === 0 || !isAllocated(move.old)) continue
    if (move.stopsTogether) describeStop(tx, plan, move, running)
    else {
      plan.add({ ...step, details: [movingText(tx, move, running)] })
      markAddedServices(tx, plan, move)
    }
  }
}

/** A new service starts on both networks, so its tasks are replaced once to leave the old one. */
function markAddedServices(tx: ReadTx, plan: StackPlanBuilder, { successor }: NetworkMove): void {
  const text = `its tasks are replaced once more, stop-first, to leave the old network ${nameOf(successor)}`
  for (const service of servicesByNetwork(tx.list('service')).get(successor.id) ?? []) {
    const step = { kind: 'service', name: nameOf(service) }
    if (plan.step(step)?.change !== StackChange.ADD) continue
    if (isInterruptedByReplacement(service) && hasClients(tx, service))
      plan.add({ ...step, marks: [interruption(text)] })
  }
}

function isInterruptedByReplacement({ spec, scaling }: Service): boolean {
  if (!spec || isJob(spec)) return false
  const stopsFirst =
    exclusiveUpdateReason(spec) !== '' || spec.update?.order !== UpdateOrder.START_FIRST
  const hasHostPort = spec.endpoint?.ports.some(port => !isMeshPort(port)) ?? false
  return stopsFirst && (hasHostPort || desiredReplicas(spec, scaling) === 1)
}

function describeStop(
  tx: ReadTx,
  plan: StackPlanBuilder,
  { old, successor }: NetworkMove,
  services: readonly Service[],
): void {
  const name = nameOf(successor)
  const text = `stops ${namesText(services.map(nameOf))} together, because its old and new subnets overlap; to avoid that, choose a subnet that does not overlap ${old.subnet}`
  const details = ['is replaced; a failed update is rolled back on the new network']
  if (services.some(service => hasClients(tx, service)))
    plan.add({ kind: 'network', name, details, marks: [interruption(text)] })
  else plan.add({ kind: 'network', name, details: [...details, text] })
}

function movingText(tx: ReadTx, { successor }: NetworkMove, services: readonly Service[]): string {
  const wanted = make(v1.NetworkAttachmentSpec, { target: successor.id })
  const names = namesText(services.map(nameOf))
  return services.some(service => bridgingAttachments(tx, service, wanted).length > 0)
    ? `is replaced; the tasks of ${names} are replaced twice, to join the new network and then to leave the old one`
    : `is replaced; ${names} moves to the new network`
}
