// Connects existing containers to networks and disconnects them. The address is assigned here so
// that a conflict is reported to the client immediately. The node's agent connects the container
// when it receives the address.
import {
  type NetworkAttachment,
  type NetworkAttachmentSpec,
  type StandaloneContainer,
  type Task,
  TaskState,
} from '../../../proto/index.ts'
import { failedPrecondition, StatusError } from '../../../runtime/errors.ts'
import { displayName, specName } from '../../../services/kinds/object-names.ts'
import { hasProcess, isTerminal, observedState } from '../../../services/task/task.ts'
import { resolveTaskReferences } from '../../workloads/admission/references.ts'
import { isAllocated, isOverlay } from '../../allocator/allocated.ts'
import { ensureGateway } from '../../allocator/gateways.ts'
import { attachmentOf } from '../../allocator/tasks.ts'
import type { Tx } from '../../state/store/types.ts'
import { addressPools } from './addresses.ts'
import { requireStandaloneContainer } from './container.ts'
import type { ControlDeps } from '../deps.ts'
import { untilTrue } from '../watch/until.ts'

/** How long to wait for a newly created network to be assigned a subnet. */
const SUBNET_LIMIT_MS = 5_000

/**
 * @throws StatusError NotFound; AlreadyExists if the container is already connected;
 * InvalidArgument or ResourceExhausted if no address can be assigned; Unavailable if the network
 * has no subnet yet; FailedPrecondition if the container belongs to a service
 */
export async function connectContainer(
  deps: ControlDeps,
  request: { readonly id: string; readonly network: NetworkAttachmentSpec | null },
): Promise<{ attachment: NetworkAttachment }> {
  const { network: requested } = request
  if (!requested)
    throw new StatusError('InvalidArgument', 'container connect: no network specified')
  await untilTrue(deps, SUBNET_LIMIT_MS, () => {
    const network = deps.store.view(tx => tx.resolve('network', requested.target))
    return !isOverlay(network) || isAllocated(network)
  })
  const attachment = await addressPools(deps).exclusive(allocation =>
    deps.store.update(tx => {
      allocation.begin()
      const { container, task } = requireActiveContainer(tx, request.id)
      const network = tx.resolve('network', requested.target)
      const networks = task.spec?.networks ?? []
      const others = networks.filter(({ target }) => target !== network.id)
      // As in Docker Engine, reconnecting a stopped container replaces its settings for that
      // network.
      if (others.length < networks.length && hasProcess(task)) {
        const message = `endpoint with name ${displayName(container)} already exists in network ${displayName(network)}`
        throw new StatusError('AlreadyExists', message)
      }
      const spec = task.spec && { ...task.spec, networks: [requested] }
      const what = `container ${displayName(container)}`
      const [resolved = requested] = spec ? resolveTaskReferences(tx, spec, what).networks : []
      const assigned = attachmentOf(tx, allocation, task, resolved)
      if (!assigned)
        throw failedPrecondition(
          `${what}: network ${displayName(network)} is node-local and can only be attached when the container is created`,
        )
      if (task.nodeId !== '') ensureGateway(tx, allocation, assigned, task.nodeId)
      const attached = task.networks.filter(each => each.networkId !== network.id)
      write(tx, container, task, [...others, resolved], [...attached, assigned])
      return assigned
    }),
  )
  return { attachment }
}

/**
 * @throws StatusError NotFound, or FailedPrecondition if the container is not connected to the
 * network or belongs to a service
 */
export async function disconnectContainer(
  deps: ControlDeps,
  request: { readonly id: string; readonly network: string },
): Promise<{ networkId: string }> {
  const networkId = await deps.store.update(tx => {
    const { container, task } = requireActiveContainer(tx, request.id)
    const { id, spec } = tx.resolve('network', request.network)
    const networks = task.spec?.networks ?? []
    const others = networks.filter(({ target }) => target !== id)
    if (others.length === networks.length) {
      const message = `container ${displayName(container)} is not connected to network ${specName(spec) || id}`
      throw failedPrecondition(message)
    }
    const attached = task.networks.filter(each => each.networkId !== id)
    write(tx, container, task, others, attached)
    return id
  })
  return { networkId }
}

/**
 * @throws StatusError NotFound if the container's task has terminated, or FailedPrecondition if the
 * container belongs to a service
 */
function requireActiveContainer(
  tx: Tx,
  reference: string,
): { readonly container: StandaloneContainer; readonly task: Task } {
  const container = requireStandaloneContainer(tx, reference)
  const task = tx.get('task', container.taskId)
  if (!task || isTerminal(observedState(task)) || task.desiredState >= TaskState.SHUTDOWN)
    throw new StatusError('NotFound', `No such container: ${reference.slice(0, 200)}`)
  return { container, task }
}

/**
 * Writes the networks to both the task and the container spec. The agent configures the container
 * from the task, and the spec is used to recreate the container on another node.
 */
function write(
  tx: Tx,
  container: StandaloneContainer,
  task: Task,
  networks: readonly NetworkAttachmentSpec[],
  attached: readonly NetworkAttachment[],
): void {
  const { spec } = container
  tx.update('task', {
    ...task,
    networks: attached,
    spec: task.spec && { ...task.spec, networks },
  })
  const changed = spec && { ...spec, task: spec.task && { ...spec.task, networks } }
  tx.update('container', { ...container, spec: changed }, { spec: true })
}
