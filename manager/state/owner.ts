// Permissions apply to an object's owner, which is its stack, or its own name if it is not in a
// stack.
import type { Annotations, Revision, Task } from '../../proto/index.ts'
import { stacksOfLabels } from '../../services/project/compose-project.ts'
import { isStandalone, OWNER_LABEL } from '../../services/task/task.ts'
import { nameOf } from './store/kinds.ts'
import type { Kind, ReadTx, StoreObject } from './store/types.ts'

/** An object whose kind has an owner field. */
export interface OwnedObject {
  readonly owner: string
  readonly spec: { readonly annotations: Annotations | null } | null
}

/**
 * Returns the object's owner. Some objects, such as volumes discovered on an engine, have no
 * recorded owner until their next update. Until then, the owner is derived from their labels,
 * which are also protected by admission control.
 */
export function ownerOf(tx: Pick<ReadTx, 'get'>, kind: Kind, object: StoreObject): string {
  if (kind === 'task') return ownerOfTask(tx, object as Task)
  if (kind === 'revision') {
    const { stack, serviceId } = object as Revision
    const service = tx.get('service', serviceId)
    if (stack || service) return stack?.name ?? ownerOf(tx, 'service', service as StoreObject)
  }
  const { owner, spec } = object as Partial<OwnedObject>
  return owner || labelledStack(spec?.annotations) || nameOf(kind, object) || object.id
}

/** Like ownerOf(), for the kinds whose owner does not depend on other objects. */
export function storedOwner({ owner, spec }: OwnedObject): string {
  return owner || labelledStack(spec?.annotations) || (spec?.annotations?.name ?? '')
}

/** Returns the stack specified by an object's labels. */
export function labelledStack(annotations: Annotations | null | undefined): string | undefined {
  return stacksOfLabels(annotations?.labels ?? {})[0]
}

/**
 * A task has the same owner as its service or container, even after that service or container is
 * removed.
 */
function ownerOfTask(tx: Pick<ReadTx, 'get'>, task: Task): string {
  const kind = isStandalone(task) ? 'container' : 'service'
  const workload = tx.get(kind, task.containerWorkloadId || task.serviceId)
  if (workload) return ownerOf(tx, kind, workload)
  if (kind === 'service') return stacksOfLabels(task.serviceLabels)[0] ?? task.serviceName
  const labels = task.spec?.container?.labels ?? {}
  return task.serviceLabels[OWNER_LABEL] ?? stacksOfLabels(labels)[0] ?? task.serviceName
}

/**
 * Whether a name has the form `STACK_…`, which stack deployments and Docker Compose use for the
 * objects that they create.
 */
export function hasPrefix(name: string, stack: string): boolean {
  return name.toLowerCase().startsWith(`${stack.toLowerCase()}_`)
}

/**
 * Returns the owner of a volume that is created implicitly when a workload in `stack` mounts it.
 */
export function ownerOfMounted(annotations: Annotations | null, stack: string): string {
  const name = annotations?.name ?? ''
  return labelledStack(annotations) ?? (hasPrefix(name, stack) ? stack : name)
}

/** Returns when the stack that has this name now was created, which tells it from earlier ones. */
export function stackCreationMs(tx: ReadTx, name: string): number | undefined {
  const stack = tx.byName('stack', name).find(({ removing }) => !removing)
  return stack?.recreatedAtMs ?? stack?.meta?.createdAtMs
}

/** Whether Skein deployed the service from a Compose file. Swarm's API creates no stack object. */
export function isDeployedFromFile(tx: ReadTx, service: OwnedObject): boolean {
  const stack = labelledStack(service.spec?.annotations)
  return stack !== undefined && tx.byName('stack', stack).length > 0
}
