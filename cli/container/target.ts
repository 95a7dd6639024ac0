// Resolves the TARGET argument of `exec`, `cp` and `port-forward` to a container.
import type { Task } from '../../proto/index.ts'
import { ignoreCodes } from '../../runtime/errors.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { containerIdOf, hasStartedContainer, preferredTask } from '../../services/task/target.ts'
import { isStandalone, taskName } from '../../services/task/task.ts'
import type { Api } from '../connection.ts'
import { Failure, usage } from '../failure.ts'
import { NodeNameLookup } from '../model/lookup.ts'
import type { ContainerClient } from './client.ts'
import { didYouMean, serviceNames } from '../suggest.ts'
import { requireUnambiguousService } from './service-name.ts'

export const TARGET_HELP = 'service (web), slot (db.1), or the name or ID of a task or container'

export interface ContainerTarget {
  /** The container's Docker Engine ID. */
  readonly id: string
  /** The slot or container name, for messages. */
  readonly name: string
}

const unlessUnknown = ignoreCodes('NotFound', 'InvalidArgument')

/**
 * Tries a service or slot name, a container name or ID, a task ID and a service ID, in that order.
 * @param state whether a container that has stopped is acceptable
 * @throws Failure if nothing matches, or if no matching task has a suitable container
 */
export async function findTarget(
  api: Api,
  client: ContainerClient,
  reference: string,
  state: 'any' | 'running',
): Promise<ContainerTarget> {
  if (reference === '') throw usage('the target is empty')
  // Service names contain no dots.
  const serviceName = reference.replace(/(?<=.)\..*$/s, '')
  const nodes = new NodeNameLookup((await api.control.listNodes({})).nodes)
  const isNamed = (task: Task): boolean =>
    taskName(task) === reference ||
    (task.slot === 0 && `${serviceName}.${nodes.of(task.nodeId)}` === reference)
  const service = (await api.control.getService({ id: serviceName }).catch(unlessUnknown))?.service
  const tasksOf = async (serviceId: string): Promise<readonly Task[]> =>
    (await api.control.listTasks({ serviceId })).tasks
  if (service && nameOf(service) === serviceName) {
    const isWhole = serviceName === reference
    const tasks = (await tasksOf(service.id)).filter(task => isWhole || isNamed(task))
    if (isWhole || tasks.length > 0) {
      await requireUnambiguousService(api, service, reference)
      return select(nodes, tasks, reference, state)
    }
  }
  const container = await client
    .json('GET', `/containers/${encodeURIComponent(reference)}/json`)
    .catch(ignoreCodes('NotFound'))
  if (container)
    return { id: String(container['Id']), name: String(container['Name']).replace(/^\//, '') }
  const task = (await api.control.getTask({ id: reference }).catch(ignoreCodes('NotFound')))?.task
  if (task) return select(nodes, [task], reference, isStandalone(task) ? 'any' : state)
  if (service && serviceName === reference)
    return select(nodes, await tasksOf(service.id), nameOf(service), state)
  if (service)
    throw new Failure(`no such slot: ${reference}`, { next: [`skein ps ${nameOf(service)}`] })
  const suggestion = didYouMean(reference, await serviceNames(api))
  throw new Failure(`no such service, task or container: ${reference}`, {
    next: [suggestion ?? 'skein ps'],
  })
}

function select(
  nodes: NodeNameLookup,
  tasks: readonly Task[],
  reference: string,
  state: 'any' | 'running',
): ContainerTarget {
  // A task on a lost node may still be reported as running.
  const task = preferredTask(tasks.filter(({ nodeId }) => !nodes.isLost(nodeId)))
  if (task && (state === 'any' || hasStartedContainer(task)))
    return { id: containerIdOf(task), name: taskName(task) }
  const run = `to run a command in a new container: skein run -i -t ${tasks[0]?.serviceName ?? reference} sh`
  throw new Failure(`${reference} has no running container`, {
    next: [`skein why ${reference}`, ...(tasks.some(isStandalone) ? [] : [run])],
  })
}
