import type { Node, StandaloneContainer, Task } from '../../../../proto/index.ts'
import { hasCode, ignoreCodes, StatusError } from '../../../../runtime/errors.ts'
import { asObject } from '../../../../runtime/json.ts'
import {
  describeUnreachableNode,
  removedNode,
} from '../../../../services/docker/containers/lost.ts'
import { hasIdForm, isChancePrefix } from '../../../../services/kinds/id-reference.ts'
import { nameOf, nodeName } from '../../../../services/kinds/object-names.ts'
import { findOnNodes, isUp, type NodeResponse } from '../engines/request.ts'
import type { Backend } from '../backend.ts'
import type { DockerApiCall } from '../call.ts'
import { preferredTask, serviceOfSlot } from '../../../../services/task/target.ts'
import { taskName } from '../../../../services/task/task.ts'

/** A container and the node it is on. */
export interface ContainerLocation {
  readonly node: Node
  /** The container's Docker Engine ID. */
  readonly id: string
  /**
   * The standalone container, or undefined if the container belongs to a service or was created
   * directly on the engine.
   */
  readonly container?: StandaloneContainer | undefined
  readonly task?: Task | undefined
}

/**
 * Finds a container's node by container name, ID or ID prefix. Containers managed by the cluster
 * are looked up in the managers' state. For other containers, every engine is queried.
 * @throws StatusError NotFound "No such container: x", InvalidArgument if the prefix is ambiguous,
 * Unavailable if the node is down
 */
export async function locateContainer(
  backend: Backend,
  call: DockerApiCall,
  reference: string,
): Promise<ContainerLocation> {
  const known = await locateManagedContainer(backend, call, reference)
  if (!known) return locateUnmanagedContainer(backend, call, reference)
  const { node } = known
  if (isUp(node)) return known
  throw new StatusError(
    'Unavailable',
    `container ${reference.slice(0, 200)} is on node ${nodeName(node)}, which ${describeUnreachableNode(node)}`,
  )
}

/**
 * Looks up a container in the managers' state, even if its node is down. Returns undefined if the
 * managers have no record of the container.
 */
export async function locateManagedContainer(
  backend: Backend,
  call: DockerApiCall,
  reference: string,
): Promise<ContainerLocation | undefined> {
  const { control } = backend
  const found =
    call.scope.container?.reference === reference
      ? call.scope.container
      : await getManagedContainer(backend, call, reference).catch(ignoreCodes('NotFound'))
  const { container, task } = found ?? {}
  const id = task?.status?.container?.containerId ?? ''
  if (!task || task.nodeId === '' || id === '') return undefined
  const node = await nodeOf(control, task)
  return { node, id, container: container ?? undefined, task }
}

/**
 * Returns the managers' record of a container. If no container has the given name or ID, it is
 * interpreted as the name of a slot, such as `db.1`.
 * @throws StatusError NotFound, or InvalidArgument if the prefix is ambiguous
 */
export async function getManagedContainer(
  backend: Backend,
  call: DockerApiCall,
  reference: string,
): Promise<{ readonly container: StandaloneContainer | null; readonly task: Task | null }> {
  try {
    const found = await backend.control.getContainer({ id: reference })
    const id = found.task?.status?.container?.containerId ?? ''
    if (isChancePrefix(reference, id) && nameOf(found.container).toLowerCase() !== reference)
      await requireNoUnmanagedName(backend, call, reference)
    return found
  } catch (error) {
    if (hasCode(error, 'InvalidArgument') && /^[0-9a-f]+$/.test(reference) && !hasIdForm(reference))
      await requireNoUnmanagedName(backend, call, reference)
    const task = hasCode(error, 'NotFound') && (await findSlotTask(backend, call, reference))
    if (!task) throw error
    return { container: null, task }
  }
}

/**
 * A name such as `db` takes precedence over an ID prefix, even if only an engine has that name.
 * @throws StatusError NotFound if the name belongs to a container that the cluster does not manage
 */
async function requireNoUnmanagedName(
  backend: Backend,
  call: DockerApiCall,
  name: string,
): Promise<void> {
  if (call.scope.hidesForeign) return
  const found = await findOnNodes(backend, call, `/containers/${name}/json`)
  if (found.some(each => hasName(each, name))) throw noContainer(name)
}

const hasName = ({ json }: NodeResponse, name: string): boolean =>
  asObject(json)['Name'] === `/${name}`

/**
 * Returns the task's node. A node that was removed from the cluster is represented by
 * removedNode().
 */
export async function nodeOf(control: Backend['control'], { nodeId }: Task): Promise<Node> {
  const found = await control.getNode({ id: nodeId }).catch(ignoreCodes('NotFound'))
  return found?.node ?? removedNode(nodeId)
}

async function locateUnmanagedContainer(
  backend: Backend,
  call: DockerApiCall,
  reference: string,
): Promise<ContainerLocation> {
  if (call.scope.hidesForeign) throw noContainer(reference)
  const matches = await findOnNodes(
    backend,
    call,
    `/containers/${encodeURIComponent(reference)}/json`,
  )
  const named = hasIdForm(reference) ? [] : matches.filter(each => hasName(each, reference))
  const found = named.length > 0 ? named : matches
  const [only] = found
  if (!only) throw noContainer(reference)
  if (found.length > 1) {
    const names = found.map(({ node }) => nodeName(node)).join(', ')
    throw new StatusError(
      'InvalidArgument',
      `container ${reference.slice(0, 200)} is ambiguous (found on ${names}); use its ID`,
    )
  }
  return { node: only.node, id: (only.json as { Id: string }).Id }
}

const noContainer = (reference: string): StatusError =>
  new StatusError('NotFound', `No such container: ${reference.slice(0, 200)}`)

/**
 * Returns the current task of a slot such as `db.1`. Returns undefined if the caller cannot view
 * such a slot, or if the name belongs to a container that was created directly on an engine.
 */
async function findSlotTask(
  backend: Backend,
  call: DockerApiCall,
  name: string,
): Promise<Task | undefined> {
  const serviceId = serviceOfSlot(name)
  // The names in a new container's configuration (`--link`, `--volumes-from`) are stored and passed
  // to the engine, which cannot resolve slots.
  if (serviceId === undefined || call.path === '/containers/create') return undefined
  const listed = await backend.control
    .listTasks({ serviceId })
    .catch(ignoreCodes('NotFound', 'InvalidArgument'))
  const task = preferredTask(listed?.tasks.filter(each => taskName(each) === name) ?? [])
  if (!task || call.scope.hidesForeign) return task
  const unmanaged = await findOnNodes(backend, call, `/containers/${name}/json`)
  return unmanaged.length === 0 ? task : undefined
}
