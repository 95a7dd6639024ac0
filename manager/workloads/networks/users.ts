// Finds the workloads on a network that do not belong to the stack which a deploy changes.
import type { Service, StandaloneContainer } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { nameOf } from '../../../services/model/object-names.ts'
import { isRunnable } from '../../../services/model/task.ts'
import { outgoingSpec } from '../../../services/model/working-revision.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { isOn } from './attachments.ts'
import { stackOf } from '../revisions/stacks.ts'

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

/** Names the workload only if the caller may view it, in which case its name resolves. */
export function workloadText(
  tx: ReadTx,
  kind: 'service' | 'container',
  workload: Service | StandaloneContainer,
): string {
  try {
    return `${kind} ${nameOf(tx.resolve(kind, nameOf(workload)))}`
  } catch (error) {
    if (error instanceof StatusError) return 'a workload of another stack'
    throw error
  }
}
