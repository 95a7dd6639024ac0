// Chooses the slot of a service whose data a one-off command or a step uses, and its node.
import type { OneOff, Service, ServiceSpec, Task } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { keptVolumesOf } from '../../services/data/kept-volumes.ts'
import { acceptsTasks } from '../../services/node/node.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { desiredReplicas, isGlobal } from '../../services/service/service.ts'
import { writtenVolumes } from '../../services/task/shutdown.ts'
import { byAge, isActive } from '../../services/task/task.ts'
import type { ReadTx } from './store/types.ts'

export type OneOffPlace = Pick<OneOff, 'slot' | 'nodeId' | 'anonymousVolumes'>

/**
 * @param requested a slot number, a node of a global service, or '' for the first slot
 * @throws StatusError if there is no such slot
 */
export function placeOf(
  tx: ReadTx,
  service: Service,
  spec: ServiceSpec,
  requested: string,
): OneOffPlace {
  const tasks = tx.tasksOfService(service.id).toSorted(byAge)
  const slot = isGlobal(spec) ? 0 : slotNumber(tx, service, spec, tasks, requested)
  const nodeId = isGlobal(spec) ? globalNode(tx, service, tasks, requested) : ''
  const kept = keptVolumesOf(service, { slot, nodeId }, spec.task)
  if (kept) return { slot, nodeId: kept.nodeId, anonymousVolumes: kept.volumes }
  // Some locations are not recorded, such as that of a volume whose name depends on the node.
  const writer = tasks.findLast(
    task =>
      task.slot === slot &&
      isActive(task) &&
      writtenVolumes(task).length > 0 &&
      acceptsTasks(tx.get('node', task.nodeId)),
  )
  return { slot, nodeId: nodeId || (writer?.nodeId ?? ''), anonymousVolumes: {} }
}

function slotNumber(
  tx: ReadTx,
  service: Service,
  spec: ServiceSpec,
  tasks: readonly Task[],
  requested: string,
): number {
  const active = tasks.filter(isActive).map(({ slot }) => slot)
  if (requested === '') return active.length > 0 ? active.reduce((a, b) => Math.min(a, b)) : 1
  const slot = /^[1-9]\d{0,8}$/.test(requested) ? Number(requested) : Infinity
  const name = `${nameOf(service)}.${requested}`
  const isKnown =
    slot <= Math.max(1, desiredReplicas(spec, service.scaling) ?? 1) ||
    [...tasks, ...(service.keptVolumes?.slots ?? [])].some(each => each.slot === slot) ||
    tx.list('volume').some(({ copies }) => copies.some(({ owner }) => owner === name)) ||
    tx.list('path').some(({ copies }) => copies.some(({ users }) => users.includes(name)))
  if (!isKnown) throw new StatusError('InvalidArgument', `no such slot: ${name}`)
  return slot
}

function globalNode(
  tx: ReadTx,
  service: Service,
  tasks: readonly Task[],
  requested: string,
): string {
  if (requested !== '') return tx.resolve('node', requested).id
  const usable = tasks.filter(({ nodeId }) => acceptsTasks(tx.get('node', nodeId)))
  const task = usable.find(isActive) ?? usable[0]
  if (task) return task.nodeId
  const name = nameOf(service)
  throw new StatusError(
    'FailedPrecondition',
    `global service ${name} has no task on an available node; to choose a node, run: skein run ${name}.NODE COMMAND`,
  )
}
