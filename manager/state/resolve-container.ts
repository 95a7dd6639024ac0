import type { StandaloneContainer, Task } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { containerName, isStandalone } from '../../services/task/task.ts'
import type { ReadTx } from './store/types.ts'
import { requireUnambiguousName, type StackVisibility } from './generated-names.ts'

export interface ResolvedContainer {
  readonly container: StandaloneContainer | undefined
  readonly task: Task | undefined
}

/**
 * Finds a standalone or service container. Tries the engine's container ID, the object ID, the name
 * (`redis`, `/redis`, `host/redis`) and a container ID prefix, in that order.
 * @throws StatusError NotFound, or InvalidArgument if the name or prefix is ambiguous
 */
export function findContainer(
  tx: ReadTx,
  query: string,
  isVisible?: StackVisibility,
): ResolvedContainer {
  const [, host, reference = ''] = /^\/?(?:([^/]+)\/)?(.*)$/s.exec(query) ?? []
  const found = reference === '' ? undefined : findByReference(tx, reference, isVisible)
  // A name such as `bitnami/redis` refers to an image, even if a container named redis exists.
  if (!found || (host !== undefined && !isOn(tx, found, host))) throw missing(query)
  return found
}

function isOn(tx: ReadTx, { task }: ResolvedContainer, host: string): boolean {
  const node = tx.get('node', task?.nodeId ?? '')
  return node !== undefined && (node.id === host || node.description?.hostname === host)
}

function findByReference(
  tx: ReadTx,
  reference: string,
  isVisible?: StackVisibility,
): ResolvedContainer | undefined {
  // As in Docker Engine, a container name cannot shadow the full ID of another container.
  const hasId = ({ status }: Task): boolean => status?.container?.containerId === reference
  const byId = /^[0-9a-f]{64}$/.test(reference) ? tx.list('task').find(hasId) : undefined
  if (byId) return withWorkload(tx, byId)
  const stored = tx.get('container', reference) ?? tx.byName('container', reference)[0]
  if (stored && stored.id !== reference)
    requireUnambiguousName(tx, { kind: 'container', object: stored }, reference, isVisible)
  if (stored) return { container: stored, task: tx.get('task', stored.taskId) }
  const matches: Task[] = []
  for (const task of tx.list('task')) {
    const id = task.status?.container?.containerId ?? ''
    const isNamed = !isStandalone(task) && containerName(task) === reference
    if (id === reference || isNamed) return withWorkload(tx, task)
    if (id.startsWith(reference)) matches.push(task)
  }
  const [match] = matches
  if (match && matches.length === 1) return withWorkload(tx, match)
  if (matches.length > 1) {
    const message = `multiple IDs found with provided prefix: ${reference}`
    throw new StatusError('InvalidArgument', message)
  }
  const former = tx.list('container').find(each => each.formerIds.includes(reference))
  return former && { container: former, task: tx.get('task', former.taskId) }
}

function missing(query: string): StatusError {
  return new StatusError('NotFound', `No such container: ${query.slice(0, 200)}`)
}

function withWorkload(tx: ReadTx, task: Task): ResolvedContainer {
  const { containerWorkloadId: id } = task
  return { container: id === '' ? undefined : tx.get('container', id), task }
}
