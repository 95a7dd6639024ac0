// Empties the networks that a deploy has replaced. Every step is derived from stored objects, so a
// new leader continues where the last one stopped.
// @see docs/design/network.md#changing-a-stacks-network
import {
  type Network,
  type Service,
  type ServiceSpec,
  type Task,
  TaskState,
} from '../../../proto/index.ts'
import { effectiveService, rolloutOutcome } from '../../../services/release/rollout.ts'
import {
  holdsResources,
  isJobTask,
  isRunnable,
  isVacating,
  observedState,
} from '../../../services/task/task.ts'
import { mapRetainedSpecs } from '../../../services/release/working-revision.ts'
import { tasksOnNetwork } from '../../../services/net/ingress.ts'
import {
  blocksAllocation,
  replacedAmong,
  servicesByNetwork,
  successorOf,
} from '../../allocator/replaced-networks.ts'
import { gapLimit, isWrittenOff } from '../../gate/handover.ts'
import type { LoopWriter } from '../../controller/writer.ts'
import type { ReadTx, Store, Tx } from '../../state/store/types.ts'
import { isOn } from './attachments.ts'
import { stackOf } from '../../revisions/stacks.ts'

export interface NetworkMove {
  readonly old: Network
  readonly successor: Network
  /** Whether a new network needs the old one's subnet, so that the two cannot exist together. */
  readonly stopsTogether: boolean
}

/** @param stack by default, the moves of all stacks are returned */
export function networkMoves(tx: ReadTx, stack?: string): readonly NetworkMove[] {
  const networks = tx.list('network')
  return replacedAmong(networks).flatMap(old => {
    const successor = successorOf(tx, old.id)
    if (!successor || (stack !== undefined && stackOf(old) !== stack)) return []
    return { old, successor, stopsTogether: networks.some(each => blocksAllocation(old, each)) }
  })
}

/** Whether all services are on a new network, and their tasks are leaving the old one. */
export function isLeavingNetwork(tx: ReadTx, stack: string): boolean {
  return networkMoves(tx, stack).some(
    move =>
      !move.stopsTogether &&
      !isNeeded(tx, move.old) &&
      tasksOnNetwork(tx.list('task'), move.old.id).some(isReplaceable),
  )
}

/** The tasks of a network whose subnet is needed leave it in a joint stop instead. */
export async function advanceNetworkMoves(
  store: Pick<Store, 'view'>,
  writer: LoopWriter,
): Promise<void> {
  for (const move of store.view(networkMoves)) {
    const { old, successor, stopsTogether } = move
    if (!stopsTogether && store.view(tx => isNeeded(tx, old))) continue
    // A rollback may return to the old network at any time.
    const isCurrent = (tx: ReadTx): boolean => successorOf(tx, old.id)?.id === successor.id
    await writer.all(stopsTogether ? [] : store.view(tx => servicesOn(tx, old)), {
      subject: ({ id }) => ({ kind: 'service', id }),
      change: (tx, { id }) => {
        const service = tx.get('service', id)
        if (!service || !isCurrent(tx)) return
        pointToSuccessor(tx, service, move)
        displaceNext(tx, service, old)
      },
    })
    await writer.one({ kind: 'network', id: old.id }, tx => {
      if (isCurrent(tx) && isEmpty(tx, old)) tx.delete('network', old.id)
    })
  }
}

/** Makes the specs to which the service may return refer to the new network. */
export function pointToSuccessor(tx: Tx, service: Service, move: NetworkMove): void {
  const moved = mapRetainedSpecs(service, spec => onSuccessor(spec, service, move))
  if (moved !== service) tx.update('service', moved)
}

/**
 * Returns a spec of the service with the new network in place of the old one. Its static addresses
 * become those that the service has on the new network, because the old ones may not exist there.
 */
export function onSuccessor(
  spec: ServiceSpec,
  service: Service,
  { old, successor: { id } }: NetworkMove,
): ServiceSpec {
  if (!spec.task || !isOn(spec.task, old.id)) return spec
  const current = service.spec?.task?.networks.find(({ target }) => target === id)
  const networks = spec.task.networks.map(each => {
    const { addresses, ipv6Addresses } = current ?? each
    return each.target === old.id ? { ...each, target: id, addresses, ipv6Addresses } : each
  })
  return { ...spec, task: { ...spec.task, networks } }
}

/** Whether a task has only the old network, or an unfinished update may return to such tasks. */
function isNeeded(tx: ReadTx, old: Network): boolean {
  return servicesOn(tx, old).some(service => {
    const { id, spec, workingSpec } = service
    const isOpen = ['inProgress', 'paused', 'awaitingPromotion'].includes(rolloutOutcome(service))
    const specs = [spec, effectiveService(service).spec, isOpen ? workingSpec : null]
    // A command that has finished keeps its spec until it is removed.
    const isLasting = !service.oneOff && !service.rollout?.hookOf
    return (
      (isLasting && specs.some(each => isOn(each?.task, old.id))) ||
      tx.tasksOfService(id).some(task => isRunnable(task) && isOn(task.spec, old.id))
    )
  })
}

function isEmpty(tx: ReadTx, old: Network): boolean {
  const isGone = (task: Task): boolean =>
    !isRunnable(task) && isWrittenOff(task, tx.get('node', task.nodeId))
  return (
    !servicesByNetwork(tx.list('service')).has(old.id) &&
    tasksOnNetwork(tx.list('task'), old.id).every(isGone)
  )
}

/** Returns the services that refer to the network, or have a task on it. */
export function servicesOn(tx: ReadTx, old: Network): readonly Service[] {
  const attached = tx
    .list('task')
    .filter(task => isRunnable(task) && uses(task, old))
    .flatMap(({ serviceId }) => tx.get('service', serviceId) ?? [])
  return [...new Set([...(servicesByNetwork(tx.list('service')).get(old.id) ?? []), ...attached])]
}

/** Has the orchestrator replace the service's next tasks, once the previous ones have been. */
function displaceNext(tx: Tx, { id, spec }: Service, old: Network): void {
  const tasks = tx.tasksOfService(id)
  const isChanging = (task: Task): boolean =>
    task.displaced
      ? isRunnable(task) || isVacating(task, tx.get('node', task.nodeId))
      : isRunnable(task) && holdsResources(task) && observedState(task) < TaskState.RUNNING
  if (tasks.some(isChanging)) return
  const next = tasks.filter(task => isReplaceable(task) && uses(task, old))
  for (const task of next.slice(0, gapLimit(spec?.update)))
    tx.update('task', { ...task, displaced: true })
}

/** A job's task leaves the network when it has finished. */
function isReplaceable(task: Task): boolean {
  return isRunnable(task) && observedState(task) === TaskState.RUNNING && !isJobTask(task)
}

export function uses(task: Task, { id }: Network): boolean {
  return isOn(task.spec, id) || task.networks.some(({ networkId }) => networkId === id)
}
