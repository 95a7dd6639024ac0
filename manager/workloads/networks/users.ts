// Finds the workloads on a network that do not belong to the stack which a deploy changes.
import type { Service } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { isRunnable } from '../../../services/task/task.ts'
import { outgoingSpec } from '../../../services/release/working-revision.ts'
import type { ReferringWorkload } from '../../state/name-binding.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { isOn } from './attachments.ts'
import { stackOf } from '../../revisions/stacks.ts'

/** Describes each service and container outside the stack that is attached to the network. */
export function outsideWorkloads(tx: ReadTx, stack: string, networkId: string): readonly string[] {
  const uses = (service: Service): boolean =>
    [service.spec, outgoingSpec(service)].some(spec => isOn(spec?.task, networkId)) ||
    tx.tasksOfService(service.id).some(task => isRunnable(task) && isOn(task.spec, networkId))
  // A one-off command has no stack label, and ends by itself.
  const services = tx
    .list('service')
    .filter(each => stackOf(each) !== stack && each.owner !== stack && uses(each))
  const containers = tx.list('container').filter(({ spec }) => isOn(spec?.task, networkId))
  return [
    ...new Set([
      ...services.map(each => workloadText(tx, 'service', each)),
      ...containers.map(each => workloadText(tx, 'container', each)),
    ]),
  ]
}

type WorkloadKind = 'service' | 'container'

/** Names the workload only if the caller may view it. */
export function workloadText(tx: ReadTx, kind: WorkloadKind, workload: ReferringWorkload): string {
  return isVisible(tx, kind, workload)
    ? `${kind} ${nameOf(workload)}`
    : 'a workload of another stack'
}

/** A name resolves only to a workload that the caller may view. */
export function isVisible(tx: ReadTx, kind: WorkloadKind, workload: ReferringWorkload): boolean {
  try {
    return tx.resolve(kind, nameOf(workload)).id === workload.id
  } catch (error) {
    if (error instanceof StatusError) return false
    throw error
  }
}
